#include "daemon/cli/backup/backup.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "cluster/net/event_loop.h"
#include "daemon/cli/backup/backup_files.h"
#include "daemon/cli/backup/backup_log.h"
#include "daemon/cli/backup/backup_sources.h"
#include "daemon/cli/backup/refill.h"
#include "daemon/cli/backup/same_disk.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/meter.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/setup/launcher.h"
#include "storage/base/instance.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostFailureBytes = 500;

/// Returns the failure of a backup that lacks `paths`, which must not be empty.
Error incomplete_backup(const std::vector<std::string>& paths) {
  return {Errc::kNotFound,
          fmt::format("the backup is incomplete, since it lacks {}{}. `kinfs status` names lost files, "
                      "and the files of other users need a backup by root",
                      pasteable(paths.front()), paths.size() > 1 ? fmt::format(" and {} more", paths.size() - 1) : "")};
}

/// One run of the command for one repository.
class BackupRun {
 public:
  BackupRun(const BackupOptions& options, std::string socket, Status status, std::string repository)
      : options_(options),
        socket_(std::move(socket)),
        status_(std::move(status)),
        repository_(std::move(repository)),
        record_{status_.node.name, shown_repository(repository_)} {}
  int run();

 private:
  std::string password_file() const;
  Result<Restic> open_repository();
  Result<void> create_repository(const Restic& restic, const Error& absent);
  Result<void> set_up_timer();
  Result<void> set_up_daily(const Restic& restic);
  void claim_daily(std::int64_t now_ms);
  Result<void> choose_thinning(const Restic& restic, bool is_new);
  Result<Restic::Saved> save(const Restic& restic);
  Result<void> finish(const Restic& restic, const std::string& snapshot) const;
  Error explained(const Restic& restic, Error error) const;
  void print_success(const Restic::Saved& saved) const;
  Error same_disk_error() const;
  /// Returns whether the cluster has the outcome now, or needs none.
  bool tell_cluster(Result<Restic::Saved> saved);

  const BackupOptions& options_;
  const std::string socket_;
  const Status status_;
  const std::string repository_;
  const BackupFiles files_{socket_};
  const bool is_on_same_disk_ = repository_.starts_with('/') && share_a_disk(repository_, status_.disk.path);
  std::optional<BackupFiles::Daily> daily_ = files_.daily_to(repository_);
  std::vector<BackupRecord> records_;
  BackupRecord record_;
  std::string own_tag_;  // of the snapshots that this host may thin; empty: it thins none
  bool has_made_ = false, lacks_timer_ = false, uses_own_password_ = false;
};

/// A timer lacks the variables of this shell, so the file must be noted for it.
std::string BackupRun::password_file() const {
  const char* named = options_.is_daily ? std::getenv("RESTIC_PASSWORD_FILE") : nullptr;
  const std::string file = options_.password_file.empty() && named != nullptr ? named : options_.password_file;
  return file.empty() ? file : absolute_path(file);
}

/// A disk that is not mounted looks like a repository that was never made.
Result<void> BackupRun::create_repository(const Restic& restic, const Error& absent) {
  if (options_.is_scheduled || (files_.knows_repository(repository_) && !options_.is_new)) {
    return fail(Errc::kUnavailable,
                fmt::format("the repository {0} is out of reach; connect its disk or its server. If it is gone for "
                            "good, run `{2} backup --new {0}`. {1}",
                            pasteable(record_.repository), absent.text, kinfs_command(socket_)));
  }
  auto made = restic.create();
  if (!made) return made;
  has_made_ = true;
  fmt::print("Made the repository {}.\n", printable(record_.repository));
  (void)std::fflush(stdout);
  if (record_.good_ms == 0) return {};
  // That backup has gone with the earlier repository.
  record_ = {.host = record_.host,
             .repository = record_.repository,
             .daily_since_ms = record_.daily_since_ms,
             .daily_key = record_.daily_key};
  return write_backup_record(socket_, record_);
}

