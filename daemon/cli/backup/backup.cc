#include "daemon/cli/backup/backup.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/net/event_loop.h"
#include "daemon/cli/backup/backup_files.h"
#include "daemon/cli/backup/backup_log.h"
#include "daemon/cli/backup/backup_sources.h"
#include "daemon/cli/backup/contents.h"
#include "daemon/cli/backup/inventory.h"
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
/// A file that a program replaces all the time may fail once without being damaged, and each attempt may miss files
/// that are moved meanwhile.
constexpr int kBackupAttempts = 3;

/// Whether a program has removed the file after restic had listed it. restic's JSON cannot name a path that is not
/// UTF-8.
bool has_vanished(const std::string& path) {
  struct stat st {};
  return path.starts_with('/') && path.find("\uFFFD") == std::string::npos && ::lstat(path.c_str(), &st) != 0 &&
         errno == ENOENT;
}

/// Prints `paths` below `heading`, and returns the failure of a backup that lacks them.
tl::unexpected<Error> incomplete_backup(const std::string& heading, const std::vector<std::string>& paths,
                                        std::string_view way_out) {
  print_paths(heading + ", so the backup lacks them", paths);
  return fail(Errc::kNotFound,
              fmt::format("the backup is incomplete, since it lacks {}{}. {}", pasteable(paths.front()),
                          paths.size() > 1 ? fmt::format(" and {} more", paths.size() - 1) : "", way_out));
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
  Result<void> set_up_daily();
  void claim_daily(std::int64_t now_ms);
  Result<void> choose_thinning(const Restic& restic);
  Result<Restic::Saved> save(const Restic& restic);
  Result<void> finish(const Restic& restic, const std::string& snapshot, const Result<void>& checked) const;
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

/// This comes before the first backup, which may take days. If that never ends, the status says so.
Result<void> BackupRun::set_up_daily() {
  auto program = files_.set_daily({{repository_, password_file()}}).and_then([] { return find_program("kinfs"); });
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
        fmt::format("no systemd runs this host, so there is no timer. Add this line with `crontab -e`:\n  @daily {}",
                    fmt::join(command, " ")));
  } else {
    if (auto kept = host->first.keep_backup_timer(command); !kept) return kept;
    fmt::print("A timer repeats this backup each day{}. `{} backup --stop` ends that.\n",
               host->first.is_of_user() ? " while you are logged in" : "", kinfs_command(socket_));
  }
  claim_daily(cluster::EventLoop::wall_ms());
  return end_daily_records(socket_, records_, record_.repository)
      .and_then([this](int /*count*/) { return write_backup_record(socket_, record_); })
      .and_then([this] { return take_over_daily_backups(socket_, status_); });
}

/// The record may be that of an earlier host with this name.
void BackupRun::claim_daily(std::int64_t now_ms) {
  if (record_.daily_since_ms == 0 || record_.has_lost_its_host(status_)) record_.daily_since_ms = now_ms;
  record_.daily_key = own_key_in(status_);
}

/// Call it before set_up_daily(). The tag has the host's key, so a later server with its name thins only its own.
Result<void> BackupRun::choose_thinning(const Restic& restic) {
  constexpr std::size_t kTagDigits = 12;
  const auto daily = files_.daily().value_or(std::nullopt);
  const bool repeats = daily && daily->repository == repository_;
  if (!repeats && !options_.is_daily) return {};
  const auto part = files_.part_to_check();
  if (!options_.thins.value_or(!repeats || part)) return files_.set_part_to_check(std::nullopt);
  own_tag_ = kOwnTagPrefix + own_key_in(status_).substr(0, kTagDigits);
  if (options_.is_daily || options_.thins) {
    fmt::print(
        "Each backup checks a part of the repository, and thins the earlier ones: one stays for each of the last 14 "
        "days, 8 weeks and 12 months, and for each year. `{} backup --no-thin` ends both.\n",
        kinfs_command(socket_));
  }
  return (options_.thins ? restic.adopt(status_.node.name, own_tag_) : Result<void>()).and_then([&] {
    return files_.set_part_to_check(part.value_or(1));
  });
}

/// Thins before the new snapshot counts as good, so that it stays whatever the clock says. The next backup checks the
/// same part again unless this one is sound.
Result<void> BackupRun::finish(const Restic& restic, const std::string& snapshot, const Result<void>& checked) const {
  if (own_tag_.empty()) return restic.mark_good(snapshot);
  const auto thinned = checked.and_then([&] { return restic.thin(own_tag_); });
  if (auto marked = restic.mark_good(snapshot); !marked) return marked;
  auto done = thinned.and_then([&] { return restic.prune(own_tag_); }).and_then([&] {
    return files_.set_part_to_check(files_.part_to_check().value_or(1) % Restic::kParts + 1);
  });
  if (done || done.error().code == Errc::kCancelled) return done;
  const auto* words = checked ? "the files are saved, but old backups cannot be removed"
                              : "the repository fails its check, so a restore may lack files. If its disk is damaged, "
                                "begin a backup on another one";
  return fail(Errc::kUnavailable, fmt::format("{}\n{}", words, done.error().text));
}

