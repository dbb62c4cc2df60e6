#include "fs/files/patches.h"

#include <utility>

namespace kinfs::fs {

Task<std::shared_ptr<FileContent>> with_patches(Shared& shared, FilePtr file, Entry newer) {
  const auto content_of = [&shared](const Entry& entry) {
    return std::make_shared<FileContent>(shared.client, shared.blocks, shared.volume, entry);
  };
  const auto base = content_of(file->shown->entry);
  auto out = content_of(newer);
  const auto patches = file->draft.patches();
  for (const auto& patch : patches) {
    auto before = co_await base->read(patch.offset, patch.size);
    const auto theirs = co_await out->read(patch.offset, patch.size);
    if (!before || !theirs || theirs->size() < before->size()) co_return nullptr;
    before->resize(theirs->size());  // a record further on leaves a hole here
    if (*before != *theirs) co_return nullptr;
  }
  for (const auto& patch : patches) {
    auto own = co_await file->content->read(patch.offset, patch.size);
    if (!own) co_return nullptr;
    const auto written = co_await out->write(patch.offset, std::move(*own));
    if (!written) co_return nullptr;
  }
  co_return out;
}

}  // namespace kinfs::fs
