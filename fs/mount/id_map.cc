#include "fs/mount/id_map.h"

#include <endian.h>
#include <fmt/format.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <utility>
#include <vector>

namespace kinfs::fs {
namespace {

/// The greatest number is left out: chown(2) takes it for "no change".
std::optional<std::uint32_t> parse_id(std::string_view digits) {
  std::uint32_t number = 0;
  const auto* end = digits.data() + digits.size();
  const auto parsed = std::from_chars(digits.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end || number == UINT32_MAX) return std::nullopt;
  return number;
}

std::pair<std::string_view, std::string_view> split_at(std::string_view text, char separator) {
  const auto at = text.find(separator);
  return {text.substr(0, at), at == std::string_view::npos ? std::string_view() : text.substr(at + 1)};
}

}  // namespace

std::uint32_t IdMap::Numbers::mapped(const Map& map, std::uint32_t number) {
  const auto it = map.find(number);
  return it == map.end() ? number : it->second;
}

/// The second of two names with one hash stays without a number.
void IdMap::Numbers::add(std::uint32_t here, std::uint32_t stored) {
  if (stored_.contains(here) || here_.contains(stored)) return;
  stored_[here] = stored;
  here_[stored] = here;
}

void IdMap::Numbers::go_by_names(const People& people, const Accounts::Numbers& bound, const Accounts::Numbers& local) {
  if (has_pairs_) return;
  for (const auto& [login, number] : local) {
    const auto name = people.name_in_cluster(login);
    add(number, bound.contains(name) ? bound.at(name) : hashed_number(name));
  }
  for (const auto& [name, number] : bound) add(hashed_number(name), number);
  // A number that now stands for a person, and has no account here, takes the one that its chain has left free.
  for (const auto& [stored, here] : Map(here_)) {
    if (stored_.contains(stored)) continue;
    auto first = here;
    while (here_.contains(first)) first = here_.at(first);
    add(stored, first);
  }
}

void IdMap::go_by_names(const People& people, const Accounts& local) {
  users_.go_by_names(people, people.bound.users, local.users);
  groups_.go_by_names(people, people.bound.groups, local.groups);
}

std::optional<std::uint32_t> IdMap::Numbers::stored_by_chown(std::uint32_t here) const {
  if (here == all_) return std::nullopt;
  return stored(here);
}

bool IdMap::is_option(std::string_view name) {
  return name == "uidmap" || name == "gidmap" || name == "uid" || name == "gid";
}

Result<void> IdMap::take_option(std::string_view option) {
  const auto refuse = [option](const std::string& why) {
    return fail(Errc::kInvalid, fmt::format("{}: {}", option, why));
  };
  const auto [name, value] = split_at(option, '=');
  if (!is_option(name)) return refuse("uidmap=, gidmap=, uid= or gid= is expected");
  auto& numbers = name.front() == 'u' ? users_ : groups_;
  if (!name.ends_with("map")) {
    const auto all = parse_id(value);
    if (!all)
      return refuse(fmt::format("a number is expected, such as {}=1000; `id -{}` prints yours", name, name.front()));
    if (numbers.all_.value_or(*all) != *all)
      return refuse(fmt::format("{}={} is given too; keep one of them", name, *numbers.all_));
    numbers.all_ = all;
    return {};
  }
  const auto [left, right] = split_at(value, ':');
  const auto stored = parse_id(left);
  const auto here = parse_id(right);
  if (!stored || !here) {
    return refuse(
        fmt::format("two numbers are expected, STORED:HERE, such as {}=1000:1001; `id -{}` prints yours on each host",
                    name, name.front()));
  }
  const std::map<std::uint32_t, std::uint32_t> both{{*stored, *here}, {*here, *stored}};
  for (const auto& [from, to] : both) {
    const auto earlier = numbers.stored_.find(from);
    if (earlier == numbers.stored_.end() || earlier->second == to) continue;
    return refuse(
        fmt::format("{} is swapped with {} already; name each number in one {} only", from, earlier->second, name));
  }
  for (const auto& [from, to] : both) numbers.add(from, to);
  numbers.has_pairs_ = true;
  return {};
}

Bytes IdMap::mapped_acl(ByteView acl, Numbers::Map Numbers::*map) const {
  Bytes out(acl);
  posix_acl_xattr_header header{};
  if (acl.size() <= sizeof header) return out;
  std::memcpy(&header, acl.data(), sizeof header);
  const auto body = acl.substr(sizeof header);
  if (le32toh(header.a_version) != POSIX_ACL_XATTR_VERSION || body.size() % sizeof(posix_acl_xattr_entry) != 0)
    return out;
  std::vector<posix_acl_xattr_entry> entries(body.size() / sizeof(posix_acl_xattr_entry));
  std::memcpy(entries.data(), body.data(), body.size());
  for (auto& entry : entries) {
    const auto tag = le16toh(entry.e_tag);
    if (tag != ACL_USER && tag != ACL_GROUP) continue;
    entry.e_id = htole32(Numbers::mapped((tag == ACL_USER ? users_ : groups_).*map, le32toh(entry.e_id)));
  }
  const auto rank = [](const posix_acl_xattr_entry& entry) {
    return std::pair(le16toh(entry.e_tag), le32toh(entry.e_id));
  };
  std::sort(entries.begin(), entries.end(), [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  std::memcpy(out.data() + sizeof header, entries.data(), body.size());
  return out;
}

}  // namespace kinfs::fs
