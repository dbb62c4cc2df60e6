cmake_minimum_required(VERSION 3.25)
project(kinfs VERSION 0.7.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

option(KINFS_TESTS "build the tests and the benchmarks" ON)
set(KINFS_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize takes them: address,undefined or thread")
option(KINFS_ALL_CHECKS "keep the checks of the sanitizers that make the build slow" OFF)
option(KINFS_FUZZ "instrument all code for tests/fuzz; only kinfs-fuzz can be linked then" OFF)

find_program(CCACHE ccache)
if(CCACHE)
  # Without this, ccache does not cache files that use a precompiled header.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wno-missing-field-initializers
                    -Werror=return-type -Werror=switch -Werror=unused-result)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ 12 gives false warnings: moves of std::variant as uninitialized reads (GCC bug 105562), and moves of
  # std::string as copies out of bounds (105329, 105651).
  add_compile_options(-Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread
                      -Wno-restrict)
  # The compiler's garbage collector takes a tenth of the build time, to save memory that is not scarce.
  add_compile_options("SHELL:--param ggc-min-expand=1000" "SHELL:--param ggc-min-heapsize=524288")
endif()
if(KINFS_SANITIZE)
  # The presets use -Og, which compiles fastest, except for the thread sanitizer. There -Og would emit functions of
  # std::string into our programs, and libzmq would call these instrumented copies.
  add_compile_options(-fsanitize=${KINFS_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${KINFS_SANITIZE})
  # A position-independent program would relocate a million entries for the sanitizers at each start, which makes a
  # start a third slower.
  add_link_options(-no-pie)
  if(KINFS_SANITIZE MATCHES "address")
    # Checks that are inlined would make the build much longer.
    add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=asan-instrumentation-with-call-threshold=0>)
  endif()
  if(KINFS_SANITIZE MATCHES "address" AND NOT KINFS_ALL_CHECKS)
    # The address sanitizer finds these errors too, and the checks take a fifth of the build time.
    add_compile_options(-fno-sanitize=null,object-size,vptr)
    # These two check each pointer, which also takes long to compile.
    add_compile_options(-fno-sanitize=alignment,pointer-overflow)
  endif()
endif()
if(KINFS_FUZZ)
  add_compile_options(-fsanitize-coverage=trace-pc,trace-cmp)
endif()

find_package(PkgConfig REQUIRED)
find_package(Protobuf REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(Threads REQUIRED)

# glibc's malloc takes a fifth of the time of daemon, mount and simulator; tcmalloc takes little. The sanitizers have
# their own malloc.
add_library(kinfs_malloc INTERFACE)
find_library(KINFS_TCMALLOC libtcmalloc_minimal.so.4)
if(KINFS_TCMALLOC AND NOT KINFS_SANITIZE)
  target_link_libraries(kinfs_malloc INTERFACE ${KINFS_TCMALLOC})
endif()

# Less optimization for programs that run only briefly, and none for tests: it would take longer than it saves.
set(KINFS_RUN_ONCE $<$<CONFIG:Release>:-O1>)
set(KINFS_TEST $<$<CONFIG:Release>:-O0>)
if(CMAKE_CROSSCOMPILING)  # in an emulator, it does pay
  set(KINFS_TEST ${KINFS_RUN_ONCE})
endif()

include(cmake/layers.cmake)
include(cmake/precompiled.cmake)

add_subdirectory(storage)
add_subdirectory(cluster)
add_subdirectory(daemon)
add_subdirectory(fs)
add_subdirectory(fs/settle)
add_subdirectory(packaging)
if(KINFS_TESTS)
  enable_testing()
endif()
add_subdirectory(tests)
