#include "daemon/cli/backup/refill.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <unordered_set>
#include <utility>

#include "daemon/cli/backup/backup_log.h"
#include "daemon/cli/backup/backup_sources.h"
#include "daemon/cli/backup/contents.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/kv/volumes.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/merge/siblings.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kIdDigits = 8;

struct Candidate {
  Restic::Listed backup;
  BackupContents contents;
};

/// Returns a further line for a message.
std::string as_choice(const Restic::Listed& backup) {
  return fmt::format("\n  --from {}   ({}, {})", backup.id.substr(0, kIdDigits), printable(backup.host),
                     printable(backup.time));
}

/// Returns the message for a backup whose list of volumes cannot be read. The user may choose one of `all`.
std::string unreadable(const Restic::Listed& backup, const Error& error, const std::vector<Restic::Listed>& all) {
  constexpr std::size_t kMostChoices = 5;
  auto out = fmt::format("cannot read the backup of {} from {}: {}", printable(backup.host), printable(backup.time),
                         error.text);
  std::size_t choices = 0;
  for (const auto& other : all) {
    if (other.id == backup.id || std::ranges::count(other.tags, "kinfs") == 0 || choices == kMostChoices) continue;
    out += (choices++ == 0 ? "\nkinfs: try again, or choose another backup with:" : "") + as_choice(other);
  }
  return out;
}

/// Removes from an unfinished restore what restic cannot write over: symbolic links, devices and read-only files. Up to
/// 0.16, it would also delete each hard link that exists, but the first.
struct Obstacles {
  std::size_t skipped = 0;                         // the length of the paths before those in the backup
  std::unordered_set<std::size_t> in_backup = {};  // see hash_of_path(); other names stay
  std::set<std::pair<dev_t, ino_t>> linked = {};

  Result<void> remove_in(const OpenPath& folder) {
    auto names = folder.names();
    if (!names) return pass(std::move(names));
    for (const auto& name : *names) {
      const auto st = folder.status(name);
      if (!st || !in_backup.contains(hash_of_path(folder.path_of(name).substr(skipped)))) continue;
      if (S_ISDIR(st->st_mode)) {
        auto done = folder.open_folder(name).and_then([this](const OpenPath& inner) { return remove_in(inner); });
        if (!done) return done;
        continue;
      }
      const bool is_further_link = linked.contains({st->st_dev, st->st_ino});
      if (st->st_nlink > 1) linked.emplace(st->st_dev, st->st_ino);
      if (S_ISREG(st->st_mode) && !is_further_link && (st->st_mode & S_IWUSR) != 0) continue;
      const Writable writable(folder);
      if (::unlinkat(folder.fd(), name.c_str(), 0) != 0) return failure_at("remove", folder.path_of(name));
    }
    return {};
  }
};

/// Only root can give files away. The files of any other user must stay that user's, whoever had the number before.
fs::Accounts with_own_account(const fs::Accounts& former) {
  auto out = fs::Accounts::of_this_machine();
  std::erase_if(out.users, [](const auto& one) { return one.second != ::geteuid(); });
  std::erase_if(out.groups, [](const auto& one) { return one.second != ::getegid(); });
  for (const auto& [name, number] : former.users) fs::Accounts::add(out.users, name, number);
  for (const auto& [name, number] : former.groups) fs::Accounts::add(out.groups, name, number);
  return out;
}

class Refill {
 public:
  Refill(const BackupOptions& options, std::string socket, const Status& status, std::string repository)
      : options_(options), status_(status), socket_(std::move(socket)), repository_(std::move(repository)) {}
  Result<void> run();

 private:
  Result<std::vector<Candidate>> candidates(const Restic& restic, const std::string& unfinished) const;
  Result<void> choose(const Restic& restic, const std::string& unfinished);
  std::string hidden_folder() const {
    return folder_above(contents_path_in(backup_).value_or("/")) + "/" + kHiddenFolder;
  }
  bool goes_by_names() const;
  Result<void> check_may_begin() const;
  Result<void> mount_volumes(PassingMounts& mounts) const;
  Result<void> remove_obstacles(const Restic& restic) const;
  void print_absent_people() const;
  void print_next_steps(const Restic& restic) const;
  Result<void> for_each_volume(Result<void> (*step)(const BackupContents::Volume&, const std::string&)) const;

