#include "fs/mend/packed_refs.h"

#include <algorithm>
#include <unordered_set>

#include "fs/content/file_content.h"
#include "fs/format/keys.h"
#include "fs/git/refs.h"
#include "fs/merge/parts.h"
#include "fs/merge/plain_name.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostPackedBytes = 8 << 20;  // about 120,000 refs; git sorts the branches near the top
constexpr std::size_t kMostKeptTips = 1000;        // of one sibling

/// Whether the writer of `removal` has saved `packed` since the removed bytes were made. Rows arrive one by one, and an
/// earlier packed-refs has an earlier tip.
bool is_packed_for(const Shown& packed, const Facts& removal) {
  if (removal.recent.empty() || removal.content.empty()) return false;
  // A clock that only counts on from the removed version is behind that of its writer, and tells no order.
  const bool has_order = removal.self.hlc.value != removal.recent.front().hlc.value + 1;
  const auto is_it = [&](const Save& save) {
    return save.event.client == removal.self.event.client && (!has_order || removal.content.front().hlc < save.hlc);
  };
  return is_it(packed.facts.self) || std::ranges::any_of(packed.facts.seen, is_it);
}

bool may_make_branches(const Entry& packed, const DirectoryAttributes& heads) {
  return packed.uid == 0 || packed.uid == heads.uid || (heads.mode & (packed.gid == heads.gid ? 020 : 02)) != 0;
}

}  // namespace

const Version* unseen_removal(const RowState& state) {
  const auto* plain = state.view.plain();
  if (plain == nullptr || plain->entry.type != FileType::kRegular) return nullptr;
  for (const auto& version : state.row.versions) {
    if (!version.tombstone) continue;
    const auto facts = facts_of(version);
    const auto knows = [&](const Shown& one) { return has_seen_content(one.facts, facts); };
    if (facts.is_removal && !facts.drops_link() && std::ranges::none_of(state.view.names, knows)) return &version;
  }
  return nullptr;
}

Task<Result<Bytes>> PackedRefs::text_of(Entry entry) {
  if (entry.type != FileType::kRegular || entry.unreadable) co_return Bytes();
  BlockCache cache(kMostPackedBytes);
  FileContent content(rows_.client(), cache, volume_, entry);
  co_return co_await content.read(0, kMostPackedBytes);
}

/// The new version supersedes `removal`, which may be null. So a person can discard it for good.
Task<Result<Unit>> PackedRefs::put_tip(const RowId& at, const RowPtr& row, const Version* removal, const Shown& packed,
                                       std::string tip) {
  Entry entry;
  set_attribute_values(attributes_of(packed.entry), &entry);
  entry.mode &= 0666;
  entry.acl = packed.entry.acl;
  entry.file_id = file_id(rows_.next_event());
  entry.content = std::move(tip) + '\n';
  entry.size = entry.content.size();
  entry.generation = row->view.generation;
  std::vector<Dot> dots;
  if (removal != nullptr) {
    dots.push_back(removal->dot);
    entry.branch = {removal->event, rank_for(Claim::kLoses), removal->host};  // git may be using the plain name
  }
  auto version = rows_.version(row, {}, nullptr, entry, {.later_than = row->row.latest()});
  version.host = removal != nullptr ? removal->host : packed.version.host;
  return rows_.put_row(at.directory, rows_.row_put(row, at.name, dots, std::move(version)));
}

Task<Result<Unit>> PackedRefs::keep_beside_edit(RowId at, RowPtr row, std::string ref, View packed) {
  const auto* removal = unseen_removal(*row);
  if (removal == nullptr) co_return Unit{};
  const auto facts = facts_of(*removal);
  const auto own = std::ranges::find_if(packed.names, [&](const Shown& one) { return is_packed_for(one, facts); });
  if (own == packed.names.end()) co_return Unit{};
  auto text = co_await text_of(own->entry);
  if (!text) co_return pass(std::move(text));
  const auto refs = packed_refs_in(*text, ref);
  const auto found = std::ranges::find(refs, ref, &PackedRef::name);
  const auto has_tip = [&](const Shown& one) { return one.entry.content.starts_with(found->tip); };
  if (found == refs.end() || std::ranges::any_of(row->view.names, has_tip)) co_return Unit{};
  const std::string tip(found->tip);
  co_return co_await put_tip(at, row, removal, *own, tip);
}

Task<Result<Unit>> PackedRefs::keep_from_siblings(DirectoryId folder, std::string prefix, View packed) {
  if (packed.plain() == nullptr || packed.plain()->entry.branch) co_return Unit{};
  auto directory = co_await rows_.directory(folder, Freshness::kNow);
  if (!directory) co_return pass(std::move(directory));
  auto plain = co_await text_of(packed.plain()->entry);
  if (!plain) co_return pass(std::move(plain));
  std::unordered_set<std::string_view> known;
  for (const auto& ref : packed_refs_in(*plain, prefix)) known.insert(ref.worth());
  for (const auto& sibling : packed.names) {
    if (sibling.plain || !may_make_branches(sibling.entry, directory->attributes)) continue;
    auto text = co_await text_of(sibling.entry);
    if (!text) co_return pass(std::move(text));
    auto refs = packed_refs_in(*text, prefix);
    std::erase_if(refs, [&](const PackedRef& ref) { return known.contains(ref.worth()); });
    refs.resize(std::min(refs.size(), kMostKeptTips));
    for (const auto& ref : refs) {
      const RowId at{folder, linked_name(sibling, flat_name_of(ref.name))};
      auto row = co_await rows_.row(at, Freshness::kNow);
      if (!row) co_return pass(std::move(row));
      if (!(*row)->row.empty()) continue;  // it is there, or a person has removed it
      const std::string tip(ref.tip);
      auto done = co_await put_tip(at, *row, nullptr, sibling, tip);
      if (!done) co_return done;
    }
  }
  co_return Unit{};
}

}  // namespace kinfs::fs
