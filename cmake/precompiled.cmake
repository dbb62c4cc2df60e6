# Shortens builds by precompiled headers and unity builds.
#
#   kinfs_precompile(GROUP TARGET...)
#       GROUP: core; command (core, and what command lines use); tests (core, GoogleTest)
#
# Only headers of the standard library and of third parties are precompiled, never one of kinfs, so that the layers
# still hold. The targets of a group share one precompiled header. Making it takes seconds, and each file compiles a
# quarter faster.
#
# Twelve sources are compiled as one, which takes a fraction of the time, because all sources instantiate the same big
# templates. So names in anonymous namespaces must differ within a target, and a change to one source compiles all
# twelve again.
#
# A build with clang uses neither, and so finds missing includes.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(precompile ON)
else()
  set(precompile OFF)
endif()
option(KINFS_PRECOMPILE "precompile third-party headers, and unite sources" ${precompile})
set(CMAKE_UNITY_BUILD ${KINFS_PRECOMPILE})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 12)
if(KINFS_PRECOMPILE)
  add_compile_options(-Wno-subobject-linkage)  # it takes the sources of a unity build for headers
endif()

set(PRECOMPILED_core
  <algorithm> <array> <atomic> <charconv> <chrono> <coroutine> <cstdint> <cstring> <deque> <filesystem> <fstream>
  <functional> <map> <memory> <mutex> <optional> <random> <set> <span> <sstream> <string> <string_view> <thread>
  <tuple> <unordered_map> <utility> <variant> <vector> <fmt/format.h> <tl/expected.hpp>)
# CLI11 stays out: each unit would instantiate its templates anew, and only the files with main() use it.
set(PRECOMPILED_command ${PRECOMPILED_core} <nlohmann/json.hpp>)
set(PRECOMPILED_tests ${PRECOMPILED_core} <gtest/gtest.h>)

function(kinfs_precompile group)
  if(NOT KINFS_PRECOMPILE)
    return()
  endif()
  set(owner kinfs_precompiled_${group})
  if(NOT TARGET ${owner})
    # CMake precompiles a header only for a target with a source. Its flags must be the same as those of the targets
    # that use it.
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/gen/precompiled.cc CONTENT "" @ONLY)
    add_library(${owner} OBJECT ${CMAKE_BINARY_DIR}/gen/precompiled.cc)
    target_link_libraries(${owner} PRIVATE fmt::fmt)
    if(group STREQUAL "command")
      target_compile_options(${owner} PRIVATE ${KINFS_RUN_ONCE})
    elseif(group STREQUAL "tests")
      target_compile_options(${owner} PRIVATE ${KINFS_TEST})
      target_link_libraries(${owner} PRIVATE GTest::gtest)
    endif()
    set_target_properties(${owner} PROPERTIES UNITY_BUILD OFF)
    target_precompile_headers(${owner} PRIVATE ${PRECOMPILED_${group}})
  endif()
  foreach(target IN LISTS ARGN)
    target_precompile_headers(${target} REUSE_FROM ${owner})
    # ccache needs this to cache files that use a precompiled header.
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      target_compile_options(${target} PRIVATE -fpch-preprocess)
    endif()
  endforeach()
endfunction()
