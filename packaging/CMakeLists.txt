# Says where `cmake --install` puts each file, and how `cpack` makes the Debian packages (packaging/build-deb).
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME programs)
install(TARGETS kinfs RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
# mount(8) looks for /sbin/mount.kinfs. With the prefix /usr, this is that file.
install(TARGETS kinfsd mount.kinfs RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
install(PROGRAMS umount.fuse.kinfs DESTINATION ${CMAKE_INSTALL_SBINDIR})
# The build has the hook at the same place beside its programs.
configure_file(systemd/sleep-hook ${CMAKE_BINARY_DIR}/lib/systemd/system-sleep/kinfs COPYONLY)
install(PROGRAMS systemd/sleep-hook RENAME kinfs DESTINATION lib/systemd/system-sleep)
foreach(section 1 5 7 8)
  file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/man/*.${section})
  install(FILES ${pages} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()
# The Markdown files keep their relative places, so that the links between them work.
set(guides README.md GUIDE.md TEAM.md ARCHITECTURE.md CONTRIBUTING.md SECURITY.md)
list(TRANSFORM guides PREPEND ${CMAKE_SOURCE_DIR}/)
install(FILES ${guides} ${CMAKE_SOURCE_DIR}/LICENSE debian/copyright DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/kinfs)
file(GLOB pictures CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/daemon/web/*.png)
install(FILES ${pictures} DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/kinfs/daemon/web)
file(GLOB chapters CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/man/internals/*.md)
install(FILES ${chapters} DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/kinfs/man/internals)
install(FILES prometheus/alerts.yml ${CMAKE_SOURCE_DIR}/daemon/serve/http/openapi.yaml
        DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/kinfs)
# Installed as an example, since kinfs init and kinfs join write /etc/kinfs/kinfs.toml.
install(FILES kinfs.toml ${CMAKE_SOURCE_DIR}/examples/cart/cart.py
        DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/kinfs/examples)
install(DIRECTORY devices DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/kinfs/examples)
install(FILES desktop/kinfs.desktop DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/applications)
install(FILES ${CMAKE_SOURCE_DIR}/daemon/web/page/icon.svg RENAME kinfs.svg
        DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/icons/hicolor/scalable/apps)
# debian/finish.cmake moves this one to /etc, which no other prefix may touch.
install(FILES desktop/kinfs-notify.desktop DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/kinfs)
install(CODE "set(packaging [[${CMAKE_CURRENT_SOURCE_DIR}]])\nset(sbin [[${CMAKE_INSTALL_SBINDIR}]])")
install(SCRIPT install.cmake)
install(CODE "set(kinfs ${CMAKE_CROSSCOMPILING_EMULATOR} [[$<TARGET_FILE:kinfs>]])")
install(CODE "set(share [[${CMAKE_INSTALL_DATAROOTDIR}]])")
install(SCRIPT completions.cmake)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME dev)
install(TARGETS libkinfs EXPORT kinfs-config INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES ${CMAKE_SOURCE_DIR}/cluster/client/library/kinfs/kv.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/kinfs)
install(EXPORT kinfs-config NAMESPACE kinfs:: FILE kinfsConfig.cmake DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/kinfs)
write_basic_package_version_file(kinfsConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/kinfsConfigVersion.cmake DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/kinfs)
file(RELATIVE_PATH headers_from_lib ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(kinfs.pc.in kinfs.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/kinfs.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(FILES ${CMAKE_SOURCE_DIR}/man/libkinfs.3 DESTINATION ${CMAKE_INSTALL_MANDIR}/man3)
install(FILES debian/copyright DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/libkinfs-dev)
install(FILES ${CMAKE_SOURCE_DIR}/examples/cart/cart.cc ${CMAKE_SOURCE_DIR}/examples/cart/CMakeLists.txt
        DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/libkinfs-dev/examples/cart)

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL programs dev)
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_NAME kinfs)
set(CPACK_DEBIAN_DEV_PACKAGE_NAME libkinfs-dev)
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS "libcurl4-openssl-dev | libcurl-dev, libcrypto++-dev, libexpected-dev")
set(CPACK_DEBIAN_DEV_DESCRIPTION
"This package has libkinfs, a C++ library with which programs keep keys and
values, counters and sets in a kinfs cluster.")
set(CPACK_PACKAGE_NAME kinfs)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "kinfs maintainers <maintainers@kinfs.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "shared directory on many hosts that never says no")
set(CPACK_DEBIAN_PROGRAMS_DESCRIPTION
"kinfs is one directory, mounted on many machines. Every host reads and writes
at any time; each file is kept by three hosts, and one that is cut off goes on
with what it keeps itself. When two hosts changed one file without knowing of
each other, both versions lie side by side under the same two names on every
host, and a person decides with mv, rm or an editor.

This package has the daemon kinfsd, mount.kinfs for mount(8) and fstab, and the
command line kinfs.")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_DEPENDS "adduser, fuse3")
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_SUGGESTS "git, keepassxc, restic, xdg-utils")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_CONTROL_EXTRA
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/postinst ${CMAKE_CURRENT_SOURCE_DIR}/debian/prerm
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/postrm ${CMAKE_CURRENT_SOURCE_DIR}/debian/conffiles)
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/debian/finish.cmake)
set(CPACK_KINFS_PACKAGING ${CMAKE_CURRENT_SOURCE_DIR})
include(CPack)
