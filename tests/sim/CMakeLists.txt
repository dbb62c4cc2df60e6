kinfs_layer_root(sim tests/sim)
# The store in memory, which unit tests use too.
add_library(kinfs_mem_store STATIC mem_store.cc)
target_include_directories(kinfs_mem_store PUBLIC ${sim_ROOT})
target_link_libraries(kinfs_mem_store PUBLIC kinfs_storage)

add_library(kinfs_simulation STATIC
            world.cc describe.cc history.cc workload.cc recovery.cc scenario.cc enemy.cc mount.cc process.cc
            file_workload.cc branch_checker.cc document_workload.cc
            writer_workload.cc
            theft_checker.cc world_disks.cc upgrader.cc
            ledger.cc mount_bugs.cc day_model.cc day_workload.cc link_workload.cc lock_workload.cc
            lease_workload.cc mutex_workload.cc mixed_workload.cc mixed_programs.cc reach.cc
            mixed_rivals.cc local_host.cc album.cc costs.cc year.cc start_checker.cc)
target_sources(kinfs_simulation PRIVATE verdict.cc scenario_files.cc)
target_link_libraries(kinfs_simulation PUBLIC kinfs_codec kinfs_mem_store kinfs_host kinfs_control
                      PRIVATE spdlog::spdlog)
