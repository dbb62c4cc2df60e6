# A toolchain for Debian's cross compilers. KINFS_ARCHITECTURE is Debian's name of the target, such as arm64;
# `packaging/install-deps --for` installs what it needs.
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES KINFS_ARCHITECTURE)
execute_process(COMMAND dpkg-architecture -A ${KINFS_ARCHITECTURE} -q DEB_TARGET_GNU_CPU
                OUTPUT_VARIABLE CMAKE_SYSTEM_PROCESSOR OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_CXX_COMPILER ${CMAKE_SYSTEM_PROCESSOR}-linux-gnu-g++)
set(ENV{PKG_CONFIG_LIBDIR} /usr/lib/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu/pkgconfig:/usr/share/pkgconfig)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${CMAKE_SYSTEM_PROCESSOR} CACHE STRING "runs the programs of this build")
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${KINFS_ARCHITECTURE})
