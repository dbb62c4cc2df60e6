kinfs_layer_root(storage storage)

# The data model, and the interface of a store.
add_library(kinfs_storage STATIC base/result.cc base/base64.cc base/bytes.cc base/whole_file.cc model/key.cc
            model/version.cc model/crdt.cc model/crdt_codec.cc model/layouts.cc model/volumes.cc model/volumes_codec.cc
            model/record_codec.cc model/contact.cc model/bans.cc model/record_keys.cc
            model/block_patch.cc disk/store.cc disk/sum_trees.cc disk/damage.cc disk/data_directory.cc base/heap.cc
            base/printable.cc base/standard_streams.cc base/compression.cc model/block_marks.cc disk/block_delta.cc
            base/checksum.cc base/sha256.cc model/dot_dates.cc model/page_sums.cc)
target_include_directories(kinfs_storage PUBLIC ${storage_ROOT})
target_link_libraries(kinfs_storage PUBLIC fmt::fmt PRIVATE crypto cryptopp xxhash zstd Threads::Threads)
kinfs_proto(kinfs_storage storage/model record)
kinfs_proto(kinfs_storage storage/model crdt)
kinfs_proto(kinfs_storage storage/model volumes)

# The store on disk. A library of its own, so that mounts do not load RocksDB.
add_library(kinfs_rocks_store STATIC disk/manifest_mark.cc disk/rocks_items.cc disk/rocks_options.cc
            disk/rocks_salvage.cc disk/rocks_store.cc disk/rocks_order.cc disk/block_files.cc disk/rocks_page_sums.cc
            disk/rocks_refs.cc disk/rocks_rows.cc disk/rocks_hints.cc disk/rocks_patches.cc disk/rocks_offline.cc
            disk/rocks_marks.cc disk/disk_room.cc disk/rocks_past.cc disk/rocks_purge.cc disk/raw_bytes.cc
            disk/raw_table.cc disk/raw_log.cc disk/raw_files.cc disk/row_audit.cc disk/rocks_index.cc
            disk/rocks_meta.cc disk/ballast.cc disk/rocks_guard.cc disk/rocks_descent.cc disk/rocks_shrinker.cc
            disk/log_mark.cc disk/log_padding.cc disk/rocks_block_reader.cc)
target_link_libraries(kinfs_rocks_store PUBLIC kinfs_storage PRIVATE rocksdb lz4 xxhash Threads::Threads)

kinfs_precompile(core kinfs_storage kinfs_rocks_store)
