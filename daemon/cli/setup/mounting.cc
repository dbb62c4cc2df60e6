#include "daemon/cli/setup/mounting.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <cerrno>
#include <cstring>
#include <optional>
#include <sstream>
#include "daemon/base/config.h"
#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/setup/host_checks.h"
#include "daemon/cli/setup/importing.h"
#include "daemon/cli/setup/launcher.h"
#include "storage/base/bytes.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kMountTimeoutMs = 60'000;
constexpr std::int64_t kFirstListingMs = 15'000;  // a daemon that has just started may refuse reads for a moment

/// Returns VALUE of the last NAME=VALUE in comma-separated lists.
std::optional<std::string> option_of(const std::vector<std::string>& options, const std::string& name) {
  std::optional<std::string> value;
  for (const auto& list : options) {
    std::istringstream words(list);
    for (std::string word; std::getline(words, word, ',');) {
      if (word.rfind(name + "=", 0) == 0) value = word.substr(name.size() + 1);
    }
  }
  return value;
}

/// Returns the client id of a mount. It depends on the host and the directory, so that a later mount there has the
/// same.
std::string client_of(const Status::Node& node, const std::string& directory) {
  CanonicalWriter w;
  w.bytes("kinfs mount").bytes(node.id).bytes(directory);
  return to_hex(bytes_view(md5(w.out())).substr(0, 8));
}

Result<void> check_mountpoint(const std::string& directory) {
  if (has_kinfs_at(directory)) {
    return fail(Errc::kExists,
                fmt::format("kinfs is mounted at {} already; unmount it with `kinfs umount {}`", directory, directory));
  }
  struct stat st {};
  if (::stat(directory.c_str(), &st) != 0) {
    const int error = errno;
    return fail(Errc::kRefused, fmt::format("cannot mount at {}: {}{}", directory, std::strerror(error),
                                            error == ENOENT ? "; make it with mkdir" : ""));
  }
  if (!S_ISDIR(st.st_mode)) return fail(Errc::kRefused, fmt::format("{} is no directory", directory));
  return {};
}

/// Makes and closes a directory at which this host expects the mount, even if the mount then fails. Returns whether it
/// has early files that the mount is to take in.
Result<bool> prepare_mountpoint(const MountOptions& options, const std::string& socket, const std::string& directory) {
  const auto known = user_mounts(socket)[directory];
  const bool is_known = known.volume == options.volume;
  if ((options.keeps || (is_known && known.is_own)) && !fs::mounted_at(directory)) {
    if (auto made = make_folders(directory, 0755); !made) return pass(std::move(made));
  }
  if (auto good = check_mountpoint(directory); !good) return pass(std::move(good));
  if (fs::mounted_at(directory)) return false;  // looking into an automount would start it
  const bool is_closed = kinfs::fs::is_closed_mount_point(socket, directory);
  const bool has_files = has_early_files(directory);
  if (!is_known && !is_closed) return false;
  if (has_files && !is_closed && known.is_own) return true;
  (void)kinfs::fs::close_mount_point(socket, directory);  // mount.kinfs tries again, and logs a failure
  if (has_files)
    complain(fmt::format("note: the files that were put into {} meanwhile are not shared; see `kinfs status`",
                         printable(directory)));
  return false;
}

bool has_foreign_files(const std::string& socket, const std::string& directory) {
  return !fs::mounted_at(directory) && !kinfs::fs::is_closed_mount_point(socket, directory) &&
         has_early_files(directory);
}

/// Starts the daemon of this user's own host if `socket` is its socket, and no systemd is there to do it.
Result<void> start_own_daemon(const std::string& socket) {
  if (!has_user_host() || Session::open(socket)) return {};
  const auto config = load_config(user_config_file());
  if (!config || absolute_path(config->socket) != socket) return {};
  const Launcher launcher(user_config_file());
  return launcher.is_known_to_systemd() ? Result<void>() : launcher.start(*config, true);
}

