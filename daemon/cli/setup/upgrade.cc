#include "daemon/cli/setup/upgrade.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>

#include "daemon/base/old_mounts.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/setup/launcher.h"
#include "daemon/cli/setup/remounts.h"

namespace kinfs::daemon {
namespace {

bool runs_installed(const std::string& pid, const char* program) {
  std::error_code error;
  return std::filesystem::equivalent("/proc/" + pid + "/exe", find_program(program).value_or(""), error);
}

/// Returns the mounts that other programs than the installed ones serve. Fails unless all of them can end now.
Result<Remounts> outdated_mounts(const Config& config) {
  auto unseen = old_mounts(config);
  auto out = mounts_to_end(config, [&unseen](const std::vector<MountProcess>& all) {
    if (runs_installed(std::to_string(all.back().process.pid), "mount.kinfs")) return false;
    for (const auto& one : all) unseen.erase(one.process.pid);
    return true;
  });
  if (!out || unseen.empty()) return out;
  return fail(Errc::kBusy, fmt::format("process {} serves a mount that cannot be seen from here, as in a container, or "
                                       "is saving its last changes; unmount it, or wait for its end",
                                       *unseen.begin()));
}

Result<void> restart_outdated_daemon(const Launcher& launcher, const Config& config) {
  if (auto alone = check_no_old_mount(config); !alone) return alone;
  const auto lock = read_small(config.data_dir + "/LOCK");  // has the number of the daemon's process
  const bool is_new = runs_installed(lock.substr(0, lock.find('\n')), "kinfsd");
  auto done = (is_new ? Result<void>() : launcher.stop(config)).and_then([&] { return launcher.start(config, true); });
  if (done) fmt::print("{}\n", is_new ? "kinfsd already runs the installed release" : "restarted kinfsd");
  return done;
}

void name_other_releases(const Config& config) {
  constexpr std::int64_t kFirstWordsMs = 3000;
  std::map<std::string, std::string> words;  // by host
  wait_until(kFirstWordsMs, [&] {
    const auto status = daemon_status(config);
    if (!status) return false;
    words.clear();
    for (const auto& one : status->format.behind) words[one.host] = one.reason;
    for (const auto& host : status->hosts) {
      if (!host.is_up()) words.try_emplace(host.name, "does not answer, so its release is not known");
    }
    return words.size() == status->format.behind.size();
  });
  for (const auto& [host, state] : words) fmt::print("{} {}\n", printable(host), state);
}

}  // namespace

int upgrade(const UpgradeOptions& options, const std::string& socket) {
  const auto host = Launcher::of_host(options.config, socket);
  if (!host) return give_up(host.error());
  const auto& [launcher, config] = *host;
  if (options.only_asks) return old_mounts(config).empty() ? kExitAttention : kExitDone;
  const auto ending = outdated_mounts(config);
  if (!ending) return give_up({ending.error().code, ending.error().text + ". Nothing was changed"});
  const auto list = launcher.file() + ".upgrade";
  const auto remounts = note_remounts(list, *ending);
  if (!remounts) return give_up(remounts.error());
  const auto unfinished = [](int code) { return complain("the upgrade is not finished; run this again"), code; };
  const int code = end_mounts(config, *ending);
  if (code != kExitDone && code != kExitUnreachable) return unfinished(code);
  if (const auto done = restart_outdated_daemon(launcher, config); !done) return unfinished(give_up(done.error()));
  bool has_all = true;
  for (const auto& [directory, how] : *remounts) has_all &= remount(launcher, config, directory, how.first, how.second);
  if (!has_all) return unfinished(kExitRefused);
  ::unlink(list.c_str());
  name_other_releases(config);
  return code;
}

}  // namespace kinfs::daemon
