#include "daemon/cli/backup/contents.h"

#include <fmt/format.h>

#include <filesystem>
#include <map>

#include "daemon/cli/backup/backup_log.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/local/per_host.h"
#include "daemon/cli/setup/folders.h"
#include "fs/format/fields.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

/// Keeps the rules that hold on the host that asks.
settle::Folder own_rules_in(const settle::Folder& about) {
  settle::Folder out;
  out.set_is_top(about.is_local() && about.is_top());
  *out.mutable_rules() = about.rules();
  *out.mutable_patterns() = about.patterns();
  for (const auto& one : about.host_patterns()) {
    if (one.host() == about.own_host()) *out.add_host_patterns() = one;
  }
  for (const auto& one : about.file_rules()) {
    if (one.host() == 0 || one.host() == about.own_host()) *out.add_file_rules() = one;
  }
  return out;
}

Result<settle::Folder> rules_in(const BackupContents::Folder& folder) {
  settle::Folder out;
  if (out.ParseFromString(folder.about)) return out;
  return fail(Errc::kCorrupt, "the rules of a folder in the backup cannot be read");
}

/// The folders stay private until they get their modes from the backup.
Result<OpenPath> made_folder(const std::string& path) {
  return make_folders(path, 0700).and_then([&path] { return OpenPath::folder(path); });
}

/// Sets or withdraws a rule of this host for each of the own files.
Result<void> single_out_own_files(const BackupContents::Volume& volume, const std::string& top, bool hold) {
  std::map<std::string, std::vector<std::string>> by_folder;
  for (const std::filesystem::path file : volume.own_files)
    by_folder[file.parent_path()].push_back(pattern_for_file(file.filename()));
  for (auto& [below, patterns] : by_folder) {
    if (patterns.size() > fs::LocalRules::kMostPatterns / 2) patterns.assign(1, "/*");
    auto folder = made_folder(top + below);
    auto about = folder.and_then(description_of);
    if (!about) return pass(std::move(about));
    // The host may have had the same rule, which then stays.
    const auto had = std::ranges::find(volume.folders, below == "/" ? "" : below, &BackupContents::Folder::path);
    const auto rules =
        hold || had == volume.folders.end() ? settle::Folder() : rules_in(*had).value_or(settle::Folder());
    for (const auto& one : rules.file_rules()) {
      if (one.host() != 0) std::erase(patterns, one.pattern());
    }
    if (patterns.empty()) continue;
    if (auto done = change_file_rules(*folder, patterns, about->own_host(), hold); !done) return done;
  }
  return {};
}

Result<void> finish_folder(const std::string& path, const settle::Folder& rules) {
  auto folder = OpenPath::folder(path);
  if (!folder && folder.error().code == Errc::kNotFound) return {};  // it was removed while the backup ran
  auto about = folder.and_then(description_of);
  if (!about) return pass(std::move(about));
  for (const auto& rule : rules.rules()) {
    if (auto done = set_local_rule(*folder, path, {rule.name(), rule.at_any_depth()}, true); !done) return done;
  }
  std::map<std::uint64_t, std::vector<std::string>> of_files;  // by host
  for (const auto& one : rules.file_rules()) of_files[one.host() == 0 ? 0 : about->own_host()].push_back(one.pattern());
  for (const auto& [host, patterns] : of_files) {
    if (auto done = change_file_rules(*folder, patterns, host, /*hold=*/true); !done) return done;
  }
  std::vector<std::string> own;
  own.reserve(static_cast<std::size_t>(rules.host_patterns_size()));
  for (const auto& one : rules.host_patterns()) own.push_back(one.pattern());
  return change_patterns(*folder, {rules.patterns().begin(), rules.patterns().end()}, fs::kAllHosts, /*hold=*/true)
      .and_then([&] { return change_patterns(*folder, own, NodeId{about->own_host()}, /*hold=*/true); });
}

