#include "daemon/cli/backup/restore_shares.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>

#include "daemon/cli/backup/all_shares.h"
#include "daemon/cli/backup/contents.h"
#include "daemon/cli/backup/refill.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/setup/folders.h"
#include "fs/format/tops.h"
#include "fs/mount/mount_point.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

/// A repository, and its last good backup that has files; without any, its last good one.
struct ShareBackup {
  std::string repository;
  std::string time = {};  // empty: no list of volumes can be read
  BackupContents contents = {};
  std::string mount = {};   // of volume home; empty: it had none
  bool has_chosen = false;  // the backup of --from

  bool had_beside_it(const std::string& share) const { return std::ranges::count(contents.other_shares, share) != 0; }
};

class MachineRestore {
 public:
  MachineRestore(const BackupOptions& options, std::string place) : options_(options), place_(std::move(place)) {
    for (const auto& one : instances()) here_.insert(one.name);
  }
  int run_for_own_share();
  int run();

 private:
  Result<Restic> open(const std::string& repository);
  Result<ShareBackup> look_into(const std::string& repository);
  void look_for_shares(std::set<std::string> names);
  std::optional<std::string> share_of_place(const ShareBackup& top) const;
  Result<void> survey();
  int create_share(const std::string& name, const ShareBackup& found) const;
  int restore(const std::string& repository) const;
  int restore_share(const std::string& name, bool is_alone) const;

  const BackupOptions& options_;
  const std::string place_;
  std::set<std::string> here_;  // the shares of this machine
  std::optional<std::string> typed_;
  std::map<std::string, Result<ShareBackup>> found_;  // by share
};

Result<Restic> MachineRestore::open(const std::string& repository) {
  return open_for_restore(options_, BackupFiles(absolute_path(usual_socket())), repository, typed_);
}

/// Passes over backups that cannot be read, since refill() names these and the way out.
Result<ShareBackup> MachineRestore::look_into(const std::string& repository) {
  const auto restic = open(repository);
  auto all = restic.and_then(&Restic::snapshots);
  if (!all) return pass(std::move(all));
  ShareBackup out{repository};
  for (const auto& one : *all) {
    const bool is_chosen = !options_.snapshot.empty() && one.id.starts_with(options_.snapshot);
    out.has_chosen |= is_chosen;
    const auto file = contents_path_in(one);
    if (!file || std::ranges::count(one.tags, "kinfs") == 0 || (out.contents.has_names && !is_chosen)) continue;
    auto contents = restic->read(one.id, *file).and_then(BackupContents::from_json);
    if (!contents || (!contents->has_names && !out.time.empty())) continue;
    out.time = one.time;
    out.contents = std::move(*contents);
    const auto home = std::ranges::find(out.contents.volumes, fs::kHomeName, &BackupContents::Volume::name);
    const bool had_mount = home != out.contents.volumes.end() && folder_above(home->path) != folder_above(*file);
    out.mount = had_mount ? home->path : "";
  }
  return out;
}

/// Each backup names the other shares of its machine, so a place need not be listed.
void MachineRestore::look_for_shares(std::set<std::string> names) {
  for (std::set<std::string> tried; !names.empty();) {
    const auto name = names.extract(names.begin()).value();
    if (!is_instance_name(name) || !tried.insert(name).second) continue;
    const InstanceScope scope(name);
    auto found = look_into(repository_below(place_, name));
    if (!found && found.error().code == Errc::kNotFound) continue;
    if (found) names.insert(found->contents.other_shares.begin(), found->contents.other_shares.end());
    found_.emplace(name, std::move(found));
  }
}

/// Returns the share that gets the repository at the place itself. The only share of a machine may have another name
/// than it had, and an earlier backup does not name its own.
std::optional<std::string> MachineRestore::share_of_place(const ShareBackup& top) const {
  const auto& own = top.contents.share;
  const auto is_free = [&](const std::string& name) { return !top.had_beside_it(name) && !found_.contains(name); };
  if (!own.empty()) return here_.size() == 1 && is_free(*here_.begin()) ? *here_.begin() : own;
  if (here_.contains(kDefaultInstance) && is_free(kDefaultInstance)) return kDefaultInstance;
  if (const auto free = std::ranges::find_if(here_, is_free); free != here_.end()) return *free;
  return is_free(kDefaultInstance) ? std::optional<std::string>(kDefaultInstance) : std::nullopt;
}

