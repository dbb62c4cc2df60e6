# Tests by folder. The label of a test names its kind; tests/run prints how long each kind took:
#   unit      C++ tests of storage, cluster, net, fs and daemon
#   sim       simulated clusters
#   daemon    the programs, without mounts
#   e2e       real mounts
#   fuzz      libFuzzer, in the build of tests/run --fuzz
#   text      manual, scripts, packages, style
# Further labels say when a test runs:
#   long      only by tests/run --long
#   waits     only by tests/run --waits and --full, because it waits for minutes, or .ci/run has no time for it
#   sanitize  also under all sanitizers. The address sanitizer runs these and the unit tests.
#   short     also under the address sanitizer with --short: the unit tests of the store, the core and the sockets
#   threads   also under the thread sanitizer
#   sockets   also under the thread sanitizer with --short
#
# PROCESSORS counts quarters of a core, 1 by default, because most tests with daemons spend their time waiting.
if(NOT KINFS_TESTS)
  return()
endif()

find_package(GTest REQUIRED)
include(GoogleTest)

set(TEST_FOLDERS storage net cluster sim fs daemon e2e bench fuzz packaging)
set(THREADED_TESTS net_test failover_test store-test daemon_test library_calls)
set(SHORT_TESTS store-test core-test net_test)

# Builds exactly the programs and unit tests that tests/run --sanitize and --tsan run.
add_custom_target(kinfs-sanitized)
add_custom_target(kinfs-short)
add_custom_target(kinfs-threads)
foreach(program kinfsd kinfs mount.kinfs)
  if(TARGET ${program})
    add_dependencies(kinfs-sanitized ${program})
    add_dependencies(kinfs-threads ${program})
  endif()
endforeach()

# ctest finds the cases of a GoogleTest program only when ctest starts, so a script that it reads then sets their
# labels. Under a sanitizer a test without threads keeps a core busy for long. The thread sanitizer and --short leave
# out tests of damaged databases and of random layouts: they have no threads of their own, and take minutes.
function(label_unit_tests folder target)
  set(labels unit)
  add_dependencies(kinfs-sanitized ${target})
  if(target IN_LIST SHORT_TESTS)
    list(APPEND labels short)
    add_dependencies(kinfs-short ${target})
  endif()
  if(target IN_LIST THREADED_TESTS)
    list(APPEND labels threads)
    add_dependencies(kinfs-threads ${target})
  endif()
  if(target STREQUAL net_test)
    list(APPEND labels sockets)
  endif()
  set(more "")
  if(KINFS_SANITIZE OR CMAKE_CROSSCOMPILING)
    set(more " TIMEOUT 900")
    if(NOT target IN_LIST THREADED_TESTS)
      string(APPEND more " PROCESSORS 4")
    endif()
  endif()
  set(script ${CMAKE_CURRENT_BINARY_DIR}/${target}-labels.cmake)
  file(WRITE ${script} "foreach(name IN LISTS ${target}_TESTS)\n"
       "  set(labels \"${labels}\")\n"
       "  if(name MATCHES \"^(DamagedDatabase|RocksStore.DamagedFiles|LayoutHistory.AllCome)\")\n"
       "    set(labels unit)\n"
       "  endif()\n"
       "  set_tests_properties(\"\${name}\" PROPERTIES LABELS \"\${labels}\"${more})\n"
       "endforeach()\n")
  set_property(DIRECTORY ${folder} APPEND PROPERTY TEST_INCLUDE_FILES ${script})
endfunction()

foreach(folder ${TEST_FOLDERS})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
    get_property(targets DIRECTORY ${folder} PROPERTY BUILDSYSTEM_TARGETS)
    foreach(target IN LISTS targets)
      get_target_property(type ${target} TYPE)
      # Simulations and benchmarks are not unit tests, and are optimized.
      if(type STREQUAL EXECUTABLE AND NOT target MATCHES "bench|sim|fake|flood|fuzz")
        target_compile_options(${target} PRIVATE ${KINFS_TEST})
        if(NOT folder STREQUAL e2e)  # those see only the public library
          target_link_libraries(${target} PRIVATE kinfs_mem_store)
        endif()
        kinfs_precompile(tests ${target})
        label_unit_tests(${folder} ${target})
      endif()
    endforeach()
  endif()
endforeach()
set_property(DIRECTORY sim PROPERTY LABELS sim)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
find_program(MANDOC mandoc REQUIRED)
find_program(SHELLCHECK shellcheck REQUIRED)

add_test(NAME tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py ${CMAKE_SOURCE_DIR})
add_test(NAME tidy_self_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py --self-test)
file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/man/*.[1-8])
add_test(NAME man COMMAND ${MANDOC} -T lint -W warning ${pages})
add_test(NAME man_html COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/packaging/manual.py)
add_test(NAME scripts COMMAND ${SHELLCHECK} -x packaging/install-deps packaging/quickstart packaging/build-programs
         packaging/build-deb packaging/umount.fuse.kinfs packaging/debian/postinst packaging/debian/prerm
         packaging/debian/postrm packaging/build-archive packaging/build-release packaging/in-debian
         tests/run tests/run-emulated tests/build-released
         tests/bench/peer-script tests/bench/run tests/bench/peers/glusterfs tests/bench/peers/passthrough .ci/run
         tests/bench/lan/run
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy tidy_self_test man man_html scripts PROPERTIES TIMEOUT 300 LABELS text)
