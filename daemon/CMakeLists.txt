kinfs_layer_root(daemon daemon)

find_package(nlohmann_json REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(CLI11 REQUIRED)
find_package(ZLIB REQUIRED)
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
pkg_check_modules(PROMETHEUS REQUIRED IMPORTED_TARGET prometheus-cpp-core zlib)

# A host without I/O. The simulator runs it too.
add_library(kinfs_host STATIC host/commands.cc host/host.cc host/name_feed.cc host/peer_calls.cc host/runner.cc
            host/past/service.cc host/past/peers.cc host/past/calendar.cc host/past/departures.cc host/past/history.cc
            host/past/orphans.cc host/past/table.cc host/past/thinning.cc host/tree/auto_merger.cc
            host/tree/conflict_care.cc host/tree/conflict_index.cc host/tree/local_holders.cc host/tree/tree_care.cc
            host/tree/lost_names.cc
            host/past/mass_changes.cc host/past/pressure.cc host/checkpoint.cc host/seeding.cc host/tree/row_index.cc
            host/past/shared_blocks.cc host/past/snapshot_care.cc host/past/snapshot_collector.cc host/past/instants.cc)
target_sources(kinfs_host PRIVATE base/problem.cc base/status.cc host/status/attention.cc host/status/clocks.cc
               host/status/node_status.cc host/status/unsent.cc)
target_sources(kinfs_host PRIVATE host/past/fork_log.cc host/status/clone_report.cc)
target_sources(kinfs_host PRIVATE host/tree/folder_trail.cc host/tree/pattern_audit.cc)
target_sources(kinfs_host PRIVATE host/copies/census.cc host/copies/count.cc host/copies/damage_log.cc
               host/copies/file_paths.cc host/copies/holdings.cc host/copies/name_walk.cc host/copies/report.cc
               host/copies/service.cc host/copies/store_size.cc host/copies/watch.cc host/copies/words.cc)
target_sources(kinfs_host PRIVATE host/tree/withheld.cc host/tree/waiting_rows.cc)
target_sources(kinfs_host PRIVATE host/past/adoption.cc host/past/handover.cc)
target_sources(kinfs_host PRIVATE host/past/return_log.cc host/past/lending.cc host/past/owners.cc host/past/audit.cc)
target_sources(kinfs_host PRIVATE host/tree/pins.cc host/tree/pin_keeper.cc host/tree/tree_fetcher.cc
               host/tree/use_log.cc host/tree/use_keeper.cc host/tree/folder_choices.cc host/tree/choice_keeper.cc)
target_sources(kinfs_host PRIVATE host/tree/local_surveyor.cc host/past/removals.cc host/status/backups.cc)
target_sources(kinfs_host PRIVATE host/queue_reader.cc)
target_sources(kinfs_host PRIVATE host/tree/exclude_keeper.cc host/tree/exclude_search.cc host/tree/exclude_writer.cc)
target_sources(kinfs_host PRIVATE host/tree/git_bookkeeper.cc host/tree/git_commits.cc host/tree/git_folder.cc)
target_sources(kinfs_host PRIVATE host/past/overwrites.cc host/past/space_requests.cc)
target_include_directories(kinfs_host PUBLIC ${daemon_ROOT})
target_link_libraries(kinfs_host PUBLIC kinfs_queue kinfs_past kinfs_settle kinfs_git kinfs_text kinfs_watch fmt::fmt
                      PRIVATE spdlog::spdlog ZLIB::ZLIB)

add_library(kinfs_daemon STATIC serve/admin.cc serve/daemon.cc serve/feed_server.cc serve/local_node.cc
            serve/loop_platform.cc base/config.cc
            base/exit_code.cc join/invitations.cc join/key_file.cc serve/rebuild.cc
            serve/notify.cc join/reception.cc serve/run_file.cc serve/host_log.cc
            base/numbers.cc)
target_include_directories(kinfs_daemon PUBLIC ${daemon_ROOT})
target_link_libraries(kinfs_daemon
  PUBLIC kinfs_host kinfs_cluster Threads::Threads
  PRIVATE spdlog::spdlog nlohmann_json::nlohmann_json tomlplusplus::tomlplusplus PkgConfig::SYSTEMD)
target_sources(kinfs_daemon PRIVATE serve/first_members.cc serve/line.cc serve/rate_limit.cc
               serve/metrics.cc find/address_book.cc find/beacon.cc find/peer_finder.cc serve/scrub_place.cc)
target_sources(kinfs_daemon PRIVATE base/key_calls.cc base/status_json.cc base/remains.cc serve/salvage.cc)
target_sources(kinfs_daemon PRIVATE base/disk_note.cc serve/local_health.cc serve/lost_folders.cc)
target_sources(kinfs_daemon PRIVATE serve/disk_watch.cc base/old_mounts.cc find/last_seen.cc serve/machine_watch.cc)
target_link_libraries(kinfs_daemon PRIVATE PkgConfig::PROMETHEUS PUBLIC kinfs_rocks_store)

# Keys and tokens, as the daemon and the command line both see them.
add_library(kinfs_values STATIC base/access_token.cc base/context_token.cc base/values.cc)
target_include_directories(kinfs_values PUBLIC ${daemon_ROOT})
target_link_libraries(kinfs_values PUBLIC kinfs_storage PRIVATE nlohmann_json::nlohmann_json)

pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd gnutls)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS serve/http/openapi.yaml)
file(READ serve/http/openapi.yaml openapi)
file(CONFIGURE OUTPUT openapi.inc CONTENT "R\"openapi(@openapi@)openapi\"\n" @ONLY)
add_library(kinfs_keys STATIC serve/kv/key_change.cc serve/kv/key_writer.cc
            serve/kv/row_events.cc serve/kv/token_check.cc serve/kv/pace.cc serve/http/sockets.cc serve/kv/key_list.cc
            serve/http/api.cc serve/http/key_call.cc serve/http/message.cc serve/http/server.cc serve/key_service.cc
            serve/http/contexts.cc serve/http/key_pages.cc serve/http/tls.cc)
set_target_properties(kinfs_keys PROPERTIES UNITY_BUILD_BATCH_SIZE 8)
target_include_directories(kinfs_keys PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(kinfs_keys PRIVATE kinfs_daemon spdlog::spdlog nlohmann_json::nlohmann_json PkgConfig::MICROHTTPD)
target_link_libraries(kinfs_daemon PUBLIC kinfs_values kinfs_keys)
kinfs_precompile(core kinfs_host kinfs_daemon kinfs_values kinfs_keys)

# All programs are built into one folder, because `kinfs` looks for kinfsd and mount.kinfs beside itself.
add_executable(kinfsd kinfsd.cc)
set_target_properties(kinfsd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
target_compile_definitions(kinfsd PRIVATE KINFS_VERSION="${PROJECT_VERSION}")
target_link_libraries(kinfsd PRIVATE kinfs_daemon kinfs_malloc spdlog::spdlog CLI11::CLI11)
target_compile_options(kinfsd PRIVATE ${KINFS_RUN_ONCE})
kinfs_precompile(command kinfsd)

add_subdirectory(cli)
add_subdirectory(web)
