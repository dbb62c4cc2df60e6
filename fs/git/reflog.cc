#include "fs/git/reflog.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "fs/git/refs.h"

namespace kinfs::fs {
namespace {

/// git finds HEAD@{N} by the old value of the entry after it. An entry with this message closes the gap between the
/// entries of two hosts, and is no move of the ref.
constexpr ByteView kJunction = "kinfs: the entries of two hosts meet here";

ReflogEntry reflog_entry_of(ByteView line) {
  const auto size = line.find(' '), tab = std::min(line.find('\t'), line.size());
  const auto time_at = line.substr(0, tab).rfind("> ");
  if (time_at == ByteView::npos || time_at < 2 * size + 1 || !is_git_hash(line.substr(0, size))) return {line};
  ReflogEntry out{line, line.substr(0, size), line.substr(size + 1, size), line.substr(std::min(tab + 1, line.size()))};
  std::from_chars(line.data() + time_at + 2, line.data() + tab, out.time_s);
  return out;
}

std::set<ByteView> identities_in(ByteView log) {
  std::set<ByteView> out;
  for (const auto& entry : reflog_entries(log)) out.insert(entry.identity());
  return out;
}

Bytes merge_two_reflogs(ByteView ours, const ReflogVersion& other) {
  const auto before = identities_in(other.ancestor), own = identities_in(ours), theirs = identities_in(other.text);
  Bytes out;
  ByteView last;
  for (const auto& entry : reflog_entries(other.text)) {
    if (before.contains(entry.identity()) && !own.contains(entry.identity())) continue;
    out.append(entry.line) += '\n';
    last = entry.to;
  }
  for (const auto& entry : reflog_entries(ours)) {
    if (before.contains(entry.identity()) || theirs.contains(entry.identity())) continue;
    if (!last.empty() && last != entry.from && entry.from.find_first_not_of('0') != ByteView::npos) {
      const auto who = entry.line.substr(0, entry.line.find('\t')).substr(2 * entry.from.size() + 1);
      out.append(last).append(" ").append(entry.from).append(who).append("\t").append(kJunction) += '\n';
    }
    out.append(entry.line) += '\n';
    last = {};
  }
  return out;
}

}  // namespace

std::vector<ReflogEntry> reflog_entries(ByteView log) {
  std::vector<ReflogEntry> out;
  while (!log.empty()) {
    const auto line = log.substr(0, log.find('\n'));
    if (!line.empty()) out.push_back(reflog_entry_of(line));
    log.remove_prefix(std::min(line.size() + 1, log.size()));
  }
  return out;
}

std::vector<ReflogEntry> entries_since(ByteView log, ByteView other) {
  const auto shared = identities_in(other);
  auto out = reflog_entries(log);
  const auto last =
      std::find_if(out.rbegin(), out.rend(), [&](const auto& one) { return shared.contains(one.identity()); });
  out.erase(out.begin(), last.base());
  return out;
}

std::string last_in_reflog(ByteView log) {
  const auto entries = reflog_entries(log);
  return entries.empty() ? "" : std::string(entries.back().to);
}

bool is_in_reflog(ByteView log, ByteView hash) {
  const auto has_it = [&](const ReflogEntry& entry) { return entry.from == hash || entry.to == hash; };
  return !hash.empty() && std::ranges::any_of(reflog_entries(log), has_it);
}

bool has_moved_on(ByteView log, ByteView hash) {
  std::int64_t came_s = 0, went_s = -1;
  std::set<ByteView> arrivals, departures;
  for (const auto& entry : reflog_entries(log)) {
    if (entry.message.starts_with("kinfs: ") || entry.from == entry.to || (entry.to != hash && entry.from != hash))
      continue;
    (entry.to == hash ? arrivals : departures).insert(entry.line);
    auto& last_s = entry.to == hash ? came_s : went_s;
    last_s = std::max(last_s, entry.time_s);
  }
  // Neither proves it alone: clocks may be wrong, and old entries expire.
  return went_s >= came_s && departures.size() >= arrivals.size();
}

Bytes merge_reflogs(const std::vector<ReflogVersion>& versions) {
  auto out = versions.at(0).text;
  for (std::size_t i = 1; i < versions.size(); ++i) out = merge_two_reflogs(out, versions[i]);
  return out;
}

std::optional<MergedStash> merge_stashes(const std::vector<ReflogVersion>& versions,
                                         const std::vector<std::string>& values) {
  const auto merged = merge_reflogs(versions);
  auto stashes = reflog_entries(merged);
  std::erase_if(stashes, [](const ReflogEntry& entry) { return entry.to.empty() || entry.message == kJunction; });
  std::ranges::stable_sort(stashes, {}, &ReflogEntry::time_s);
  const auto is_value = [&](const ReflogEntry& entry) { return std::ranges::count(values, entry.to) != 0; };
  if (const auto top = std::find_if(stashes.rbegin(), stashes.rend(), is_value); top != stashes.rend()) {
    std::rotate(stashes.rbegin(), top, top + 1);
  } else {  // another host has dropped it
    for (const auto& version : versions) {
      const auto all = reflog_entries(version.text);
      if (const auto own = std::ranges::find_if(all, is_value); own != all.end()) stashes.push_back(*own);
    }
    if (stashes.empty() || !is_value(stashes.back())) return std::nullopt;
  }
  MergedStash out{{}, static_cast<std::size_t>(std::ranges::find(values, stashes.back().to) - values.begin())};
  Bytes previous(stashes.back().to.size(), '0');
  for (const auto& entry : stashes) {
    if (entry.to != previous) out.log.append(previous).append(entry.identity()) += '\n';
    previous = entry.to;
  }
  return out;
}

}  // namespace kinfs::fs
