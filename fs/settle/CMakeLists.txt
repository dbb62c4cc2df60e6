# Finds and settles conflicts, for mounts, daemons and commands.
add_library(kinfs_settle STATIC auto_merge.cc decision.cc finder.cc permission.cc ring_search.cc local_survey.cc)
target_link_libraries(kinfs_settle PUBLIC kinfs_fs fmt::fmt protobuf::libprotobuf)
kinfs_proto(kinfs_settle fs/settle settle)
target_include_directories(kinfs_settle SYSTEM PUBLIC ${CMAKE_BINARY_DIR}/gen)
kinfs_precompile(core kinfs_settle)

# A library of its own, so that mounts do not load libgit2.
pkg_check_modules(GIT2 REQUIRED IMPORTED_TARGET libgit2)
add_library(kinfs_text STATIC text.cc text_form.cc text_versions.cc)
target_link_libraries(kinfs_text PUBLIC kinfs_fs PRIVATE PkgConfig::GIT2)
