#include "fs/rows/read_history.h"

#include <algorithm>

#include "fs/format/facts.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kRememberMs = 600'000;
constexpr std::size_t kMaxOpensOfRow = 8;
constexpr std::size_t kMaxRowsWithOpens = 1024;

bool contains(const std::vector<Dot>& dots, const Dot& dot) {
  return std::find(dots.begin(), dots.end(), dot) != dots.end();
}

/// Whether a put makes a file under the row's own name. An edit of a sibling carries its branch.
bool takes_plain_name(const Version& version) {
  if (version.tombstone) return false;
  const auto entry = decode_entry(version.value);
  return entry && !entry->branch;
}

/// Whether `version` stands behind the name of `shown` although an edit has replaced its bytes. It may be null.
bool gives_only_attributes(const Version* version, const Shown& shown) {
  if (version == nullptr || version->event == shown.version.event) return false;
  const auto entry = decode_entry(version->value);
  return entry && content_digest(*entry) != content_digest(shown.entry);
}

}  // namespace

void ReadHistory::opened(const RowId& id, const std::string& name, const Shown& shown, const Caller& caller,
                         bool is_link) {
  if (caller.thread == 0) return;
  const auto [it, is_new] = opens_.try_emplace(id);
  if (is_new) it->second.at = order_.insert(order_.end(), id);
  order_.splice(order_.end(), order_, it->second.at);
  auto& opens = it->second.all;
  std::erase_if(opens, [&](const Open& o) { return o.thread == caller.thread && o.name == name; });
  if (opens.size() == kMaxOpensOfRow) opens.pop_front();
  opens.push_back(Open{caller.thread, env_.mono_ms(), name, shown, {}, false, is_link});
}

void ReadHistory::put(const RowId& id, const RowPut& put, const PutRowResult& result) {
  if (!put.add.empty()) own_ = put.add.front().event.client;
  const auto it = opens_.find(id);
  if (it == opens_.end()) return;
  for (std::size_t i = 0; i < result.added.size(); ++i) {
    if (result.added[i] == Dot{}) continue;  // a retry of what has been superseded since
    const auto& added = put.add.at(i);
    if (only_keeps_names(added)) continue;
    const auto facts = facts_of(added);
    if (facts.unlinked) continue;  // the file has other names
    for (auto& open : it->second.all) {
      // A change of mode, say, may stand on what another host has saved since.
      const bool upon = facts.origin != Facts::Origin::kContinued || open.knows(facts.recent.front().event) ||
                        (open.removed && takes_plain_name(added));
      std::erase_if(open.own, [&](const auto& own) { return !contains(result.live, own.first); });
      if (added.tombstone && open.name == id.name) {
        open.removed = true;
        // A program that moves the name takes its earlier saves to be safe, also those that stay here as siblings.
        const auto left = decode_marker(added.value).value_or(Marker{}).left_dots;
        std::erase_if(open.own, [&](const auto& own) { return contains(left, own.first); });
      } else if (upon) {
        open.own.emplace_back(result.added[i], added.event);
        open.removed = false;
      }
    }
  }
}

bool ReadHistory::Open::knows(const Dot& dot) const {
  return contains(shown.dots, dot) ||
         std::any_of(own.begin(), own.end(), [&](const auto& put) { return put.first == dot; });
}

bool ReadHistory::Open::knows(const EventId& event) const {
  return shown.version.event == event ||
         std::any_of(own.begin(), own.end(), [&](const auto& put) { return put.second == event; });
}

const ReadHistory::Open* ReadHistory::last_open(const RowId& id, const std::string& name, const Caller& caller) const {
  const auto it = opens_.find(id);
  if (it == opens_.end() || caller.thread == 0) return nullptr;
  const auto& opens = it->second.all;
  const auto open = std::find_if(opens.rbegin(), opens.rend(), [&](const Open& o) {
    return o.name == name && env_.mono_ms() - o.at_ms <= kRememberMs &&
           env_.same_process(o.thread, o.at_ms, caller.thread);
  });
  return open == opens.rend() ? nullptr : &*open;
}

/// `open` has read another row than that of `now`, so only the bytes and their writer can be compared.
ReadHistory::Seen ReadHistory::seen_elsewhere(const Open& open, const Shown& now) const {
  const bool is_own =
      std::ranges::any_of(now.facts.content, [&](const Save& save) { return save.event.client == own_; });
  if (is_own || has_same_content(open.shown.entry, now.entry)) return {now, now.dots};
  return {open.shown, {}};
}

std::optional<ReadHistory::Seen> ReadHistory::seen_in_body(const RowId& id, const RowState& state, const Shown& now,
                                                           const Caller& caller) const {
  if (auto seen = seen_by(id, now.name, state, now, caller); seen || !now.plain) return seen;
  for (const auto& [dot, link] : state.view.links) {
    const auto* open = last_open({link.place.first, link.place.second}, link.place.second, caller);
    if (open != nullptr && open->shown.facts.is_same_file(now.facts)) return seen_elsewhere(*open, now);
  }
  return std::nullopt;
}

std::optional<ReadHistory::Seen> ReadHistory::seen_by(const RowId& id, const std::string& name, const RowState& state,
                                                      const Shown& now, const Caller& caller) const {
  const auto* open = last_open(id, name, caller);
  if (open == nullptr || now.entry.body) return std::nullopt;
  if (open->is_link) return seen_elsewhere(*open, now);
  // A reader takes what stands behind one name for one version, also if two daemons put it.
  const auto known = [&](const Shown& shown) {
    const bool is_known = std::any_of(shown.dots.begin(), shown.dots.end(), [&](const Dot& dot) {
      return open->knows(dot) && !gives_only_attributes(state.row.find(dot), shown);
    });
    return is_known ? shown.dots : std::vector<Dot>();
  };
  if (auto dots = known(now); !dots.empty()) return Seen{now, std::move(dots)};
  // Another version has taken the name since; what was opened may live on under another.
  for (const auto& shown : state.view.names) {
    if (auto dots = known(shown); !dots.empty()) return Seen{shown, std::move(dots)};
  }
  return Seen{open->shown, {}};
}

void ReadHistory::tick() {
  const auto now_ms = env_.mono_ms();
  while (!order_.empty()) {
    const auto it = opens_.find(order_.front());
    const bool is_old = it->second.all.back().at_ms + kRememberMs < now_ms;
    if (!is_old && opens_.size() <= kMaxRowsWithOpens) break;
    opens_.erase(it);
    order_.pop_front();
  }
}

}  // namespace kinfs::fs
