kinfs_layer_root(storage storage)
add_library(kinfs_storage STATIC result.cc base64.cc bytes.cc whole_file.cc key.cc version.cc crdt.cc crdt_codec.cc
            layouts.cc volumes.cc volumes_codec.cc record_codec.cc sum_trees.cc
            mem_store.cc block_files.cc
            damage.cc data_directory.cc heap.cc manifest_mark.cc rocks_items.cc rocks_options.cc
            rocks_salvage.cc rocks_store.cc disk/rocks_order.cc model/contact.cc
            disk/rocks_refs.cc
            model/bans.cc)
target_include_directories(kinfs_storage PUBLIC ${storage_ROOT})
target_link_libraries(kinfs_storage PUBLIC fmt::fmt PRIVATE rocksdb cryptopp Threads::Threads)
kinfs_precompile(core kinfs_storage)
kinfs_proto(kinfs_storage storage record)
kinfs_proto(kinfs_storage storage crdt)
kinfs_proto(kinfs_storage storage volumes)
