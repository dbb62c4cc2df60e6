#include "cluster/core/unchecked_openings.h"

#include <algorithm>

#include "cluster/core/core.h"

namespace kinfs::cluster {
namespace {

constexpr ByteView kOpeningPrefix = "!open";
constexpr std::int64_t kAheadMs = 10'000;  // a read saves the rows of a reply when its last reply has come

Bytes key_of_entry(const OpeningId& opening) {
  Bytes out(kOpeningPrefix);
  append_be64(out, static_cast<std::uint64_t>(opening.event.client));
  append_be64(out, opening.event.boot);
  append_be64(out, opening.event.sequence);
  return out + opening.partition_key;
}

bool may_bring_rows(const Body& body) {
  return is_one_of<WriteRows, HandOver, ReadRowReply, ReadPageReply, Forward>(body);
}

}  // namespace

void UncheckedOpenings::start() {
  constexpr std::size_t kWord = sizeof(std::uint64_t);
  for (const auto& key : core_.withholding.rule()->stored_keys(kOpeningPrefix)) {
    const auto rest = ByteView(key).substr(kOpeningPrefix.size());
    if (rest.size() < 3 * kWord) continue;
    const EventId event{ClientId{read_be64(rest)}, read_be64(rest.substr(kWord)), read_be64(rest.substr(2 * kWord))};
    add({Bytes(rest.substr(3 * kWord)), event}, /*is_early=*/true);
  }
}

void UncheckedOpenings::add(OpeningId opening, bool is_early) {
  if (!entries_.try_emplace(std::move(opening), Entry{core_.now.mono_ms, is_early, source_, {}}).second) return;
  ++listed_;
  early_ += is_early ? 1 : 0;
}

void UncheckedOpenings::add_to(Message& message) const {
  if (!may_bring_rows(message.body) || core_.bug(PlantedBug::kOpenByQuorum)) return;
  message.guards.is_ahead = early_ != 0;
  if (core_.roams()) return;  // its journal holds openings back
  const auto targets = core_.store.hint_targets();
  const auto is_near = [this](NodeId node) { return node != kWithheld && !core_.placement.head().roams(node); };
  message.guards.is_ahead |=
      contains(targets, kJournal) || std::ranges::count_if(targets, is_near) >= core_.placement.read_quorum();
}

void UncheckedOpenings::heard(const Message& message) {
  if (!may_bring_rows(message.body)) return;
  source_ = message.from;
  ahead_until_ms_[message.from] = message.guards.is_ahead ? core_.now.mono_ms + kAheadMs : INT64_MIN;
}

void UncheckedOpenings::list(Batch& batch) {
  const auto* rule = core_.withholding.rule();
  // Otherwise no comparison could ever end the wait.
  if (rule == nullptr || core_.config.compare_interval_ms == 0 || core_.bug(PlantedBug::kOpenUnchecked)) return;
  const auto is_ahead = [this](const auto& peer) { return core_.now.mono_ms < peer.second; };
  for (const auto& [key, row] : batch.rows) {
    const auto events = rule->openings_in(key, row);
    if (events.empty() || !core_.placement.head().has_files_everywhere()) continue;
    const auto before = core_.row(key).value_or(Row()).context;
    for (const auto& event : events) {
      if (before.covers(event) || !row.context.covers(event)) continue;
      batch.put_past.emplace_back(key_of_entry({key.partition_key, event}), Bytes());
      add({key.partition_key, event}, std::ranges::any_of(ahead_until_ms_, is_ahead));
    }
  }
}

std::vector<EventId> UncheckedOpenings::hidden_in(const RowKey& key, const Row& row, bool is_by_quorum) const {
  if (is_by_quorum ? early_ == 0 : entries_.empty()) return {};
  auto out = core_.withholding.rule()->openings_in(key, row);
  std::erase_if(out, [&](const EventId& event) {
    const auto entry = entries_.find({key.partition_key, event});
    return entry == entries_.end() || (is_by_quorum && !entry->second.is_early);
  });
  return out;
}

void UncheckedOpenings::add_witness(const OpeningId& opening, NodeId node) {
  const auto entry = entries_.find(opening);
  if (entry != entries_.end()) entry->second.witnesses.try_emplace(node, core_.now.mono_ms);
}

/// If the save fails, the next start checks them again.
void UncheckedOpenings::drop(const std::vector<OpeningId>& checked) {
  Batch batch;
  for (const auto& opening : checked) {
    const auto entry = entries_.extract(opening);
    if (!entry) continue;
    early_ -= entry.mapped().is_early ? 1 : 0;
    batch.drop_past.push_back(key_of_entry(opening));
    core_.note_change({kVolumeHome, opening.partition_key, {}});
  }
  core_.save(core_.new_id(), std::move(batch));
}

}  // namespace kinfs::cluster