  const BackupOptions& options_;
  const Status& status_;
  const std::string socket_, repository_;
  const BackupFiles files_{socket_};
  /// Each volume is mounted below this folder, at its path in the backup: restic cannot give a path another name.
  const std::string target_ = absolute_path(files_.mounts_folder()) + "/@restore";
  Restic::Listed backup_;
  BackupContents contents_;
};

/// Returns the last good backup with files of each host. This host counts apart from an earlier one with its name,
/// since a new server may have made backups already.
Result<std::vector<Candidate>> Refill::candidates(const Restic& restic, const std::string& unfinished) const {
  auto all = restic.snapshots();
  if (!all) return pass(std::move(all));
  std::vector<Candidate> out;
  std::set<std::string> other_hosts;
  bool has_own = false, has_unlisted = false;
  for (const auto& one : *all) {
    const bool is_meant = unfinished.empty() ? one.id.starts_with(options_.snapshot) : one.tree == unfinished;
    if (!is_meant || std::ranges::count(one.tags, "kinfs") == 0 || other_hosts.contains(one.host)) continue;
    const auto file = contents_path_in(one);
    has_unlisted |= !file;
    if (!file) continue;
    auto contents = restic.read(one.id, *file).and_then(BackupContents::from_json);
    if (!contents && !unfinished.empty()) return pass(std::move(contents));
    if (!contents) return fail(contents.error().code, unreadable(one, contents.error(), *all));
    const bool is_own = contents->host_key == own_key_in(status_);
    if (!contents->has_names || (is_own && std::exchange(has_own, true))) continue;
    if (!is_own) other_hosts.insert(one.host);
    out.push_back({one, std::move(*contents)});
  }
  if (!out.empty() || !has_unlisted) return out;
  return fail(Errc::kRefused,
              "kinfs 0.5.0 or earlier has made this backup, so it does not name its volumes; see kinfs-backup(7)");
}

Result<void> Refill::choose(const Restic& restic, const std::string& unfinished) {
  auto all = candidates(restic, unfinished);
  if (!all) return pass(std::move(all));
  if (all->size() > 1) {
    std::string words = "several hosts have made backups; choose one with:";
    for (const auto& one : *all) words += as_choice(one.backup);
    return fail(Errc::kRefused, words);
  }
  if (!all->empty()) {
    backup_ = std::move(all->front().backup);
    contents_ = std::move(all->front().contents);
    std::ranges::sort(contents_.volumes, {}, &BackupContents::Volume::path);  // a mount may lie in another one
    return {};
  }
  const auto shown = printable(shown_repository(repository_));
  if (unfinished.empty()) return fail(Errc::kNotFound, shown + " has no such backup that is good, and has files");
  return fail(Errc::kNotFound, fmt::format("{} lacks the backup whose restore was begun; name that repository, or "
                                           "give the restore up: rm {}",
                                           shown, pasteable(files_.unfinished_file())));
}

Result<void> Refill::check_may_begin() const {
  if (const auto share = own_instance_name(); std::ranges::count(contents_.other_shares, share) != 0) {
    return fail(Errc::kRefused, fmt::format("this is the backup of another share; that of {0} is usually in the folder "
                                            "share-{0} of the repository",
                                            share));
  }
  auto session = Session::open(socket_);
  if (!session) return pass(std::move(session));
  for (const auto& volume : contents_.volumes) {
    auto is_used = has_files(*session, volume.name);
    if (!is_used) return pass(std::move(is_used));
    if (!*is_used) continue;
    return fail(Errc::kRefused, fmt::format("the volume {} has files, and --restore fills only an empty one. To bring "
                                            "files back beside others, see Restoring in kinfs-backup(7)",
                                            printable(volume.name)));
  }
  const auto clashes = options_.keeps_numbers || goes_by_names() ? std::vector<std::string>() : contents_.clashes();
  if (clashes.empty()) return {};
  print_paths("This host goes by user numbers, and these differ from those in the backup", clashes);
  return fail(Errc::kRefused, fmt::format("files would go to other people. Run `{} people --by-name` first, or add "
                                          "--keep-numbers if they are the same people",
                                          kinfs_command(socket_)));
}

