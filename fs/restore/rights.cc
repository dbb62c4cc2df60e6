#include "fs/restore/rights.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>

#include "fs/format/tops.h"

namespace kinfs::fs {
namespace {

/// Returns the attributes that differ, with the values of `wanted`.
Xattrs differences_of(const Xattrs& wanted, const Xattrs& now) {
  const auto value_in = [](const Xattrs& all, const std::string& name) {
    return all.contains(name) ? all.at(name).value : std::nullopt;
  };
  Xattrs out;
  for (const auto* side : {&wanted, &now}) {
    for (const auto& [name, xattr] : *side) {
      if (value_in(wanted, name) != value_in(now, name)) out[name] = {value_in(wanted, name)};
    }
  }
  return out;
}

template <class Attributes>
bool has_other_acl(const Attributes& a, const Attributes& b) {
  return acl_of({0, a.acl}) != acl_of({0, b.acl});
}

template <class Attributes>
std::string words_of_rights(const Attributes& now, const Attributes& wanted, const OwnerWords& owner) {
  const auto word = [&](std::uint32_t stored, bool is_group) {
    return owner ? owner(stored, is_group) : std::to_string(stored);
  };
  std::vector<std::string> all;
  if (now.mode != wanted.mode) all.push_back(fmt::format("mode {:03o} becomes {:03o}", now.mode, wanted.mode));
  if (now.uid != wanted.uid)
    all.push_back(fmt::format("owner {} becomes {}", word(now.uid, false), word(wanted.uid, false)));
  if (now.gid != wanted.gid)
    all.push_back(fmt::format("group {} becomes {}", word(now.gid, true), word(wanted.gid, true)));
  if (has_other_acl(now, wanted) || differences_of(wanted.xattrs, now.xattrs).contains(kDefaultAcl))
    all.emplace_back("the ACL changes");
  return fmt::format("{}", fmt::join(all, ", "));
}

}  // namespace

bool acts_for_group(const settle::User& user, std::uint32_t gid) {
  return user.is_root() || user.in_all_groups() || std::count(user.groups().begin(), user.groups().end(), gid) != 0;
}

bool may_change_name(const settle::User& user, const DirectoryId& id, const DirectoryAttributes& directory,
                     std::uint32_t uid) {
  const Permission folder(user, id, directory);
  return folder.acts_as_owner() ||
         (folder.allows(W_OK | X_OK) && ((directory.mode & S_ISVTX) == 0 || acts_as(user, uid)));
}

bool drop_privileges(const settle::User& user, Entry* entry) {
  if (user.is_root()) return false;
  const std::uint32_t bits = !acts_as(user, entry->uid)         ? S_ISUID | S_ISGID
                             : acts_for_group(user, entry->gid) ? 0
                                                                : S_ISGID;
  const bool had_any = (entry->mode & bits) != 0 || find_xattr(entry->xattrs, kCapability) != nullptr;
  entry->mode &= ~bits;
  entry->xattrs.erase(kCapability);
  return had_any;
}

bool is_in_same_state(const Thing& wanted, const Thing& now) {
  if (wanted.record == nullptr || now.record == nullptr || wanted.is_directory()) return false;
  const auto &a = wanted.entry, &b = now.entry;
  if (wanted.record->size != now.record->size || a.mtime_ns != b.mtime_ns || !rights_words(b, a).empty()) return false;
  if (!wanted.record->is_gap()) return has_same_content(a, b) && differences_of(a.xattrs, b.xattrs).empty();
  return facts_of(wanted.record->version).content == facts_of(now.record->version).content;
}

Result<std::optional<Change>> change_to(const DirectoryAttributes& wanted, const DirectoryId& id,
                                        const DirectoryAttributes& now, const settle::User& user) {
  Change out{.xattrs = differences_of(wanted.xattrs, now.xattrs)};
  std::erase_if(out.xattrs, [&](const auto& one) {
    return !user.is_root() && !one.first.starts_with("user.") && !is_acl(one.first);
  });
  if (wanted.mode != now.mode || has_other_acl(wanted, now)) out.mode = wanted.mode, out.acl = wanted.acl;
  const bool had_owner = !is_top(id) || wanted.owner_set != Hlc{};
  if (had_owner && wanted.uid != now.uid) out.uid = wanted.uid;
  if (had_owner && wanted.gid != now.gid) out.gid = wanted.gid;
  if (!out.mode && !out.uid && !out.gid && out.xattrs.empty()) return std::nullopt;
  if (!Permission(user, id, now).acts_as_owner())
    return fail(Errc::kAccess, "only its owner may change its attributes");
  if ((out.uid && !user.is_root()) ||
      ((out.gid || (wanted.mode & ~now.mode & S_ISGID) != 0) && !acts_for_group(user, wanted.gid)))
    return fail(Errc::kAccess, "only root may give it its earlier owner and group");
  return out;
}

bool may_open(const Change& change, const DirectoryAttributes& now) {
  const auto mode = change.mode.value_or(now.mode);
  return (mode & ~now.mode & 077) != 0 ||
         ((mode & 070) != 0 && (change.gid || change.acl.value_or(now.acl) != now.acl));
}

std::string rights_words(const Entry& now, const Entry& wanted, const OwnerWords& owner) {
  return words_of_rights(now, wanted, owner);
}

std::string rights_words(const DirectoryAttributes& now, const DirectoryAttributes& wanted, const OwnerWords& owner) {
  return words_of_rights(now, wanted, owner);
}

}  // namespace kinfs::fs