void add_clashes(const char* kind, const fs::Accounts::Numbers& then, const fs::Accounts::Numbers& now,
                 std::vector<std::string>& lines) {
  for (const auto& [name, number] : then) {
    for (const auto& [here, number_here] : now) {
      if ((name == here) != (number == number_here))
        lines.push_back(
            fmt::format("the {} {} had the number {}; here {} has {}", kind, name, number, here, number_here));
    }
  }
}

}  // namespace

Result<BackupContents> BackupContents::of(std::vector<Volume> volumes, const std::string& root, const Status& status) {
  BackupContents out{.volumes = std::move(volumes),
                     .accounts = fs::People{fs::Accounts::of_this_machine(), {}}.text(),
                     .host_key = own_key_in(status),
                     .share = own_instance_name()};
  const auto& data = status.disk.path;
  if (!lies_in(data, system_data_dir()) && !lies_in(data, xdg_directory("XDG_DATA_HOME", ".local/share")))
    out.data_dir = data;
  for (auto& volume : out.volumes) {
    const auto top = root + volume.path;
    std::error_code ignored;
    out.has_names |= !std::filesystem::is_empty(top, ignored);
    const int code = visit_shared_folders(OpenPath::folder(top), [&](const OpenPath& folder) {
      return full_description_of(folder).map([&](const settle::Folder& about) {
        for (const auto& file : about.own_files()) {
          if (file.is_own()) volume.own_files.push_back(folder.path_of(file.name()).substr(top.size()));
        }
        auto rules = own_rules_in(about).SerializeAsString();
        if (!rules.empty()) volume.folders.push_back({folder.path().substr(top.size()), std::move(rules)});
      });
    });
    if (code != kExitDone)
      return fail(Errc::kUnavailable, "cannot read the rules of all folders in " + printable(volume.path));
  }
  for (const auto& one : instances()) {
    if (one.name != own_instance_name()) out.other_shares.push_back(one.name);
  }
  return out;
}

std::string BackupContents::file_text() const { return Json::array({to_hex(fs::pack(*this))}).dump() + "\n"; }

Result<BackupContents> BackupContents::from_json(const Json& line) {
  const bool is_text = line.is_array() && !line.empty() && line.front().is_string();
  const auto bytes = from_hex(is_text ? line.front().get<std::string>() : "");
  if (auto out = fs::unpack<BackupContents>(bytes.value_or(""))) return out;
  return fail(Errc::kCorrupt, "the backup's list of volumes cannot be read; see Restoring in kinfs-backup(7)");
}

fs::Accounts BackupContents::former_accounts() const {
  return fs::People::parse(accounts).value_or(fs::People()).bound;
}

std::vector<std::string> BackupContents::clashes() const {
  const auto then = former_accounts();
  const auto now = fs::Accounts::of_this_machine();
  std::vector<std::string> out;
  add_clashes("user", then.users, now.users, out);
  add_clashes("group", then.groups, now.groups, out);
  return out;
}

Result<void> prepare_volume(const BackupContents::Volume& volume, const std::string& top) {
  for (const auto& folder : volume.folders) {
    const std::filesystem::path path = top + folder.path;
    auto rules = rules_in(folder);
    if (!rules) return pass(std::move(rules));
    if (!rules->is_top()) continue;
    auto done = made_folder(path.parent_path()).and_then([&path](const OpenPath& parent) {
      return set_local_rule(parent, path, {path.filename()}, /*holds=*/true);
    });
    if (!done) return done;
  }
  return single_out_own_files(volume, top, /*hold=*/true);
}

Result<void> finish_volume(const BackupContents::Volume& volume, const std::string& top) {
  for (const auto& folder : volume.folders) {
    auto done = rules_in(folder).and_then([&](const auto& rules) { return finish_folder(top + folder.path, rules); });
    if (!done) return done;
  }
  return single_out_own_files(volume, top, /*hold=*/false);
}

}  // namespace kinfs::daemon
