#include "daemon/cli/setup/replace_disk.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <filesystem>
#include <set>
#include <sstream>

#include "daemon/base/disk_note.h"
#include "daemon/base/old_mounts.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/setup/admission.h"
#include "daemon/cli/setup/handing_over.h"
#include "daemon/cli/setup/host_config.h"
#include "daemon/cli/setup/last_copies.h"
#include "daemon/cli/setup/launcher.h"
#include "daemon/cli/setup/old_disk.h"
#include "daemon/join/key_file.h"
#include "storage/base/whole_file.h"
#include "storage/disk/raw_files.h"
#include "storage/disk/rocks_offline.h"

namespace kinfs::daemon {
namespace {

/// Whether `path` is a store without data, as the first host's daemon leaves when it refuses to start on a new disk.
bool is_unused_store(const std::string& path) {
  const std::set<std::string> usual{"FORMAT", "LOCK", "MARK", "blocks", "db"};
  auto names = data_entries(path);
  if (names) std::erase(*names, "ballast");  // a full disk has none
  if (!names || std::set(names->begin(), names->end()) != usual) return false;
  const auto store = OfflineStore::open(path);
  if (!store || (*store)->files().has_lost_writes()) return false;
  const auto meta = (*store)->meta();
  return !meta && meta.error().code == Errc::kNotFound;
}

/// Whether the database at `path` shows no sign of a dead disk.
bool is_readable_store(const std::string& path) {
  const auto store = OfflineStore::open(path);
  return store && !(*store)->files().has_lost_writes() && (*store)->meta();
}

/// Gives the new daemon the rate limits that lie on the old disk, if that can be read (daemon/serve/line.h).
void keep_limits(const Config& old) {
  std::istringstream lines(read_small(old.data_dir + "/line"));
  std::vector<std::string> words;
  for (std::string word; lines >> word;) {
    if (!word.starts_with("pause=")) words.push_back(word);
  }
  if (words.empty()) return;
  const auto kept = Session::open(old.socket).and_then([&](Session&& open) { return open.admin("line", words); });
  if (!kept) complain("run `kinfs limit` again: " + kept.error().text);
}

/// Returns the hosts that the daemon asks for the members on its new disk. With --dial, a daemon that runs has the port
/// at which this command would wait for the other host, but it knows the members itself.
Result<std::vector<Member>> hosts_to_ask(cluster::Invitation& invitation, const Member& self, const Config& old) {
  if (invitation.dials.empty() || !daemon_listens(old))
    return ask_to_admit(invitation, {.member = self, .only_asks = true}, old.listen);
  const auto status = status_at(old.socket).value_or(Status());
  std::vector<Member> out;
  bool reaches_inviter = false;
  for (const auto& host : status.hosts) {
    const auto key = from_hex(host.public_key).value_or("");
    reaches_inviter |= key == invitation.public_key && host.is_up();
    if (!host.is_self) out.push_back({id_of_host(host), host.name, host.address, key});
  }
  if (reaches_inviter && status.cluster.is_member) return out;
  return fail(Errc::kUnavailable,
              fmt::format("kinfsd does not reach {0} as a member. Run `kinfs sync` on {0}, and then this again. If "
                          "kinfsd hangs, stop it, and use a new code",
                          printable(invitation.host)));
}

class DiskChange {
 public:
  DiskChange(const Launcher& launcher, const Config& old, const std::string& data_dir)
      : launcher_(launcher), old_(old), to_(absolute_path(data_dir.empty() ? old.data_dir : data_dir)) {}
  /// Whether an earlier run has done all but start().
  bool is_switched() const {
    return !moves() && read_small(launcher_.unfinished_mark()) == to_ && path_exists(to_ + "/FORMAT") &&
           !is_unused_store(to_);
  }
  Result<void> refill(cluster::Invitation invitation, bool force);
  Result<void> move();
  Result<void> start() const;

 private:
  bool moves() const { return to_ != absolute_path(old_.data_dir); }
  /// Lies in a copy until the daemon runs on it. Holds the path of the original until the configuration names the copy.
  std::string copy_mark() const { return to_ + "/COPYING"; }
  bool has_unfinished_copy() const { return moves() && read_small(copy_mark()) == old_.data_dir; }
  bool has_old_data() const { return path_exists(old_.data_dir + "/FORMAT") && !is_unused_store(old_.data_dir); }
  Result<void> plan();
  Result<void> release(cluster::Invitation& invitation, const Member& self, bool force);
  Result<void> clear() const;
  Result<void> copy() const;
  Result<void> commit() const;
  Result<void> mount_again() const;