Result<void> check_has_files(Session& session, const std::string& volume) {
  if (volume == kinfs::fs::kHomeName) return {};
  auto names = file_volumes(session);
  if (!names) return pass(std::move(names));
  if (std::ranges::count(*names, volume) != 0) return {};
  const auto near = nearest_name(volume, *names);
  return fail(Errc::kRefused, fmt::format("this host knows no volume {} with files{}; see `kinfs volume list`, or make "
                                          "it with `kinfs volume create NAME --files`",
                                          printable(volume), near.empty() ? "" : " (did you mean " + near + "?)"));
}

/// Writes the characters that end a field of fstab, and those that cannot be printed, as octal numbers.
std::string fstab_field(const std::string& text) {
  const bool is_printable = printable(text) == text;
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool is_plain = byte > ' ' && byte != '\\' && (byte <= '~' || is_printable);
    out += is_plain ? std::string(1, c) : fmt::format("\\{:03o}", byte);
  }
  return out;
}

Result<std::pair<Launcher, Config>> host_with_user_units(const std::string& socket) {
  auto host = Launcher::of_host("", socket);
  if (!host || host->first.kind() == Launcher::Kind::kUser) return host;
  return fail(Errc::kRefused, "systemd does not manage this login; leave --keep out, and mount after each restart");
}

int mount_at_each_login(const MountOptions& options) {
  const auto host = host_with_user_units(options.socket);
  if (!host) return give_up(host.error());
  const auto kept = host->first.keep_mounted(host->second.socket, options.volume, options.directory, options.options);
  if (!kept) return give_up(kept.error());
  fmt::print("mounted at {}, now and at each login\n", printable(options.directory));
  return kExitDone;
}

bool is_due(const std::string& socket, const std::string& volume, const std::string& directory) {
  return !fstab_decides(socket, volume, directory) &&
         (!has_kinfs_at(directory) || !mount_answers(directory, kFirstListingMs));
}

/// Leaves a plain `kinfs mount` to the unit of that directory, and returns whether it has mounted. A mount by hand
/// would end with the session of its maker, before other programs have saved.
bool mount_through_unit(const MountOptions& options) {
  const auto known = user_mounts(options.socket)[options.directory];
  if (known.unit.empty() || known.volume != options.volume || !options.options.empty()) return false;
  const auto systemctl = [&](const char* verb) {
    std::string said;
    (void)run_program({"/usr/bin/systemctl", known.is_own ? "--user" : "--system", verb, known.unit}, kMountTimeoutMs,
                      &said);
    return said;
  };
  // The unit runs this command too, and is "activating" then.
  if (const auto state = systemctl("is-active"); state != "inactive\n" && state != "failed\n") return false;
  systemctl("start");
  return has_kinfs_at(options.directory);
}

void remember_mount(const MountOptions& mount, bool is_lasting) {
  const auto given = fmt::format("{}", fmt::join(mount.options, ","));
  const auto noted = remember_user_mount(mount.socket, mount.volume, mount.directory, given, is_lasting);
  if (!noted) complain(noted.error().text);
}

/// Runs the `command` that mounts, and returns its exit code even if early files stay outside: systemd would end the
/// mount after a failure. For the same reason, no later start tries these files again.
Result<int> mount_over_early_files(const std::vector<std::string>& command, const MountOptions& options) {
  const auto& directory = options.directory;
  auto aside = set_early_files_aside(directory);
  if (!aside) return pass(std::move(aside));
  auto code = make_folders(directory, 0700).and_then([&] { return run_program(command, kMountTimeoutMs); });
  if (code && *code == kExitDone) {
    complain(fmt::format("taking in the files that were put into {} while it was not mounted", printable(directory)));
    wait_until(kFirstListingMs, [&] { return mount_answers(directory, kFirstListingMs); });
    if (options.importer(*aside, directory) != kExitDone)
      complain(fmt::format("no later mount takes these files in; move them out of {} yourself", printable(*aside)));
  } else if (::rename(aside->c_str(), directory.c_str()) != 0) {
    complain(fmt::format("the files of {} are now in {}", printable(directory), printable(*aside)));
  }
  return code;
}

}  // namespace

