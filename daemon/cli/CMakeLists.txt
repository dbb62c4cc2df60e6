# The command line is above fs/, because `kinfs conflicts` interprets rows as the file system does.
add_library(kinfs_cli STATIC)
target_sources(kinfs_cli PRIVATE common/ancestor.cc common/backup_password.cc common/conflict_search.cc
               common/conflict_stamp.cc common/copy_counts.cc common/evictions.cc common/fstab.cc
               common/history_notices.cc common/host_status.cc common/instances.cc common/lost_files.cc common/meter.cc
               common/mounts.cc common/past_path.cc common/process.cc common/progress.cc common/progress_line.cc
               common/session.cc common/terminal.cc common/thefts.cc common/tree_walk.cc common/user_mounts.cc
               common/verdict.cc common/volume_lookup.cc common/waiting.cc common/ejected.cc)
target_sources(kinfs_cli PRIVATE tree/file_attributes.cc tree/file_copy.cc tree/open_path.cc tree/tree_copy.cc
               tree/tree_mirror.cc tree/tree_move.cc tree/writer_check.cc)
target_sources(kinfs_cli PRIVATE watch/tree_watch.cc watch/watch.cc)
target_sources(kinfs_cli PRIVATE ignore/git_index.cc ignore/ignore_file.cc ignore/ignored_copy.cc)
target_sources(kinfs_cli PRIVATE local/ignored_files.cc local/local.cc local/local_calls.cc local/local_surprises.cc
               local/per_host.cc)
target_sources(kinfs_cli PRIVATE pins/not_here.cc pins/pin.cc)
target_sources(kinfs_cli PRIVATE conflicts/choice.cc conflicts/conflicts.cc conflicts/diff.cc conflicts/merge.cc
               conflicts/file_merge.cc conflicts/merge_editor.cc conflicts/resolve.cc conflicts/siblings.cc)
target_sources(kinfs_cli PRIVATE conflicts/git.cc conflicts/index_merge.cc conflicts/ref_merge.cc
               conflicts/repository.cc conflicts/repository_merge.cc conflicts/working_files.cc)
target_sources(kinfs_cli PRIVATE history/history.cc history/restore.cc history/restore_copy.cc
               history/restore_progress.cc history/snapshot.cc history/instant.cc)
target_sources(kinfs_cli PRIVATE import/import.cc import/import_command.cc import/import_offer.cc
               import/import_owners.cc import/import_plan.cc import/import_record.cc import/import_seed.cc
               import/import_survey.cc import/originals.cc import/pattern_check.cc)
target_sources(kinfs_cli PRIVATE export/eject.cc export/eject_survey.cc export/export.cc export/stored_tree.cc
               export/tree_export.cc)
target_sources(kinfs_cli PRIVATE setup/new_code.cc setup/only_server.cc)
target_sources(kinfs_cli PRIVATE setup/accept.cc setup/admission.cc setup/folders.cc setup/handing_over.cc
               setup/host_checks.cc setup/host_config.cc setup/importing.cc setup/invitations.cc setup/last_copies.cc
               setup/launcher.cc setup/leave.cc setup/mount_end.cc setup/mounting.cc setup/new_host.cc setup/nodes.cc
               setup/old_disk.cc setup/pasted_code.cc setup/replace_disk.cc setup/reset.cc setup/setup.cc
               setup/remove_host.cc setup/umount.cc setup/unit_files.cc setup/upgrade.cc)
target_sources(kinfs_cli PRIVATE state/copies.cc state/pattern_notices.cc state/scrub.cc state/status.cc
               state/status_text.cc state/status_watch.cc state/sync.cc state/traffic.cc)
target_sources(kinfs_cli PRIVATE kv/keys.cc kv/kv.cc kv/tokens.cc kv/typed.cc kv/volumes.cc kv/writes.cc)
target_sources(kinfs_cli PRIVATE setup/remounts.cc clone/new_key.cc clone/own_items.cc)
target_sources(kinfs_cli PRIVATE lab/lab.cc lab/lab_hosts.cc lab/lab_state.cc)
target_sources(kinfs_cli PRIVATE help/completion.cc help/help.cc help/outline.cc)
target_sources(kinfs_cli PRIVATE backup/backup.cc backup/backup_files.cc backup/backup_log.cc backup/backup_sources.cc
               backup/restic.cc backup/same_disk.cc backup/shell_variables.cc)
target_sources(kinfs_cli PRIVATE desktop/notices.cc desktop/notify.cc desktop/troubles.cc)
target_sources(kinfs_cli PRIVATE people/people.cc people/register.cc people/who_is_who.cc share/group_folder.cc
               share/share_owner.cc people/directory_service.cc
               share/share.cc backup/all_shares.cc setup/invite.cc common/other_shares.cc setup/other_hosts.cc)
target_sources(kinfs_cli PRIVATE desktop/sleep_hook.cc backup/contents.cc backup/refill.cc backup/restore_shares.cc)
target_link_libraries(kinfs_cli PUBLIC kinfs_daemon kinfs_control nlohmann_json::nlohmann_json)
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
