#include "daemon/host/copies/damage_log.h"

#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr ByteView kDamagePrefix = "cd";

}  // namespace

DamageLog::DamageLog(const Store& store) : store_(store) {
  // If the notes cannot be read, the next scrub makes them again.
  for (Bytes from;;) {
    const auto page = store.past(kDamagePrefix, from, {}).value_or(PastEntries());
    if (page.empty()) return;
    for (const auto& [entry, value] : page) {
      const auto at = entry.substr(kDamagePrefix.size());
      const auto key = parse_block_key(at);
      if (key && blocks_.emplace(at, false).second) ++files_[key->file_id];
    }
    from = page.back().first + '\0';
  }
}

void DamageLog::note(const BlockKey& key, bool is_bad) const {
  if (!is_bad && !has_damage_of(key.file_id)) return;
  auto at = block_key_bytes(key);
  if (is_bad ? !blocks_.insert_or_assign(at, true).second : blocks_.erase(at) == 0) return;
  auto& count = files_[key.file_id];
  count = is_bad ? count + 1 : count - 1;
  if (count == 0) files_.erase(key.file_id);
  changed_.insert(key.file_id);
  unsaved_.insert(std::move(at));
}

void DamageLog::note_failure(const BlockKey& key, const Error& error) const {
  if (error.code == Errc::kNotFound) forget(key);
  if (error.code != Errc::kCorrupt && error.code != Errc::kIo) return;
  const auto noted = blocks_.size();
  note(key, /*is_bad=*/true);
  if (blocks_.size() == noted) return;
  // Equal blocks of other files may share these bytes. The store names a few, and the scrub finds the rest.
  for (const auto& twin : store_.marked(mark_of(key.hash), UINT64_MAX)) {
    if (twin.key != key && twin.key.hash == key.hash) (void)get_block(twin.key);
  }
}

Result<SharedBytes> DamageLog::get_block(const BlockKey& key) const {
  auto block = store_.get_block(key);
  block ? forget(key) : note_failure(key, block.error());
  return block;
}

Result<SharedBytes> DamageLog::read_block(const BlockKey& key, BlockRange range) const {
  auto part = store_.read_block(key, range);
  if (!part) note_failure(key, part.error());
  return part;
}

bool DamageLog::is_damaged(const BlockKey& key) const {
  const auto noted = has_damage_of(key.file_id) ? blocks_.find(block_key_bytes(key)) : blocks_.end();
  return noted != blocks_.end() && (noted->second || !get_block(key));
}

bool DamageLog::has_damage_in(std::uint16_t partition) const {
  const auto prefix = partition_prefix(partition);
  const auto next = blocks_.lower_bound(prefix);
  return next != blocks_.end() && next->first.starts_with(prefix);
}

std::vector<Bytes> DamageLog::files(std::size_t most) const {
  std::vector<Bytes> out;
  for (auto it = files_.begin(); it != files_.end() && out.size() < most; ++it) out.push_back(it->first);
  return out;
}

void DamageLog::save_to(Store& store) {
  Batch batch;
  for (const auto& at : unsaved_) {
    if (blocks_.contains(at)) {
      batch.put_past.emplace_back(Bytes(kDamagePrefix) + at, Bytes());
    } else {
      batch.drop_past.push_back(Bytes(kDamagePrefix) + at);
    }
  }
  if (!batch.empty() && store.apply(batch)) unsaved_.clear();
}

}  // namespace kinfs::daemon
