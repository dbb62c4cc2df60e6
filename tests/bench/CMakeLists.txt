# Benchmarks, run by hand. tests/run --long builds them (target kinfs-benches), so that they keep compiling.
add_custom_target(kinfs-benches DEPENDS kinfs-block-bench kinfs-compare-bench kinfs-fill-bench net_bench)
add_executable(kinfs-block-bench EXCLUDE_FROM_ALL block_bench.cc)
target_link_libraries(kinfs-block-bench PRIVATE kinfs_rocks_store rocksdb)
kinfs_precompile(core kinfs-block-bench)
add_executable(kinfs-compare-bench EXCLUDE_FROM_ALL compare_bench.cc)
target_link_libraries(kinfs-compare-bench PRIVATE kinfs_codec kinfs_rocks_store fmt::fmt)
kinfs_precompile(core kinfs-compare-bench)
add_executable(kinfs-fill-bench EXCLUDE_FROM_ALL fill_bench.cc)
target_link_libraries(kinfs-fill-bench PRIVATE kinfs_fs kinfs_rocks_store kinfs_malloc fmt::fmt)
set_target_properties(kinfs-fill-bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
kinfs_precompile(core kinfs-fill-bench)
# Tests use this one too.
add_executable(kinfs-keys-bench keys_bench.cc)
target_link_libraries(kinfs-keys-bench PRIVATE kinfs::kinfs fmt::fmt)
set_target_properties(kinfs-keys-bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

# Checks only that the comparison with other file systems can run. The comparison itself is run by hand
# (tests/bench/run).
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME bench_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/self_test.py)
set_tests_properties(bench_self_test PROPERTIES TIMEOUT 60 LABELS text)
