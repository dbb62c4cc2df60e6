#include "daemon/cli/share/group_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/counts.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/format/acl.h"
#include "fs/format/xattrs.h"

namespace kinfs::daemon {
namespace {

/// A default ACL takes the place of the umask. Other users need a right to the top folder before these bits count.
Result<void> open_to_group(const OpenPath& one, gid_t group, mode_t mode, bool is_folder) {
  const auto inherited = fs::acl_of_mode(0775);
  if (::fchown(one.fd(), static_cast<uid_t>(-1), group) != 0 ||
      ::fchmod(one.fd(), mode | (is_folder ? S_ISGID : 0)) != 0 ||
      (is_folder && ::fsetxattr(one.fd(), fs::kDefaultAcl, inherited.data(), inherited.size(), 0) != 0))
    return failure_at("give the group", one.path());
  return {};
}

/// An ACL is somebody's own choice, and a new group would take over the set-group-id bit of a program.
bool is_for_group(const OpenPath& one, const struct stat& st, gid_t group) {
  const auto has = [&](const char* acl) { return ::fgetxattr(one.fd(), acl, nullptr, 0) > 0; };
  const bool is_given = st.st_gid == group && (st.st_mode & S_IRGRP) != 0;
  return !has(fs::kAccessAcl) && (is_given || ((st.st_mode & S_IROTH) != 0 && !has(fs::kDefaultAcl))) &&
         (S_ISDIR(st.st_mode) || (st.st_mode & (S_ISUID | S_ISGID)) == 0);
}

Result<void> give_names_to_group(const OpenPath& folder, gid_t group, std::uint64_t* kept) {
  auto names = folder.names();
  if (!names) return pass(std::move(names));
  for (const auto& name : *names) {
    const auto seen = folder.status(name);
    if (seen && !S_ISDIR(seen->st_mode) && !S_ISREG(seen->st_mode)) continue;
    auto one = seen.and_then([&](const auto&) { return folder.open(name, O_RDONLY | O_NONBLOCK); });
    const auto st = one.and_then([](const OpenPath& open) { return open.status(); });
    if (!st) return tl::unexpected(st.error());
    if (!is_for_group(*one, *st, group)) {
      ++*kept;
      continue;
    }
    const bool is_folder = S_ISDIR(st->st_mode);
    auto done = open_to_group(*one, group, (st->st_mode & ALLPERMS) | (st->st_mode & S_IRWXU) >> 3, is_folder);
    if (done && is_folder) done = give_names_to_group(*one, group, kept);
    if (!done) return done;
  }
  return {};
}

}  // namespace

Result<gid_t> group_for_share(const std::string& name) {
  constexpr gid_t kUsers = 100;  // it has this number on each Debian system
  const auto* group = ::getgrnam(name.c_str());
  if (group == nullptr) {
    return fail(Errc::kInvalid,
                fmt::format("this machine has no group {0}; run `addgroup {0}`, and `adduser USER {0}` for each member",
                            pasteable(name)));
  }
  if (group->gr_gid >= 1000 || group->gr_gid == kUsers) return group->gr_gid;
  return fail(
      Errc::kInvalid,
      fmt::format("{} is a group of the system, which has other numbers on other hosts; make one with `addgroup NAME`",
                  pasteable(name)));
}

Result<void> give_to_group(const std::string& directory, gid_t group) {
  auto top = OpenPath::folder(directory);
  if (!top) return pass(std::move(top));
  std::uint64_t kept = 0;
  auto done = open_to_group(*top, group, S_IRWXU | S_IRWXG, /*is_folder=*/true).and_then([&] {
    return give_names_to_group(*top, group, &kept);
  });
  if (!done) return done;
  fmt::print("the members of the group can read and write in {}, and other users cannot enter it\n",
             printable(directory));
  if (kept != 0)
    fmt::print("private, or with special rights, and left as it was: {}\n",
               count_words(kept, "file or folder", "files and folders"));
  return {};
}

}  // namespace kinfs::daemon
