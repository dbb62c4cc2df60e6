# Brings the changes of other hosts to programs that watch files. The daemon uses it too.
add_library(kinfs_watch STATIC name_change.cc change_queue.cc stage.cc replayer.cc watched_nodes.cc relay.cc)
target_link_libraries(kinfs_watch PUBLIC kinfs_fs PRIVATE spdlog::spdlog fmt::fmt Threads::Threads)
kinfs_proto(kinfs_watch fs/watch feed)
kinfs_precompile(core kinfs_watch)