Result<Restic> BackupRun::open_repository() {
  const bool is_unattended = options_.is_daily || options_.is_scheduled;
  auto environment = files_.environment(password_file(), is_unattended);
  if (!environment) return pass(std::move(environment));
  (*environment)["RESTIC_REPOSITORY"] = repository_;
  const auto file = environment->contains("RESTIC_PASSWORD_FILE") ? environment->at("RESTIC_PASSWORD_FILE") : "";
  uses_own_password_ = file == files_.password_file();
  const bool lacks_password = uses_own_password_ && !path_exists(file);
  auto restic = Restic::find(std::move(*environment), is_unattended);
  if (!restic) return restic;
  if (auto made = lacks_password ? files_.make_password(variable_or("RESTIC_PASSWORD")) : Result<void>(); !made)
    return pass(std::move(made));
  auto opened = restic->open();
  if (!opened && opened.error().code == Errc::kNotFound) opened = create_repository(*restic, opened.error());
  // This host has made neither the password nor the repository, so the user has brought both.
  if (opened && uses_own_password_ && !has_made_ && files_.is_unused()) opened = files_.note_password_kept();
  // A folder on the data's disk may be a mount point that lacks its disk. That disk is to get a repository later.
  if (opened && !is_on_same_disk_) opened = files_.note_repository(repository_);
  if (opened && uses_own_password_ && is_password_unconfirmed(files_.stem())) {
    fmt::print("Nobody can read the backup without the password that kinfs has made for it.\nSo {}.\n",
               printable(confirm_password_words(files_.stem(), socket_)));
    (void)std::fflush(stdout);
  }
  if (opened) return restic;
  auto error = opened.error();
  // An interrupt may have come after the repository had got this password.
  if (lacks_password && error.code != Errc::kCancelled && !has_made_) ::unlink(file.c_str());
  if (error.code == Errc::kAccess && file.empty()) {
    error.text = fmt::format(
        "the repository {} has another password than the variable of restic gives; if {} sets it, put the value in "
        "single quotes",
        printable(record_.repository), printable(files_.variables_file()));
  } else if (error.code == Errc::kAccess) {
    error.text = fmt::format(
        "the repository {} has another password; put that into {}, or name its file with "
        "--password-file",
        printable(record_.repository), printable(file));
  } else if (options_.is_daily) {
    error.text += fmt::format(
        "\nA daily backup gets no variables of this shell, no ssh-agent and no terminal. Give ssh "
        "a key without a passphrase, and put the keys for S3 into {}",
        files_.variables_file());
  }
  return tl::unexpected(std::move(error));
}

Result<void> BackupRun::set_up_timer() {
  auto program = find_program("kinfs");
  if (!program) return pass(std::move(program));
  std::vector<std::string> command;
  // These say where a user's files and socket are, and the timer may have other values.
  for (const char* name : {"XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"}) {
    if (const char* value = std::getenv(name)) command.push_back(fmt::format("{}={}", name, value));
  }
  if (!command.empty()) command.insert(command.begin(), "/usr/bin/env");
  command.insert(command.end(), {*program, "--socket", socket_, "backup", kScheduledOption});
  if (!own_instance().empty()) command.insert(command.end(), {"--share", own_instance()});
  const auto host = Launcher::of_host("", socket_);
  lacks_timer_ = !host || host->first.kind() == Launcher::Kind::kBackground;
  if (lacks_timer_) {
    for (auto& word : command) word = pasteable(word);
    complain(
        fmt::format("no systemd runs this host, so there is no timer. Add this line with `crontab -e`, unless it is "
                    "there:\n  @daily {}",
                    fmt::join(command, " ")));
  } else {
    if (auto kept = host->first.keep_backup_timer(command); !kept) return kept;
    fmt::print("A timer repeats this backup each day{}. `{} backup --stop` ends that.\n",
               host->first.is_of_user() ? " while you are logged in" : "", kinfs_command(socket_));
  }
  return {};
}

/// This comes before the first backup, which may take days. If that never ends, the status says so.
Result<void> BackupRun::set_up_daily(const Restic& restic) {
  const bool is_new = !daily_;
  auto added = files_.add_daily(repository_, password_file());
  if (!added) return pass(std::move(added));
  daily_ = std::move(*added);
  if (auto done = choose_thinning(restic, is_new).and_then([this] { return set_up_timer(); }); !done) return done;
  for (const auto& other : files_.dailies().value_or(std::vector<BackupFiles::Daily>())) {
    if (!is_new || other.suffix == daily_->suffix) continue;
    fmt::print("The daily backup to {0} goes on too. To end it, run: {1} backup --stop {0}\n",
               pasteable(shown_repository(other.repository)), kinfs_command(socket_));
  }
  // The settings of this host may have been lost, and its records have stayed.
  auto unset = records_;
  std::erase_if(unset,
                [&](const auto& one) { return one.has_lost_its_host(status_) || files_.daily_to(one.repository); });
  claim_daily(cluster::EventLoop::wall_ms());
  return end_daily_records(socket_, std::move(unset))
      .and_then([this](int /*count*/) { return take_over_daily_backups(socket_, status_, record_.repository); })
      .and_then([this] { return write_backup_record(socket_, record_); });
}

