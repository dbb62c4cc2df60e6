#include "daemon/cli/people/people.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <climits>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/terminal.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/people/directory_service.h"
#include "daemon/cli/people/register.h"
#include "daemon/cli/people/who_is_who.h"
#include "fs/format/tops.h"
#include "fs/format/xattrs.h"
#include "fs/mount/kept_ids.h"

namespace kinfs::daemon {
namespace {

std::pair<std::string, std::string> there_and_here(const std::string& pair) {
  const auto colon = pair.find(':');
  return {pair.substr(0, colon), colon == std::string::npos ? "" : pair.substr(colon + 1)};
}

/// Fails with kInvalid for a name that no other host has.
Result<void> add_aliases(const PeopleOptions& options, const WhoIsWho& who, const std::string& host,
                         fs::People& people) {
  for (const auto& login : options.other_persons) people.aliases[login] = fmt::format("{}@{}", login, host);
  for (const auto& pair : options.same_persons) {
    const auto [there, here] = there_and_here(pair);
    std::erase_if(people.aliases,
                  [there = there, here = here](const auto& one) { return one.first == here || one.second == there; });
    if (there == here) continue;
    const auto names = who.known_names(/*is_group=*/false);
    if (!names.contains(there)) {
      return fail(Errc::kInvalid,
                  printable(fmt::format("--same-person {}: no other host has told of a login {}; they have: {}", pair,
                                        there, names.empty() ? "none" : fmt::format("{}", fmt::join(names, ", ")))));
    }
    people.aliases[here] = there;
  }
  return {};
}

/// Two logins of one person are the same in each share of a server.
void add_aliases_of_other_shares(const WhoIsWho& who, fs::People& people) {
  const auto names = who.known_names(/*is_group=*/false);
  for (const auto& one : instances()) {
    const auto other = fs::kept_people(one.socket).value_or(std::nullopt).value_or(fs::People());
    for (const auto& [here, there] : other.aliases) {
      if (names.contains(there) && !names.contains(here) && people.name_in_cluster(there) == there)
        people.aliases.emplace(here, there);
    }
  }
}

/// Returns the accounts of this machine, each with the number that the map stores for it.
fs::Accounts stored_accounts(const fs::IdMap& ids) {
  const auto local = fs::Accounts::of_this_machine();
  fs::Accounts out;
  for (const auto& [name, number] : local.users) fs::Accounts::add(out.users, name, ids.users().stored(number));
  for (const auto& [name, number] : local.groups) fs::Accounts::add(out.groups, name, ids.groups().stored(number));
  return out;
}

/// Takes and returns numbers as text. Without a group of the user's name, it guesses a number that no other name has.
std::string private_group_of(const std::string& user, const fs::Accounts& accounts) {
  const auto has_number = [&user](const auto& one) { return std::to_string(one.second) == user; };
  const auto found = std::ranges::find_if(accounts.users, has_number);
  if (found != accounts.users.end() && accounts.groups.contains(found->first))
    return std::to_string(accounts.groups.at(found->first));
  return std::ranges::any_of(accounts.groups, has_number) ? std::to_string(fs::hashed_number(user)) : user;
}

/// The inviter has written the row a moment ago, and a laptop may not have sent it yet.
Result<Register> awaited_register(Session& session) {
  constexpr std::int64_t kArrivesMs = 30'000;
  Result<Register> known;
  wait_until(kArrivesMs, [&] { return (known = read_register(session)) && known->exists; });
  if (known && known->exists) return known;
  return fail(Errc::kUnavailable,
              fmt::format("the accounts of the other hosts have not arrived{}; let this host reach them, or add "
                          "--keep-numbers if each person has the same user number on all hosts",
                          known ? "" : " (" + known.error().text + ")"));
}

/// The row serves reports and exports, so a host works without it.
void register_or_complain(Session& session, const std::string& socket, const std::optional<fs::People>& people) {
  if (const auto told = register_host(session, socket, people); !told)
    complain("note: the other hosts have not learnt the accounts of this one: " + told.error().text);
}

/// Otherwise the first status of a new laptop would speak of unsent work.
void await_own_rows(Session& session) {
  constexpr std::int64_t kSendMs = 3000;
  wait_until(kSendMs, [&] {
    const auto status = session.status();
    return !status || !status->node.roaming || status->only_here == 0;
  });
}

/// Returns the people of a host that joins; nullopt if it goes by numbers.
Result<std::optional<fs::People>> people_of_guest(Session& session, const std::string& socket,
                                                  const PeopleOptions& options) {
  const auto status = session.status();
  auto known = status ? awaited_register(session) : tl::unexpected(status.error());
  if (!known) return pass(std::move(known));
  if (known->keeps_numbers && !options.names_persons()) return std::nullopt;
  const WhoIsWho who(*known, status->node.id);
  // An interrupted run may have the answers already.
  auto people = fs::kept_people(socket).value_or(std::nullopt).value_or(fs::People());
  people.bound = known->bound;
  add_aliases_of_other_shares(who, people);
  if (auto added = add_aliases(options, who, status->node.name, people); !added) return pass(std::move(added));
  if (auto good = check_directory_service(*known, status->node.id, people); !good) return pass(std::move(good));
  const bool asks = ::isatty(STDIN_FILENO) != 0 && ::isatty(STDERR_FILENO) != 0;
  (void)std::fflush(stdout);
  for (const auto& [here, there] : asks ? who.unclear(people) : std::map<std::string, std::string>()) {
    if (is_confirmed(printable(
            fmt::format("Is {} on this machine the same person as {}? If not, each gets no private files of the other.",
                        here, who.with_hosts(there)))))
      people.aliases[here] = there;
  }
  who.print_matches(people, kinfs_command(socket));
  return people;
}

/// Prints what would differ with `next`, and returns whether anything does.
bool print_changes(const WhoIsWho& who, const fs::IdMap& now, const fs::People& next, bool is_done) {
  fs::IdMap after;
  after.go_by_names(next, fs::Accounts::of_this_machine());
  const auto lines = who.changes(now, after, is_done);
  for (const auto& line : lines) fmt::print("  {}\n", printable(line));
  return !lines.empty();
}

/// A login that was new to the share has stored its files under a number that now stands for nobody.
void tell_of_earlier_files(const PeopleOptions& options, const fs::IdMap& before, const std::string& socket) {
  const auto local = fs::Accounts::of_this_machine();
  const auto after = fs::ids_of_mount(socket, fs::kHomeName, options_of_home(socket));
  for (const auto& pair : after ? options.same_persons : std::vector<std::string>()) {
    const auto login = there_and_here(pair).second;
    const auto shown = after->users().shown(before.users().stored(local.users.at(login)));
    if (shown != fs::hashed_number(login)) continue;
    fmt::print("To give {} the files that this login has made until now, run as root:\n", printable(login));
    for (const auto& directory : mounted_through(socket)) {
      fmt::print("  chown -hR --from={0} {1} {2}; chown -hR --from=:{0} :{1} {2}\n", shown, pasteable(login),
                 pasteable(directory));
    }
  }
}

/// A running mount keeps its pairs, and so do its unit and its line in fstab.
int tell_of_pairs_left(const std::string& socket) {
  complain(fmt::format(
      "the mounts of this host still have a uidmap or a gidmap, which counts in place of the names. Take it "
      "out of /etc/fstab if it is there. Then run `kinfs umount DIR` and `{} mount --keep VOLUME DIR`",
      kinfs_command(socket)));
  return kExitAttention;
}

/// An ACL is somebody's own choice, so it counts as letting each user in.
bool may_enter(const std::string& login, const std::string& directory, const struct stat& top) {
  const auto* user = ::getpwnam(login.c_str());
  if (user == nullptr || user->pw_uid == top.st_uid || ::getxattr(directory.c_str(), fs::kAccessAcl, nullptr, 0) > 0)
    return true;
  std::vector<gid_t> groups(NGROUPS_MAX);
  int count = NGROUPS_MAX;
  ::getgrouplist(login.c_str(), user->pw_gid, groups.data(), &count);
  groups.resize(count);
  return (top.st_mode & (std::ranges::count(groups, top.st_gid) != 0 ? S_IXGRP : S_IXOTH)) != 0;
}

/// The user of sudo is to work in the folder; without one, any of `logins`.
void tell_if_closed(const std::string& directory, const struct stat& top, const std::string& owner,
                    std::vector<std::string> logins) {
  if (const auto user = variable_or("SUDO_USER"); ::geteuid() == 0 && !user.empty() && user != "root") logins = {user};
  if (logins.empty() || std::ranges::any_of(logins, [&](const auto& one) { return may_enter(one, directory, top); }))
    return;
  const auto login = pasteable(logins.size() == 1 ? logins.front() : "USER");
  fmt::print("{} cannot enter {}, which belongs to {}.\n", printable(fmt::format("{}", fmt::join(logins, ", "))),
             printable(directory),
             top.st_uid == 0 ? "root"
             : owner.empty() ? "another user"
                             : printable(owner));
  if (!owner.empty())
    fmt::print("  If that is the same person, run: kinfs people --same-person {}:{}\n", pasteable(owner), login);
  fmt::print("  To give the folder to that login on all hosts, run as root: chown {}: {}\n", login,
             pasteable(directory));
}

int switch_to_numbers(Session& session, const std::string& socket) {
  if (const auto kept = keep_people(socket, std::nullopt); !kept) return give_up(kept.error());
  register_or_complain(session, socket, std::nullopt);
  fmt::print("This host goes by numbers now: a user here owns the files of the user with the same number.\n");
  return kExitDone;
}

}  // namespace

Result<void> check_same_persons(const PeopleOptions& options) {
  const auto local = fs::Accounts::of_this_machine().users;
  const auto refuse = [&local](const std::string& words) {
    std::vector<std::string> logins;
    for (const auto& [name, number] : local) logins.push_back(name);
    return fail(Errc::kInvalid,
                printable(fmt::format("{} on this machine, which has: {}", words,
                                      logins.empty() ? "none" : fmt::format("{}", fmt::join(logins, ", ")))));
  };
  for (const auto& pair : options.same_persons) {
    if (const auto [there, here] = there_and_here(pair); there.empty() || !local.contains(here))
      return refuse(
          fmt::format("--same-person {}: write THERE:HERE, the login on the other hosts and then the one", pair));
  }
  for (const auto& login : options.other_persons) {
    if (!local.contains(login)) return refuse(fmt::format("--other-person {}: name a login", login));
  }
  return {};
}

Result<void> add_private_groups(const std::string& socket, bool is_first, std::vector<std::string>* id_options) {
  const auto has = [id_options](const char* kind) {
    return std::ranges::any_of(*id_options, [kind](const std::string& one) { return one.starts_with(kind); });
  };
  if (!has("uidmap=") || has("gidmap=")) return {};
  const auto known =
      is_first ? Register() : Session::open(socket).and_then([](Session open) { return awaited_register(open); });
  if (!known) return tl::unexpected(known.error());
  const auto local = fs::Accounts::of_this_machine();
  fs::IdMap trial;
  for (const auto& option : std::vector(*id_options)) {
    if (!option.starts_with("uidmap=")) continue;
    const auto [stored, here] = there_and_here(option.substr(option.find('=') + 1));
    auto groups = fmt::format("gidmap={}:{}", private_group_of(stored, known->bound), private_group_of(here, local));
    if (trial.take_option(groups)) id_options->push_back(std::move(groups));
  }
  return {};
}

Result<void> set_up_people(const std::string& socket, const PeopleOptions& options, bool is_first) {
  auto session = Session::open(socket);
  if (!session) return pass(std::move(session));
  Result<std::optional<fs::People>> people = std::nullopt;
  if (is_first && (options.goes_by_names || options.keeps_numbers)) {
    auto known = read_register(*session);
    if (!known) return pass(std::move(known));
    known->bind(fs::Accounts::of_this_machine());
    known->keeps_numbers = options.keeps_numbers;
    if (auto written = write_bindings(*session, *known); !written) return written;
    if (options.goes_by_names) people = fs::People{known->bound};
  } else if (options.goes_by_names) {
    people = people_of_guest(*session, socket, options);
  }
  if (!people) return pass(std::move(people));
  if (auto kept = keep_people(socket, *people); !kept) return kept;
  register_or_complain(*session, socket, *people);
  // A share that was set up before its machine had a tag must be found after a theft too.
  for (const auto& one : instances()) {
    if (absolute_path(one.socket) != socket) tell_of_own_accounts(one.socket);
  }
  if (is_first) return {};
  await_own_rows(*session);
  if (!*people)
    fmt::print("files belong to user numbers here; `{} people` shows what names would change\n", kinfs_command(socket));
  fmt::print("root on each host of this share can read and change all of its files, also the private ones\n");
  return {};
}

Result<void> bind_for_guest(Session& session, const std::string& socket) {
  auto people = fs::kept_people(socket);
  if (!people) return pass(std::move(people));
  if (*people) return register_host(session, socket, *people);  // with the accounts that were made since
  auto known = read_register(session);
  const auto ids = fs::ids_of_mount(socket, fs::kHomeName, options_of_home(socket));
  if (!known || !ids) return tl::unexpected(known ? ids.error() : known.error());
  if (!known->keeps_numbers)
    complain(
        fmt::format("note: this host goes by user numbers, and a new one by names. Accounts that you make later "
                    "match only after a switch; see `{} people`",
                    kinfs_command(socket)));
  if (!known->bind(stored_accounts(*ids)) && known->exists) return {};
  return write_bindings(session, *known).and_then([&] { return register_host(session, socket, std::nullopt); });
}

void tell_of_own_accounts(const std::string& socket) {
  auto session = Session::open(socket);
  const auto people = fs::kept_people(socket);
  if (session && people) register_or_complain(*session, socket, *people);
}

void tell_of_missing_accounts(const std::string& socket, const std::string& directory, bool is_first) {
  struct stat top {};
  auto session = Session::open(socket);
  const auto known = session.and_then(read_register);
  const auto ids = fs::ids_of_mount(socket, fs::kHomeName, options_of_home(socket));
  if (!known || !ids || ::stat(directory.c_str(), &top) != 0) return;
  const WhoIsWho who(*known, "");
  const auto logins = who.logins();
  const auto login = logins.size() == 1 ? logins.front() : variable_or("SUDO_USER", "USER");
  const auto name = who.name_of(ids->groups().stored(top.st_gid), /*is_group=*/true);
  const auto* group = ::getgrgid(top.st_gid);
  const bool has_members =
      group != nullptr && (*group->gr_mem != nullptr || std::ranges::count(logins, group->gr_name) != 0);
  if (name.empty() || (top.st_mode & S_IWGRP) == 0 || has_members || known->bound.users.contains(name)) {
    if (!is_first)
      tell_if_closed(directory, top, who.name_of(ids->users().stored(top.st_uid), /*is_group=*/false), logins);
    return;
  }
  fmt::print(
      "the group {0} writes in {1}, and nobody here is in it. As root, run:{2}\n  adduser {3} {0}\nthen log in again\n",
      pasteable(name), printable(directory), group == nullptr ? "\n  addgroup " + pasteable(name) : "",
      pasteable(login));
}

int people(const std::string& socket_option, const PeopleOptions& options) {
  if (const auto good = check_same_persons(options); !good) return wrong_usage(good.error().text);
  const auto socket = absolute_path(socket_path_of(socket_option));
  auto session = Session::open(socket);
  const auto status = session.and_then([](Session& open) { return open.status(); });
  if (!status) return give_up(status.error());
  if (options.keeps_numbers) return switch_to_numbers(*session, socket);
  auto known = read_register(*session);
  if (!known) return give_up(known.error());
  const auto kinfs = kinfs_command(socket);
  // Bindings are for good, and the user of a laptop may have the number of another person.
  if (!known->exists && status->node.roaming) {
    return give_up({Errc::kRefused,
                    "all hosts go by numbers, and the server's accounts say whose files have which "
                    "number; so run `kinfs people` there first"});
  }
  const auto read = fs::kept_people(socket);
  if (!read && !options.goes_by_names) return give_up(read.error());
  const auto kept = read.value_or(std::nullopt);
  const auto now = fs::ids_of_mount(socket, fs::kHomeName, options_of_home(socket)).value_or(fs::IdMap());
  const bool has_pairs = now.users().has_pairs() || now.groups().has_pairs();
  auto next = kept.value_or(fs::People());
  if (const auto added = add_aliases(options, {*known, status->node.id}, status->node.name, next); !added)
    return wrong_usage(added.error().text);
  auto own = read && !kept ? stored_accounts(now) : fs::Accounts();
  for (const auto& [here, there] : next.aliases) own.users.erase(here), own.groups.erase(here);
  const bool ends_numbers = !status->node.roaming && std::exchange(known->keeps_numbers, false);
  const bool has_bound = known->bind(own) || !known->exists || ends_numbers;
  next.bound = known->bound;
  const WhoIsWho who(*known, status->node.id);
  if (!options.goes_by_names && !(kept && options.names_persons())) {
    if (kept && !has_pairs) who.print_matches(*kept, kinfs), who.print_strangers(now);
    if (kept && !has_pairs && next == *kept) return kExitDone;
    fmt::print("{}\n", kept && !has_pairs ? "Other hosts have told of further accounts. With these:"
                                          : "This host goes by numbers. If it went by names:");
    if (!print_changes(who, now, next, /*is_done=*/false)) fmt::print("  no file would get another owner or group\n");
    if (!kept) who.print_unclear(next, kinfs);
    fmt::print("To switch, run `{} people --by-name`{}.\n", kinfs,
               options.names_persons() ? " with these options" : "");
    return kExitDone;
  }
  const auto done = (has_bound ? write_bindings(*session, *known) : Result<void>()).and_then([&] {
    return keep_people(socket, next);
  });
  if (!done) return give_up(done.error());
  forget_id_maps(socket);
  register_or_complain(*session, socket, next);
  fmt::print("This host goes by names. Its mounts follow within a second.\n");
  print_changes(who, now, next, /*is_done=*/true);
  tell_of_earlier_files(options, now, socket);
  return has_pairs && !mounted_through(socket).empty() ? tell_of_pairs_left(socket) : kExitDone;
}

}  // namespace kinfs::daemon
