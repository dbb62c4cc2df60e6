#include "daemon/cli/share/share_owner.h"

#include <fmt/format.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <iostream>
#include <sstream>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/kv/writes.h"
#include "fs/format/entry.h"
#include "fs/format/keys.h"
#include "fs/format/tops.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

struct ShareOwner {
  std::string login;
  uid_t uid = 0;
  gid_t gid = 0;
};

std::optional<ShareOwner> owner_from(const passwd* account) {
  return account != nullptr ? std::optional(ShareOwner{account->pw_name, account->pw_uid, account->pw_gid})
                            : std::nullopt;
}

std::optional<ShareOwner> ask_for_owner(const std::string& directory) {
  if (::isatty(STDIN_FILENO) == 0 || ::isatty(STDERR_FILENO) == 0) return std::nullopt;
  for (;;) {
    (void)std::fflush(stdout);
    std::cerr << fmt::format("kinfs: Which login is to own {}? Press Enter for root: ", printable(directory));
    std::string line, login;
    if (!std::getline(std::cin, line) || !(std::istringstream(line) >> login)) return std::nullopt;
    const auto known = check_login(login);
    if (known) return owner_from(::getpwnam(login.c_str()));
    complain(known.error().text);
  }
}

std::optional<ShareOwner> owner_of_new_share(const NewShare& share) {
  if (share.is_for_group) return std::nullopt;
  if (!share.owner.empty()) return owner_from(::getpwnam(share.owner.c_str()));
  if (::geteuid() != 0)
    return owner_from(::getpwuid(::geteuid())).value_or(ShareOwner{"this user", ::geteuid(), ::getegid()});
  struct stat point {};
  if (::stat(share.directory.c_str(), &point) == 0 && point.st_uid != 0) {
    const auto account = owner_from(::getpwuid(point.st_uid));
    return ShareOwner{account ? account->login : fmt::format("user {}", point.st_uid), point.st_uid, point.st_gid};
  }
  if (auto user = owner_from(::getpwnam(variable_or("SUDO_USER").c_str())); user && user->uid != 0) return user;
  return share.directory.empty() ? std::nullopt : ask_for_owner(share.directory);
}

void say_who_enters(const NewShare& share, const std::optional<ShareOwner>& owner) {
  if (share.is_for_group || share.directory.empty()) return;
  if (owner) {
    fmt::print("{} belongs to {}, and other accounts cannot enter it\n", printable(share.directory),
               printable(owner->login));
  } else {
    fmt::print("only root can enter {}; to give it to a user, run: chown USER: {}\n", printable(share.directory),
               pasteable(share.directory));
  }
}

}  // namespace

Result<void> check_login(const std::string& login) {
  if (::getpwnam(login.c_str()) != nullptr) return {};
  return fail(Errc::kInvalid, fmt::format("this machine has no login {0}; `adduser {0}` makes it", pasteable(login)));
}

Result<void> close_new_share(const NewShare& share) {
  const auto ids = fs::ids_of_mount(share.socket, fs::kHomeName, share.id_options);
  if (!ids) return tl::unexpected(ids.error());
  auto session = Session::open(share.socket);
  if (!session) return pass(std::move(session));
  const RowKey key{kVolumeHome, fs::partition_key(fs::top_of(fs::kHomeName)), fs::sort_key("")};
  auto begun = session->begin(key);
  if (!begun) return pass(std::move(begun));
  if (begun->got.row.is_live()) return {};
  const auto owner = owner_of_new_share(share);
  auto version = new_version(begun->by, begun->got.row);
  fs::DirectoryAttributes top;
  top.mode = S_IRWXU;
  top.mode_set = version.hlc;
  // Without this clock, each host would show the owner of its own mount point.
  top.owner_set = version.hlc;
  if (owner) top.uid = ids->users().stored(owner->uid), top.gid = ids->groups().stored(owner->gid);
  version.value = fs::encode(top);
  if (auto put = session->put(key, {}, std::move(version), {.sync = true}); !put) return pass(std::move(put));
  say_who_enters(share, owner);
  return {};
}

}  // namespace kinfs::daemon
