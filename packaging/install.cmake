# Installs the systemd units, which have the path of kinfsd, and a second name for mount.kinfs. `cmake
# --install` and cpack run this script with CMAKE_INSTALL_PREFIX and, in the environment, DESTDIR. CMakeLists.txt
# sets `packaging` and `sbin`.
set(root "$ENV{DESTDIR}")

set(unit "${root}${CMAKE_INSTALL_PREFIX}/lib/systemd/system/kinfsd.service")
message(STATUS "Installing: ${unit}")
file(READ "${packaging}/systemd/kinfsd.service" text)
string(REPLACE "/usr/sbin/" "${CMAKE_INSTALL_PREFIX}/${sbin}/" text "${text}")
file(WRITE "${unit}" "${text}")

# The unit of the further instances has the places of storage/base/instance.h.
string(REPLACE "kinfsd.service" "kinfsd@.service" template "${unit}")
message(STATUS "Installing: ${template}")
string(REPLACE "the shared directory\n" "the share %i\n" text "${text}")
string(REPLACE "/kinfsd\n" "/kinfsd --config /etc/kinfs/kinfs.toml\n" text "${text}")
string(REPLACE "/etc/kinfs/" "/etc/kinfs/instances/%i/" text "${text}")
string(REGEX REPLACE "(Runtime|State)Directory=kinfs\n" "\\1Directory=kinfs-%i\n" text "${text}")
file(WRITE "${template}" "${text}")
file(CHMOD "${unit}" "${template}" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)

# mount(8) looks for this name when it remounts. Without the link it would run mount.fuse, which would run `kinfs`.
message(STATUS "Installing: ${root}${CMAKE_INSTALL_PREFIX}/${sbin}/mount.fuse.kinfs")
file(CREATE_LINK mount.kinfs "${root}${CMAKE_INSTALL_PREFIX}/${sbin}/mount.fuse.kinfs" SYMBOLIC)
