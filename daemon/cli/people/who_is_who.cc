#include "daemon/cli/people/who_is_who.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>

#include "daemon/cli/common/conflict_search.h"

namespace kinfs::daemon {

std::vector<std::string> WhoIsWho::logins() const {
  std::vector<std::string> out;
  for (const auto& [name, number] : local_.users) {
    if (::geteuid() == 0 || ::geteuid() == number) out.push_back(name);
  }
  return out;
}

std::set<std::string> WhoIsWho::known_names(bool is_group) const {
  std::set<std::string> out;
  for (const auto& [name, number] : is_group ? known_.bound.groups : known_.bound.users) out.insert(name);
  for (const auto& [id, host] : known_.hosts) {
    const auto& names = is_group ? host.groups : host.users;
    if (id != self_) out.insert(names.begin(), names.end());
  }
  return out;
}

std::uint32_t WhoIsWho::number_of(const std::string& name, bool is_group) const {
  const auto& bound = is_group ? known_.bound.groups : known_.bound.users;
  return bound.contains(name) ? bound.at(name) : fs::hashed_number(name);
}

std::string WhoIsWho::name_of(std::uint32_t stored, bool is_group) const {
  for (const auto& name : known_names(is_group)) {
    if (number_of(name, is_group) == stored) return name;
  }
  return {};
}

std::string WhoIsWho::with_hosts(const std::string& user) const {
  const auto hosts = known_.hosts_of(user, /*is_group=*/false, self_);
  return hosts.empty() ? user : fmt::format("{} on {}", user, fmt::join(hosts, ", "));
}

std::string WhoIsWho::local_words(std::uint32_t number, bool is_group) const {
  for (const auto& [name, own] : is_group ? local_.groups : local_.users) {
    if (own == number) return name;
  }
  return fmt::format("the number {}", number);
}

std::set<std::string> WhoIsWho::people_elsewhere(const fs::People& people) const {
  auto out = known_names(/*is_group=*/false);
  for (const auto& [login, number] : local_.users) out.erase(people.name_in_cluster(login));
  return out;
}

std::vector<std::string> WhoIsWho::new_logins(const fs::People& people) const {
  const auto known = known_names(/*is_group=*/false);
  auto out = logins();
  std::erase_if(out, [&](const auto& login) { return known.contains(login) || people.aliases.contains(login); });
  return out;
}

std::map<std::string, std::string> WhoIsWho::unclear(const fs::People& people) const {
  std::map<std::string, std::string> out;
  for (const auto& login : new_logins(people)) {
    const auto other = name_of(local_.users.at(login), /*is_group=*/false);
    if (people_elsewhere(people).contains(other)) out[login] = other;
  }
  return out;
}

std::vector<std::string> WhoIsWho::changes(const fs::IdMap& now, const fs::IdMap& after, bool is_done) const {
  std::vector<std::string> out;
  for (const bool is_group : {false, true}) {
    const auto &before = is_group ? now.groups() : now.users(), &next = is_group ? after.groups() : after.users();
    std::set<std::uint32_t> stored;
    for (const auto& name : known_names(is_group)) stored.insert(number_of(name, is_group));
    for (const auto& [name, number] : is_group ? local_.groups : local_.users) stored.insert(before.stored(number));
    for (const auto one : stored) {
      if (before.shown(one) == next.shown(one)) continue;
      const auto name = name_of(one, is_group), was = local_words(before.shown(one), is_group);
      const auto whose = name.empty() ? fmt::format("the stored {} {}", is_group ? "group" : "user", one)
                         : is_group   ? "the group " + name
                                      : with_hosts(name);
      out.push_back(fmt::format("the files of {} {} to {} here, in place of {}", whose,
                                is_done ? "belong" : "would belong", local_words(next.shown(one), is_group), was));
    }
  }
  return out;
}

void WhoIsWho::print_matches(const fs::People& people, const std::string& kinfs) const {
  fmt::print("files belong to people by their login names{}\n",
             logins().empty() ? "; this machine has no such login yet" : ":");
  bool has_equal_login = false;
  for (const auto& login : logins()) {
    const auto name = people.name_in_cluster(login);
    const bool is_known = !known_.hosts_of(name, /*is_group=*/false, self_).empty();
    has_equal_login |= is_known && name == login;
    fmt::print("  {} here {}\n", printable(login),
               is_known ? "is " + printable(with_hosts(name)) : "has no login on another host so far");
  }
  if (has_equal_login) fmt::print("if that is wrong, run: {} people --other-person LOGIN\n", kinfs);
  print_unclear(people, kinfs);
}

void WhoIsWho::print_unclear(const fs::People& people, const std::string& kinfs) const {
  const auto others = people_elsewhere(people);
  for (const auto& login : others.empty() ? std::vector<std::string>() : new_logins(people)) {
    fmt::print(
        "{} counts as a new person. If that is the same person as {}, run with that login for THERE:\n  {} people "
        "--same-person THERE:{}\n",
        printable(login), printable(fmt::format("{}", fmt::join(others, " or "))), kinfs, pasteable(login));
  }
}

void WhoIsWho::print_strangers(const fs::IdMap& ids) const {
  const auto users = known_names(/*is_group=*/false);
  for (const bool is_group : {false, true}) {
    for (const auto& name : known_names(is_group)) {
      const auto shown = (is_group ? ids.groups() : ids.users()).shown(number_of(name, is_group));
      if (fs::is_personal_number(shown) || (is_group && users.contains(name))) continue;
      fmt::print("  {} has no account here, and shows as {}\n",
                 printable(is_group ? "the group " + name : with_hosts(name)), shown);
    }
  }
}

}  // namespace kinfs::daemon