/// The record may be that of an earlier host with this name.
void BackupRun::claim_daily(std::int64_t now_ms) {
  if (record_.daily_since_ms == 0 || record_.has_lost_its_host(status_)) record_.daily_since_ms = now_ms;
  record_.daily_key = own_key_in(status_);
}

/// A daily backup that `is_new` thins by default. The tag has the host's key, so a later server with its name thins
/// only its own.
Result<void> BackupRun::choose_thinning(const Restic& restic, bool is_new) {
  constexpr std::size_t kTagDigits = 12;
  if (!daily_) return {};
  const auto part = files_.part_to_check(*daily_);
  if (!options_.thins.value_or(is_new || part)) return files_.set_part_to_check(*daily_, std::nullopt);
  own_tag_ = kOwnTagPrefix + own_key_in(status_).substr(0, kTagDigits);
  if (options_.is_daily || options_.thins) {
    fmt::print(
        "Each backup checks a part of the repository, and thins the earlier ones: one stays for each of the last 14 "
        "days, 8 weeks and 12 months, and for each year. `{} backup --no-thin` ends both.\n",
        kinfs_command(socket_));
  }
  return (options_.thins ? restic.adopt(status_.node.name, own_tag_) : Result<void>()).and_then([&] {
    return files_.set_part_to_check(*daily_, part.value_or(1));
  });
}

/// Thins before the new snapshot counts as good, so that it stays whatever the clock says. The next backup checks the
/// same part again unless this one is sound.
Result<void> BackupRun::finish(const Restic& restic, const std::string& snapshot) const {
  if (own_tag_.empty() || !daily_) return restic.mark_good(snapshot);
  const int part = files_.part_to_check(*daily_).value_or(1);
  const auto checked = restic.check(part);
  const auto thinned = checked.and_then([&] { return restic.thin(own_tag_); });
  if (auto marked = restic.mark_good(snapshot); !marked) return marked;
  auto done = thinned.and_then([&] {
    auto pruned = restic.prune(own_tag_, /*is_full=*/false);
    return pruned || pruned.error().code != Errc::kNoSpace ? pruned : restic.prune(own_tag_, /*is_full=*/true);
  });
  if (done) return files_.set_part_to_check(*daily_, part % Restic::kParts + 1);
  const auto code = done.error().code;
  if (code == Errc::kCancelled || (code == Errc::kNoSpace && !thinned)) return done;
  if (code == Errc::kBusy) {
    complain("note: another program was using the repository, so the next backup checks and thins it");
    return {};
  }
  const auto* words = checked ? "the files are saved, but old backups cannot be removed"
                              : "the repository fails its check, so a restore may lack files. If its disk is damaged, "
                                "begin a backup on another one";
  return fail(Errc::kUnavailable, fmt::format("{}\n{}", words, done.error().text));
}

/// Puts a lock or a full disk into words, and frees what the failed run has written to that disk. After any other
/// failure this data stays, so that the next run need not send it again. No good backup ever gives way: the new files
/// may be the work of a program that has scrambled all the old ones.
Error BackupRun::explained(const Restic& restic, Error error) const {
  if (error.code == Errc::kBusy) {
    return {Errc::kUnavailable,
            "another program is using the repository, so the backup cannot be finished; run it again when that "
            "program has ended\n" +
                error.text};
  }
  if (error.code != Errc::kNoSpace) return error;
  const auto freed = restic.prune(own_tag_, /*is_full=*/true);
  return {Errc::kUnavailable,
          fmt::format("the disk of the backup is full. {}. Remove large files from the shared folders, or back up to "
                      "a larger disk; see A full disk in kinfs-backup(7)\n{}",
                      freed ? "The earlier backups stay, and the data of this attempt is deleted"
                            : "The data of this attempt cannot be deleted",
                      freed ? error.text : freed.error().text)};
}

