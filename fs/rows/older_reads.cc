#include "fs/rows/older_reads.h"

#include <algorithm>
#include <bit>

namespace kinfs::fs {
namespace {

constexpr std::size_t kOlderReadBytes = 104;  // with its share of the table
constexpr std::size_t kMarksPerRead = 64;

std::uint64_t digest_of_save(const Save& save) {
  static_assert(std::has_unique_object_representations_v<EventId>);
  return std::hash<ByteView>()({reinterpret_cast<const char*>(&save.event), sizeof save.event});
}

std::uint64_t digest_of_file(const Facts& facts) {
  return facts.identity.size() == 1 ? digest_of_save({facts.identity.front()}) : 0;
}

/// The result is the same for all versions that `own` makes from this one, and 0 if no other mount has a part in it.
std::uint64_t digest_of_others(const Facts& facts, const ClientBoot& own) {
  Facts next;
  next.see(facts);
  std::uint64_t out = 0;
  for (const auto& save : next.seen) {
    if (ClientBoot{save.event.client, save.event.boot} != own) out += digest_of_save(save);
  }
  return out;
}

/// A save on top of the result becomes a sibling of `now`, with `version` as their common ancestor.
Shown stand_in_for(const Save& version, bool is_same_file, const Shown& now) {
  Shown out{.name = now.name, .plain = now.plain, .entry = now.entry};
  out.entry.content.clear();
  out.entry.root.reset();
  out.entry.size = out.entry.holes = 0;
  out.version = {.event = version.event, .hlc = version.hlc, .host = now.version.host, .value = encode(out.entry)};
  out.facts = {.self = version, .identity = now.facts.identity, .placed = now.facts.placed};
  if (!is_same_file) out.facts.identity = {version.event};
  out.branch = {version.event, version.hlc, now.version.host};
  return out;
}

}  // namespace

void OlderReads::add(const RowId& name, const Facts& facts, const std::optional<EventId>& saved,
                     const ClientBoot& own) {
  const auto& made = facts.content.empty() ? facts.self : facts.content.front();
  reads_[RowHash()(name)] = {facts.self, digest_of_save({saved.value_or(made.event)}), digest_of_others(facts, own),
                             digest_of_file(facts)};
}

std::optional<Shown> OlderReads::base_for(const RowId& name, const View& view, const Shown& now,
                                          const ClientBoot& own) const {
  const auto hash = RowHash()(name);
  const auto found = reads_.find(hash);
  if (found == reads_.end() && (marks_.empty() || !marks_[hash % marks_.size()])) return std::nullopt;
  const auto read = found != reads_.end() ? found->second : Read{};
  for (const auto& one : view.names) {
    if (one.facts.is_logged && digest_of_others(one.facts, own) != read.others) continue;
    if (std::ranges::count(one.facts.content, read.content, digest_of_save) != 0) return one;
  }
  // Among siblings, a version of this mount may lie on another branch than the one that was read.
  const auto others = digest_of_others(now.facts, own);
  if (!view.has_siblings() && (others == 0 || others == read.others)) return now;
  // The file that follows an editor's backup goes on as the same one. Beside siblings, only the marker tells that.
  const bool was_set_aside = std::ranges::any_of(
      view.trails, [&](const Trail& one) { return one.facts.is_backup && digest_of_file(one.facts) == read.file; });
  return stand_in_for(read.version, read.file == 0 || read.file == digest_of_file(now.facts) || was_set_aside, now);
}

std::size_t OlderReads::bytes() const { return reads_.size() * kOlderReadBytes + marks_.size() / 8; }

bool OlderReads::shrink() {
  if (!reads_.empty()) {
    if (marks_.empty()) marks_.resize(std::bit_ceil(reads_.size() * kMarksPerRead));
    for (const auto& [hash, read] : std::exchange(reads_, {})) marks_[hash % marks_.size()] = true;
    return true;
  }
  if (marks_.size() <= 1) return false;
  std::vector<bool> half(marks_.size() / 2);
  for (std::size_t i = 0; i < half.size(); ++i) half[i] = marks_[i] || marks_[i + half.size()];
  marks_ = std::move(half);
  return true;
}

}  // namespace kinfs::fs
