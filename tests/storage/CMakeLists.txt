find_package(GTest REQUIRED)
find_package(rapidcheck REQUIRED)
find_package(Threads REQUIRED)
include(GoogleTest)

# Rows, versions, hashes, encodings: pure functions.
add_executable(version-test model/version_test.cc model/version_property_test.cc model/record_codec_test.cc
               model/dot_dates_test.cc)
target_link_libraries(version-test PRIVATE kinfs_storage GTest::gtest_main rapidcheck)
set(cases 1000)
if(KINFS_SANITIZE)
  set(cases 200)  # each takes longer, and does to memory what the others do
endif()
gtest_discover_tests(version-test PROPERTIES TIMEOUT 300 ENVIRONMENT "RC_PARAMS=max_success=${cases}")

# The stores.
add_executable(store-test disk/store_contract_test.cc disk/store_fixture.cc disk/mem_store_test.cc
               disk/rocks_store_test.cc disk/damage_test.cc disk/older_format_test.cc disk/raw_database.cc disk/child.cc
               disk/power_cut_test.cc disk/patches_test.cc disk/shared_blocks_test.cc disk/lost_files_test.cc
               disk/page_sums_test.cc)
target_link_libraries(store-test PRIVATE kinfs_rocks_store GTest::gtest Threads::Threads)
if(CMAKE_CROSSCOMPILING)  # it starts itself
  target_compile_definitions(store-test PRIVATE KINFS_EMULATOR="${CMAKE_CROSSCOMPILING_EMULATOR}")
endif()
gtest_discover_tests(store-test PROPERTIES TIMEOUT 300)

# Values that merge: pure functions.
add_executable(crdt-test model/crdt_test.cc model/crdt_property_test.cc model/volumes_test.cc)
target_link_libraries(crdt-test PRIVATE kinfs_storage GTest::gtest_main)
gtest_discover_tests(crdt-test PROPERTIES TIMEOUT 120)

add_executable(heap-test base/heap_test.cc)
target_link_libraries(heap-test PRIVATE kinfs_storage GTest::gtest_main)
gtest_discover_tests(heap-test PROPERTIES TIMEOUT 60)
