kinfs_layer_root(sim tests/sim)
# The store in memory, which unit tests use too.
add_library(kinfs_mem_store STATIC mem_store.cc)
target_include_directories(kinfs_mem_store PUBLIC ${sim_ROOT})
target_link_libraries(kinfs_mem_store PUBLIC kinfs_storage)

add_library(kinfs_simulation STATIC
            world.cc describe.cc history.cc workload.cc recovery.cc scenario.cc enemy.cc mount.cc process.cc
            file_workload.cc branch_checker.cc document_workload.cc
            writer_workload.cc
            theft_checker.cc world_disks.cc
            ledger.cc mount_bugs.cc day_model.cc day_workload.cc link_workload.cc lock_workload.cc
            lease_workload.cc mutex_workload.cc mixed_workload.cc mixed_programs.cc reach.cc
            mixed_rivals.cc local_host.cc album.cc accounts.cc costs.cc year.cc start_checker.cc)
target_sources(kinfs_simulation PRIVATE verdict.cc scenario_files.cc disk_truth.cc copy_checker.cc scenario_copies.cc
                                        decay.cc cases.cc crowding.cc scenario_room.cc)
target_sources(kinfs_simulation PRIVATE project.cc scenario_meeting.cc)
target_sources(kinfs_simulation PRIVATE settings.cc office.cc nat_workload.cc alone_workload.cc)
target_link_libraries(kinfs_simulation PUBLIC kinfs_codec kinfs_mem_store kinfs_host kinfs_control
                      PRIVATE spdlog::spdlog)
