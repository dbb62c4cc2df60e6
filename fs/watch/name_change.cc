#include "fs/watch/name_change.h"

#include <algorithm>
#include <tuple>

#include "fs/format/audience.h"
#include "fs/format/links.h"
#include "fs/watch/feed.pb.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostBetweenHalves = 256;  // changes between the two halves of a move

/// Returns the names of a row with their entries. This runs for each save, and view_of() hashes the content.
std::vector<Shown> names_in(const Row& row, const std::string& name, const ReadingHost& host) {
  if (!row.is_live()) return {};
  if (row.versions.size() > 1) return view_with_own_files(row, name, host).names;
  auto entry = decode_entry(row.versions.front().value);
  if (!entry || entry->branch || entry->own_host != kAllHosts) return view_with_own_files(row, name, host).names;
  if (!audience_of(row.versions.front()).empty()) return view_of(row, name).names;
  std::vector<Shown> out(1);
  out.front().name = name;
  out.front().plain = true;
  out.front().entry = std::move(*entry);
  out.front().facts = facts_of(row.versions.front());
  return out;
}

std::optional<DirectoryId> directory_behind(const Entry& entry) {
  return entry.type == FileType::kDirectory ? std::optional(entry.directory_id) : std::nullopt;
}

template <class Attributes>
bool has_same_rights(const Attributes& a, const Attributes& b) {
  return std::tie(a.mode, a.uid, a.gid, a.acl, a.xattrs) == std::tie(b.mode, b.uid, b.gid, b.acl, b.xattrs);
}

const Shown* counterpart(const std::vector<Shown>& names, const Shown& one) {
  const auto it = std::ranges::find(names, one.name, &Shown::name);
  if (it == names.end() || it->entry.type != one.entry.type) return nullptr;
  if (one.entry.type == FileType::kSymlink && it->entry.content != one.entry.content) return nullptr;
  // The directory comes or goes on some hosts. Each mount passes on only what is true for it.
  if (audience_of(it->version) != audience_of(one.version)) return nullptr;
  return directory_behind(it->entry) == directory_behind(one.entry) ? &*it : nullptr;
}

std::vector<NameChange> differences(const RowId& at, const std::vector<Shown>& before,
                                    const std::vector<Shown>& after) {
  using enum NameChange::Kind;
  std::vector<NameChange> out;
  for (const auto& old : before) {
    if (counterpart(after, old) == nullptr) out.push_back({kRemoved, at, old.name, directory_behind(old.entry)});
  }
  for (const auto& now : after) {
    const auto* old = counterpart(before, now);
    const bool is_open = now.facts.writer.has_value();
    if (old == nullptr) out.push_back({kMade, at, now.name, directory_behind(now.entry), {}, is_open});
    if (old == nullptr || now.entry.type == FileType::kDirectory) continue;
    const auto &a = old->entry, &b = now.entry;
    if (a.mtime_ns != b.mtime_ns || a.file_id != b.file_id || !has_same_content(a, b) ||
        (old->facts.writer && !is_open)) {
      out.push_back({kWritten, at, now.name, {}, {}, is_open});
    } else if (!has_same_rights(a, b) || a.atime_ns != b.atime_ns) {
      out.push_back({kAttributes, at, now.name});
    }
  }
  return out;
}

/// A linked file changes under each of its names. The rows of the pointers tell when these come and go.
std::vector<NameChange> changes_of_body(const Row& before, const Row& after) {
  const auto old = view_of(before, kBodyName), now = view_of(after, kBodyName);
  std::vector<NameChange> out;
  if (old.names.empty() || now.names.empty()) return out;
  for (auto change : differences({}, old.names, now.names)) {
    const auto* shown = (change.kind == NameChange::Kind::kRemoved ? old : now).find(change.name);
    for (const auto& [dot, link] : now.links) {
      change.at = {link.place.first, link.place.second};
      change.name = linked_name(*shown, link.place.second);
      out.push_back(change);
    }
  }
  return out;
}

std::optional<DirectoryId> id_in(const std::string& bytes) {
  DirectoryId id{};
  if (bytes.size() != id.size()) return std::nullopt;
  std::ranges::copy(bytes, id.begin());
  return id;
}

bool is_component(std::string_view name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name != "." && name != ".." &&
         name.find_first_of(std::string_view("/\0", 2)) == std::string_view::npos;
}

}  // namespace

