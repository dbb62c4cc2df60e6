# Tests with real mounts. Each program starts and ends its own hosts, so that the programs can run side by side.
#
#   kinfs_e2e(NAME SECONDS [LABEL...] [PROCESSORS N] [ALONE] [PROGRAM PROGRAM] [ARGS ARGUMENT...] [QUICK TEST...])
#
# SECONDS: about how long the test takes alone; the longest tests start first. ALONE: no other test runs beside this
# one, because it checks time limits. PROGRAM: NAME.py by default. QUICK: tests/run runs only these classes and
# methods, as e2e_NAME_quick, and the whole test gets the label waits. Each feature keeps a test in tests/run.
function(kinfs_e2e name seconds)
  set(e2e_PROGRAM ${name})
  set(e2e_PROCESSORS 1)
  cmake_parse_arguments(PARSE_ARGV 2 given "ALONE" "PROCESSORS;PROGRAM" "ARGS;QUICK")
  foreach(option PROCESSORS PROGRAM)
    if(given_${option})
      set(e2e_${option} ${given_${option}})
    endif()
  endforeach()
  set(slack 4)
  set(alone "")
  if(given_ALONE)
    set(alone ALONE)
    set(slack 1)
  endif()
  set(labels e2e ${given_UNPARSED_ARGUMENTS})
  if(given_QUICK)
    kinfs_e2e(${name}_quick ${seconds} ${alone} PROCESSORS ${e2e_PROCESSORS} PROGRAM ${e2e_PROGRAM} ARGS ${given_QUICK})
    list(APPEND labels waits)
  endif()
  math(EXPR timeout "120 + 8 * ${seconds}")
  if(KINFS_SANITIZE)
    math(EXPR timeout "4 * ${timeout}")
  endif()
  if(KINFS_SANITIZE STREQUAL thread)  # its daemons are the slowest, and miss their own time limits in a crowd
    math(EXPR e2e_PROCESSORS "2 * ${e2e_PROCESSORS}")
  endif()
  # Each test hides its mounts. A namespace that another test makes would copy them, and keep them alive after umount.
  add_test(NAME e2e_${name} COMMAND unshare --mount
           ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${e2e_PROGRAM}.py ${given_ARGS})
  set_tests_properties(e2e_${name} PROPERTIES
    TIMEOUT ${timeout} COST ${seconds} PROCESSORS ${e2e_PROCESSORS} RUN_SERIAL ${given_ALONE}
    LABELS "${labels}"
    ENVIRONMENT "KINFS_BIN=$<TARGET_FILE_DIR:kinfs>;KINFS_SANITIZED=${KINFS_SANITIZE};KINFS_SLACK=${slack}")
endfunction()

