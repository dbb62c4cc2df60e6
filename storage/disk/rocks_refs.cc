#include "storage/disk/rocks_refs.h"

#include <memory>
#include <utility>

#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

Bytes born_key(ByteView ref_key) { return "born" + Bytes(ref_key); }

}  // namespace

Result<TreeRefPage> read_refs(rocksdb::DB& db, RefFamilies families, const std::string& path, ByteView prefix,
                              ByteView after, std::size_t limit) {
  auto options = iteration();
  options.fill_cache = false;
  // Without a bound, a look at one file would pass over the erased references of all files behind it.
  const auto end = Bytes(prefix).append(sizeof(Digest128) + 1, '\xff');
  const rocksdb::Slice upper(end);
  if (!prefix.empty()) options.iterate_upper_bound = &upper;
  const std::unique_ptr<rocksdb::Iterator> it(db.NewIterator(options, families.refs));
  TreeRefPage page;
  it->Seek(after.empty() ? slice(prefix) : slice(after));
  if (it->Valid() && view(it->key()) == after) it->Next();
  for (; it->Valid() && view(it->key()).starts_with(prefix); it->Next()) {
    if (page.refs.size() >= limit) {
      page.complete = false;
      break;
    }
    auto volume = volume_of_tree_ref(view(it->key()));
    if (!volume) return pass(std::move(volume));
    auto ref = decode_tree_ref(*volume, view(it->value()));
    if (!ref) return pass(std::move(ref));
    Bytes born;  // without it, the reference counts as older than all departures, and is kept for longer
    if (db.Get(rocksdb::ReadOptions(), families.meta, born_key(view(it->key())), &born).ok() && born.size() == 8) {
      ref->born = read_be64(born);
    }
    page.refs.push_back(std::move(*ref));
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path);
  return page;
}

void write_refs(const Batch& batch, RefFamilies families, rocksdb::WriteBatch& out) {
  for (const TreeRef& ref : batch.put_refs) {
    const Bytes key = tree_ref_key(ref);
    out.Put(families.refs, key, encode_tree_ref(ref));
    Bytes born;
    append_be64(born, ref.born);
    if (ref.born != 0) out.Put(families.meta, born_key(key), born);
  }
  for (const TreeRef& ref : batch.drop_refs) {
    out.Delete(families.refs, tree_ref_key(ref));
    if (ref.born != 0) out.Delete(families.meta, born_key(tree_ref_key(ref)));
  }
}

}  // namespace kinfs