/// Hidden files that cannot be read stay in Saved::unread. The backup counts without them: a damaged snapshot must not
/// leave a restore with nothing but old backups.
Result<Restic::Saved> BackupRun::save(const Restic& restic) {
  BackupSources sources(socket_, files_.mounts_folder());
  // A full disk of this machine must not pass for that of the backup.
  if (auto opened = sources.open(status_); !opened)
    return fail(opened.error().code == Errc::kNoSpace ? Errc::kUnavailable : opened.error().code, opened.error().text);
  auto saved = restic.save(status_.node.name, sources.root(), sources.paths(), own_tag_);
  if (!saved) return saved;
  saved->leave_out_new_file(sources.contents_bytes());
  if (auto whole = sources.end(); !whole) return pass(std::move(whole));
  auto& unread = saved->unread;
  const auto hidden = std::ranges::stable_partition(unread, [&](const auto& path) { return !sources.is_hidden(path); });
  print_paths("These cannot be read, so the backup lacks them", unread);
  if (hidden.size() < unread.size()) return tl::unexpected(incomplete_backup(unread));
  sources.print_notes();
  return saved;
}

bool BackupRun::tell_cluster(Result<Restic::Saved> saved) {
  const bool is_worthless = saved && is_on_same_disk_;
  if (is_worthless) saved = tl::unexpected(same_disk_error());
  // A backup takes hours, and `--stop` may have come meanwhile.
  for (const auto& one : read_backup_records(socket_, record_.host).value_or(std::vector<BackupRecord>())) {
    if (one.repository == record_.repository) record_ = one;
  }
  if (!saved && record_.good_ms == 0 && record_.daily_since_ms == 0) return true;  // perhaps a mistyped name
  if (is_worthless) record_.good_ms = 0;  // the earlier backups lie on that disk too
  if (saved) {
    record_.good_ms = cluster::EventLoop::wall_ms();
    record_.files = saved->files;
    record_.bytes = saved->bytes;
    // The timer runs again, so the status must watch it again.
    if (options_.is_scheduled) claim_daily(record_.good_ms);
  }
  if (saved && !saved->unread.empty()) saved = tl::unexpected(incomplete_backup(saved->unread));
  record_.failed_ms = saved ? 0 : cluster::EventLoop::wall_ms();
  record_.failure =
      saved ? "" : saved.error().text.substr(0, std::min(saved.error().text.find('\n'), kMostFailureBytes));
  const auto written = write_backup_record(socket_, record_);
  if (!written) complain("`kinfs status` will not show this backup: " + written.error().text);
  return written.has_value();
}

void BackupRun::print_success(const Restic::Saved& saved) const {
  fmt::print("The backup has {} file{} ({}), of which {} had to be read; {} of new data went to {}.\n", saved.files,
             saved.files == 1 ? "" : "s", bytes_words(saved.bytes), saved.read_files, bytes_words(saved.added_bytes),
             printable(record_.repository));
}

Error BackupRun::same_disk_error() const {
  return {Errc::kRefused, fmt::format("{} lies on the same disk as this host's data, and would be lost with it. Mount "
                                      "another disk there, or name another place, such as sftp:USER@HOST:/PATH",
                                      printable(repository_))};
}

int BackupRun::run() {
  if (options_.is_daily && is_on_same_disk_) return give_up(same_disk_error());
  const auto lock = files_.lock();
  if (!lock) return give_up(lock.error());
  if (path_exists(files_.unfinished_file())) {
    return give_up(
        {Errc::kRefused, fmt::format("a restore is not finished, so a backup would lack files; run `{} backup "
                                     "--restore` again, or give it up: rm {}",
                                     kinfs_command(socket_), pasteable(files_.unfinished_file()))});
  }
  auto records = read_backup_records(socket_, record_.host);
  if (!records) return give_up(records.error());
  records_ = std::move(*records);
  if (const auto own = std::ranges::find(records_, record_.repository, &BackupRecord::repository);
      own != records_.end())
    record_ = *own;
  catch_interrupts();
  const auto saved = open_repository().and_then([this](const Restic& restic) {
    return (options_.is_daily ? set_up_daily(restic) : choose_thinning(restic, /*is_new=*/false))
        .and_then([&] { return save(restic); })
        .and_then(
            [&](const Restic::Saved& done) { return finish(restic, done.snapshot).map([&done] { return done; }); })
        .map_error([&](Error error) { return explained(restic, std::move(error)); });
  });
  if (saved) print_success(*saved);
  const bool is_told = tell_cluster(saved);
  if (!saved) return give_up(saved.error());
  if (!saved->unread.empty()) return give_up(incomplete_backup(saved->unread));
  if (is_on_same_disk_) complain("this backup does not count: " + same_disk_error().text);
  return is_told && !lacks_timer_ && !is_on_same_disk_ ? kExitDone : kExitAttention;
}

