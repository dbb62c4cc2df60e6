kinfs_layer_root(client cluster/client)
kinfs_layer_root(cluster cluster)

# The part of the ring that fs/ may use.
add_library(kinfs_client INTERFACE)
target_include_directories(kinfs_client INTERFACE ${client_ROOT})
target_link_libraries(kinfs_client INTERFACE kinfs_storage)

# The core: no I/O, no thread, no clock. It logs only a save that it refuses (core/effects/save_checks.h).
add_library(kinfs_core STATIC
            core/node.cc core/routing.cc
            core/layout/layout.cc core/layout/layout_history.cc
            core/base/reconcile.cc
            core/requests/request_client.cc
            core/ring/peers.cc core/ring/placement.cc core/ring/ring.cc
            core/disk/change_log.cc core/disk/dot_source.cc core/disk/own_disk.cc
            core/backlog/withholding.cc
            core/guards/guard_rows.cc core/guards/unchecked_openings.cc
            core/effects/commit_barrier.cc core/effects/dot_reservation.cc core/effects/effects.cc
            core/effects/save_checks.cc
            core/network/block_sender.cc core/network/calls.cc core/network/sender.cc
            core/locks/lease_table.cc core/locks/lock_coordinator.cc core/locks/lock_voter.cc core/locks/tally.cc
            core/upkeep/anti_entropy.cc core/upkeep/anti_entropy_walk.cc core/upkeep/contacts.cc
            core/upkeep/copy_check.cc core/upkeep/eviction_order.cc core/upkeep/horizon.cc core/upkeep/inventory.cc
            core/upkeep/offline_eviction.cc core/upkeep/partition_sums.cc core/upkeep/reaper.cc core/upkeep/reclaimer.cc
            core/upkeep/room.cc core/upkeep/row_restorer.cc core/upkeep/scrub.cc core/upkeep/shedding.cc
            core/upkeep/superseded.cc core/upkeep/surrender.cc core/upkeep/tree_refs.cc
            core/leases/change_feed.cc core/leases/lease_holder.cc core/leases/write_gate.cc
            core/rows/blocks.cc core/rows/carrier.cc core/rows/claims.cc core/rows/commit.cc core/rows/forward.cc
            core/rows/hints.cc core/rows/journal.cc core/rows/journal_sender.cc core/rows/left_entries.cc
            core/rows/opening_check.cc core/rows/opening_queue.cc core/rows/outbox.cc core/rows/put.cc core/rows/read.cc
            core/rows/relay.cc core/rows/replica.cc core/rows/replication.cc core/rows/spared_blocks.cc
            core/rows/value_patches.cc
            core/members/bans.cc core/members/heartbeat.cc core/members/membership.cc core/members/transition.cc
            core/members/inviter.cc core/members/old_shares.cc core/members/volume_table.cc core/upkeep/clones.cc
            core/admission/admission.cc core/admission/deferred_messages.cc
            core/leases/write_lender.cc core/rows/stream.cc core/network/receipts.cc core/rows/passing_files.cc
            core/rows/shrunk_rows.cc core/rows/laptop_locks.cc core/locks/recalls.cc)
target_include_directories(kinfs_core PUBLIC ${cluster_ROOT})
target_link_libraries(kinfs_core PUBLIC kinfs_client PRIVATE fmt::fmt spdlog::spdlog)

# Encodes messages. The simulator also sends its messages through this codec.
add_library(kinfs_codec STATIC wire/codec.cc wire/codec_encode.cc wire/invitation.cc)
target_link_libraries(kinfs_codec PUBLIC kinfs_core PRIVATE fmt::fmt)
kinfs_proto(kinfs_codec cluster/wire wire)

add_library(kinfs_queue STATIC queue/put_queue.cc queue/queue_client.cc)
target_link_libraries(kinfs_queue PUBLIC kinfs_codec PRIVATE fmt::fmt)

# Sockets.
find_package(nlohmann_json REQUIRED)
add_library(kinfs_cluster STATIC
            net/event_loop.cc net/frame_stream.cc net/names.cc net/unix_path.cc net/unix_server.cc net/zmq_socket.cc
            net/zmq_line.cc net/guest.cc net/remote_clients.cc net/zmq_transport.cc net/introduction.cc
            net/call_table.cc net/eager_wait.cc net/elsewhere.cc net/socket_client.cc net/socket_client_io.cc
            net/awake_clock.cc net/pause_watch.cc
            net/lane.cc net/lane_cipher.cc net/lanes.cc net/dialler.cc net/interfaces.cc
            net/shared_port.cc net/disk_question.cc net/pacing.cc)
set_source_files_properties(net/pacing.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # it has the kernel's tcp_info
target_link_libraries(kinfs_cluster PUBLIC kinfs_queue PRIVATE zmq crypto spdlog::spdlog fmt::fmt Threads::Threads
                      nlohmann_json::nlohmann_json)

kinfs_precompile(core kinfs_core kinfs_codec kinfs_queue kinfs_cluster)

add_subdirectory(client/library)
