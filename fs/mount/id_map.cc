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

std::uint32_t IdMap::Numbers::swapped(std::uint32_t number) const {
  const auto it = swaps_.find(number);
  return it == swaps_.end() ? number : it->second;
}

std::optional<std::uint32_t> IdMap::Numbers::stored_by_chown(std::uint32_t here) const {
  if (here == all_) return std::nullopt;
  return swapped(here);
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
    const auto earlier = numbers.swaps_.find(from);
    if (earlier == numbers.swaps_.end() || earlier->second == to) continue;
    return refuse(
        fmt::format("{} is swapped with {} already; name each number in one {} only", from, earlier->second, name));
  }
  numbers.swaps_.insert(both.begin(), both.end());
  return {};
}

Bytes IdMap::swapped_acl(ByteView acl) const {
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
    entry.e_id = htole32((tag == ACL_USER ? users_ : groups_).swapped(le32toh(entry.e_id)));
  }
  const auto rank = [](const posix_acl_xattr_entry& entry) {
    return std::pair(le16toh(entry.e_tag), le32toh(entry.e_id));
  };
  std::sort(entries.begin(), entries.end(), [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  std::memcpy(out.data() + sizeof header, entries.data(), body.size());
  return out;
}

}  // namespace kinfs::fs
