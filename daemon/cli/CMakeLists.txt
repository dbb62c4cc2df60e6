# The command line is above fs/, because `kinfs conflicts` interprets rows as the file system does.
add_library(kinfs_cli STATIC files/conflicts.cc kv/tokens.cc setup/host_config.cc kv/kv.cc lab/lab.cc
            lab/lab_hosts.cc lab/lab_state.cc setup/leave.cc common/lost_files.cc setup/umount.cc common/mounts.cc
            setup/new_host.cc setup/nodes.cc common/process.cc state/scrub.cc common/session.cc setup/setup.cc
            files/not_here.cc files/pin.cc state/status.cc state/sync.cc common/tree_walk.cc kv/typed.cc kv/volumes.cc
            setup/invitations.cc setup/stolen.cc setup/host_checks.cc common/host_status.cc setup/pasted_code.cc
            common/progress.cc common/thefts.cc common/waiting.cc common/volume_lookup.cc kv/writes.cc
            setup/mounting.cc files/local.cc files/open_path.cc files/tree_move.cc)
target_sources(kinfs_cli PRIVATE common/evictions.cc files/import_offer.cc)
target_link_libraries(kinfs_cli PUBLIC kinfs_daemon kinfs_control nlohmann_json::nlohmann_json)
target_sources(kinfs_cli PRIVATE files/tree_watch.cc files/watch.cc)
target_sources(kinfs_cli PRIVATE common/conflict_search.cc files/choice.cc files/diff.cc files/merge.cc
               files/merge_editor.cc files/resolve.cc files/siblings.cc)
target_sources(kinfs_cli PRIVATE common/ancestor.cc common/past_path.cc files/file_copy.cc files/history.cc
               files/restore.cc files/restore_copy.cc files/snapshot.cc common/history_notices.cc state/traffic.cc)
target_sources(kinfs_cli PRIVATE files/export.cc files/import.cc files/tree_export.cc setup/admission.cc
               setup/folders.cc setup/launcher.cc setup/replace_disk.cc setup/reset.cc setup/unit_files.cc)
target_sources(kinfs_cli PRIVATE common/meter.cc common/progress_line.cc common/terminal.cc files/restore_progress.cc
               state/status_text.cc state/status_watch.cc help/completion.cc help/help.cc help/outline.cc
               common/conflict_stamp.cc kv/keys.cc files/file_attributes.cc common/user_mounts.cc
               common/instances.cc)
target_sources(kinfs_cli PRIVATE files/ignore_file.cc files/ignored_files.cc files/import_command.cc
               files/import_plan.cc files/import_seed.cc files/local_calls.cc files/git_index.cc)
target_sources(kinfs_cli PRIVATE files/pattern_check.cc)
target_sources(kinfs_cli PRIVATE setup/last_copies.cc)
target_sources(kinfs_cli PRIVATE state/pattern_notices.cc)
target_sources(kinfs_cli PRIVATE common/copy_counts.cc state/copies.cc)
target_sources(kinfs_cli PRIVATE files/stored_tree.cc)
target_sources(kinfs_cli PRIVATE files/accept.cc)
target_sources(kinfs_cli PRIVATE setup/handing_over.cc setup/old_disk.cc)
target_sources(kinfs_cli PRIVATE files/tree_copy.cc)
target_sources(kinfs_cli PRIVATE common/fstab.cc)
target_sources(kinfs_cli PRIVATE files/eject.cc files/eject_survey.cc files/tree_mirror.cc setup/mount_end.cc)
target_sources(kinfs_cli PRIVATE files/import_owners.cc files/import_record.cc files/import_survey.cc
               files/originals.cc setup/importing.cc)
target_sources(kinfs_cli PRIVATE files/local_surprises.cc)
target_sources(kinfs_cli PRIVATE files/per_host.cc)
target_sources(kinfs_cli PRIVATE backup/backup.cc backup/backup_files.cc backup/backup_log.cc backup/backup_sources.cc
               backup/restic.cc desktop/notices.cc desktop/notify.cc desktop/troubles.cc)
target_sources(kinfs_cli PRIVATE files/ignored_copy.cc)
target_sources(kinfs_cli PRIVATE backup/inventory.cc backup/same_disk.cc backup/shell_variables.cc
               common/backup_password.cc files/writer_check.cc)
target_sources(kinfs_cli PRIVATE setup/upgrade.cc)
pkg_check_modules(GIT2 REQUIRED IMPORTED_TARGET libgit2)
target_link_libraries(kinfs_cli PRIVATE PkgConfig::GIT2 PkgConfig::SYSTEMD)

add_executable(kinfs main.cc)
set_target_properties(kinfs PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
target_compile_definitions(kinfs PRIVATE KINFS_VERSION="${PROJECT_VERSION}")
target_link_libraries(kinfs PRIVATE kinfs_cli kinfs_web CLI11::CLI11)

foreach(target kinfs_cli kinfs)
  target_compile_options(${target} PRIVATE ${KINFS_RUN_ONCE})
endforeach()
kinfs_precompile(command kinfs_cli kinfs)
