#include "daemon/cli/setup/reset.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "daemon/base/disk_note.h"
#include "daemon/cli/common/backup_password.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/terminal.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/last_copies.h"
#include "daemon/cli/setup/launcher.h"
#include "fs/mount/mount_note.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"

namespace kinfs::daemon {
namespace {

/// Fails if other hosts may count on this one.
Result<void> check_dispensable(const Launcher& launcher, const Config& config) {
  const auto status = status_at(config.socket);
  if (!status && status.error().code == Errc::kFormat) return tl::unexpected(status.error());
  if (!status) {
    return fail(Errc::kRefused, fmt::format("kinfsd does not answer, so it is not known whether other hosts need this "
                                            "one. Start it with `{}`, or add --force",
                                            launcher.start_command()));
  }
  if (status->cluster.is_excused) {
    if (status->hints == 0) return {};
    return fail(
        Errc::kRefused,
        "this host still has changes for the other hosts; wait until `kinfs status` shows none, or add --force");
  }
  if (status->cluster.has_left || status->hosts.size() <= 1) return {};
  return fail(Errc::kRefused,
              fmt::format("{} is still a member of a cluster with other hosts. Run `kinfs leave` first, which hands "
                          "its data over to them. If they are gone, or have shut this host out, add --force",
                          config.name));
}

/// Names the last copies that a reset sets aside. Returns whether there may be any.
bool tell_last_copies(const Config& config) {
  const auto status = status_at(config.socket);
  if (status && status->cluster.has_left && !status->cluster.is_excused && status->withheld == 0) return false;
  const auto last = status.and_then([&](const Status& own) {
    return count_last_copies(config.socket, {.without = {own.node.id}, .intent = CountRequest::Intent::kGiveUp},
                             FileList::kSome);
  });
  const bool has_some = last && !(last->shared.empty() && last->local.empty());
  if (has_some) {
    complain(fmt::format("this sets aside the only copy that kinfs can find of {}:{}{}",
                         amount_words(last->shared.amount + last->local.amount), last->shared.text(),
                         last->local.text()));
  }
  if (last && last->failures().empty()) return has_some;
  complain("not all copies can be counted, so this may set aside the only copy of some files");
  return true;
}

Result<void> confirm_reset(const Config& config) {
  const auto what = fmt::format("this unmounts the shared directory on {}, stops kinfsd, and sets {} aside",
                                config.name, config.data_dir);
  if (::isatty(STDIN_FILENO) == 0) return fail(Errc::kRefused, what + "; add --yes to do that");
  if (is_confirmed(what + ". Continue?")) return {};
  return fail(Errc::kCancelled, "nothing was changed");
}

Result<void> unmount_all(const Config& config) {
  constexpr std::int64_t kSaveMs = 3'600'000;
  auto program = find_program("kinfs");
  if (!program) return pass(std::move(program));
  const auto served = mounted_through(config.socket);
  const auto table = fs::mount_table();
  auto places = user_mounts(config.socket);
  for (auto it = table.rbegin(); it != table.rend(); ++it) {
    if (it->type != fs::kMountType || !fs::mounted_at(it->directory)) continue;
    const auto note = fs::read_mount_note(*it);
    if (note ? absolute_path(note->socket) != absolute_path(config.socket)
             : std::ranges::count(served, it->directory) == 0)
      continue;
    if (run_program({*program, "umount", "--keep", it->directory}, kSaveMs).value_or(1) != 0) {
      return fail(Errc::kBusy, "the host was not reset; run this again when the directory is unmounted");
    }
    places.try_emplace(it->directory);
  }
  for (const auto& [directory, mount] : places) {
    if (!path_exists(directory + kImportSuffix)) continue;
    fmt::print(
        "An import was not finished. The rest of its files is in {}. The files that it has moved may be only in the "
        "data that is kept now: get them with `kinfs export` before you remove that.\n",
        printable(directory + kImportSuffix));
  }
  return {};
}

/// The data moves here if its directory cannot be renamed, as the top of a disk. kinfsd ignores lost+found.
std::string aside_within(const std::string& data, const std::string& suffix) {
  return data + "/lost+found/kinfs" + suffix;
}

std::string unused_suffix(const std::string& data, const std::string& key, const std::string& file) {
  for (int number = 1;; ++number) {
    auto suffix = fmt::format(".old-{}", number);
    const std::array paths{data + suffix, aside_within(data, suffix) + "/FORMAT", key + suffix, file + suffix};
    if (std::ranges::none_of(paths, path_exists)) return suffix;
  }
}

/// Leaves an empty data directory. Returns the new place of the data; empty if there is none.
Result<std::string> set_data_aside(const Launcher& launcher, const std::string& data, const std::string& suffix) {
  auto names = data_entries(data);
  if (!names) return pass(std::move(names));
  if (names->empty() || !foreign_entry(data).value_or("").empty()) return "";
  auto renamed = rename_synced(data, data + suffix);
  if (renamed) return launcher.make_data_dir(data).map([&] { return data + suffix; });
  if (!path_exists(data)) return pass(std::move(renamed));
  auto inside = aside_within(data, suffix);
  if (auto made = make_folders(inside, 0700); !made) return pass(std::move(made));
  for (const auto& name : *names) {
    auto moved = rename_synced(fmt::format("{}/{}", data, name), fmt::format("{}/{}", inside, name));
    if (!moved) return pass(std::move(moved));
  }
  return inside;
}

Result<void> take_setup_off(const Launcher& launcher, const Config& config, bool has_last_copies) {
  if (auto done = unmount_all(config); !done) return done;
  if (auto done = launcher.stop(config); !done) return done;
  if (auto opened = fs::open_mount_points(absolute_path(config.socket)); !opened) complain(opened.error().text);
  forget_user_mounts(config.socket);
  if (auto done = launcher.forget(); !done) return done;
  for (const auto& file : fs::paths_beginning(backup_stem(absolute_path(config.socket)) + kDailyEnding))
    ::unlink(file.c_str());
  // An image may be made of this machine now.
  if (instance_at(config.socket) && instances().size() == 1) ::unlink(machine_tag_file().c_str());
  const auto data = absolute_path(config.data_dir);
  const auto suffix = unused_suffix(data, config.key_file, launcher.file());
  auto kept = set_data_aside(launcher, data, suffix);
  if (!kept) return pass(std::move(kept));
  if (!kept->empty()) fmt::print("kept {}\n", printable(*kept));
  // A host that still has its data must not go by numbers.
  forget_id_maps(config.socket);
  if (auto done = keep_people(config.socket, std::nullopt); !done) return done;
  note_local_files(config, false);
  if (auto done = forget_data_disk(config); !done) return done;
  ::unlink(launcher.unfinished_mark().c_str());
  for (const auto& file : {launcher.file(), config.key_file}) ::unlink((file + kNewKeySuffix).c_str());
  for (const auto& file : {config.key_file, launcher.file()}) {
    if (!path_exists(file)) continue;
    if (auto moved = rename_synced(file, file + suffix); !moved) return moved;
    fmt::print("kept {}\n", printable(file + suffix));
  }
  fmt::print("{} {}. {}\n", config.name,
             own_instance().empty() ? "is reset, and ready for `kinfs init` or `kinfs join`"
                                    : "no longer has the share " + own_instance(),
             has_last_copies && !kept->empty() ? "Export the last copies before you delete what was kept."
                                               : "Delete what was kept when you no longer need it.");
  if (!kept->empty()) fmt::print("To get the old files: kinfs export {} FOLDER\n", pasteable(*kept));
  if (!launcher.is_of_user() && read_small("/etc/fstab").find("kinfs") != std::string::npos) {
    fmt::print("Remove the line with {} from /etc/fstab, unless you will mount at the same place again.\n",
               daemon_unit());
  }
  return {};
}

}  // namespace

int reset_host(const ResetOptions& options, const std::string& socket) {
  const auto host = Launcher::of_host(options.config, socket);
  if (!host) return give_up(host.error());
  const auto& [launcher, config] = *host;
  const auto dispensable = check_dispensable(launcher, config);
  if (!dispensable && !options.force) return give_up(dispensable.error());
  const GivingUp intent(config.socket);
  const bool has_last_copies = tell_last_copies(config);
  if (auto agreed = options.yes ? Result<void>() : confirm_reset(config); !agreed) return give_up(agreed.error());
  if (auto done = take_setup_off(launcher, config, has_last_copies); !done) return give_up(done.error());
  if (!dispensable)
    fmt::print(
        "The kept data may have changes that no other host has: export it before you delete it. Its history was not "
        "handed over.\nIf other hosts still list this one, run on one of them: kinfs remove-host {}\n",
        config.name);
  return kExitDone;
}

}  // namespace kinfs::daemon