std::vector<NameChange> changes_of(const RowId& at, const Row& before, const Row& after, const ReadingHost& host) {
  if (at.name == kBodyName) return changes_of_body(before, after);
  if (at.name.empty()) {
    if (!before.is_live() || !after.is_live()) return {};
    const auto old = merge_attributes(before), now = merge_attributes(after);
    if (has_same_rights(old, now) && old.mtime_set == now.mtime_set) return {};
    return {{NameChange::Kind::kAttributes, at, ""}};
  }
  auto out = differences(at, names_in(before, at.name, host), names_in(after, at.name, host));
  if (out.empty() || out.front().kind != NameChange::Kind::kRemoved || out.front().name != at.name) return out;
  for (const auto& version : after.versions) {
    const auto place = before.has_event(version.event) ? std::nullopt : moved_to(version);
    if (place) out.front().to = RowId{place->first, place->second};
  }
  return out;
}

std::optional<ClientId> author_of(const Row& before, const Row& after) {
  const auto live = [](const Row& row) { return std::ranges::count(row.versions, false, &Version::tombstone); };
  if (live(after) > std::max<std::ptrdiff_t>(live(before), 1)) return std::nullopt;
  std::optional<ClientId> out;
  for (const auto& version : after.versions) {
    if (before.has_event(version.event)) continue;
    // The kernel has seen no call for the put of a restore, so its own mount must tell watchers too.
    if ((out && out != version.event.client) || is_restored(version)) return std::nullopt;
    out = version.event.client;
  }
  return out;
}

std::vector<NameChange> join_moves(std::vector<NameChange> changes) {
  using enum NameChange::Kind;
  std::vector<bool> is_joined(changes.size());
  for (std::size_t i = 0; i < changes.size(); ++i) {
    auto& gone = changes[i];
    const auto join = [&](std::size_t k) {
      const auto& come = changes[k];
      if (gone.kind == kMoved || is_joined[k] || (come.kind != kMade && come.kind != kWritten)) return;
      if (come.at != gone.to || come.name != come.at.name || come.leads_to != gone.leads_to) return;
      is_joined[k] = true;
      gone.kind = kMoved;
      gone.is_open = come.is_open;
    };
    for (std::size_t step = 1; gone.to && gone.kind == kRemoved && step <= kMostBetweenHalves; ++step) {
      if (step <= i) join(i - step);
      if (i + step < changes.size()) join(i + step);
    }
  }
  std::vector<NameChange> out;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (!is_joined[i]) out.push_back(std::move(changes[i]));
  }
  return out;
}

Bytes encode(const FeedHello& hello) {
  feed::Hello out;
  out.set_client(static_cast<std::uint64_t>(hello.client));
  out.set_since_ms(hello.since_ms);
  return out.SerializeAsString();
}

std::optional<FeedHello> decode_feed_hello(ByteView packet) {
  feed::Hello in;
  if (!in.ParseFromArray(packet.data(), static_cast<int>(packet.size()))) return std::nullopt;
  return FeedHello{ClientId{in.client()}, in.since_ms()};
}

Bytes encode(const std::vector<NameChange>& changes) {
  feed::Changes all;
  for (const auto& change : changes) {
    auto& out = *all.add_changes();
    out.set_kind(static_cast<std::uint32_t>(change.kind));
    out.set_directory(Bytes(bytes_view(change.at.directory)));
    out.set_row(change.at.name);
    out.set_name(change.name);
    out.set_is_open(change.is_open);
    if (change.leads_to) out.set_leads_to(Bytes(bytes_view(*change.leads_to)));
    if (!change.to) continue;
    out.set_to_directory(Bytes(bytes_view(change.to->directory)));
    out.set_to_name(change.to->name);
  }
  return all.SerializeAsString();
}

std::vector<NameChange> decode_name_changes(ByteView packet) {
  using enum NameChange::Kind;
  feed::Changes all;
  std::vector<NameChange> out;
  if (!all.ParseFromArray(packet.data(), static_cast<int>(packet.size()))) return out;
  for (const auto& in : all.changes()) {
    const auto directory = id_in(in.directory());
    if (!directory || in.kind() == 0 || in.kind() > static_cast<std::uint32_t>(kRemoved)) continue;
    NameChange change{
        static_cast<NameChange::Kind>(in.kind()), {*directory, in.row()}, in.name(), id_in(in.leads_to())};
    change.is_open = in.is_open();
    if (const auto to = id_in(in.to_directory()); to && is_component(in.to_name())) change.to = {*to, in.to_name()};
    if (is_component(change.name) || (change.name.empty() && change.kind == kAttributes)) {
      out.push_back(std::move(change));
    }
  }
  return out;
}

}  // namespace kinfs::fs
