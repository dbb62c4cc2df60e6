kinfs_layer_root(storage storage)
add_library(kinfs_storage STATIC base/result.cc base/base64.cc base/bytes.cc base/whole_file.cc model/key.cc
            model/version.cc model/crdt.cc model/crdt_codec.cc model/layouts.cc model/volumes.cc model/volumes_codec.cc
            model/record_codec.cc disk/sum_trees.cc disk/mem_store.cc disk/block_files.cc disk/damage.cc
            disk/data_directory.cc base/heap.cc disk/manifest_mark.cc disk/rocks_items.cc disk/rocks_options.cc
            disk/rocks_salvage.cc disk/rocks_store.cc disk/rocks_order.cc model/contact.cc disk/rocks_refs.cc
            model/bans.cc model/record_keys.cc model/format_level.cc disk/rocks_hints.cc model/block_patch.cc
            disk/store.cc disk/page_sums.cc disk/rocks_patches.cc)
target_include_directories(kinfs_storage PUBLIC ${storage_ROOT})
target_link_libraries(kinfs_storage PUBLIC fmt::fmt PRIVATE rocksdb cryptopp xxhash Threads::Threads)
kinfs_precompile(core kinfs_storage)
kinfs_proto(kinfs_storage storage/model record)
kinfs_proto(kinfs_storage storage/model crdt)
kinfs_proto(kinfs_storage storage/model volumes)
target_sources(kinfs_storage PRIVATE disk/rocks_offline.cc base/printable.cc base/standard_streams.cc)
