# Adds what only Debian requires: compressed manual pages and a change log. cpack runs this script on the trees that
# become the packages.
function(finish component package)
  set(root "${CPACK_TEMPORARY_INSTALL_DIRECTORY}/${component}/usr/share")
  configure_file("${CPACK_KINFS_PACKAGING}/debian/changelog" "${root}/doc/${package}/changelog" COPYONLY
                 NO_SOURCE_PERMISSIONS)
  file(GLOB_RECURSE pages "${root}/man/*" "${root}/doc/${package}/changelog")
  execute_process(COMMAND gzip -9 -n ${pages} COMMAND_ERROR_IS_FATAL ANY)
endfunction()
finish(programs kinfs)
finish(dev libkinfs-dev)

set(root "${CPACK_TEMPORARY_INSTALL_DIRECTORY}/programs/usr/share")
file(REMOVE "${root}/doc/kinfs/LICENSE") # the copyright file names the copy that every Debian has
foreach(name mount.fuse.kinfs umount.fuse.kinfs)
  file(CREATE_LINK mount.kinfs.8.gz "${root}/man/man8/${name}.8.gz" SYMBOLIC)
endforeach()

set(autostart "${CPACK_TEMPORARY_INSTALL_DIRECTORY}/programs/etc/xdg/autostart")
execute_process(COMMAND install -D -m 644 -t ${autostart} ${root}/kinfs/kinfs-notify.desktop COMMAND_ERROR_IS_FATAL ANY)
file(REMOVE "${root}/kinfs/kinfs-notify.desktop")
execute_process(COMMAND install -D -m 644 ${CPACK_KINFS_PACKAGING}/debian/needrestart.conf
                ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/programs/etc/needrestart/conf.d/kinfs.conf
                COMMAND_ERROR_IS_FATAL ANY)
