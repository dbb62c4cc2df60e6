# libFuzzer comes with clang, but the clang of Debian 12 cannot compile kinfs. So g++ does, and main.cc counts edges.
if(NOT KINFS_FUZZ)
  # Other builds only compile it, so that they show when a change breaks it. The linter needs that command too.
  add_library(kinfs-fuzz OBJECT main.cc parsers.cc)
  target_link_libraries(kinfs-fuzz PRIVATE kinfs_cli kinfs_mem_store)
  return()
endif()
file(GLOB_RECURSE runtimes /usr/lib/llvm-*/libclang_rt.fuzzer-${CMAKE_SYSTEM_PROCESSOR}.a)
if(NOT runtimes)
  message(FATAL_ERROR "libFuzzer is missing; run: packaging/install-deps --fuzz")
endif()
list(GET runtimes -1 runtime)
add_executable(kinfs-fuzz main.cc parsers.cc ../../daemon/cli/setup/pasted_code.cc)
target_link_libraries(kinfs-fuzz PRIVATE kinfs_daemon kinfs_control kinfs_mem_store ${runtime})
target_link_options(kinfs-fuzz PRIVATE -Wl,--wrap=__sanitizer_cov_trace_pc)

# The corpus stays in the build, so each run goes on from the last. An input that fails is written beside it.
foreach(parser messages frames rows records entries controls config words http texts)
  file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/${parser})
  add_test(NAME fuzz_${parser} COMMAND kinfs-fuzz -max_total_time=60 -timeout=10 -artifact_prefix=${parser}- ${parser})
  set_tests_properties(fuzz_${parser} PROPERTIES TIMEOUT 300 PROCESSORS 4 LABELS fuzz
                       ENVIRONMENT KINFS_PARSER=${parser})
endforeach()
