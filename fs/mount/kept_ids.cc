#include "fs/mount/kept_ids.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>
#include <sstream>

#include "fs/format/tops.h"
#include "storage/base/bytes.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::fs {
namespace {

std::string whole_socket_path(const std::string& socket) {
  std::error_code error;
  const auto whole = std::filesystem::weakly_canonical(std::filesystem::absolute(socket, error), error);
  return error ? socket : whole.string();
}

/// Returns the lines after the first; nullopt if the file is absent, or that of another socket or user.
Result<std::optional<std::string>> read_kept(const std::string& file, const std::string& socket) {
  constexpr std::size_t kMostFileBytes = 4 << 20;
  struct stat st {};
  if (::lstat(file.c_str(), &st) != 0) {
    if (errno == ENOENT || errno == ENOTDIR || errno == EACCES || errno == ENAMETOOLONG) return std::nullopt;
    return file_error("cannot read", file, errno);
  }
  if (st.st_uid != 0 && st.st_uid != ::geteuid()) return std::nullopt;
  auto text = read_whole_file(file, kMostFileBytes);
  if (!text) return pass(std::move(text));
  const auto head = whole_socket_path(socket) + "\n";
  return text->starts_with(head) ? std::optional(text->substr(head.size())) : std::nullopt;
}

Result<std::vector<std::string>> read_kept_ids(const std::string& file, const std::string& socket) {
  auto text = read_kept(file, socket);
  if (!text) return pass(std::move(text));
  std::vector<std::string> out;
  std::istringstream lines(text->value_or(""));
  std::string line;
  for (IdMap trial; std::getline(lines, line); out.push_back(line)) {
    if (const auto taken = trial.take_option(line); !taken)
      return fail(Errc::kRefused, fmt::format("correct or remove {}: {}", file, taken.error().text));
  }
  return out;
}

std::vector<std::string> kept_ids_prefixes(const std::string& socket) {
  std::vector<std::string> out;
  std::vector<std::string> folders{system_config_folder("")};
  if (::geteuid() != 0) folders.push_back(user_config_folder(""));
  for (const auto& folder : folders) {
    out.push_back(folder + "/mount-");
    std::error_code error;
    for (std::filesystem::directory_iterator it(folder + "/instances", error), end; it != end; it.increment(error))
      out.push_back(it->path() / "mount-");
  }
  if (auto linked = prefix_by_config_link(socket); !linked.empty()) out.push_back(std::move(linked));
  out.push_back(whole_socket_path(socket) + ".mount-");
  return out;
}

}  // namespace

std::string prefix_by_config_link(const std::string& socket) {
  std::error_code error;
  const auto config = std::filesystem::read_symlink(whole_socket_path(socket) + kConfigLinkSuffix, error);
  return error ? "" : config.string() + ".mount-";
}

std::vector<std::string> people_files(const std::string& socket) {
  auto out = kept_ids_prefixes(socket);
  for (auto& prefix : out) prefix += kKeptPeopleName;
  return out;
}

Result<std::optional<People>> kept_people(const std::string& socket) {
  for (const auto& file : people_files(socket)) {
    auto text = read_kept(file, socket);
    if (!text) return pass(std::move(text));
    if (!*text) continue;
    auto people = People::parse(**text);
    if (people) return std::move(*people);
    return fail(Errc::kRefused,
                fmt::format("{}: {}; correct it, or run `kinfs people --by-name`", file, people.error().text));
  }
  return std::nullopt;
}

Result<void> keep_people(const std::string& file, const std::string& socket, const People& people) {
  return write_whole_file(file, whole_socket_path(socket) + "\n" + people.text(), 0644);
}

std::vector<std::string> id_options_in(const std::vector<std::string>& lists) {
  std::vector<std::string> out;
  for (const auto& list : lists) {
    for (const auto& word : nonempty_parts(list, ',')) {
      if (IdMap::is_option(word.substr(0, word.find('=')))) out.push_back(word);
    }
  }
  return out;
}

Result<void> add_kept_ids(const std::string& socket, const std::string& volume, IdMap& ids) {
  for (const auto& name : {volume, std::string(kHomeName)}) {
    for (const auto& prefix : kept_ids_prefixes(socket)) {
      auto options = read_kept_ids(fmt::format("{}{}{}", prefix, name, kKeptIdsSuffix), socket);
      if (!options) return pass(std::move(options));
      const bool has_users = ids.users().has_pairs(), has_groups = ids.groups().has_pairs();
      for (const auto& option : *options) {
        if (option.starts_with('u') ? has_users : has_groups) continue;
        if (auto taken = ids.take_option(option); !taken) return taken;
      }
    }
  }
  return {};
}

Result<IdMap> ids_of_mount(const std::string& socket, const std::string& volume,
                           const std::vector<std::string>& lists) {
  IdMap ids;
  for (const auto& option : id_options_in(lists)) {
    if (auto taken = ids.take_option(option); !taken) return pass(std::move(taken));
  }
  const auto people = add_kept_ids(socket, volume, ids).and_then([&] { return kept_people(socket); });
  if (!people) return tl::unexpected(people.error());
  if (const auto& by_name = *people) ids.go_by_names(*by_name, Accounts::of_this_machine());
  return ids;
}

Result<void> keep_ids(const std::string& file, const std::string& socket, const std::vector<std::string>& lists) {
  auto given = id_options_in(lists);
  std::erase_if(given, [](const std::string& option) { return option.find("map=") == std::string::npos; });
  if (given.empty()) return {};
  auto all = read_kept_ids(file, socket).value_or(std::vector<std::string>());
  for (const auto& option : given) std::erase_if(all, [&](const std::string& old) { return old[0] == option[0]; });
  all.insert(all.end(), given.begin(), given.end());
  IdMap trial;
  for (const auto& option : all) {
    if (auto taken = trial.take_option(option); !taken) return taken;
  }
  return write_whole_file(file, fmt::format("{}\n{}\n", whole_socket_path(socket), fmt::join(all, "\n")), 0644);
}

}  // namespace kinfs::fs
