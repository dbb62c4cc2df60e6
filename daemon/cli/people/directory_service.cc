#include "daemon/cli/people/directory_service.h"

#include <fmt/format.h>
#include <pwd.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <sstream>

#include "daemon/cli/common/conflict_search.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

/// These services need not list their accounts.
bool has_account_server() {
  std::ifstream file("/etc/nsswitch.conf");
  for (std::string line; std::getline(file, line);) {
    if (!line.starts_with("passwd:")) continue;
    std::istringstream words(line.substr(0, line.find('#')));
    for (std::string word; words >> word;) {
      if ((word == "sss" && path_exists("/etc/sssd/sssd.conf")) || word == "ldap" || word == "winbind" || word == "nis")
        return true;
    }
  }
  return false;
}

}  // namespace

bool has_directory_service() {
  if (has_account_server()) return true;
  const auto local = fs::Accounts::of_this_machine().users;
  const auto is_local = [&local](uid_t uid) {
    return std::ranges::any_of(local, [uid](const auto& one) { return one.second == uid; });
  };
  bool has_other = false;
  ::setpwent();
  while (const auto* user = ::getpwent()) has_other |= fs::is_personal_number(user->pw_uid) && !is_local(user->pw_uid);
  ::endpwent();
  return has_other;
}

Result<void> check_directory_service(const Register& known, const std::string& self, const fs::People& people) {
  const WhoIsWho who(known, self);
  const auto refuse = [](const std::string& cause, const std::string& login, const std::string& more) {
    return fail(
        Errc::kRefused,
        fmt::format("{}, and such accounts cannot go by login names. Add `--uidmap THERE:HERE --gidmap THERE:HERE` "
                    "with the numbers that `id {}` prints on each side, or --keep-numbers if these are equal{}",
                    cause, pasteable(login), more));
  };
  if (has_directory_service()) {
    const auto local = fs::Accounts::of_this_machine().users;
    for (const auto& name : who.known_names(/*is_group=*/false)) {
      const auto* user =
          local.contains(name) || people.name_in_cluster(name) != name ? nullptr : ::getpwnam(name.c_str());
      if (user != nullptr && user->pw_uid >= 1000)
        return refuse(fmt::format("this machine has {} from a directory service", printable(name)), name, "");
    }
  }
  const auto logins = who.new_logins(people);
  for (const auto& [id, host] : known.hosts) {
    if (id == self || !host.has_directory_service || logins.empty()) continue;
    return refuse(
        fmt::format("{} may have {} from a directory service", printable(host.host), printable(logins.front())),
        logins.front(),
        fmt::format(". If that person has no account there, add --other-person {}", pasteable(logins.front())));
  }
  return {};
}

}  // namespace kinfs::daemon