/// Whether the owners come back by their login names. That needs a host which goes by names in all of these volumes.
bool Refill::goes_by_names() const {
  const auto has_pairs = [this](const BackupContents::Volume& volume) {
    const auto ids = fs::ids_of_mount(socket_, volume.name, options_of_home(socket_));
    return !ids || ids->users().has_pairs() || ids->groups().has_pairs();
  };
  return !options_.keeps_numbers && fs::kept_people(socket_).value_or(std::nullopt) &&
         std::ranges::none_of(contents_.volumes, has_pairs);
}

/// The mounts take the numbers of the backup for the logins that had them. So restic stores each owner, also in an ACL,
/// as any host with that login would, and the account need not exist yet.
Result<void> Refill::mount_volumes(PassingMounts& mounts) const {
  auto mount_options = fmt::format("socket={},host={}", socket_, status_.node.name);
  if (goes_by_names()) {
    const auto file = absolute_path(files_.mounts_folder()) + "/@accounts";
    const auto text = fs::People{with_own_account(contents_.former_accounts()), {}}.text();
    if (auto written = write_whole_file(file, text, 0600); !written) return written;
    mount_options += ",accounts=" + file;
  }
  auto session = Session::open(socket_);
  if (!session) return pass(std::move(session));
  for (const auto& volume : contents_.volumes) {
    auto done = create_file_volume(*session, socket_, volume.name).and_then([&](bool /*is_new*/) {
      return mounts.mount(volume.name, target_ + volume.path, mount_options);
    });
    if (!done) return done;
  }
  return {};
}

Result<void> Refill::remove_obstacles(const Restic& restic) const {
  complain("note: files that were changed since the first attempt are replaced; the history keeps them");
  Obstacles obstacles{.skipped = target_.size()};
  return restic.list(backup_.id, [&](const std::string& path) { obstacles.in_backup.insert(hash_of_path(path)); })
      .and_then([this] { return OpenPath::folder(target_); })
      .and_then([&](const OpenPath& top) { return obstacles.remove_in(top); });
}

Result<void> Refill::for_each_volume(Result<void> (*step)(const BackupContents::Volume&, const std::string&)) const {
  for (const auto& volume : contents_.volumes) {
    if (auto done = step(volume, target_ + volume.path); !done) return done;
  }
  return {};
}

void Refill::print_absent_people() const {
  if (::geteuid() != 0 || !goes_by_names()) return;
  const auto then = contents_.former_accounts(), now = fs::Accounts::of_this_machine();
  std::vector<std::string> lines;
  for (const bool is_group : {false, true}) {
    for (const auto& [name, number] : is_group ? then.groups : then.users) {
      if ((is_group ? now.groups : now.users).contains(name) || (is_group && then.users.contains(name))) continue;
      lines.push_back(fmt::format("the {} {}, which shows as {} until then", is_group ? "group" : "user", name,
                                  fs::hashed_number(name)));
    }
  }
  print_paths("These accounts are missing here. Each gets its files when you make it, with any number", lines);
}

void Refill::print_next_steps(const Restic& restic) const {
  std::vector<std::string> siblings;
  const auto hidden = hidden_folder();
  bool has_hidden = false;
  (void)restic.list(backup_.id, [&](const std::string& path) {
    has_hidden |= path == hidden;
    if (!path.starts_with(hidden + "/") && fs::parse_sibling_name(path.substr(path.rfind('/') + 1)))
      siblings.push_back(path);
  });
  print_paths("These were siblings, and are plain files now; choose among their versions with mv and rm", siblings);
  if (has_hidden) {
    fmt::print(
        "The backup also has files that {} did not show, such as the own files of other hosts and the versions of "
        "snapshots. To get them, run:\n  restic -r {} restore {} --include {} --target DIR\n",
        printable(backup_.host), pasteable(shown_repository(repository_)), backup_.id.substr(0, kIdDigits),
        pasteable(hidden));
  }
  print_absent_people();
  const auto mounted = mounted_volumes(socket_);
  const auto command = kinfs_command(socket_);
  for (const auto& volume : contents_.volumes) {
    const auto name = pasteable(volume.name);
    if (mounted.contains(volume.name)) {
      fmt::print("The volume {} is back in {}.\n", name, printable(mounted.at(volume.name)));
    } else {
      fmt::print("The volume {0} is back. To see it, run: {1} mount --keep {0} DIR\n", name, command);
    }
  }
  fmt::print(
      "To go on with backups, run: {} backup --daily {}{}\n", command, pasteable(shown_repository(repository_)),
      options_.password_file.empty() ? "" : " --password-file " + pasteable(absolute_path(options_.password_file)));
}