void print_fstab_line(const MountOptions& mount, const std::string& host) {
  auto options = host == own_host_name() ? std::string() : fmt::format("host={},", host);
  if (mount.socket != default_config().socket) options += fmt::format("socket={},", mount.socket);
  for (const auto& option : mount.options) options += option + ",";
  // Without autofs, as in most containers, systemd would never mount a line that asks for an automount.
  const bool has_automount = !path_exists("/run/systemd/system") || path_exists("/dev/autofs");
  const bool has_unit = !user_mounts(mount.socket)[mount.directory].unit.empty();
  // No _netdev: systemd would wait for a network, and a laptop needs its files without one.
  fmt::print(
      "mounted at {}{}, add this line to /etc/fstab:\n"
      "  {} {} kinfs {}nofail,{}x-systemd.after={} 0 0\n",
      mount.directory, has_unit ? ", now and at each boot; only if you prefer fstab" : "; to mount it at each boot",
      mount.volume, fstab_field(mount.directory), fstab_field(options), has_automount ? "x-systemd.automount," : "",
      daemon_unit());
}

int mount(const MountOptions& options) {
  if (options.volume == "kv")
    return give_up({Errc::kRefused, "volume kv is of kind kv and holds no files; mount volume home"});
  const auto directory = absolute_path(options.directory);
  const auto socket = absolute_path(socket_path_of(option_of(options.options, "socket").value_or(options.socket)));
  // A unit has a path without links, and the owner of a folder above must not lead root elsewhere.
  if (options.only_asks && directory != options.directory) {
    return give_up({Errc::kRefused, fmt::format("{} now leads to {}; to mount there, run `kinfs mount --keep` again",
                                                printable(options.directory), printable(directory))});
  }
  if (options.only_asks) return is_due(socket, options.volume, directory) ? kExitDone : kExitAttention;
  const auto has_files = prepare_mountpoint(options, socket, directory);
  if (!has_files) return give_up(has_files.error());
  if (auto started = start_own_daemon(socket); !started) return give_up(started.error());
  auto session = Session::open(socket);
  if (!session && options.volume != kinfs::fs::kHomeName) {
    const auto* hint = nearest_name(options.volume, {kinfs::fs::kHomeName}).empty() ? "" : " (did you mean home?)";
    return give_up({Errc::kRefused, fmt::format("cannot look for volume {}{}: {}", printable(options.volume), hint,
                                                session.error().text)});
  }
  if (!session) return give_up(session.error());
  if (auto known = check_has_files(*session, options.volume); !known) return give_up(known.error());
  const MountOptions whole{socket, options.volume, directory, options.options, false, options.importer};
  if (!*has_files && has_foreign_files(socket, directory)) {
    return give_up(
        {Errc::kRefused, printable(directory) +
                             " is not empty: mounting would hide its files; use an empty directory, or add --import"});
  }
  if (const auto kept = options.keeps ? keep_id_maps(socket, options.volume, options.options) : Result<void>(); !kept)
    complain(kept.error().text);
  if (options.keeps && has_user_host()) return mount_at_each_login(whole);
  if (!options.keeps && !options.is_setup && mount_through_unit(whole)) return kExitDone;
  auto status = session->status();
  if (!status) return give_up(status.error());
  const auto& node = status->node;
  if (options.keeps) {
    if (const auto host = Launcher::of_host("", socket)) {
      const int code = mount_for_good(host->first, whole);
      if (code == kExitDone) print_fstab_line(whole, node.name);
      return code;
    }
  }
  auto helper = find_program("mount.kinfs");
  if (!helper) return give_up(helper.error());
  std::string all;
  const auto add = [&](const std::string& name, const std::string& value) {
    if (!option_of(options.options, name)) all += (all.empty() ? "" : ",") + name + "=" + value;
  };
  add("socket", socket);
  add("host", node.name);
  add("client", client_of(node, directory));
  for (const auto& list : options.options) all += "," + list;
  const std::vector<std::string> command{*helper, options.volume, directory, "-o", all};
  const auto code = *has_files && options.importer != nullptr ? mount_over_early_files(command, whole)
                                                              : run_program(command, kMountTimeoutMs);
  if (!code) return give_up(code.error());
  if (*code != kExitDone) return *code;
  if (options.keeps) print_fstab_line(whole, node.name);
  if (!path_exists(user_unit_path(daemon_unit()))) remember_mount(whole, options.keeps || options.is_setup);
  return kExitDone;
}