add_executable(kinfs-sim main.cc)
target_link_libraries(kinfs-sim PRIVATE kinfs_simulation kinfs_malloc Threads::Threads)
target_compile_options(kinfs-sim PRIVATE ${KINFS_RUN_ONCE})  # its work is in the library
kinfs_precompile(core kinfs_mem_store kinfs_simulation)
kinfs_precompile(command kinfs-sim)
set_target_properties(kinfs-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

add_test(NAME sim_seeds COMMAND kinfs-sim --seeds 1..400)
set_tests_properties(sim_seeds PROPERTIES TIMEOUT 600 RUN_SERIAL ON)
file(GLOB scenarios ${CMAKE_SOURCE_DIR}/tests/cluster/scenarios/*.txt)
add_test(NAME sim_scenarios COMMAND kinfs-sim --scenario ${scenarios})
set_tests_properties(sim_scenarios PROPERTIES TIMEOUT 300 PROCESSORS 4)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME sim_find COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/find.py $<TARGET_FILE:kinfs-sim>)
set_tests_properties(sim_find PROPERTIES TIMEOUT 60)

# Planted bugs test the checkers: each bug must change the result of at least one scenario.
function(scenario_finds scenario)
  string(REPLACE ";" "," bugs "${ARGN}")
  add_test(NAME sim_bugs_in_${scenario} COMMAND kinfs-sim --find --bug ${bugs}
                                        --scenario ${CMAKE_SOURCE_DIR}/tests/cluster/scenarios/${scenario}.txt)
  set_tests_properties(sim_bugs_in_${scenario} PROPERTIES TIMEOUT 60 PROCESSORS 4)
endfunction()
scenario_finds(03_two_writers_and_siblings prefix-supersede)
scenario_finds(04_stale_replica_and_read_repair skip-absent-repair same-unseen)
scenario_finds(05_cut_off_reader conclude-absence)
scenario_finds(09_reap_and_old_disk no-floor)
scenario_finds(10_reap_and_old_hint no-floor)
scenario_finds(11_reap_and_stand_in reap-without-horizon surrender-unconfirmed)
scenario_finds(14_reap_and_new_owners floors-stay)
scenario_finds(15_volumes adopt-peers-volumes)
scenario_finds(16_join_while_one_is_away successor-forgets)
scenario_finds(17_reap_with_a_clock_ahead keep-limit)
scenario_finds(18_new_disk read-incomplete)
scenario_finds(21_clock_ahead_and_slow_join keep-limit)
scenario_finds(22_damaged_row_and_lost_host scrub-looks-away)
scenario_finds(23_older_disk read-incomplete)
scenario_finds(24_power_lost reuse-dots vouch-for-lost-dots)
scenario_finds(25_copy_of_a_disk trust-old-disk)
scenario_finds(26_synced_write sync-before-disk confirm-before-sync)
scenario_finds(27_full_owner answer-before-hint)
scenario_finds(28_owner_was_away forget-hint replay-unsynced take-over-first forget-block-hint)
scenario_finds(80_patches only-patch confirm-without-base)
scenario_finds(81_own_quorums usual-quorums)
scenario_finds(29_two_rows_at_once half-batch ack-before-save)
scenario_finds(30_anti_entropy compare-skips-absent stale-sums adopt-peers-row)
scenario_finds(31_one_program_two_hosts vouch-for-unseen-events retry-is-new-event)
scenario_finds(32_refused_write forward-twice)
scenario_finds(33_shown_and_kept show-before-kept)
scenario_finds(34_blocks_in_use reclaim-asks-owners reclaim-young forget-tree-ref)
scenario_finds(35_damaged_row restore-from-one)
scenario_finds(36_stand_in_forgets vouch-for-erased-dots)
scenario_finds(37_leave_while_a_block_comes sync-before-acked)
scenario_finds(38_leave_and_a_late_write keep-from-successors)
scenario_finds(39_read_while_members_change read-before-synced drop-before-read)
scenario_finds(40_new_disk_and_blocks count-rows-alone)
scenario_finds(41_two_put_one_name take-unseen)
scenario_finds(42_rows_everywhere tell-owners-alone count-keepers)
scenario_finds(44_roaming_host forget-journal relay-at-once)
scenario_finds(45_comparing_with_a_roaming_host pass-journal-by)
scenario_finds(46_one_near_host_in_reach forget-hint)
scenario_finds(48_no_room_for_blocks evict-unconfirmed keep-when-short)
scenario_finds(50_name_taken_meanwhile look-once)
scenario_finds(52_thin_line flood-thin-line)
scenario_finds(53_removals_wait remove-first)
scenario_finds(54_catching_up trust-hints)
scenario_finds(55_first_copy_on_a_thin_line flood-thin-line)
scenario_finds(56_temporary_names send-mid-save)
scenario_finds(67_rest trust-resting-peers)
scenario_finds(68_standstill count-standstill)
scenario_finds(63_stolen_host hear-banned gossip-bans forget-bans)
scenario_finds(64_thief_lets_a_host_in trust-accomplices)
scenario_finds(82_twelve_hosts lease-keys hint-for-all)
scenario_finds(84_laptops_meet trust-carrier carry-in-any-order carry-rows-alone)
scenario_finds(85_laptop_meets_a_thief carry-for-thieves)
scenario_finds(86_members_change_without_a_laptop drop-overtaken)
scenario_finds(87_bystanders await-silently)
scenario_finds(88_the_laptops_server_leaves leave-with-contacts)
scenario_finds(89_laptops_take_turns reap-only-together give-graves-back)
scenario_finds(90_a_laptop_has_the_last_copy reap-without-absent)
scenario_finds(91_a_laptop_has_the_last_block skip-laptop-blocks)
scenario_finds(92_the_last_carrier agree-across-disks)
scenario_finds(99_copy_of_a_disk_without_a_clock count-by-clock)
scenario_finds(100_old_image_below_the_floor date-by-clock)
scenario_finds(101_copy_of_a_disk_with_a_clock_behind count-by-clock)
scenario_finds(102_only_a_laptop_has_the_floor date-by-clock trust-any-limit)
scenario_finds(104_a_stand_in_has_the_last_copy agree-across-disks)
scenario_finds(105_old_image_with_a_clock_that_seems_set date-by-clock date-below-limit)
scenario_finds(106_undated_rows_are_reaped give-no-dates date-by-clock)
scenario_finds(107_undated_row_waits_for_its_date reap-undated)
scenario_finds(108_a_carrier_has_the_undated_copy date-by-clock)
scenario_finds(109_old_image_of_a_stand_in date-by-clock)
scenario_finds(110_dates_after_a_new_disk give-no-dates)
scenario_finds(93_the_gate_keeps_its_share hint-for-all)
scenario_finds(94_space_comes_back_in_a_team pass-reclaimed name-needs-twice keep-all-on-laptops)
scenario_finds(95_deltas trust-delta only-delta)
scenario_finds(96_commits commit-rows-alone)
scenario_finds(97_short_inventories shorten-inventory settle-unused)
scenario_finds(98_checkpoints checkpoint-no-work)

# Random runs must find the planted bugs too. Each test run searches for those that the first few seeds find.
set(bugs ack-before-save half-batch prefix-supersede retry-is-new-event same-unseen stale-sums sync-before-disk
         forget-tree-ref vouch-for-unseen-events reap-without-horizon take-unseen)
string(REPLACE ";" "," some_bugs "${bugs}")
add_test(NAME sim_seeds_find_bugs COMMAND kinfs-sim --find --seeds 1..100 --bug ${some_bugs})
set_tests_properties(sim_seeds_find_bugs PROPERTIES TIMEOUT 600 PROCESSORS 8)

# The same with programs that work in mounts.
add_test(NAME sim_files COMMAND kinfs-sim --files --seeds 1..100)
set(file_bugs ack-before-save prefix-supersede retry-is-new-event
              leave-late-edits leave-late-files leave-loops leave-old-names take-unseen forget-writers
              drop-siblings lose-moved copy-on-move deny-done reuse-events raise-without-absent raise-without-mounts)
string(REPLACE ";" "," file_bugs "${file_bugs}")
add_test(NAME sim_files_find_bugs COMMAND kinfs-sim --files --find --seeds 1..800 --bug ${file_bugs})
add_test(NAME sim_menders_cross COMMAND kinfs-sim --files --no-leases --seeds 1455..1455)
add_test(NAME sim_mount_reconnects_late COMMAND kinfs-sim --files --no-leases --seeds 8207165..8207165)
add_test(NAME sim_days_find_bugs COMMAND kinfs-sim --files --days --level latest --find --seeds 1..200
         --bug drop-siblings,lose-moved,copy-on-move,return-removed,short-memory,forget-branches,forget-modes)
add_test(NAME sim_roaming COMMAND kinfs-sim --files --roaming --seeds 1..200)
add_test(NAME sim_roaming_find_bugs COMMAND kinfs-sim --files --roaming --find --seeds 1..800
         --bug hide-changes,hide-gap,ask-elsewhere,take-unseen)
add_test(NAME sim_power COMMAND kinfs-sim --files --power --seeds 1..100)
add_test(NAME sim_power_find_bugs COMMAND kinfs-sim --files --power --find --seeds 1..800
         --bug rows-outlive-blocks,forget-absent,skip-inventory)
add_test(NAME sim_commits COMMAND kinfs-sim --files --power --commits --seeds 1..60)
add_test(NAME sim_commits_find_bugs COMMAND kinfs-sim --files --power --commits --find --seeds 1..800
         --bug show-unsynced,take-without-value)
set_tests_properties(sim_commits sim_commits_find_bugs PROPERTIES TIMEOUT 600 PROCESSORS 8)
set_tests_properties(sim_files sim_files_find_bugs sim_roaming sim_roaming_find_bugs sim_power sim_power_find_bugs
                     sim_days_find_bugs PROPERTIES TIMEOUT 600 PROCESSORS 8)

add_test(NAME sim_locks COMMAND kinfs-sim --locks --seeds 1..100)
add_test(NAME sim_locks_find_bugs COMMAND kinfs-sim --locks --find --seeds 1..800
         --bug forget-leases,forget-lock-owners,lock-by-one-vote,jump-lock-queue,skip-renewals,take-unseen)
add_test(NAME sim_all COMMAND kinfs-sim --all --seeds 1001..1100)
set(all_bugs drop-orphans close-early forget-reads trust-past-rights miss-linked-logs trust-clocks share-local-folders
             forget-closings skip-row-index)
string(REPLACE ";" "," all_bugs "${all_bugs}")
add_test(NAME sim_all_find_bugs COMMAND kinfs-sim --all --find --seeds 1001..2000
         --bug ${all_bugs})
add_test(NAME sim_restores COMMAND kinfs-sim --all --seeds 20001..20060)
add_test(NAME sim_restores_find_bugs COMMAND kinfs-sim --all --find --seeds 20001..21000
         --bug revive-as-copy,hide-moves,hide-gaps,drop-oldest,trust-writers)
add_test(NAME sim_imports COMMAND kinfs-sim --imports --seeds 1..60)
add_test(NAME sim_imports_find_bugs COMMAND kinfs-sim --imports --find --seeds 1..100
         --bug import-over,empty-local-copies)
set_tests_properties(sim_imports sim_imports_find_bugs PROPERTIES TIMEOUT 600 PROCESSORS 8)
add_test(NAME sim_links COMMAND kinfs-sim --links --seeds 1..200)
add_test(NAME sim_links_find_bugs COMMAND kinfs-sim --links --find --seeds 1..2000
         --bug drop-other-links,leave-late-edits,forget-xattrs)
add_test(NAME sim_leases COMMAND kinfs-sim --leases --seeds 1..100)
set(lease_bugs answer-before-holders relay-before-holders confirm-strangers confirm-before-mounts skip-comparison
               keep-term forget-grants no-lease-margin lease-from-answer lease-while-asleep small-circle renew-for-ever)
string(REPLACE ";" "," lease_bugs "${lease_bugs}")
add_test(NAME sim_leases_find_bugs COMMAND kinfs-sim --leases --find --seeds 1..2000 --bug ${lease_bugs})
add_test(NAME sim_mutex COMMAND kinfs-sim --mutex --seeds 1..100)
add_test(NAME sim_mutex_963 COMMAND kinfs-sim --mutex --seeds 963..963)
add_test(NAME sim_mutex_find_bugs COMMAND kinfs-sim --mutex --find --seeds 1..1000 --bug contest-without-vote)
set_tests_properties(sim_mutex sim_mutex_find_bugs sim_leases sim_leases_find_bugs PROPERTIES TIMEOUT 600 PROCESSORS 8)
# Laptops that travel together, and clusters of more than eight hosts.
function(run_with_hosts name hosts seeds)
  add_test(NAME sim_${name}_on_${hosts} COMMAND kinfs-sim ${ARGN} --hosts ${hosts} --seeds ${seeds})
  set_tests_properties(sim_${name}_on_${hosts} PROPERTIES TIMEOUT 600 PROCESSORS 8)
endfunction()
run_with_hosts(members 5 181..240 --members)
run_with_hosts(trips 4 1..30 --files --days --roaming)
run_with_hosts(trips_find_bugs 4 1..200 --files --days --roaming --find --bug leave-late-edits)
run_with_hosts(rows 10 1..30)
run_with_hosts(leases 9 1..7 --leases)
run_with_hosts(all 3 100001..100040 --all)
run_with_hosts(all 9 100001..100010 --all)
foreach(name large_clusters a_year a_season)
  add_test(NAME sim_${name} COMMAND kinfs-sim --scenario ${CMAKE_SOURCE_DIR}/tests/cluster/${name}.txt)
  set_tests_properties(sim_${name} PROPERTIES TIMEOUT 3600 PROCESSORS 4)
endforeach()
set_tests_properties(sim_large_clusters sim_a_year PROPERTIES TIMEOUT 7200 LABELS "sim;long")
# Seeds that have found faults.
function(keep_seeds kind)
  foreach(seed IN LISTS ARGN)
    add_test(NAME sim_${kind}_${seed} COMMAND kinfs-sim --${kind} --no-leases --seeds ${seed}..${seed})
  endforeach()
endfunction()
keep_seeds(files 8400136 8401714 8407901)
add_test(NAME sim_relay_to_a_holder_of_some_rows COMMAND kinfs-sim --files --seeds 8800012..8800012)
add_test(NAME sim_unconfirmed_branch COMMAND kinfs-sim --files --seeds 8902601..8902601)
keep_seeds(links 100380 101104 102086 102117 102586 102746 103402 106938 107612 107688 200765 205144
           313806 314262 334450 339641 403032 411360)
add_test(NAME sim_journal_after_a_refusal COMMAND kinfs-sim --hosts 5 --seeds 9175567..9175567)
add_test(NAME sim_two_creates_in_one_mount COMMAND kinfs-sim --locks --seeds 702236..702236)
add_test(NAME sim_lock_during_a_claim COMMAND kinfs-sim --locks --seeds 703452..703452)
add_test(NAME sim_lease_while_a_fourth_host_joins COMMAND kinfs-sim --leases --seeds 24379..24379)
foreach(seed 9200183 9201943 9202069 9202238 9202697)
  add_test(NAME sim_power_${seed} COMMAND kinfs-sim --files --power --seeds ${seed}..${seed})
endforeach()
foreach(seed 105 150 211 372 1019 1100 1149 1310 1451 2100 2490 2598 4067 13090 22536 23314 24434 30489 31604
             32912 32967 33626 34465 50940 58634 69457 404402 417819 417830 446601)
  add_test(NAME sim_all_${seed} COMMAND kinfs-sim --all --seeds ${seed}..${seed})
  set_tests_properties(sim_all_${seed} PROPERTIES TIMEOUT 120)
endforeach()
foreach(seed 30859 36158 38664)
  add_test(NAME sim_coordinator_dies_${seed} COMMAND kinfs-sim --leases --seeds ${seed}..${seed})
endforeach()
keep_seeds(locks 104869 105533 106528 106948 500692)
set_tests_properties(sim_all sim_all_find_bugs sim_links sim_links_find_bugs sim_locks sim_locks_find_bugs
                     PROPERTIES TIMEOUT 600 PROCESSORS 8)

# Long runs: more seeds, and a search for each bug. Some bugs show only once in ten thousand seeds. Only its scenario
# finds look-once: that bug lets a degraded put stand, and the checkers allow a degraded put to be a second winner.
add_test(NAME sim_seeds_long COMMAND kinfs-sim --seeds 1..2000)
add_test(NAME sim_files_long COMMAND kinfs-sim --files --seeds 101..2000)
set_tests_properties(sim_seeds_long sim_files_long PROPERTIES TIMEOUT 3600 LABELS "sim;long" RUN_SERIAL ON)
function(search_for bug)
  add_test(NAME sim_finds_${bug} COMMAND kinfs-sim ${ARGN} --seeds 1..12000 --bug ${bug} --find)
  set_tests_properties(sim_finds_${bug} PROPERTIES TIMEOUT 3600 LABELS "sim;long" PROCESSORS 8)
endfunction()
list(APPEND bugs forget-hint reuse-dots skip-absent-repair vouch-for-lost-dots confirm-before-sync replay-unsynced
                 forget-block-hint trust-old-disk compare-skips-absent adopt-peers-row conclude-absence
                 answer-before-hint forward-twice take-over-first surrender-unconfirmed vouch-for-erased-dots
                 scrub-looks-away no-floor reclaim-asks-owners reclaim-young restore-from-one read-incomplete
                 show-before-kept vouch-for-contested)
foreach(bug ${bugs})
  search_for(${bug})
endforeach()
foreach(bug sync-before-acked read-before-synced drop-before-read keep-from-successors successor-forgets hear-banned)
  search_for(${bug} --members)
endforeach()
