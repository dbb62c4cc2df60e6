#include "sim/mount_bugs.h"

#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"

namespace kinfs::sim {

using cluster::PlantedBug;

namespace {

void forget_undone(Version& version) {
  auto facts = fs::decode_facts(version);
  if (!facts) return;
  facts->undone.clear();
  version.facts = fs::encode(*facts);
}

bool is_put_back(const Version& version) {
  const auto branch = version.tombstone ? std::nullopt : fs::decode_entry(version.value).value_or(fs::Entry{}).branch;
  const auto facts = fs::facts_of(version);
  return branch && branch->left && !version.tree && facts.undone.size() == 1 && facts.placed > facts.undone[0].hlc;
}

}  // namespace

void MountBugs::spoil_file(Version* version) const {
  if (auto entry = fs::decode_entry(version->value); entry && bug_ == PlantedBug::kForgetBranches) {
    entry->branch.reset();
    version->value = fs::encode(*entry);
  }
  if (auto entry = fs::decode_entry(version->value); entry && bug_ == PlantedBug::kForgetXattrs) {
    std::erase_if(entry->xattrs,
                  [&](const auto& one) { return one.second.set.physical_ms() < version->hlc.physical_ms(); });
    version->value = fs::encode(*entry);
  }
  if (auto entry = fs::decode_entry(version->value); entry && bug_ == kReviveAsCopy && fs::is_restored(*version)) {
    if (entry->mode != 0) entry->mode = 0644;
    version->value = fs::encode(*entry);
  }
  if (auto facts = fs::decode_facts(*version); facts && bug_ == PlantedBug::kForgetModes) {
    facts->changed = {};
    version->facts = fs::encode(*facts);
  }
  if (auto facts = fs::decode_facts(*version); facts && bug_ == PlantedBug::kShortMemory) {
    facts->self.run = facts->self.event.sequence;
    facts->seen = facts->recent;
    version->facts = fs::encode(*facts);
  }
  if (auto facts = fs::decode_facts(*version); facts && bug_ == PlantedBug::kCloseEarly) {
    facts->writer.reset();
    version->facts = fs::encode(*facts);
  }
}

std::optional<MountBugs::Extra> MountBugs::spoil(const Bytes& partition_key, std::vector<RowPut>* rows) {
  std::optional<Extra> extra;
  if (bug_ == PlantedBug::kNone) return extra;
  for (auto& put : *rows) {
    if (bug_ == kForgetClosings && put.sort_key.empty() && !put.add.empty()) {
      auto attributes = fs::decode_attributes(put.add.front().value).value();
      attributes.earlier_modes.clear();
      put.add.front().value = fs::encode(attributes);
    }
    if (fs::name_of(put.sort_key).empty() || put.add.empty()) continue;
    if (bug_ == kForgetChoices) std::ranges::for_each(put.add, forget_undone);
    if (bug_ == kLoseUnread && is_put_back(put.add.front())) put.add.front().value = fs::encode(fs::Entry{});
    if (bug_ == PlantedBug::kDropSiblings) put.base.versions.clear();
    auto& version = put.add.front();
    if (bug_ == kImportOver && fs::facts_of(version).is_imported) put.base.versions.clear();
    if (bug_ == kEmptyLocalCopies && fs::is_restored(version) && !version.tombstone)
      version.value = fs::encode(fs::Entry{});
    if (bug_ == PlantedBug::kDropOrphans && !fs::directory_of(partition_key)) version.value = fs::encode(fs::Entry{});
    if (bug_ == PlantedBug::kDropOtherLinks && fs::facts_of(version).unlinked) {
      std::erase_if(put.base.versions, [](const Version& other) { return other.tombstone; });
    }
    if (bug_ == kMissLinkedLogs && fs::name_of(put.sort_key) == fs::kBodyName && fs::facts_of(version).is_logged) {
      auto facts = fs::facts_of(version);
      facts.is_logged = false;
      facts.logged.reset();
      version.facts = fs::encode(facts);
    }
    if (!version.tombstone) {
      spoil_file(&version);
      last_[put.sort_key] = version;
      if (auto moved = moved_.extract(put.sort_key)) extra = std::move(moved.mapped());
      continue;
    }
    const auto to = fs::moved_to(version);
    const auto file = last_.find(to ? fs::sort_key(to->second) : put.sort_key);
    if (file == last_.end() || fs::may_be_directory(file->second.value)) continue;
    if (to && bug_ == PlantedBug::kLoseMoved) {
      auto& discard = moved_[put.sort_key] = {fs::partition_key(to->first), RowPut{file->first}};
      discard.second.base.context.add(file->second.event);
    }
    if (bug_ == (to ? PlantedBug::kCopyOnMove : PlantedBug::kReturnRemoved)) {
      extra = {partition_key, RowPut{put.sort_key, {}, {Version{.value = file->second.value}}}};
    }
  }
  return extra;
}

void MountBugs::saw(const Bytes& sort_key, const Row& row) {
  if (bug_ != kTrustClocks) return;
  for (const auto& version : row.versions) {
    if (version.tombstone) ended_ms_[sort_key] = version.time_ns / 1'000'000;
  }
}

void MountBugs::judge_by_clock(std::int64_t wall_ms, std::vector<RowPut>* rows) {
  if (bug_ != kTrustClocks) return;
  for (auto& put : *rows) {
    if (ended_ms_[put.sort_key] > wall_ms && !put.add.empty() && !put.add.front().tombstone)
      put.add.front().value = fs::encode(fs::Entry{});
  }
}

bool MountBugs::denies(const std::vector<RowPut>& rows) const {
  return bug_ == PlantedBug::kDenyDone && !rows.front().add.empty() &&
         fs::facts_of(rows.front().add.front()).is_removal;
}

}  // namespace kinfs::sim
