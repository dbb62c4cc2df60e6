kinfs_layer_root(fs fs)

# The semantics of the file system, without a kernel. It uses the ring only through the client interface.
add_library(kinfs_fs STATIC format/entry.cc format/file_time.cc format/keys.cc format/place.cc format/lineage.cc
            merge/on_top.cc merge/parts.cc merge/siblings.cc mend/late_files.cc mend/mender.cc content/block_cache.cc
            content/file_content.cc content/holes.cc content/sending.cc format/acl.cc format/links.cc format/xattrs.cc
            mend/late_links.cc mend/link_care.cc rows/link_rows.cc rows/subdirectories.cc files/exchange.cc
            files/links.cc files/xattr_calls.cc rows/page_guess.cc rows/read_history.cc rows/row_cache.cc
            rows/row_client.cc rows/row_locks.cc rows/name_index.cc rows/row_sync.cc rows/undo.cc rows/undoer.cc
            rows/unsynced_rows.cc files/attributes.cc files/block_holder.cc files/file_loader.cc files/filesystem.cc
            files/inode_table.cc files/listings.cc files/lookup.cc files/name_changes.cc files/node_numbers.cc
            files/open_file.cc files/follower.cc files/open_files.cc files/publisher.cc files/renames.cc files/shared.cc
            mount/directory_log.cc mount/mount_table.cc mount/system_env.cc files/coherence.cc
            files/moved_in.cc locks/kept_locks.cc
            locks/lock_table.cc files/locks.cc files/patches.cc files/writers.cc format/access.cc mount/mount_note.cc
            files/path_check.cc
            format/facts.cc format/step.cc files/draft.cc rows/put_checks.cc format/tops.cc)
target_sources(kinfs_fs PRIVATE format/local_rules.cc files/local_folders.cc local/routing_client.cc
               mount/id_map.cc mount/kept_ids.cc)
target_include_directories(kinfs_fs PUBLIC ${fs_ROOT})
pkg_check_modules(MOUNT REQUIRED IMPORTED_TARGET mount)
target_link_libraries(kinfs_fs PUBLIC kinfs_client PRIVATE spdlog::spdlog PkgConfig::MOUNT)
target_sources(kinfs_fs PRIVATE format/openings.cc content/block_edits.cc)
kinfs_proto(kinfs_fs fs/format format)

# The history, as a mount shows it below .kinfs/.
add_library(kinfs_past STATIC past/folder.cc past/reader.cc past/requests.cc past/times.cc past/tree.cc past/views.cc
            past/records.cc past/access_check.cc past/present.cc past/forgetter.cc past/snapshots.cc
            past/returns.cc past/rights_chain.cc past/mass_change.cc past/saves.cc past/instant.cc
            past/snapshot_index.cc past/snapshot_maker.cc past/hidden_files.cc)
target_link_libraries(kinfs_past PUBLIC kinfs_settle)

add_library(kinfs_restore STATIC restore/archive.cc
            restore/packed_files.cc restore/last_removal.cc restore/wanted.cc restore/rights.cc
            restore/plan.cc restore/plan_files.cc restore/plan_removals.cc restore/restore.cc)
target_link_libraries(kinfs_restore PUBLIC kinfs_past)
target_compile_options(kinfs_restore PRIVATE ${KINFS_RUN_ONCE})  # so g++ 14 refuses the precompiled header

# The files of git repositories, for daemons and commands.
add_library(kinfs_git STATIC git/index.cc git/reflog.cc)
target_link_libraries(kinfs_git PUBLIC kinfs_fs)

# The calls of commands to a mount.
add_library(kinfs_control STATIC control/channel.cc control/service.cc control/choices.cc)
target_link_libraries(kinfs_control PUBLIC kinfs_restore)

# The mount: connects the file system to the kernel.
pkg_check_modules(FUSE3 REQUIRED IMPORTED_TARGET fuse3)
add_library(kinfs_fuse STATIC mount/connection.cc mount/fuse_ops.cc mount/fuse_server.cc mount/raw_requests.cc
            mount/xattr_ops.cc mount/lock_ops.cc mount/notice_thread.cc mount/past_ops.cc mount/caller_rights.cc
            mount/control_ops.cc mount/waiting_calls.cc)
target_link_libraries(kinfs_fuse PUBLIC kinfs_control PRIVATE PkgConfig::FUSE3 spdlog::spdlog fmt::fmt Threads::Threads)

add_executable(mount.kinfs mount/guardian.cc mount/mount_main.cc mount/crash.cc mount/mount_helper.cc
               mount/mount_options.cc)
target_link_libraries(mount.kinfs PRIVATE kinfs_fuse kinfs_cluster spdlog::spdlog fmt::fmt Threads::Threads)
set_target_properties(mount.kinfs PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

add_subdirectory(watch)
target_sources(kinfs_fs PRIVATE merge/lock_files.cc mend/unit_choice.cc mend/unit_mender.cc format/orphans.cc
               rows/orphan_rows.cc files/closer.cc rows/older_reads.cc mend/packed_refs.cc files/create_calls.cc
               files/reviver.cc files/local_rename.cc format/path_pattern.cc)
target_sources(kinfs_fs PRIVATE merge/plain_name.cc)
target_sources(kinfs_fs PRIVATE merge/forks.cc)
target_sources(kinfs_fs PRIVATE format/rule_chain.cc)
target_sources(kinfs_fs PRIVATE files/content_check.cc)
target_sources(mount.kinfs PRIVATE mount/replay_gate.cc)
target_link_libraries(mount.kinfs PRIVATE kinfs_watch kinfs_malloc)

kinfs_precompile(core kinfs_fs kinfs_past kinfs_control kinfs_fuse mount.kinfs)
target_sources(kinfs_fs PRIVATE files/use_reporter.cc)
target_sources(kinfs_fs PRIVATE format/audience.cc)
target_sources(kinfs_fs PRIVATE files/own_files.cc rows/own_rows.cc)
target_sources(kinfs_fs PRIVATE files/file_handles.cc)
target_sources(kinfs_fs PRIVATE mount/mount_point.cc mount/shutdown.cc)
target_sources(kinfs_fs PRIVATE files/unread_versions.cc merge/choice.cc files/room_check.cc)
target_sources(kinfs_fs PRIVATE mount/people.cc mount/live_ids.cc files/change_gate.cc)
