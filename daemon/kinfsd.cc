// kinfsd: the program. Runs in the foreground and logs to standard error. systemd, or the lab that started it,
// keeps the log.
#include <fmt/format.h>
#include <pwd.h>
#include <signal.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <optional>
#include <string>

#include "daemon/base/config.h"
#include "daemon/base/exit_code.h"
#include "daemon/base/usage.h"
#include "daemon/join/key_file.h"
#include "daemon/serve/daemon.h"
#include "daemon/serve/salvage.h"
#include "storage/base/bytes.h"
#include "storage/base/heap.h"
#include "storage/base/standard_streams.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

int complain(const Error& error, int code) {
  fmt::print(stderr, "kinfsd: {}\n", error.text);
  return code;
}

int make_key(const std::string& file) {
  auto keys = make_key_file(file);
  if (!keys) return complain(keys.error(), exit_code_of(keys.error().code));
  fmt::print("{}\n", to_hex(keys->public_key));
  return kExitDone;
}

/// Refuses to run as root on a data directory of another user, because the service could not open files that root
/// makes there. Without systemd, root is accepted.
std::optional<Error> is_of_another_user(const std::string& data_dir) {
  struct stat st {};
  if (::access("/run/systemd/system", F_OK) != 0) return std::nullopt;
  if (::geteuid() != 0 || ::stat(data_dir.c_str(), &st) != 0 || st.st_uid == 0) return std::nullopt;
  const auto* user = ::getpwuid(st.st_uid);
  const auto name = user != nullptr ? std::string(user->pw_name) : std::to_string(st.st_uid);
  return Error{Errc::kRefused,
               fmt::format("{} belongs to {}: start the service instead (systemctl start kinfsd), or run "
                           "this as that user (runuser -u {} -- kinfsd ...)",
                           data_dir, name, name)};
}

void block_signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

int serve(const Config& config) {
  block_signals();
  if (auto log = start_log(config); !log) return complain(log.error(), kExitRefused);
  for (bool again = true; again;) {
    auto daemon = Daemon::open(config);
    if (!daemon) {
      spdlog::critical("{}", daemon.error().text);
      // kNotFound here means a missing key file or directory, which is a refusal and not an absent key.
      const auto code = daemon.error().code == Errc::kNotFound ? kExitRefused : exit_code_of(daemon.error().code);
      if (spdlog::default_logger()->name() == "file") complain(daemon.error(), code);
      return code;
    }
    if (auto ran = (*daemon)->run(); !ran) {
      spdlog::critical("{}", ran.error().text);
      return kExitInternal;
    }
    again = (*daemon)->restarts();
  }
  return kExitDone;
}

int main_of(int argc, char** argv) {
  CLI::App app("kinfsd: a member of a kinfs cluster. Serves mounts and kinfs on this host through a Unix socket.",
               "kinfsd");
  std::string config_file;
  std::string key_file;
  bool check = false, salvages = false;
  app.add_option("--config", config_file,
                 fmt::format("the configuration (default: that of `kinfs init --user`, else {})", kDefaultConfigFile));
  app.add_flag("--check-config", check, "print the errors in the configuration, and exit");
  app.add_option("--make-key", key_file, "make a key pair, write it to this new file, print the public key, and exit");
  app.add_flag("--salvage", salvages,
               "copy the readable part of a damaged database to a new one, and exit; the rest is lost unless another "
               "host has it");
  app.set_version_flag("--version", "kinfsd " KINFS_VERSION);
  try {
    app.parse(argc, argv);
  } catch (const CLI::Success& e) {
    return app.exit(e);
  } catch (const CLI::ParseError& e) {
    fmt::print(stderr, "{}\nSee kinfsd --help.\n",
               usage_error(app, e, std::vector<std::string>(argv + 1, argv + argc)));
    return kExitUsage;
  }
  if (!key_file.empty()) return make_key(key_file);
  const bool named = !config_file.empty();
  const std::string file = named ? config_file : has_user_host() ? user_config_file() : system_config_file();
  auto config = load_config(file);
  const bool absent = !config && config.error().code == Errc::kNotFound && !named && own_instance().empty();
  if (absent) config = default_config();
  if (!config) return complain(config.error(), kExitUsage);
  if (check) {
    fmt::print("{}: {}; host {}, cluster {} of {}\n", file, absent ? "not there, so the defaults apply" : "good",
               config->name, config->cluster_id, config->members.empty() ? 1 : config->members.size());
    return kExitDone;
  }
  if (const auto no = is_of_another_user(config->data_dir)) return complain(*no, kExitRefused);
  if (!salvages) return serve(*config);
  const auto done = salvage(*config);
  return done ? kExitDone : complain(done.error(), exit_code_of(done.error().code));
}

}  // namespace
}  // namespace kinfs::daemon

int main(int argc, char** argv) {
  kinfs::keep_block_memory();
  try {
    kinfs::guard_standard_streams();
    return kinfs::daemon::main_of(argc, argv);
  } catch (const std::exception& e) {
    fmt::print(stderr, "kinfsd: internal error: {}\n", e.what());
    return kinfs::daemon::kExitInternal;
  }
}
