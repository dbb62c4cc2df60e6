# Bytes and sockets: the codec, the event loop, the Unix socket between client and daemon, ZeroMQ between nodes.
add_executable(net_test codec_test.cc event_loop_test.cc frame_stream_test.cc socket_test.cc socket_order_test.cc
               eager_wait_test.cc names_test.cc guest_test.cc zmq_socket_test.cc transport_test.cc
               remote_clients_test.cc awake_clock_test.cc pause_watch_test.cc lanes_test.cc put_queue_test.cc
               pacing_test.cc)
target_link_libraries(net_test PRIVATE kinfs_cluster fmt::fmt GTest::gtest_main Threads::Threads)
gtest_discover_tests(net_test TEST_PREFIX net. PROPERTIES TIMEOUT 60 PROCESSORS 4)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_test(NAME net.lanes_without_aes COMMAND net_test --gtest_filter=Lane.AProcessor*:TwoWithLanes.ARestarted*)
  set_tests_properties(net.lanes_without_aes PROPERTIES TIMEOUT 60 PROCESSORS 4 LABELS unit
                       ENVIRONMENT OPENSSL_ia32cap=~0x200000200000000)
endif()

# A client chooses the host that answers in time, so each of these tests gets two cores to itself.
add_executable(failover_test failover_test.cc)
target_link_libraries(failover_test PRIVATE kinfs_cluster fmt::fmt GTest::gtest_main Threads::Threads)
gtest_discover_tests(failover_test TEST_PREFIX net. PROPERTIES TIMEOUT 60 RUN_SERIAL ON)

# Measures one round trip, over the Unix socket and between two nodes.
add_executable(net_bench EXCLUDE_FROM_ALL net_bench.cc)
target_link_libraries(net_bench PRIVATE kinfs_cluster fmt::fmt Threads::Threads)
kinfs_precompile(core net_bench)

# The load generator of tests/e2e/flood.py.
add_executable(flood flood.cc)
target_link_libraries(flood PRIVATE kinfs_cluster fmt::fmt Threads::Threads)
kinfs_precompile(core flood)