add_executable(library_calls library_calls.cc library_routes.cc)
target_include_directories(library_calls PRIVATE ${CMAKE_BINARY_DIR}/layer/client)
target_link_libraries(library_calls PRIVATE kinfs::kinfs fmt::fmt GTest::gtest_main)
set_target_properties(library_calls PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
if(TARGET kinfs AND TARGET kinfsd AND TARGET mount.kinfs)
  kinfs_e2e(soak 120 waits PROCESSORS 4 ARGS --minutes 1 --every 5)
  kinfs_e2e(joining 100 QUICK FromNothing OneHost)
  kinfs_e2e(teams 50 PROCESSORS 4 QUICK NineHosts LaptopsMeet.test_one_laptop_takes_the_work_of_both_home)
  kinfs_e2e(room 60 QUICK FullDisk.test_removing_files_makes_room FullDisk.test_a_shell_hears_of_a_full_disk)
  kinfs_e2e(absences 110 waits ARGS NeverTogether)
  kinfs_e2e(absences_of_one 100 waits PROGRAM absences ARGS OneAway)
  kinfs_e2e(power_cuts 60 PROCESSORS 2 QUICK PowerCuts.test_a_roaming_host)
  kinfs_e2e(leaving 50 PROCESSORS 2)
  kinfs_e2e(clones 20)
  kinfs_e2e(stolen 60 PROCESSORS 2 QUICK Theft.test_a_stolen_laptop_changes_nothing_and_reads_nothing_new
            Theft.test_invitations_are_listed_and_withdrawn Theft.test_changes_of_a_stolen_host_are_named_and_accepted)
  kinfs_e2e(history 55 QUICK Near.test_other_users_need_the_rights_of_now
            Near.test_an_overwritten_tree_comes_back_and_that_is_undone Near.test_the_log_follows_renames
            Near.test_other_users_get_no_more_than_they_had Near.test_a_host_that_stops_answering_is_named
            Roaming.test_a_laptop_restores_offline Roaming.test_a_forgotten_secret_leaves_an_absent_host)
  kinfs_e2e(restoring 55 QUICK Plans.test_a_dry_run_shows_the_plan Plans.test_a_database_comes_back_whole_or_not_at_all
            Plans.test_a_colleague_has_the_rights_of_the_same_change_by_hand
            Plans.test_a_mass_change_is_told_with_its_undo Short.test_snapshots_outlast_the_history_and_a_new_disk)
  kinfs_e2e(left_out 80 QUICK LeftOut.test_a_damaged_sibling_is_not_kept LeftOut.test_a_damaged_version_is_not_restored
            LeftOut.test_a_snapshot_needs_no_history_for_the_files_of_a_colleague LeftOut.test_local_folders_are_named)
  kinfs_e2e(winners 45 QUICK Names.test_files Keys.test_a_key_that_each_host_changes
            Files.test_lines_that_all_append)
  kinfs_e2e(watchers 25 sanitize)
  kinfs_e2e(units 45 ARGS RoamingUnits Units.test_lock_and_swap_files
            QUICK RoamingUnits.test_git_status_reverts_no_commit RoamingUnits.test_a_journal_stays_with_its_database
            RoamingUnits.test_a_log_stays_with_its_database Units.test_lock_and_swap_files)
  kinfs_e2e(git_siblings 60 QUICK Siblings.test_each_form_of_name_is_ignored Siblings.test_links_give_no_rights
            Siblings.test_both_versions_are_kept Siblings.test_edits_of_the_file_make_no_conflict)
  kinfs_e2e(locks 60 QUICK Near Roaming)
  kinfs_e2e(faults 40 PROCESSORS 2 QUICK Faults.test_one_host_dies_and_returns EmptiedDisk FlippedBit)
  kinfs_e2e(kills 40 PROCESSORS 2)
  kinfs_e2e(tree 40 waits PROCESSORS 4 ARGS --files 1500)
  kinfs_e2e(many_files 30 waits PROCESSORS 4 ARGS --files 2000)
  kinfs_e2e(siblings 30 sanitize)
  kinfs_e2e(safe_saves 40)
  kinfs_e2e(long_writers 150 sanitize QUICK Near.test_a_shared_map_overwrites_nothing_whatever_other_programs_do
            Near.test_each_way_to_save_keeps_what_the_editor_has_not_seen
            Roaming.test_an_idle_database_keeps_the_commit_of_another_host)
  kinfs_e2e(complete_files 40 sanitize QUICK Near)
  kinfs_e2e(private 20 sanitize)
  kinfs_e2e(apart 50 PROCESSORS 2 sanitize)
  kinfs_e2e(growing 25 waits PROCESSORS 4 ARGS --mib 16)
  kinfs_e2e(untar 25 waits PROCESSORS 4 ARGS --files 500)
  kinfs_e2e(big_file 20 PROCESSORS 4 ARGS --mib 400)
  kinfs_e2e(tools 20 PROCESSORS 2 QUICK Tools.test_vim_saves Tools.test_rsync_and_cp Tools.test_sed_in_place
            Tools.test_unlinked_while_open Tools.test_mmap_reads Tools.test_statfs)
  kinfs_e2e(names 20 PROCESSORS 2)
  kinfs_e2e(calls 15 sanitize)
  kinfs_e2e(bad_input 10 sanitize)
  kinfs_e2e(fstab 10)
  kinfs_e2e(local_folders 90 sanitize QUICK Near.test_a_rule_makes_new_folders_local
            Near.test_an_ignore_file_spares_the_folders_of_other_hosts
            Roaming.test_a_folder_goes_there_and_back_unchanged
            Removed.test_it_stays_away_and_is_the_same_folder_when_it_is_made_again)
  kinfs_e2e(per_host 60 QUICK Mounted.test_hosts_that_are_apart_make_no_conflict_until_the_rule_ends
            Mounted.test_a_removed_folder_stays_for_the_files_of_other_hosts)
  kinfs_e2e(local_store 50 waits)
  kinfs_e2e(booting 40 QUICK Booting.test_a_missing_disk_is_no_new_disk
            Booting.test_damaged_local_folders_need_attention
            Booting.test_a_folder_that_was_set_up_is_missed_after_a_boot)
  kinfs_e2e(output 10)
  kinfs_e2e(user_numbers 15)
  kinfs_e2e(surviving 20)
  kinfs_e2e(setting_up 30 QUICK SettingUp.test_a_repeat_does_what_is_left SettingUp.test_a_pasted_code)
  kinfs_e2e(finding 50 QUICK Addresses.test_all_hosts_move_to_a_new_lan_at_once)
  kinfs_e2e(instances 10)
  kinfs_e2e(howto 60 QUICK Howto.test_the_life_of_a_cluster Howto.test_without_root)
  kinfs_e2e(last_copies 200 QUICK OneServer.test_a_new_server_takes_over)
  kinfs_e2e(moving_in 120 PROCESSORS 2 QUICK Importing -k every_version -k stops -k one_host -k consent)
  kinfs_e2e(exporting 18 sanitize)
  kinfs_e2e(ejecting 60 QUICK Ejecting.test_leave_stops_only_for_local_files_that_are_not_copied)
  kinfs_e2e(one_server 50 ARGS Replacing)
  kinfs_e2e(one_server_behind_nat 150 waits ALONE PROGRAM one_server ARGS BehindNat)
  kinfs_e2e(mount_units 20 waits)
  kinfs_e2e(round_trip 20 waits)
  kinfs_e2e(large_restore 200 waits PROCESSORS 4)
  kinfs_e2e(space 250 waits)
  kinfs_e2e(full_disks 60 waits PROCESSORS 2 PROGRAM flood ARGS FullDisk)
  kinfs_e2e(salvaging 220 QUICK Salvaging)
  kinfs_e2e(signals 10)
  kinfs_e2e(stalled_disks 150 QUICK Waiting.test_the_only_host Killing)
  kinfs_e2e(mount_points 25)
  kinfs_e2e(progress 60 QUICK Progress.test_first_copy_and_sync Progress.test_a_paused_host_names_the_way_out
            CleanRestart)
  kinfs_e2e(conflicts 60 QUICK Near.test_automatic_merges Near.test_overlaps_change_nothing_until_the_editor_succeeds
            Near.test_resolve Near.test_ordinary_users)
  kinfs_e2e(web_server 15 sanitize)
  kinfs_e2e(web_page 50 PROCESSORS 2)
  kinfs_e2e(web_day 50 waits PROCESSORS 2)
  kinfs_e2e(web_files 40 PROCESSORS 2)
  kinfs_e2e(notices 50 QUICK Conflicts)
  kinfs_e2e(backup 200 QUICK OneHost.test_every_volume_is_saved_and_only_changes_are_read
            OneHost.test_a_made_up_password_needs_attention_until_it_is_confirmed
            OneHost.test_a_mount_that_is_down_fails_the_backup)
  kinfs_e2e(lent_mounts 15)
  kinfs_e2e(guide 25)
  kinfs_e2e(devices_samba 20 QUICK Samba.test_edits_across_a_cut Samba.test_snapshots_are_previous_versions)
  kinfs_e2e(devices_sftp 15 QUICK Sftp.test_edits_across_a_cut)
  kinfs_e2e(devices_syncthing 70 QUICK Faults.test_the_directory_is_unmounted)
  kinfs_e2e(devices_gocryptfs 15 QUICK Gocryptfs.test_edits_across_a_cut)
  kinfs_e2e(devices_containers 12 waits)
  kinfs_e2e(takeover 15 sanitize)
  kinfs_e2e(everywhere 20 PROCESSORS 2)
  kinfs_e2e(roaming 20 sanitize PROCESSORS 2)
  kinfs_e2e(following 20 sanitize)
  kinfs_e2e(laptop 160 PROCESSORS 2 QUICK Days.test_it_wakes_up_elsewhere
            Room.test_not_here_lists_the_files_that_cannot_be_read Room.test_pins_are_listed_and_bad_ones_refused)
  # A slow run sends more batches, and each has its cost.
  kinfs_e2e(small_writes 30 ALONE QUICK Near.test_log)
  kinfs_e2e(write_counts 15 waits ALONE)
  kinfs_e2e(only_changes 40 PROCESSORS 2 ARGS Near Roaming QUICK Near Roaming.test_texts_are_compressed)
  kinfs_e2e(only_changes_offline 60 waits PROGRAM only_changes ARGS Offline)
  kinfs_e2e(thin_line 180 waits)
  kinfs_e2e(far_laptop 70 waits ALONE)
  kinfs_e2e(metered 90 waits)
  kinfs_e2e(metrics 60 QUICK Metrics.test_the_rules_and_the_manual_fit_the_metrics Metrics.test_the_values_follow_a_cut)
  kinfs_e2e(http_api 40 PROCESSORS 2 sanitize)
  kinfs_e2e(library 5 sanitize PROGRAM http_clients ARGS Calls)
  kinfs_e2e(http_clients 60 waits PROCESSORS 4 ARGS ThreeHosts NineHosts)
  kinfs_e2e(file_volumes 30)
  kinfs_e2e(bad_lines 200 waits)
  kinfs_e2e(rest 150 waits)
  kinfs_e2e(old_image 320 waits ARGS -k new_files)
  kinfs_e2e(old_image_removals 320 waits PROGRAM old_image ARGS -k removed_files)
  kinfs_e2e(paused_machine 30 PROCESSORS 2)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    kinfs_e2e(rollback 300 waits PROCESSORS 4)
    kinfs_e2e(devices_nfs 150 waits PROCESSORS 4)
  endif()
  kinfs_e2e(copies 30 PROCESSORS 2)
  kinfs_e2e(import_checks 60 waits PROCESSORS 2)
  kinfs_e2e(ignored_files 60 PROCESSORS 2 QUICK Choosing.test_a_script_accepts_the_proposal)
  kinfs_e2e(import_move 40 waits PROCESSORS 2 ARGS --files-mib 200)
  kinfs_e2e(new_disks 20 waits PROCESSORS 2)
  kinfs_e2e(unequal_disks 600 waits PROCESSORS 4)
  kinfs_e2e(older_release 700 QUICK KilledStart.test_a_few_times)
  kinfs_e2e(fixed_lists 150 waits PROCESSORS 2 ARGS Stored)
  kinfs_e2e(upgrading 30)
  kinfs_e2e(failover 30 ALONE QUICK JustStarted Failover.test_the_daemon_is_stopped_for_a_while)
  kinfs_e2e(leases 25 ALONE QUICK Leases.test_no_look_is_stale)

  # Longer runs of the same programs, which `tests/run --long` runs one after the other. Other arguments work too.
  kinfs_e2e(soak_5_minutes 400 long ALONE PROGRAM soak ARGS --minutes 5 --seed 2)
  kinfs_e2e(kills_20_rounds 300 long ALONE PROGRAM kills ARGS --rounds 20 --seed 2)
  kinfs_e2e(many_files_20000 200 long ALONE PROGRAM many_files ARGS --files 20000)
  kinfs_e2e(tree_4000_files 60 long ALONE PROGRAM tree)
  kinfs_e2e(growing_200_mib 100 long ALONE PROGRAM growing ARGS --mib 200)
  kinfs_e2e(big_file_2_gib 60 long ALONE PROGRAM big_file ARGS --mib 2048)
  kinfs_e2e(small_writes_1_gib 300 long ALONE PROGRAM small_writes ARGS --mib 1024 --writes 10000)
  kinfs_e2e(takeover_20_kills 40 long ALONE PROGRAM takeover ARGS --kills 20)
  kinfs_e2e(new_disks_20000_files 300 long ALONE PROGRAM new_disks ARGS --files 20000)
  kinfs_e2e(laptop_10000_changes 200 long ALONE PROGRAM laptop ARGS --rounds 50 --changes 10000 Days)
  kinfs_e2e(power_cuts_200 900 long ALONE PROGRAM power_cuts ARGS --cuts 100 --seed 2)
  kinfs_e2e(absences_60_saves 3600 long ALONE PROGRAM absences ARGS --mib 50 --saves 60 --keep-seconds 300)
  kinfs_e2e(moving_in_1_gib 400 long ALONE PROGRAM moving_in ARGS --files 10000 --mib 1024 FromSyncthing)
  kinfs_e2e(import_move_4_gib 400 long ALONE PROGRAM import_move ARGS --mib 4096 --kills 20 --cuts 5)
  kinfs_e2e(large_restore_790000_files 1500 long ALONE PROGRAM large_restore ARGS --files 790000 --most-mib 1024)
  kinfs_e2e(web_100000_files 300 long ALONE PROGRAM web_files ARGS --files 100000 Files.test_a_large_folder)
  kinfs_e2e(untar_3000_files 60 long ALONE PROGRAM untar ARGS --files 3000)
  if(NOT KINFS_SANITIZE)  # nobody installs such a package
    kinfs_e2e(library_package 30 waits PROCESSORS 2 ARGS ${CMAKE_BINARY_DIR})
    kinfs_e2e(archive 300 long ALONE ARGS ${CMAKE_BINARY_DIR})
    kinfs_e2e(packages 30 waits PROCESSORS 2 ARGS ${CMAKE_BINARY_DIR} ${PROJECT_VERSION})
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
      kinfs_e2e(systemd_boots 400 waits PROCESSORS 4 ARGS ${CMAKE_BINARY_DIR})
    endif()
  endif()
endif()
