add_executable(daemon_test serve/admin_test.cc host/status/attention_test.cc cli/cli_test.cc
               host/status/clocks_test.cc host/status/backups_test.cc
               base/config_test.cc host/copies/holdings_test.cc serve/identity_test.cc join/invitations_test.cc
               host/tree/pin_keeper_test.cc cli/process_test.cc serve/run_file_test.cc serve/runner_test.cc
               cli/session_test.cc serve/host_log_test.cc cli/typed_input_test.cc host/past/history_test.cc
               host/past/peers_test.cc cli/meter_test.cc serve/key_change_test.cc host/host_test.cc
               find/address_book_test.cc serve/scrub_place_test.cc host/restart_test.cc)
target_sources(daemon_test PRIVATE cli/last_copies_test.cc host/endpoint_test.cc base/status_test.cc
               serve/lost_folders_test.cc cli/verdict_test.cc find/last_seen_test.cc)
target_link_libraries(daemon_test PRIVATE kinfs_cli GTest::gtest_main)
gtest_discover_tests(daemon_test PROPERTIES TIMEOUT 60)
target_sources(daemon_test PRIVATE ../fs/fake_client.cc host/past/conflicts_test.cc host/past/linked_files_test.cc
               host/past/pace_test.cc host/past/removed_folders_test.cc host/past/large_plans_test.cc
               host/past/backup_names_test.cc)

add_executable(forks_test host/past/forks_test.cc)
target_link_libraries(forks_test PRIVATE kinfs_simulation GTest::gtest_main)
gtest_discover_tests(forks_test PROPERTIES TIMEOUT 60)
add_executable(handover_test host/past/handover_test.cc host/past/lending_test.cc host/copies/counts_test.cc)
target_link_libraries(handover_test PRIVATE kinfs_simulation GTest::gtest_main)
gtest_discover_tests(handover_test PROPERTIES TIMEOUT 60)
add_executable(withheld_test host/tree/withheld_test.cc host/tree/catching_up_test.cc host/tree/far_line_test.cc)
target_sources(withheld_test PRIVATE host/status/unsent_test.cc)
target_link_libraries(withheld_test PRIVATE kinfs_simulation GTest::gtest_main)
gtest_discover_tests(withheld_test TEST_FILTER -OldVersions.* PROPERTIES TIMEOUT 60)
gtest_discover_tests(withheld_test TEST_FILTER OldVersions.* PROPERTIES TIMEOUT 300 LABELS waits)
add_executable(laptop_test host/tree/laptop_test.cc)
target_link_libraries(laptop_test PRIVATE kinfs_simulation GTest::gtest_main)
gtest_discover_tests(laptop_test PROPERTIES TIMEOUT 300)
add_executable(undo_test host/past/undo_test.cc host/queue_reader_test.cc host/past/space_test.cc)
target_link_libraries(undo_test PRIVATE kinfs_simulation GTest::gtest_main)
set(slow_space_tests FreeSpace.CanBeWritten*:FreeSpace.*Laptop*:Overwrites.The*:Overwrites.O*)
gtest_discover_tests(undo_test TEST_FILTER -${slow_space_tests} PROPERTIES TIMEOUT 300)
gtest_discover_tests(undo_test TEST_FILTER ${slow_space_tests} PROPERTIES TIMEOUT 300 LABELS waits)
target_sources(daemon_test PRIVATE host/past/snapshots_test.cc host/past/pools_test.cc cli/ignore_file_test.cc)
target_sources(daemon_test PRIVATE cli/shell_variables_test.cc)

# Runs the built programs as a user does, without mounts. All of them are built into one folder.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(environment "KINFS_BIN=$<TARGET_FILE_DIR:kinfs>;KINFS_SANITIZED=${KINFS_SANITIZE}")
foreach(name three_hosts volumes command_line kinfsd shells https)
  add_test(NAME daemon_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py)
  set_tests_properties(daemon_${name} PROPERTIES TIMEOUT 600 COST 60 LABELS daemon
                       ENVIRONMENT "${environment};KINFS_SLACK=4")
endforeach()
# This test measures milliseconds, so no other test may run beside it.
add_test(NAME daemon_slow_host COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/slow_host.py)
set_tests_properties(daemon_slow_host PROPERTIES TIMEOUT 120 RUN_SERIAL ON LABELS daemon ENVIRONMENT "${environment}")

add_test(NAME daemon_lab COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/lab_test.py)
# A mount namespace that another test makes would keep these mounts alive after their umount.
set_tests_properties(daemon_lab PROPERTIES TIMEOUT 600 RUN_SERIAL ON LABELS "e2e;waits"
                     ENVIRONMENT "${environment};KINFS_SLACK=4")
