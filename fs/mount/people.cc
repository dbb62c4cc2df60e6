#include "fs/mount/people.h"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <memory>
#include <vector>

#include "storage/base/bytes.h"
#include "storage/base/printable.h"

namespace kinfs::fs {
namespace {

/// Adds the entries of a file that `next` reads, which is fgetpwent_r(3) or fgetgrent_r(3).
template <class Record>
void read_accounts(const char* path, int (*next)(FILE*, Record*, char*, std::size_t, Record**), char* Record::*name,
                   std::uint32_t Record::*number, Accounts::Numbers& out) {
  constexpr std::size_t kMostLineBytes = 1 << 20;  // a group lists its members
  const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(path, "re"), std::fclose);
  std::vector<char> line(kMostLineBytes);
  Record record{};
  for (Record* found = nullptr; file && next(file.get(), &record, line.data(), line.size(), &found) == 0;)
    Accounts::add(out, record.*name, record.*number);
}

}  // namespace

std::uint32_t hashed_number(std::string_view name) {
  return kFirstHashedNumber + static_cast<std::uint32_t>(read_be64(bytes_view(sha256(name))) % kFirstHashedNumber);
}

bool Accounts::add(Numbers& to, const std::string& name, std::uint32_t number) {
  const auto has_number = [number](const auto& one) { return one.second == number; };
  return !name.empty() && is_personal_number(number) && std::ranges::none_of(to, has_number) &&
         to.emplace(name, number).second;
}

Accounts Accounts::of_this_machine() {
  Accounts out;
  read_accounts(kUsersFile, ::fgetpwent_r, &passwd::pw_name, &passwd::pw_uid, out.users);
  read_accounts(kGroupsFile, ::fgetgrent_r, &group::gr_name, &group::gr_gid, out.groups);
  return out;
}

std::string People::name_in_cluster(const std::string& local) const {
  if (aliases.contains(local)) return aliases.at(local);
  const auto taken = std::ranges::find_if(aliases, [&](const auto& one) { return one.second == local; });
  return taken != aliases.end() ? taken->first : local;
}

std::string People::text() const {
  std::string out;
  for (const auto& [name, number] : bound.users) out += fmt::format("user:{}:{}\n", name, number);
  for (const auto& [name, number] : bound.groups) out += fmt::format("group:{}:{}\n", name, number);
  for (const auto& [login, name] : aliases) out += fmt::format("alias:{}:{}\n", login, name);
  return out;
}

Result<People> People::parse(std::string_view text) {
  People out;
  const auto take = [&out](const std::string& kind, const std::string& name, const std::string& value) {
    if (kind == "alias") return out.aliases.emplace(name, value).second;
    std::uint32_t number = 0;
    const auto* end = value.data() + value.size();
    return (kind == "user" || kind == "group") && std::from_chars(value.data(), end, number).ptr == end &&
           Accounts::add(kind == "user" ? out.bound.users : out.bound.groups, name, number);
  };
  for (const auto& line : nonempty_parts(text, '\n')) {
    const auto words = nonempty_parts(line, ':');
    if (words.size() != 3 || !take(words[0], words[1], words[2]))
      return fail(Errc::kInvalid,
                  fmt::format("the line {} names no account, or one for the second time", printable(line)));
  }
  return out;
}

}  // namespace kinfs::fs