Result<Restic::Saved> BackupRun::save(const Restic& restic) {
  BackupSources sources;
  auto opened = Session::open(socket_).and_then(
      [&](Session session) { return sources.open(session, status_, socket_, files_.mounts_folder()); });
  if (!opened) return pass(std::move(opened));
  const auto checked = own_tag_.empty() ? Result<void>() : restic.check(files_.part_to_check().value_or(1));
  for (int attempt = 1;; ++attempt) {
    auto paths = sources.folders();
    const Inventory inventory(paths);
    const auto list_rules = [&] { return BackupContents::of(sources.folders(), own_key_in(status_)); };
    const auto rules = list_rules();
    const auto contents = rules.file_text();
    paths.push_back(absolute_path(files_.mounts_folder()) + "/" + kContentsFile);
    auto saved = write_whole_file(paths.back(), contents, 0600).and_then([&] {
      return restic.save(status_.node.name, paths, own_tag_);
    });
    ::unlink(paths.back().c_str());
    if (!saved) return saved;
    saved->leave_out_new_file(contents.size());
    auto gaps = inventory.gaps_of(restic, saved->snapshot);
    if (!gaps) return pass(std::move(gaps));
    if (auto whole = sources.check_still_mounted(); !whole) return pass(std::move(whole));
    std::erase_if(saved->unread, has_vanished);
    // A file that is gone may live on as a copy, as after a move to another volume.
    const bool has_rules = rules.is_whole && rules.volumes == list_rules().volumes;
    if (saved->unread.empty() && gaps->missed.empty() && has_rules && (gaps->removed.empty() || attempt > 1)) {
      print_paths("These were removed or replaced during the backup, so it lacks them", gaps->removed);
      sources.print_left_out(status_);
      return finish(restic, saved->snapshot, checked).and_then([&saved] { return saved; });
    }
    if (attempt < kBackupAttempts) continue;
    if (saved->unread.empty() && gaps->missed.empty())
      return fail(Errc::kNotFound,
                  "the backup is incomplete, since local folders or their rules kept changing; run it again");
    if (saved->unread.empty())
      return incomplete_backup("These were moved meanwhile", gaps->missed, "Run it again when fewer files are moved");
    return incomplete_backup("These cannot be read", saved->unread,
                             "`kinfs status` names lost files, and the files of other users need a backup by root");
  }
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
    return choose_thinning(restic)
        .and_then([this] { return options_.is_daily ? set_up_daily() : Result<void>(); })
        .and_then([&] { return save(restic); });
  });
  if (saved) print_success(*saved);
  const bool is_told = tell_cluster(saved);
  if (!saved) return give_up(saved.error());
  if (is_on_same_disk_) complain("this backup does not count: " + same_disk_error().text);
  return is_told && !lacks_timer_ && !is_on_same_disk_ ? kExitDone : kExitAttention;
}

int stop_daily_backup(const std::string& socket, const Status& status, const std::string& host) {
  bool had_timer = false;
  if (host == status.node.name) {
    const BackupFiles files(socket);
    had_timer = files.daily().value_or(std::nullopt).has_value();
    const auto own = Launcher::of_host("", socket);
    auto done = own ? own->first.forget_backup_timer() : Result<void>();
    if (done) done = files.set_daily(std::nullopt);
    if (done) done = files.set_part_to_check(std::nullopt);
    if (!done) return give_up(done.error());
  }
  const auto ended = read_backup_records(socket, host).and_then([&](std::vector<BackupRecord> records) {
    return end_daily_records(socket, std::move(records), "");
  });
  if (!ended) return give_up(ended.error());
  if (*ended == 0 && !had_timer)
    return give_up({Errc::kNotFound, printable(host) + " makes no daily backup; `kinfs status` lists the backups"});
  fmt::print("kinfs expects no daily backup of {} any more. The repository and its password stay.\n", printable(host));
  if (!had_timer) fmt::print("If its timer still runs, end that too: run `kinfs backup --stop` there.\n");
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

}  // namespace

int backup(const BackupOptions& options, const std::string& socket_option) {
  const auto socket = absolute_path(socket_path_of(socket_option));
  if (options.confirms) return confirm_backup_password(socket);
  auto status = status_at(socket);
  if (!status) return give_up(status.error());
  if (options.stops) return stop_daily_backup(socket, *status, options.host.empty() ? status->node.name : options.host);
  auto chosen = options;
  if (options.repository.empty()) {
    const auto daily = BackupFiles(socket).daily();
    if (!daily) return give_up(daily.error());
    const auto kept = daily->value_or(BackupFiles::Daily());
    chosen.repository = kept.repository;
    if (options.password_file.empty()) chosen.password_file = kept.password_file;
  }
  if (chosen.repository.empty())
    return wrong_usage("name a repository, such as /mnt/disk/backup or sftp:USER@HOST:/PATH; see kinfs-backup(7)");
  auto repository = checked_repository(chosen.repository);
  if (!repository) return give_up(repository.error());
  if (options.restores) return refill(chosen, socket, *status, *repository);
  if (options.thins && !options.is_daily && !options.repository.empty())
    return wrong_usage("only the daily backup thins; add --daily, or leave the repository out");
  return BackupRun(chosen, socket, std::move(*status), std::move(*repository)).run();
}

}  // namespace kinfs::daemon
