#include "fs/merge/parts.h"

#include <sys/stat.h>

#include <algorithm>
#include <tuple>

#include "fs/format/acl.h"

namespace kinfs::fs {
namespace {

/// Returns the part whose value of `attribute` counts.
const Part* last_to_change(std::vector<const Part*> parts, std::size_t attribute) {
  const auto* first = parts.front();
  std::erase_if(parts, [&](const Part* part) {
    // A file that was removed or replaced, or has given way, says nothing of the other one.
    return part->digest != first->digest && (attribute >= kModified || !part->facts.is_same_file(first->facts));
  });
  const Part* last = first;
  Save latest;
  for (const auto* part : parts) {
    const auto& change = part->facts.changed[attribute];
    if (!change || std::tie(change->hlc, change->event) <= std::tie(latest.hlc, latest.event)) continue;
    const auto knows = [&](const Part* other) { return other == part || other->facts.has_seen(*change); };
    if (std::all_of(parts.begin(), parts.end(), knows)) continue;
    last = part;
    latest = *change;
  }
  return last;
}

/// Applies keep_closed() for each change of the mode that the last one had not seen.
void honour_closings(const std::vector<const Part*>& parts, Part* merged) {
  const auto* last = last_to_change(parts, kMode);
  for (const auto* part : parts) {
    const auto& change = part->facts.changed[kMode];
    if (!change || (part->digest != merged->digest && !part->facts.is_same_file(merged->facts))) continue;
    if (change == last->facts.changed[kMode]) {
      // One of the two may stem from an earlier merge, and lack rights that a later chmod has taken.
      keep_closed(&merged->entry, part->entry);
      merged->entry.mode &= part->entry.mode | ~0777U;
      continue;
    }
    if (last->facts.has_seen(*change)) continue;
    // A further chmod on the side of `last` must meet this change again.
    if (keep_closed(&merged->entry, part->entry)) merged->facts.changed[kMode] = change;
  }
}

/// Takes the rights from `merged` that no order of the calls could have given it.
void limit_rights(const std::vector<const Part*>& parts, Entry* merged) {
  const auto& content = *parts.front();
  const auto& own = content.entry;
  std::uint32_t allowed = ~06000U;
  bool has_new_owner = false;
  for (const auto* part : parts) {
    if (part->digest == content.digest) allowed |= set_id_bits_for(*merged, part->entry);
    has_new_owner |= part->digest != content.digest && part->facts.is_same_file(content.facts) &&
                     part->entry.uid != own.uid && merged->uid == own.uid;
  }
  // One user has replaced the file of another, whose chmod(2), chgrp or ACL was not meant for these bytes.
  if (has_new_owner) {
    merged->acl = own.acl;
    allowed &= own.mode | ~066U;
    if (merged->gid != own.gid) allowed &= (own.mode & 06) << 3 | ~060U;
  }
  merged->mode &= allowed;
}

}  // namespace

std::uint32_t set_id_bits_for(const Entry& merged, const Entry& giver) {
  return giver.mode & ((giver.uid == merged.uid ? S_ISUID : 0U) | (giver.gid == merged.gid ? S_ISGID : 0U));
}

bool has_seen_content(const Facts& newer, const Facts& older) {
  if (newer.is_from_undone(older)) return false;
  const auto is_seen = [&](const Save& save) { return newer.descends_from(save); };
  return is_seen(older.self) ||
         (older.is_logged ? is_seen(older.logged_by()) : std::ranges::any_of(older.content, is_seen));
}

bool has_new_commit(const Facts& now, const Facts& known) {
  const auto commit = now.logged_by();
  return now.is_logged && commit != known.self && commit != known.logged && !known.has_seen(commit);
}

bool is_edited_since(const Shown& now, const Shown& known) {
  return !has_same_content(now.entry, known.entry) || has_new_commit(now.facts, known.facts);
}

const Part* with_log(const std::vector<const Part*>& parts) {
  const auto found = std::ranges::find_if(parts, [&](const Part* part) {
    const auto goes_on = [&](const Part* other) {
      const auto commit = part->facts.logged_by();
      return other->facts.has_seen(commit) && other->facts.logged != commit;
    };
    return part->facts.is_logged && part->digest == parts.front()->digest && std::ranges::none_of(parts, goes_on);
  });
  return found == parts.end() ? nullptr : *found;
}

Part merge_parts(const std::vector<const Part*>& parts) {
  Part out = *parts.front();
  if (parts.size() == 1) return out;
  AttributeValues values{};
  for (std::size_t attribute = 0; attribute < kAttributes; ++attribute) {
    const auto* last = last_to_change(parts, attribute);
    values[attribute] = attributes_of(last->entry)[attribute];
    if (attribute == kMode) out.entry.acl = last->entry.acl;
    out.facts.changed[attribute] = last->facts.changed[attribute];
  }
  set_attribute_values(values, &out.entry);
  honour_closings(parts, &out);
  limit_rights(parts, &out.entry);
  const auto* logged = with_log(parts);
  out.facts.is_logged = logged != nullptr;
  out.facts.logged = logged != nullptr ? std::optional(logged->facts.logged_by()) : std::nullopt;
  auto& content = out.facts.content;
  for (const auto* part : parts) {
    if (part->version->event == out.version->event) continue;
    out.facts.see(part->facts);
    if (part->digest == out.digest && !part->facts.writer) out.facts.writer.reset();
    auto xattrs = part->entry.xattrs;
    if (part->digest != out.digest) xattrs.erase(kCapability);  // it was given to other bytes
    if (part->digest == out.digest || part->facts.is_same_file(out.facts)) merge_xattrs(xattrs, &out.entry.xattrs);
    for (const auto& save : part->facts.content) {
      const bool is_new = std::find(content.begin(), content.end(), save) == content.end();
      if (is_new && part->digest == out.digest && content.size() < kMaxLineage) content.push_back(save);
    }
    // These protect the bytes that have just joined from a marker that has seen them (choice.h).
    auto& undone = out.facts.undone;
    for (const auto& save : part->digest == out.digest ? part->facts.undone : std::vector<Save>()) {
      if (std::ranges::count(undone, save) == 0 && undone.size() < kMaxLineage) undone.push_back(save);
    }
  }
  return out;
}

}  // namespace kinfs::fs
