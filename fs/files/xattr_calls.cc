// The calls of Filesystem for extended attributes. A change of one is a change of attributes like chmod(2).
#include <algorithm>
#include <array>

#include "fs/files/filesystem.h"
#include "fs/format/acl.h"

namespace kinfs::fs {
namespace {

Result<void> check_name(const std::string& name) {
  constexpr std::array<std::string_view, 3> kSpaces{"user.", "trusted.", "security."};
  if (std::ranges::find(kSpaces, name) != kSpaces.end()) return fail(Errc::kInvalid, name + " is only a name space");
  if (is_acl(name) || std::ranges::any_of(kSpaces, [&](auto space) { return name.starts_with(space); })) return {};
  return fail(Errc::kUnsupported, name + " lies in no name space of extended attributes");
}

}  // namespace

struct Filesystem::Extended {
  template <class Stored>
  explicit Extended(const Stored& stored) : rights{stored.mode, stored.acl}, gid(stored.gid), xattrs(stored.xattrs) {}
  Rights rights;
  std::uint32_t gid;
  Xattrs xattrs;
};

/// Answers from the version that getattr() shows.
Task<Result<Filesystem::Extended>> Filesystem::extended(std::uint64_t node, std::uint32_t thread) {
  if (const auto open = files_.find(node)) co_await loader_.catch_up(open);
  if (const auto open = files_.find(node)) co_return Extended(open->entry());
  auto inode = shared_.inode_of(node);
  if (!inode) co_return pass(std::move(inode));
  if ((*inode)->directory()) {
    auto state = co_await shared_.rows.directory((*inode)->id, Freshness::kRecent);
    if (!state) co_return pass(std::move(state));
    co_return Extended(state->attributes);
  }
  const RowId at = (*inode)->at;
  auto row = co_await shared_.rows.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  if (const auto open = files_.find(node)) co_return Extended(open->entry());
  const auto* shown = numbers_.shown_of(**row, at, node);
  if (shown != nullptr) co_return Extended(shown->entry);
  if (const auto* sighting = shared_.last_sighting(node, thread)) co_return Extended(sighting->entry);
  co_return fail(Errc::kNotFound, "the file is no longer there");
}

Task<Result<std::optional<Bytes>>> Filesystem::getxattr(std::uint64_t node, std::string name, std::uint32_t thread) {
  if (auto good = check_name(name); !good) co_return pass(std::move(good));
  auto all = co_await extended(node, thread);
  if (!all) co_return pass(std::move(all));
  if (name == kAccessAcl && !all->rights.acl.empty()) co_return acl_of(all->rights);
  const auto* value = find_xattr(all->xattrs, name);
  co_return value != nullptr ? std::optional(*value) : std::nullopt;
}

Task<Result<std::vector<std::string>>> Filesystem::listxattr(std::uint64_t node) {
  auto all = co_await extended(node);
  if (!all) co_return pass(std::move(all));
  std::vector<std::string> out;
  if (!all->rights.acl.empty()) out.emplace_back(kAccessAcl);
  for (const auto& [name, xattr] : all->xattrs) {
    if (xattr.value) out.push_back(name);
  }
  co_return out;
}

Task<Result<bool>> Filesystem::setxattr(std::uint64_t node, XattrChange change, Caller caller) {
  const auto& name = change.name;
  auto good = check_name(name);
  if (!good) co_return pass(std::move(good));
  auto all = co_await extended(node);
  if (!all) co_return pass(std::move(all));
  const bool is_there = name == kAccessAcl ? !all->rights.acl.empty() : find_xattr(all->xattrs, name) != nullptr;
  if (!is_there && (change.must_be_there || !change.value)) co_return is_acl(name);
  if (is_there && change.must_be_new) co_return fail(Errc::kExists, name + " exists");
  Result<Rights> rights = Rights{all->rights.mode, {}};
  if (change.value && is_acl(name)) rights = rights_of(*change.value);
  if (!rights) co_return pass(std::move(rights));
  Change next;
  if (name == kAccessAcl) {
    next.mode = rights->mode | (all->rights.mode & 07000);
    if ((*next.mode & 02000) != 0 && !acts_for_group_(caller, all->gid)) *next.mode &= ~02000U;
    next.acl = std::move(rights->acl);
  } else {
    if (change.value) good = check_room(all->xattrs, name, *change.value);
    if (!good) co_return pass(std::move(good));
    next.xattrs[name] = {std::move(change.value), shared_.client.next_hlc()};
  }
  const auto done = co_await setattr(node, std::move(next), 0, caller);
  co_return done.map([](const Attr&) { return true; });
}

}  // namespace kinfs::fs
