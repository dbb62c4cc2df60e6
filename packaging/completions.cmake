# Installs the scripts that `kinfs completion` prints, where Debian's shells look for them. `cmake --install` and cpack
# run this script like install.cmake. CMakeLists.txt sets `kinfs` and `share`.
set(shells bash zsh fish)
set(scripts bash-completion/completions/kinfs zsh/vendor-completions/_kinfs fish/vendor_completions.d/kinfs.fish)
if(NOT CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  string(REPLACE zsh/vendor-completions zsh/site-functions scripts "${scripts}")
endif()
foreach(shell script IN ZIP_LISTS shells scripts)
  set(path "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${share}/${script}")
  message(STATUS "Installing: ${path}")
  execute_process(COMMAND ${kinfs} completion ${shell} OUTPUT_VARIABLE text COMMAND_ERROR_IS_FATAL ANY)
  file(WRITE "${path}" "${text}")
  file(CHMOD "${path}" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
endforeach()