Result<void> Refill::run() {
  auto lock = files_.lock();
  if (!lock) return pass(std::move(lock));
  std::optional<std::string> typed;
  const auto restic = open_for_restore(options_, files_, repository_, typed);
  if (!restic) return tl::unexpected(restic.error());
  catch_interrupts();
  const auto unfinished = read_small(files_.unfinished_file());
  auto done =
      choose(*restic, unfinished).and_then([&] { return unfinished.empty() ? check_may_begin() : Result<void>(); });
  if (!done) return done;
  fmt::print("Restoring the backup of {} from {}.\n", printable(backup_.host), printable(backup_.time));
  (void)std::fflush(stdout);
  PassingMounts mounts;
  done = mount_volumes(mounts)
             .and_then([&] { return files_.note_unfinished(backup_.tree); })
             .and_then([&] { return unfinished.empty() ? Result<void>() : remove_obstacles(*restic); })
             .and_then([&] { return for_each_volume(prepare_volume); })
             .and_then([&] { return restic->restore(backup_.id, target_, hidden_folder()); })
             .and_then([&] { return for_each_volume(finish_volume); })
             .and_then([&] { return mounts.end(socket_); })
             .and_then([&] { return files_.note_unfinished(""); });
  if (!done) return fail(done.error().code, done.error().text + "\nkinfs: the same command continues the restore");
  print_next_steps(*restic);
  return {};
}

}  // namespace

Result<Restic> open_for_restore(const BackupOptions& options, const BackupFiles& files, const std::string& repository,
                                std::optional<std::string>& typed) {
  const auto& given = options.password_file;
  auto environment = files.environment(given.empty() ? given : absolute_path(given), /*is_unattended=*/false);
  if (!environment) return pass(std::move(environment));
  (*environment)["RESTIC_REPOSITORY"] = repository;
  const auto file = environment->find("RESTIC_PASSWORD_FILE");
  const bool asks = file != environment->end() && !path_exists(file->second);
  if (asks && !typed) typed = typed_password();
  const auto password = typed.value_or("");
  if (asks && password.empty())
    return fail(Errc::kRefused, "the backup needs its password; type it, or name its file with --password-file");
  if (asks) environment->erase(file), (*environment)["RESTIC_PASSWORD"] = password;
  auto restic = Restic::find(std::move(*environment), /*is_unattended=*/false);
  auto opened =
      restic.and_then(&Restic::open).and_then([&] { return asks ? files.make_password(password) : Result<void>(); });
  if (opened) return restic;
  if (opened.error().code != Errc::kAccess) return pass(std::move(opened));
  return fail(Errc::kAccess, fmt::format("the repository {} has another password; try again, or name its file with "
                                         "--password-file",
                                         printable(shown_repository(repository))));
}

std::optional<std::string> contents_path_in(const Restic::Listed& backup) {
  const auto file = std::ranges::find_if(
      backup.paths, [](const std::string& path) { return path.ends_with(std::string("/") + kContentsFile); });
  if (file == backup.paths.end()) return std::nullopt;
  const auto root = fmt::format("/{}/", kInstantFolder);
  const auto at = file->find(root);
  return at == std::string::npos ? *file : file->substr(at + root.size() - 1);
}

int refill(const BackupOptions& options, const std::string& socket, const Status& status,
           const std::string& repository) {
  const auto done = Refill(options, socket, status, repository).run();
  return done ? kExitDone : give_up(done.error());
}

}  // namespace kinfs::daemon
