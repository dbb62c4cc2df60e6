#include "daemon/host/copies/store_size.h"

#include "fs/format/keys.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kSizeRowsPerStep = 512;

CopyAmount files_of_item(const Reader& store, const Item& item) {
  CopyAmount out;
  const auto key = parse_row_key(item.key);
  if (!key || item.grave != Hlc{} || fs::name_of(key->sort_key).empty()) return out;
  const auto row = store.get(*key).value_or(Row{});
  for (const auto& shown : fs::view_of(row, fs::name_of(key->sort_key)).names_of_all_hosts()) {
    if (shown.entry.type != fs::FileType::kDirectory && !shown.entry.body) out = out + CopyAmount{1, shown.entry.size};
  }
  return out;
}

}  // namespace

void StoreSize::step(const Reader& store) {
  for (std::size_t rows = 0; rows < kSizeRowsPerStep && !idle();) {
    if (after_.empty()) so_far_ = {store.sum(ItemKind::kRow, next_)};
    if (so_far_.sum != partitions_[next_].sum) {
      const auto page = store.items(ItemKind::kRow, next_, after_, kSizeRowsPerStep).value_or(ItemPage());
      for (const auto& item : page.items) so_far_.amount = so_far_.amount + files_of_item(store, item);
      rows += page.items.size();
      after_ = page.complete ? Bytes() : page.last;
      if (page.complete) partitions_[next_] = so_far_;
    }
    if (after_.empty()) ++next_;
  }
}

CopyAmount StoreSize::amount() const {
  CopyAmount out;
  for (const auto& [partition, counted] : partitions_) out = out + counted.amount;
  return out;
}

}  // namespace kinfs::daemon