  const Launcher& launcher_;
  const Config& old_;
  const std::string to_;
  std::string text_;  // of the new configuration
  bool is_counted_ = false;  // the old disk
};

/// Changes nothing.
Result<void> DiskChange::plan() {
  if (auto good = check_data_dir(to_); !good) return good;
  if (moves() && (lies_in(to_, old_.data_dir) || lies_in(old_.data_dir, to_))) {
    return fail(Errc::kRefused, fmt::format("{} overlaps the old data directory {}; name another one with --data-dir",
                                            to_, old_.data_dir));
  }
  auto names = data_entries(to_);
  if (!names) return pass(std::move(names));
  if (!names->empty() && !has_unfinished_copy() && !is_unused_store(to_)) {
    if (!moves() && daemon_status(old_)) {
      return fail(Errc::kNotEmpty,
                  fmt::format("kinfsd already runs on {}. If that is the new disk, the other hosts are filling it, and "
                              "`kinfs sync` waits for that. Otherwise name the new place with --data-dir",
                              to_));
    }
    return fail(
        Errc::kNotEmpty,
        fmt::format("{} is not empty. Mount the new disk there, or name a new or empty directory with --data-dir",
                    to_));
  }
  text_ = read_small(launcher_.file());
  if (moves()) text_ = with_node_key(text_, "data_dir", to_);
  auto config = parse_config(text_, launcher_.file(), old_.name);
  if (!config) return pass(std::move(config));
  return check_places(*config, launcher_.service(config->data_dir), launcher_.file());
}

Result<void> DiskChange::clear() const {
  if (auto made = launcher_.make_data_dir(to_); !made) return made;
  if (!has_unfinished_copy() && !is_unused_store(to_)) return {};
  auto names = data_entries(to_);
  if (!names) return pass(std::move(names));
  for (const auto& name : *names) {
    std::error_code error;
    if (const auto path = to_ + "/" + name; path != copy_mark()) std::filesystem::remove_all(path, error);
    if (error) return file_error("cannot remove the leftover files in", to_, error.value());
  }
  ::unlink(copy_mark().c_str());
  return {};
}

Result<void> DiskChange::commit() const {
  if (auto done = write_whole_file(launcher_.unfinished_mark(), to_, 0644); !done) return done;
  return write_whole_file(absolute_path(launcher_.file()), text_, 0644);
}

/// Stops the daemon, if the other hosts can fill a new disk.
Result<void> DiskChange::release(cluster::Invitation& invitation, const Member& self, bool force) {
  if (!force && !daemon_listens(old_) && has_old_data() && is_readable_store(old_.data_dir)) {
    return fail(Errc::kRefused,
                fmt::format("{} can be read, but its copies cannot be counted without kinfsd. Leave the "
                            "code out, which copies it, or add --force and keep it",
                            old_.data_dir));
  }
  const GivingUp intent(old_.socket);
  std::optional<DiskSeal> seal;
  if (daemon_listens(old_)) seal.emplace(old_);
  auto is_counted = seal ? release_old_disk(old_, force) : Result<bool>(false);
  if (!is_counted) return pass(std::move(is_counted));
  is_counted_ = *is_counted;
  auto others = hosts_to_ask(invitation, self, old_);
  if (!others) return pass(std::move(others));
  text_ = with_members(text_, *others);
  if (auto config = parse_config(text_, launcher_.file(), old_.name); !config) return pass(std::move(config));
  if (auto held = seal ? seal->check(force) : Result<void>(); !held) return held;
  return launcher_.stop(old_);
}

Result<void> DiskChange::refill(cluster::Invitation invitation, bool force) {
  if (invitation.cluster_id != old_.cluster_id) {
    return fail(Errc::kRefused,
                fmt::format("this code is for another cluster; run `kinfs invite` on another host of cluster {}",
                            old_.cluster_id));
  }
  if (!path_exists(old_.key_file)) {
    return fail(Errc::kRefused, fmt::format("the key {} is gone too, so this machine must join as a new host: run "
                                            "`kinfs reset --force`, and see REPLACE A HOST in kinfs-howto(7)",
                                            old_.key_file));
  }
  auto keys = read_key_file(old_.key_file);
  if (!keys) return pass(std::move(keys));
  if (keys->public_key == invitation.public_key)
    return fail(Errc::kRefused, "this code is from this host; run `kinfs invite` on another one");
  if (auto good = plan(); !good) return good;
  // A start writes to the disk, which --force spares a failing one.
  const bool starts = !force && !daemon_listens(old_) && has_old_data();
  if (starts) start_on_old_disk(launcher_, old_);
  if (auto done = release(invitation, member_of(*keys, old_.name, old_.address), force); !done) {
    if (const auto stopped = starts ? launcher_.stop(old_) : Result<void>(); !stopped) complain(stopped.error().text);
    return done;
  }
  if (auto done = clear(); !done) return done;
  if (old_.quorum.n == 1 && !is_counted_)
    complain("this cluster keeps one copy of each file, so the other hosts may lack files of the old disk");
  return commit();
}

Result<void> DiskChange::copy() const {
  constexpr std::int64_t kCopyMs = 30 * 86'400'000ll;
  auto names = data_entries(old_.data_dir);
  if (!names) return pass(std::move(names));
  if (auto marked = write_whole_file(copy_mark(), old_.data_dir, 0600); !marked) return marked;
  complain(fmt::format("copying {} to {}; kinfsd is stopped meanwhile", old_.data_dir, to_));
  std::vector<std::string> cp{"/bin/cp", "-aH", "-t", to_};
  std::erase(*names, "COPYING");  // of an earlier move whose start has failed
  for (const auto& name : *names) cp.push_back(old_.data_dir + "/" + name);
  const std::vector<std::vector<std::string>> steps{
      cp, {"/bin/sync", "-f", to_}, {"/usr/bin/diff", "-rq", "-x", "lost+found", "-x", "COPYING", old_.data_dir, to_}};
  for (const auto& step : steps) {
    if (run_program(step, kCopyMs).value_or(1) == 0) continue;
    return fail(Errc::kIo, fmt::format("the copy has failed, and this host still uses {}. If that disk is damaged, add "
                                       "the code that `kinfs invite` prints on another host",
                                       old_.data_dir));
  }
  return {};
}

Result<void> DiskChange::move() {
  if (!moves() && daemon_status(old_)) {
    return fail(Errc::kRefused,
                fmt::format("kinfsd already runs on {}. To move to another place, name it with --data-dir", to_));
  }
  if (!moves() || !has_old_data()) {
    return fail(
        Errc::kRefused,
        fmt::format(
            "if {} can still be read, name its new place with --data-dir. If it is lost, {}", old_.data_dir,
            old_.by_invitation
                ? "run `kinfs invite` on another host, and `kinfs replace-disk CODE` here"
                : "start kinfsd with an empty directory there; on a new disk, it names a note to remove first"));
  }
  if (auto good = plan(); !good) return good;
  if (auto done = clear(); !done) return done;
  if (auto fits = check_room_for_copy(old_.data_dir, to_); !fits) return fits;
  if (auto done = launcher_.stop(old_); !done) return done;
  // The lock keeps a daemon that somebody starts meanwhile off the old directory.
  const int lock = ::open((old_.data_dir + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC);
  auto copied = ::flock(lock, LOCK_EX | LOCK_NB) == 0 ? copy() : file_error("cannot lock", old_.data_dir, errno);
  if (copied) copied = commit();
  if (lock >= 0) ::close(lock);
  if (copied) return {};
  if (const auto started = launcher_.start(old_, true); !started) complain(started.error().text);
  return copied;
}

Result<void> DiskChange::start() const {
  if (is_counted_) note_local_files(old_, false);  // the count has named them
  if (auto done = forget_data_disk(old_); !done) return done;
  // A daemon may write to the copy now, so no later run may clear it. The empty mark still tells that it is a copy.
  const bool is_copy = path_exists(copy_mark());
  if (is_copy && !write_whole_file(copy_mark(), "", 0600)) ::unlink(copy_mark().c_str());
  if (auto done = launcher_.use_data_dir(to_); !done) return done;
  if (auto done = launcher_.start(old_, true); !done) return done;
  if (auto known = Launcher::wait_for_members(old_); !known) return pass(std::move(known));
  if (!is_copy) keep_limits(old_);
  auto has_history = is_copy ? Result<void>() : take_history_back(old_);
  if (has_history) ::unlink(launcher_.unfinished_mark().c_str());
  ::unlink(copy_mark().c_str());
  if (!is_copy && !is_counted_) name_lost_with_disk(old_);
  fmt::print("{} runs again, with its data in {}; `kinfs sync` waits until it has everything\n", old_.name, to_);
  if (moves() && path_exists(old_.data_dir + "/FORMAT")) {
    fmt::print("{} is no longer used; {}\n", old_.data_dir,
               is_copy ? "delete it when `kinfs status` says that all is well"
                       : "keep it until `kinfs sync` has succeeded. `kinfs export` gets its files out");
  }
  if (const auto kept = old_.data_dir + "/lost+found";
      moves() && !data_entries(kept).value_or(std::vector<std::string>()).empty()) {
    fmt::print("{} was not copied, and may hold what `kinfs reset` has set aside; look at it first\n", kept);
  }
  auto mounted = mount_again();
  return has_history ? mounted : has_history;
}

Result<void> DiskChange::mount_again() const {
  if (mounted_volumes(old_.socket).contains(kinfs::fs::kHomeName)) return {};
  auto started = launcher_.start_mount(kinfs::fs::kHomeName);
  if (!started || launcher_.kind() == Launcher::Kind::kUser ||
      mounted_volumes(old_.socket).contains(kinfs::fs::kHomeName))
    return started;
  fmt::print("to mount the directory: `mount DIR` if it is in /etc/fstab, else `kinfs mount home DIR`\n");
  return {};
}

}  // namespace

int replace_disk(const ReplaceDiskOptions& options, const std::string& socket) {
  const auto host = Launcher::of_host(options.config, socket);
  if (!host) return give_up(host.error());
  if (const auto alone = check_no_old_mount(host->second); !alone) return give_up(alone.error());
  DiskChange change(host->first, host->second, options.data_dir);
  Result<void> done;
  if (change.is_switched()) {
    complain(
        "continuing where the last run stopped, with its code if it had one. To begin anew, name another --data-dir");
  } else if (options.code.empty()) {
    done = change.move();
  } else if (const auto invitation = invitation_of(options.code)) {
    done = change.refill(*invitation, options.force);
  } else {
    return wrong_usage(invitation.error().text);
  }
  if (done) done = change.start();
  return done ? kExitDone : give_up(done.error());
}

}  // namespace kinfs::daemon
