#include "cluster/core/guards/unchecked_openings.h"

#include <algorithm>

namespace kinfs::cluster {
namespace {

constexpr ByteView kOpeningPrefix = "!open";
constexpr std::int64_t kEarlyMs = 10'000;  // a read saves the rows of a reply when its last reply has come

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
  for (const auto& key : backlog_.withholding.rule()->stored_keys(kOpeningPrefix)) {
    const auto rest = ByteView(key).substr(kOpeningPrefix.size());
    if (rest.size() < 3 * kWord) continue;
    const EventId event{ClientId{read_be64(rest)}, read_be64(rest.substr(kWord)), read_be64(rest.substr(2 * kWord))};
    add({Bytes(rest.substr(3 * kWord)), event}, {.is_early = true});
  }
}

void UncheckedOpenings::add(OpeningId opening, Entry entry) {
  entry.listed_ms = run_.now.mono_ms;
  entry.source = entry.is_own ? run_.config.self : source_;
  const auto [listed, is_new] = entries_.try_emplace(std::move(opening), std::move(entry));
  listed_ += is_new ? 1 : 0;
  early_ += is_new && listed->second.is_early ? 1 : 0;
}

/// Whether a read quorum may lack writes of this host, as `node` or the hosts in reach would notice.
bool UncheckedOpenings::is_ahead_of(NodeId node) const {
  if (ring_.roams()) return false;  // its journal holds openings back
  auto lacking = disk_.store.hint_targets();
  if (contains(lacking, kJournal)) return true;
  const auto& layout = ring_.placement.head();
  std::erase_if(lacking, [&](NodeId host) {
    return !layout.owns_files(host) || !ring_.placement.hosts().contains(host) ||
           disk_.store.hints(host, 0, 1).value_or(std::vector<Hint>(1)).empty();
  });
  return lacking.size() >= ring_.placement.read_quorum() && std::ranges::any_of(lacking, [&](NodeId host) {
           return host == node || ring_.peers.healthy(host) || layout.roams(node);
         });
}

void UncheckedOpenings::add_to(Message& message, const RowKey& key, const Row& row) const {
  auto events = backlog_.withholding.rule()->openings_in(key, row);
  if (events.empty() || run_.bug(PlantedBug::kOpenByQuorum)) return;
  if (!is_ahead_of(message.to)) events = hidden_in(key, row, /*is_by_quorum=*/true);
  message.guards.early.insert(message.guards.early.end(), events.begin(), events.end());
}

void UncheckedOpenings::heard(const Message& message) {
  if (!may_bring_rows(message.body)) return;
  source_ = message.from;
  if (run_.now.mono_ms >= forget_ms_) called_early_.clear();
  if (message.guards.early.empty()) return;
  called_early_.insert(message.guards.early.begin(), message.guards.early.end());
  forget_ms_ = run_.now.mono_ms + kEarlyMs;
}

void UncheckedOpenings::list(Batch& batch, bool is_put) {
  const auto* rule = backlog_.withholding.rule();
  // Otherwise no comparison could ever end the wait.
  if (rule == nullptr || run_.config.compare_interval_ms == 0 || run_.bug(PlantedBug::kOpenUnchecked)) return;
  for (const auto& [key, row] : batch.rows) {
    const auto events = rule->openings_in(key, row);
    if (events.empty() || (is_put && ring_.roams())) continue;
    const auto before = disk_.row(key).value_or(Row()).context;
    for (const auto& event : events) {
      if (before.covers(event) || !row.context.covers(event)) continue;
      if (!is_put) batch.put_past.emplace_back(key_of_entry({key.partition_key, event}), Bytes());
      add({key.partition_key, event}, {.is_early = called_early_.erase(event) != 0 && !is_put, .is_own = is_put});
    }
  }
}

std::vector<EventId> UncheckedOpenings::hidden_in(const RowKey& key, const Row& row, bool is_by_quorum) const {
  if (is_by_quorum ? early_ == 0 : entries_.empty()) return {};
  auto out = backlog_.withholding.rule()->openings_in(key, row);
  std::erase_if(out, [&](const EventId& event) {
    const auto entry = entries_.find({key.partition_key, event});
    return entry == entries_.end() || entry->second.is_own || (is_by_quorum && !entry->second.is_early);
  });
  return out;
}

void UncheckedOpenings::add_witness(const OpeningId& opening, NodeId node) {
  const auto entry = entries_.find(opening);
  if (entry != entries_.end()) entry->second.witnesses.try_emplace(node, run_.now.mono_ms);
}

Batch UncheckedOpenings::drop(const std::vector<OpeningId>& checked) {
  Batch batch;
  for (const auto& opening : checked) {
    const auto entry = entries_.extract(opening);
    if (!entry || entry.mapped().is_own) continue;
    early_ -= entry.mapped().is_early ? 1 : 0;
    batch.drop_past.push_back(key_of_entry(opening));
    disk_.changes.note_change({kVolumeHome, opening.partition_key, {}});
  }
  return batch;
}

}  // namespace kinfs::cluster