Result<void> MachineRestore::survey() {
  auto top = look_into(place_);
  if (!top && top.error().code != Errc::kNotFound) return pass(std::move(top));
  auto names = here_;
  names.insert(kDefaultInstance);
  if (top) names.insert(top->contents.other_shares.begin(), top->contents.other_shares.end());
  const auto prefix = repository_below(place_, "");
  for (const auto& folder : place_.starts_with('/') ? fs::paths_beginning(prefix) : std::vector<std::string>())
    names.insert(folder.substr(prefix.size()));
  look_for_shares(std::move(names));
  if (!top && found_.empty()) {
    return fail(Errc::kNotFound, fmt::format("{}\nkinfs: if the place has folders {}NAME, create one of these shares "
                                             "with `kinfs share create NAME DIR`, and run this again",
                                             top.error().text, kShareFolderPrefix));
  }
  const auto name = top ? share_of_place(*top) : std::nullopt;
  if (!name) return {};
  const auto other = found_.find(*name);
  if (other == found_.end() || (other->second && other->second->time < top->time) || top->has_chosen)
    found_.insert_or_assign(*name, std::move(top));
  return {};
}

/// The user must choose the disk of a share whose data had a place of its own.
int MachineRestore::create_share(const std::string& name, const ShareBackup& found) const {
  std::vector<std::string> command{"kinfs", "init", "--share", name};
  if (!found.mount.empty()) command.insert(command.end(), {"--mount", found.mount});
  if (::geteuid() != 0) command.emplace_back("--user");
  if (!found.contents.data_dir.empty()) command.insert(command.end(), {"--data-dir", found.contents.data_dir});
  auto words = command;
  for (auto& word : words) word = pasteable(word);
  const auto program = find_program("kinfs");
  if (program && found.contents.data_dir.empty() && !found.time.empty()) {
    fmt::print("Creating the share: {}\n", fmt::join(words, " "));
    command.front() = *program;
    if (run_program(command, ProgramTerms()).value_or(kExitInternal) <= kExitAttention) return kExitDone;
  }
  complain(
      fmt::format("the share {} is not restored. Create it with a command such as this one:\n  {}\nThen run: "
                  "kinfs backup --restore --share {} {}",
                  name, fmt::join(words, " "), name, pasteable(shown_repository(found.repository))));
  return kExitAttention;
}

int MachineRestore::restore(const std::string& repository) const {
  auto own = options_;
  own.repository = repository;
  return backup(own, "");
}

int MachineRestore::restore_share(const std::string& name, bool is_alone) const {
  (void)std::fflush(stdout);
  if (!is_alone) complain(fmt::format("the share {}:", name));
  const auto entry = found_.find(name);
  if (entry == found_.end())
    return give_up({Errc::kNotFound, printable(shown_repository(place_)) + " has no backup of it"});
  const auto& found = entry->second;
  if (!found) return give_up(found.error());
  const InstanceScope scope(name);
  if (const int code = here_.contains(name) ? kExitDone : create_share(name, *found); code != kExitDone) return code;
  if (is_alone || found->time.empty() || found->contents.has_names) return restore(found->repository);
  fmt::print("The share had no files.\n");
  return kExitDone;
}

int MachineRestore::run_for_own_share() {
  const auto below = repository_below(place_, own_instance_name());
  auto opened = open(below);
  if (opened) return restore(below);
  if (opened.error().code == Errc::kNotFound) opened = open(place_);
  return opened ? restore(place_) : give_up(opened.error());
}

int MachineRestore::run() {
  if (const auto surveyed = survey(); !surveyed) return give_up(surveyed.error());
  // The repository of a share outlasts the share. The last backup of the machine says which ones it still had.
  const auto time_of = [](const auto& one) { return one.second ? one.second->time : std::string(); };
  const auto last = std::ranges::max_element(found_, {}, time_of);
  if (last == found_.end()) return restore(place_);
  std::set<std::string> wanted{last->first};
  if (last->second)
    wanted.insert(last->second->contents.other_shares.begin(), last->second->contents.other_shares.end());
  for (const auto& [name, found] : found_) {
    if (found && found->has_chosen) return restore_share(name, /*is_alone=*/true);
    if (here_.contains(name) || !found || found->time.empty()) wanted.insert(name);
  }
  if (!options_.snapshot.empty())
    return give_up({Errc::kNotFound, printable(shown_repository(place_)) + " has no such backup"});
  int code = kExitDone;
  for (const auto& name : wanted) {
    code = std::max(code, restore_share(name, wanted.size() == 1));
    if (interrupted()) return std::max<int>(code, kExitRefused);
  }
  return code;
}

}  // namespace

int restore_shares(const BackupOptions& options, const std::string& socket_option) {
  const auto place = checked_repository(options.repository);
  if (!place) return give_up(place.error());
  const auto share = own_instance_name();
  const bool names_socket = !socket_option.empty() || !variable_or("KINFS_SOCKET").empty();
  if (names_socket || (place->ends_with(kShareFolderPrefix + share) && instance_at(usual_socket())))
    return backup(options, socket_option);
  MachineRestore restore(options, *place);
  return options.names_share ? restore.run_for_own_share() : restore.run();
}

}  // namespace kinfs::daemon