int mount_for_good(const Launcher& launcher, MountOptions options) {
  options.is_setup = true;
  if (launcher.kind() != Launcher::Kind::kSystem || fstab_decides(options.socket, options.volume, options.directory))
    return mount(options);
  const auto kept = launcher.keep_mounted(options.socket, options.volume, options.directory, options.options);
  if (!kept) complain("no boot will mount this directory: " + kept.error().text);
  if (!has_kinfs_at(options.directory)) return mount(options);  // after a failure, that also shows the reason
  remember_mount(options, /*is_lasting=*/true);
  return kExitDone;
}

int mount_and_import(MountOptions options, Importer& importer) {
  // The import may rename the working directory.
  const auto& directory = options.directory = absolute_path(options.directory);
  options.socket = absolute_path(socket_path_of(option_of(options.options, "socket").value_or(options.socket)));
  const auto originals = directory + kImportSuffix;
  auto session = start_own_daemon(options.socket).and_then([&] { return Session::open(options.socket); });
  const auto status = session.and_then([](Session& open) { return open.status(); });
  if (!status) return give_up(status.error());
  const bool is_mounted =
      std::ranges::count(mounted_through(options.socket), directory) != 0 && volume_at(directory) == options.volume;
  const bool is_begun = path_exists(originals) && (is_mounted || !has_early_files(directory));
  const auto& data_dir = status->disk.path;
  if (options.keeps && !is_mounted && has_user_host()) {
    if (const auto host = host_with_user_units(options.socket); !host) return give_up(host.error());
  }
  auto ready = check_has_files(*session, options.volume);
  // The top of the volume may get the owner and the mode of this folder.
  if (ready && !is_begun && !importer.is_dry_run()) ready = kinfs::fs::open_mount_points(options.socket, directory);
  if (ready && !is_begun) ready = check_import(directory, originals, data_dir);
  if (ready && (lies_in(data_dir, directory) || lies_in(options.socket, directory)))
    ready = fail(Errc::kRefused, printable(directory) + " has the data of kinfs itself; import a folder beside that");
  if (ready)
    ready = importer.confirm(directory, data_dir, is_begun ? Importer::Start::kResumed : Importer::Start::kMember);
  if (!ready) return give_up(ready.error());
  Importer::Target target{options.socket, options.volume, options.options, is_mounted};
  int code = begin_import(importer, directory, target);
  options.options = target.options;
  if (importer.is_dry_run()) return code;
  options.is_setup = true;
  if (code == kExitDone) code = run_import(importer, directory, target);
  if (code != kExitDone) complain("the import is not finished; correct that, then run the same command again");
  if (code != kExitDone || is_mounted) return code;
  const auto made = make_folders(directory, 0755);
  code = made ? mount(options) : give_up(made.error());
  if (code == kExitDone) wait_until(kFirstListingMs, [&] { return mount_answers(directory, kFirstListingMs); });
  return code;
}

}  // namespace kinfs::daemon
