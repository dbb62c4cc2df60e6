# libkinfs, for programs outside of kinfs. It is static, since a C++ interface has no stable binary form. It has its own
# copy of three small sources of storage/, so that it needs no RocksDB.
find_package(CURL 7.85 REQUIRED)
add_library(libkinfs STATIC calls.cc client.cc routes.cc transport.cc ${CMAKE_SOURCE_DIR}/storage/base/base64.cc
            ${CMAKE_SOURCE_DIR}/storage/base/bytes.cc ${CMAKE_SOURCE_DIR}/storage/model/key.cc)
add_library(kinfs::kinfs ALIAS libkinfs)
set_target_properties(libkinfs PROPERTIES OUTPUT_NAME kinfs EXPORT_NAME kinfs POSITION_INDEPENDENT_CODE ON
                      UNITY_BUILD_BATCH_SIZE 0)
target_compile_features(libkinfs INTERFACE cxx_std_17)
target_include_directories(libkinfs PRIVATE ${client_ROOT} ${CMAKE_BINARY_DIR}/layer/storage
                           INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}>)
target_link_libraries(libkinfs PRIVATE curl cryptopp pthread)