add_executable(kinfs-sim main.cc)
target_link_libraries(kinfs-sim PRIVATE kinfs_simulation kinfs_malloc Threads::Threads)
target_compile_options(kinfs-sim PRIVATE ${KINFS_RUN_ONCE})  # its work is in the library
kinfs_precompile(core kinfs_mem_store kinfs_simulation)
kinfs_precompile(command kinfs-sim)
set_target_properties(kinfs-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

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
scenario_finds(172_git_keeps_its_logs drop-reflogs)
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
scenario_finds(53_removals_wait remove-first forget-shrunk)
scenario_finds(54_catching_up trust-hints)
scenario_finds(55_first_copy_on_a_thin_line flood-thin-line)
scenario_finds(56_temporary_names send-mid-save)
scenario_finds(67_rest trust-resting-peers)
scenario_finds(68_standstill count-standstill)
scenario_finds(63_stolen_host hear-banned gossip-bans forget-bans)
scenario_finds(64_thief_lets_a_host_in trust-accomplices)
scenario_finds(195_a_laptop_takes_a_new_code ignore-inviter)
scenario_finds(197_a_laptop_that_nobody_knows keep-floors)
scenario_finds(198_a_dead_hosts_guests_stay distrust-removed)
scenario_finds(196_a_code_from_the_thief trust-accomplices)
scenario_finds(190_a_fixed_list_gets_all_names trust-share show-while-filling)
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
scenario_finds(120_a_name_that_was_shown_stands contest-without-vote)
scenario_finds(138_a_file_in_halves count-damaged count-roots-alone)
scenario_finds(131_giving_up_a_disk count-on-absent)
scenario_finds(150_a_full_host_gets_no_blocks send-to-full-host)
scenario_finds(152_members_change_beside_a_full_host await-full-host)
scenario_finds(153_last_copies_wait_for_room leave-last-copies)
scenario_finds(132_a_loss_outlasts_restarts keep-loss-quiet)
scenario_finds(170_a_folder_has_one_name leave-old-names skip-row-index)
scenario_finds(180_a_new_disk_keeps_old_blocks_for_an_absent_laptop forget-uncompared refill-from-all)
scenario_finds(181_two_new_disks_prove_nothing trust-incomplete)
scenario_finds(171_git_ignores_siblings skip-row-index)
scenario_finds(200_a_slow_disk send-no-receipts)
scenario_finds(201_a_document_passes_a_video pass-before-blocks pass-in-units forget-shrunk)
scenario_finds(202_idle_disks_sleep stop-horizon)

# Random runs of one kind, and the planted bugs that they must find.
#
#   random_runs(NAME OPTION... [SEEDS A..B] [MORE_SEEDS A..B] [SEARCH A..B [BUGS BUG...] [MORE_BUGS BUG...]])
#
# MORE_SEEDS and MORE_BUGS are left to tests/run --waits. A bug belongs there if a scenario or a cheaper search shows
# it, or if it takes more than about ten seeds: each change to the core draws the runs anew.
function(random_runs name)
  cmake_parse_arguments(PARSE_ARGV 1 given "" "SEEDS;MORE_SEEDS;SEARCH" "BUGS;MORE_BUGS")
  set(parts SEEDS MORE_SEEDS BUGS MORE_BUGS)
  set(tests sim_${name} sim_${name}_more sim_${name}_find_bugs sim_${name}_find_more_bugs)
  foreach(part test IN ZIP_LISTS parts tests)
    if(NOT given_${part})
      continue()
    elseif(part MATCHES BUGS)
      list(JOIN given_${part} , names)
      set(arguments --seeds ${given_SEARCH} --find --bug ${names})
    else()
      set(arguments --seeds ${given_${part}})
    endif()
    add_test(NAME ${test} COMMAND kinfs-sim ${given_UNPARSED_ARGUMENTS} ${arguments})
    set_tests_properties(${test} PROPERTIES TIMEOUT 600 PROCESSORS 8)
    if(part MATCHES MORE)
      set_tests_properties(${test} PROPERTIES LABELS waits)
    endif()
  endforeach()
endfunction()

set(bugs ack-before-save half-batch prefix-supersede retry-is-new-event same-unseen stale-sums sync-before-disk
         forget-tree-ref vouch-for-unseen-events reap-without-horizon take-unseen)
random_runs(seeds SEEDS 1..400 SEARCH 1..100 MORE_BUGS ${bugs})
random_runs(files --files SEEDS 1..50 MORE_SEEDS 51..100 SEARCH 1..800
            BUGS leave-late-edits leave-late-files leave-loops leave-old-names forget-writers deny-done
            MORE_BUGS ack-before-save prefix-supersede retry-is-new-event take-unseen drop-siblings lose-moved
                      copy-on-move reuse-events)
random_runs(days --files --days SEARCH 1..200
            BUGS drop-siblings lose-moved copy-on-move return-removed short-memory forget-branches forget-modes)
random_runs(roaming --files --roaming SEEDS 1..50 MORE_SEEDS 51..200 SEARCH 1..800
            BUGS hide-changes hide-gap ask-elsewhere MORE_BUGS take-unseen)
random_runs(power --files --power SEEDS 1..50 MORE_SEEDS 51..100 SEARCH 1..800
            BUGS forget-absent skip-inventory MORE_BUGS rows-outlive-blocks)
random_runs(commits --files --power --commits SEEDS 1..60 SEARCH 1..800
            BUGS take-without-value MORE_BUGS show-unsynced)
random_runs(locks --locks SEEDS 1..50 MORE_SEEDS 51..100 SEARCH 1..800
            BUGS forget-lock-owners lock-by-one-vote jump-lock-queue skip-renewals MORE_BUGS forget-leases take-unseen)
random_runs(laptop_locks --locks --roaming SEEDS 1..30 MORE_SEEDS 31..100 SEARCH 1..200 BUGS unlock-unsent lock-unread)
random_runs(all --all SEEDS 1001..1050 MORE_SEEDS 1101..1150 SEARCH 1001..2000
            BUGS drop-orphans close-early forget-reads trust-past-rights miss-linked-logs trust-clocks
                 share-local-folders skip-row-index
            MORE_BUGS forget-closings)
random_runs(restores --all MORE_SEEDS 20001..20060 SEARCH 20001..21000
            BUGS revive-as-copy hide-gaps MORE_BUGS drop-oldest trust-writers hide-moves)
random_runs(disks --all --disks SEEDS 470003..470012 MORE_SEEDS 470013..470040 SEARCH 470003..470200
            BUGS least-room MORE_BUGS await-full-host send-to-full-host)
random_runs(projects --all SEEDS 600001..600010 MORE_SEEDS 600011..600060 SEARCH 600001..600200
            BUGS show-removed-folders hide-local-files)
random_runs(own_files --all MORE_SEEDS 600101..600140 SEARCH 600101..600300 BUGS mix-own-files leave-own-files)
random_runs(office --all MORE_SEEDS 629001..629080 SEARCH 629001..629400
            MORE_BUGS forget-choices forget-programs lose-unread take-own-files)
random_runs(online_locks --all SEARCH 732301..732700 MORE_BUGS lock-unread)
random_runs(snapshots --all SEARCH 740001..740200 BUGS skip-pause MORE_BUGS snapshot-live-rows)
random_runs(imports --imports SEEDS 1..30 MORE_SEEDS 31..60 SEARCH 1..100 BUGS import-over empty-local-copies)
random_runs(links --links SEEDS 1..100 MORE_SEEDS 101..200 SEARCH 1..2000
            BUGS drop-other-links forget-xattrs MORE_BUGS leave-late-edits)
random_runs(leases --leases SEEDS 1..50 MORE_SEEDS 51..100 SEARCH 1..2000
            BUGS answer-before-holders confirm-strangers confirm-before-mounts forget-grants no-lease-margin
                 lease-from-answer lease-while-asleep small-circle renew-for-ever
            MORE_BUGS relay-before-holders skip-comparison keep-term)
random_runs(alone --alone SEEDS 1..60 MORE_SEEDS 61..300 SEARCH 1..1000
            BUGS forget-queue read-past-queue skip-recall forget-write-lease give-back-early MORE_BUGS flush-at-once)
random_runs(slow_disk --slow-disk SEEDS 1..30 MORE_SEEDS 31..200)
random_runs(mutex --mutex SEEDS 1..50 MORE_SEEDS 51..100 SEARCH 1..1000 MORE_BUGS contest-without-vote)
random_runs(nat --nat SEEDS 1..20 MORE_SEEDS 21..100 SEARCH 1..200
            BUGS change-awaits-laptops laptops-own refill-from-all laptops-fill-each-other alarm-after-boot
                 await-idle-laptop serve-unfilled
            MORE_BUGS restore-from-all)
# Laptops that travel together, and clusters of more than eight hosts.
random_runs(members_on_5 --members --hosts 5 SEEDS 181..240)
random_runs(trips_on_4 --files --days --roaming --hosts 4 SEEDS 1..30 SEARCH 1..200 BUGS leave-late-edits)
random_runs(rows_on_10 --hosts 10 SEEDS 1..30)
random_runs(leases_on_9 --leases --hosts 9 SEEDS 1..7)
random_runs(all_on_3 --all --hosts 3 SEEDS 100001..100040)
random_runs(all_on_9 --all --hosts 9 MORE_SEEDS 100001..100010)
foreach(name large_clusters a_year a_season)
  add_test(NAME sim_${name} COMMAND kinfs-sim --scenario ${CMAKE_SOURCE_DIR}/tests/cluster/${name}.txt)
  set_tests_properties(sim_${name} PROPERTIES TIMEOUT 3600 PROCESSORS 4)
endforeach()
set_tests_properties(sim_large_clusters sim_a_year PROPERTIES TIMEOUT 7200 LABELS "sim;long")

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
