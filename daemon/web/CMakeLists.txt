# The files of the page go into the program as they are.
file(GLOB page_files CONFIGURE_DEPENDS page/*.html page/*.css page/*.js page/*.svg)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page_files})
set(page_entries "")
foreach(path IN LISTS page_files)
  cmake_path(GET path FILENAME name)
  file(READ ${path} text)
  string(APPEND page_entries "{\"${name}\", R\"page_file(${text})page_file\"},\n")
endforeach()
file(CONFIGURE OUTPUT page_files.inc CONTENT "@page_entries@" @ONLY)

add_library(kinfs_web STATIC shown_tree.cc overview.cc recent_changes.cc conflict_calls.cc history_calls.cc
            restore_calls.cc host_calls.cc downloads.cc http_server.cc peer_user.cc web.cc page_files.cc
            file_calls.cc snapshot_calls.cc name_filter.cc)
set_target_properties(kinfs_web PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
set_source_files_properties(page_files.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_include_directories(kinfs_web PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(kinfs_web PUBLIC kinfs_cli PRIVATE unistring)
target_compile_options(kinfs_web PRIVATE ${KINFS_RUN_ONCE})
kinfs_precompile(command kinfs_web)
