# The command line is above fs/, because `kinfs conflicts` interprets rows as the file system does.
add_library(kinfs_cli STATIC conflicts.cc context_token.cc host_config.cc kv.cc lab.cc lab_hosts.cc lab_state.cc
            leave.cc lost_files.cc mount.cc mounts.cc new_host.cc nodes.cc process.cc scrub.cc session.cc setup.cc
            not_here.cc pin.cc status.cc sync.cc tree_walk.cc typed.cc volumes.cc setup/invitations.cc setup/stolen.cc
            setup/host_checks.cc state/host_status.cc setup/pasted_code.cc)
target_link_libraries(kinfs_cli PUBLIC kinfs_daemon kinfs_fs nlohmann_json::nlohmann_json)

add_executable(kinfs main.cc)
set_target_properties(kinfs PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
target_compile_definitions(kinfs PRIVATE KINFS_VERSION="${PROJECT_VERSION}")
target_link_libraries(kinfs PRIVATE kinfs_cli CLI11::CLI11)

foreach(target kinfs_cli kinfs)
  target_compile_options(${target} PRIVATE ${KINFS_RUN_ONCE})
endforeach()
kinfs_precompile(command kinfs_cli kinfs)
