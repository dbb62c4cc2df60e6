#include "fs/files/patches.h"

#include <utility>

namespace kinfs::fs {

Task<bool> keeps_locked_bytes(Shared& shared, FilePtr file, Entry newer) {
  constexpr std::uint64_t kSqliteReaders = 0x4000'0002;  // a lock from here on stands for the whole database
  constexpr std::uint64_t kPieceBytes = 1 << 20;
  if (file->locked().empty() || has_same_content(file->shown()->entry, newer)) co_return true;
  if (file->is_locked_whole()) co_return false;
  FileContent base(shared.client, shared.blocks, shared.volume, file->shown()->entry);
  FileContent next(shared.client, shared.blocks, shared.volume, newer);
  const auto ranges = file->locked();
  for (const auto& range : ranges) {
    if (range.first <= kSqliteReaders && kSqliteReaders <= range.last && range.first + 2 >= kSqliteReaders)
      co_return false;
    const auto end = std::min(range.last + 1, std::max(base.size(), next.size()));
    for (auto at = range.first; at < end; at += kPieceBytes) {
      const auto size = std::min(kPieceBytes, end - at);
      auto before = co_await base.read(at, size);
      const auto after = co_await next.read(at, size);
      if (!before || !after || after->size() < before->size()) co_return false;
      before->resize(after->size());
      if (*before != *after) co_return false;
    }
  }
  co_return true;
}

Task<std::shared_ptr<FileContent>> with_patches(Shared& shared, FilePtr file, Entry newer) {
  const bool fits = co_await keeps_locked_bytes(shared, file, newer);
  if (!fits) co_return nullptr;
  const auto content_of = [&shared](const Entry& entry) {
    return std::make_shared<FileContent>(shared.client, shared.blocks, shared.volume, entry);
  };
  const auto base = content_of(file->shown()->entry);
  auto out = content_of(newer);
  const auto patches = file->draft().patches();
  for (const auto& patch : patches) {
    auto before = co_await base->read(patch.offset, patch.size);
    const auto theirs = co_await out->read(patch.offset, patch.size);
    if (!before || !theirs || theirs->size() < before->size()) co_return nullptr;
    before->resize(theirs->size());  // a record further on leaves a hole here
    if (*before != *theirs) co_return nullptr;
  }
  for (const auto& patch : patches) {
    auto own = co_await file->content()->read(patch.offset, patch.size);
    if (!own) co_return nullptr;
    const auto written = co_await out->write(patch.offset, std::move(*own));
    if (!written) co_return nullptr;
  }
  co_return out;
}

}  // namespace kinfs::fs
