# Makes the Debian package from this build and checks it. Sanitizer builds are left out, since nobody installs them.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
if(NOT KINFS_SANITIZE)
  add_test(NAME packaging_deb COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/deb.py
           ${CMAKE_BINARY_DIR} ${PROJECT_VERSION})
  set_tests_properties(packaging_deb PROPERTIES TIMEOUT 300 LABELS text)
endif()

add_test(NAME packaging_linking COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/linking.py
         ${CMAKE_BINARY_DIR})
set_tests_properties(packaging_linking PROPERTIES TIMEOUT 60 LABELS text)