/// Removes this host's place `only`, or all of its places, and with the last one the timer. Returns whether it had any.
Result<bool> remove_daily_places(const std::string& socket, const std::string& only) {
  const BackupFiles files(socket);
  auto all = files.dailies();
  if (!all) return pass(std::move(all));
  const auto others = std::erase_if(
      *all, [&only](const auto& one) { return !only.empty() && shown_repository(one.repository) != only; });
  const auto own = Launcher::of_host("", socket);
  auto done = own && others == 0 ? own->first.forget_backup_timer() : Result<void>();
  for (const auto& one : *all) done = done.and_then([&] { return files.remove_daily(one); });
  return done.map([&all] { return !all->empty(); });
}

int stop_daily_backup(const BackupOptions& options, const std::string& socket, const Status& status) {
  const auto host = options.host.empty() ? status.node.name : options.host;
  const auto only = options.repository.empty()
                        ? std::string()
                        : shown_repository(checked_repository(options.repository).value_or(options.repository));
  const auto had_timer = host == status.node.name ? remove_daily_places(socket, only) : Result<bool>(false);
  if (!had_timer) return give_up(had_timer.error());
  const auto ended = read_backup_records(socket, host).and_then([&](std::vector<BackupRecord> records) {
    std::erase_if(records, [&only](const BackupRecord& one) { return !only.empty() && one.repository != only; });
    return end_daily_records(socket, std::move(records));
  });
  if (!ended) return give_up(ended.error());
  const auto place = only.empty() ? only : " to " + printable(only);
  if (*ended == 0 && !*had_timer) {
    return give_up({Errc::kNotFound, fmt::format("{} makes no daily backup{}; `kinfs status` lists the backups",
                                                 printable(host), place)});
  }
  fmt::print("kinfs expects no daily backup of {}{} any more. The repository and its password stay.\n", printable(host),
             place);
  if (!*had_timer) fmt::print("If its timer still runs, end that too: run `kinfs backup --stop` there.\n");
  return kExitDone;
}

int confirm_backup_password(const std::string& socket) {
  const BackupFiles files(socket);
  if (!path_exists(files.password_file())) {
    return give_up({Errc::kNotFound, fmt::format("there is no {}; run this on the host that makes the backup, and as "
                                                 "the user who makes it",
                                                 printable(files.password_file()))});
  }
  if (auto kept = files.confirm_password(typed_password()); !kept) return give_up(kept.error());
  fmt::print("Your copy of the password is right. Keep it where it outlasts this host.\n");
  return kExitDone;
}

int run_for_repository(const BackupOptions& options, const std::string& socket) {
  auto status = status_at(socket);
  if (!status) return give_up(status.error());
  auto repository = checked_repository(options.repository);
  if (!repository) return give_up(repository.error());
  if (options.restores) return refill(options, socket, *status, *repository);
  return BackupRun(options, socket, std::move(*status), std::move(*repository)).run();
}

/// One place that fails does not keep the backup from the others.
int run_for_daily_places(const BackupOptions& options, const std::string& socket) {
  const auto all = BackupFiles(socket).dailies();
  if (!all) return give_up(all.error());
  if (all->empty())
    return wrong_usage("name a repository, such as /mnt/disk/backup or sftp:USER@HOST:/PATH; see kinfs-backup(7)");
  if (all->size() > 1 && (options.restores || options.is_new))
    return wrong_usage("the daily backup goes to several repositories, which `kinfs status` lists; name one of them");
  int code = kExitDone;
  for (const auto& daily : *all) {
    auto chosen = options;
    chosen.repository = daily.repository;
    if (options.password_file.empty()) chosen.password_file = daily.password_file;
    (void)std::fflush(stdout);
    if (all->size() > 1) complain(fmt::format("the backup to {}:", printable(shown_repository(daily.repository))));
    code = std::max(code, run_for_repository(chosen, socket));
    if (interrupted()) return std::max<int>(code, kExitRefused);
  }
  return code;
}

}  // namespace

int backup(const BackupOptions& options, const std::string& socket_option) {
  const auto socket = absolute_path(socket_path_of(socket_option));
  if (options.confirms) return confirm_backup_password(socket);
  if (options.stops) {
    const auto status = status_at(socket);
    return status ? stop_daily_backup(options, socket, *status) : give_up(status.error());
  }
  if (options.repository.empty()) return run_for_daily_places(options, socket);
  if (options.thins && !options.is_daily)
    return wrong_usage("only the daily backup thins; add --daily, or leave the repository out");
  return run_for_repository(options, socket);
}

}  // namespace kinfs::daemon
