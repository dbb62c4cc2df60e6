#include "fs/restore/packed_files.h"

#include "fs/restore/wanted.h"
#include "storage/base/compression.h"

namespace kinfs::fs {
namespace {

struct PackedFile {
  std::string name;
  NamePlace place;
  Bytes entry;
  PastVersion record;
  bool is_sibling = false, is_near = false, is_log = false, is_stale = false;
  static auto fields(auto& v) {
    return std::tie(v.name, v.place.first, v.place.second, v.entry, v.record, v.record.keeper, v.record.from_ns,
                    v.record.snapshot, v.is_sibling, v.is_near, v.is_log, v.is_stale);
  }
};

Bytes bytes_of_files(const PackedFiles::Files& files) {
  std::vector<PackedFile> all;
  for (const auto& [name, one] : files)
    all.push_back(
        {name, one.place, encode(one.entry), *one.record, one.is_sibling, one.is_near, one.is_log, one.is_stale});
  return pack(all);
}

}  // namespace

SmallBytes::SmallBytes(Bytes plain) : size_(plain.size()), bytes_(std::move(plain)) {
  if (auto small = compress(bytes_); small && small->size() < size_) bytes_ = std::move(*small);
  bytes_.shrink_to_fit();
}

Bytes SmallBytes::get() const { return bytes_.size() == size_ ? bytes_ : decompress(bytes_, size_).value(); }

bool PackedFiles::can_pack(const Wanted& one) {
  if (one.is_directory() || one.body || !one.obstacle.empty() || one.record == nullptr || one.is_unfinished)
    return false;
  const auto again = decode_entry(encode(one.entry));
  return again && *again == one.entry && decode_version(encode_version(one.record->version));
}

PackedFiles::PackedFiles(const Files& files) : bytes_(bytes_of_files(files)) {}

std::shared_ptr<PackedFiles::Files> PackedFiles::unpacked() const {
  if (auto known = in_use_.lock()) return known;
  auto all = unpack<std::vector<PackedFile>>(bytes_.get()).value();
  auto out = std::make_shared<Files>(all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    auto& file = all[i];
    auto& [name, one] = (*out)[i];
    name = std::move(file.name);
    one.place = std::move(file.place);
    one.entry = decode_entry(file.entry).value();
    one.named = one.record = std::make_shared<const PastVersion>(std::move(file.record));
    std::tie(one.is_sibling, one.is_near, one.is_log, one.is_stale) =
        std::tie(file.is_sibling, file.is_near, file.is_log, file.is_stale);
    one.packed.files_ = this;
    one.packed.index_ = i;
  }
  in_use_ = out;
  return out;
}

WantedRef::WantedRef(const Wanted* one) : own_(one) {
  if (one != nullptr && one->packed) *this = one->packed;
}

std::shared_ptr<const Wanted> WantedRef::get() const {
  const auto files = files_ != nullptr ? files_->unpacked() : nullptr;
  return {files, files ? &files->at(index_).second : own_};
}

void Wanted::pack_files() {
  PackedFiles::Files some;
  for (auto it = children.begin(); it != children.end();) {
    const auto child = it++;
    if (PackedFiles::can_pack(child->second)) {
      some.emplace_back(child->first, std::move(child->second));
      children.erase(child);
    }
    if (some.size() == PackedFiles::kMost || (it == children.end() && !some.empty()))
      files.emplace_back(std::exchange(some, {}));
  }
}

void Wanted::unpack_files() {
  for (const auto& some : std::exchange(files, {})) {
    const auto all = some.unpacked();
    for (auto& [name, one] : *all) children.emplace(name, std::move(one)).first->second.packed = {};
  }
}

Wanted::Names Wanted::names() const {
  Names out;
  for (const auto& [name, one] : children) out.emplace(name, WantedRef(&one).get());
  for (const auto& some : files) {
    const auto all = some.unpacked();
    for (const auto& [name, one] : *all) out.emplace(name, one.packed.get());
  }
  return out;
}

}  // namespace kinfs::fs
