# Tests of a single node of the core, for cases that the simulator meets too seldom or cannot observe.
add_executable(core-test
               core_test.cc members_test.cc surrender_test.cc reaper_test.cc scrub_test.cc passing_files_test.cc
               pacer_test.cc window_test.cc dot_source_test.cc
               tree_refs_test.cc reclaimer_test.cc partition_sums_test.cc layout_history_test.cc layout_test.cc
               volume_table_test.cc journal_test.cc room_test.cc contacts_test.cc
               calls_test.cc clones_test.cc forwarding_test.cc lease_holders_test.cc
               bans_test.cc other_format_test.cc locks_test.cc save_checks_test.cc commit_test.cc)
target_link_libraries(core-test PRIVATE kinfs_core GTest::gtest_main)
gtest_discover_tests(core-test PROPERTIES TIMEOUT 180)
