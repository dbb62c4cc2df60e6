# The file layer over a ring that keeps its promises (fake_client.h): no kernel, no sockets, no threads.
add_executable(fs_test fake_client.cc entry_test.cc moved_in_test.cc file_time_test.cc place_test.cc siblings_test.cc
               file_content_test.cc lock_table_test.cc lru_map_test.cc task_test.cc lineage_test.cc
               mount_table_test.cc name_index_test.cc)
target_link_libraries(fs_test PRIVATE kinfs_fs GTest::gtest GTest::gtest_main)
gtest_discover_tests(fs_test PROPERTIES TIMEOUT 120)

add_executable(filesystem_test fake_client.cc filesystem_test.cc filesystem_siblings_test.cc filesystem_identity_test.cc
               filesystem_random_test.cc filesystem_hold_test.cc filesystem_listing_test.cc
               filesystem_elsewhere_test.cc filesystem_race_test.cc filesystem_times_test.cc filesystem_outage_test.cc
               filesystem_parts_test.cc follower_test.cc late_files_test.cc mender_test.cc undo_test.cc
               sibling_names_test.cc replacing_test.cc
               writers_test.cc private_folders_test.cc facts_test.cc put_checks_test.cc)
target_link_libraries(filesystem_test PRIVATE kinfs_settle GTest::gtest GTest::gtest_main)
gtest_discover_tests(filesystem_test TEST_FILTER -All/Seeds* PROPERTIES TIMEOUT 120)
set(seeds_timeout 300)
if(KINFS_SANITIZE OR CMAKE_CROSSCOMPILING)
  set(seeds_timeout 900)
endif()
foreach(part RANGE 2)
  add_test(NAME filesystem_seeds_${part} COMMAND filesystem_test --gtest_filter=All/Seeds* --gtest_brief=1)
  set_tests_properties(filesystem_seeds_${part} PROPERTIES TIMEOUT ${seeds_timeout} PROCESSORS 4 LABELS unit
                       ENVIRONMENT "GTEST_TOTAL_SHARDS=3;GTEST_SHARD_INDEX=${part}")
endforeach()

add_executable(complete_files_test fake_client.cc holes_test.cc links_test.cc xattrs_test.cc coherence_test.cc
               link_races_test.cc lock_races_test.cc mender_races_test.cc change_races_test.cc branch_names_test.cc
               open_files_test.cc commits_test.cc)
target_link_libraries(complete_files_test PRIVATE kinfs_fs GTest::gtest GTest::gtest_main)
gtest_discover_tests(complete_files_test PROPERTIES TIMEOUT 300)

add_executable(watch_test fake_client.cc units_test.cc reflog_test.cc watch_test.cc)
target_link_libraries(watch_test PRIVATE kinfs_watch kinfs_git GTest::gtest GTest::gtest_main)
gtest_discover_tests(watch_test PROPERTIES TIMEOUT 120)

add_executable(local_test fake_client.cc id_map_test.cc local_folders_test.cc)
target_link_libraries(local_test PRIVATE kinfs_control GTest::gtest GTest::gtest_main)
gtest_discover_tests(local_test PROPERTIES TIMEOUT 120)
target_sources(local_test PRIVATE far_clocks_test.cc linked_databases_test.cc undone_versions_test.cc
               own_files_test.cc)

add_executable(safe_saves_test fake_client.cc unread_versions_test.cc choice_test.cc room_check_test.cc
               remade_folders_test.cc program_files_test.cc folder_way_test.cc)
target_link_libraries(safe_saves_test PRIVATE kinfs_settle GTest::gtest GTest::gtest_main)
gtest_discover_tests(safe_saves_test PROPERTIES TIMEOUT 120)

add_executable(text_test text_versions_test.cc)
target_link_libraries(text_test PRIVATE kinfs_text GTest::gtest GTest::gtest_main)
gtest_discover_tests(text_test PROPERTIES TIMEOUT 120)

# Not a test: mounts the file layer over the fake ring, to try programs and to measure the kernel's share.
add_executable(mount_fake EXCLUDE_FROM_ALL fake_client.cc mount_fake.cc)
target_link_libraries(mount_fake PRIVATE kinfs_fuse fmt::fmt Threads::Threads)
