#include "daemon/web/shown_tree.h"

#include <fmt/format.h>

#include <cctype>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

Result<std::filesystem::path> without_detours(const std::filesystem::path& path) {
  std::error_code error;
  const auto parent = std::filesystem::weakly_canonical(path.parent_path(), error);
  if (error) return fail(Errc::kRefused, fmt::format("cannot open {}: {}", printable(path.string()), error.message()));
  if (path.has_filename() && (parent / path.filename()).lexically_normal().string() == path.string()) return path;
  return fail(Errc::kInvalid, printable(path.string()) + " is no direct path below the folder that this page shows");
}

}  // namespace

std::string percent_encoded(std::string_view bytes) {
  std::string out;
  for (const unsigned char c : bytes) {
    const bool is_plain = std::isalnum(c) != 0 || c == '/' || c == '.' || c == '-' || c == '_';
    out += is_plain ? std::string(1, static_cast<char>(c)) : fmt::format("%{:02X}", c);
  }
  return out;
}

std::string ShownTree::for_page(const std::string& whole) const {
  auto prefix = volume.empty() || whole.empty() ? "" : volume + ":";
  if (whole.size() <= top.size()) return prefix;
  return prefix + percent_encoded(whole.substr(top.size() + (prefix.empty() ? 1 : 0)));
}

std::vector<ShownTree> with_other_volumes(const ShownTree& first) {
  std::vector out{first};
  if (!has_kinfs_at(first.top)) return out;
  auto session = Session::through_mount(first.top);
  for (const auto& [volume, top] : volumes_to_search(session).value_or(std::map<std::string, std::string>())) {
    if (top != first.top) out.push_back({top, volume});
  }
  for (const auto& share : first.has_all_shares ? instances() : std::vector<Instance>()) {
    if (share.socket == socket_of(first)) continue;
    for (const auto& [volume, top] : mounted_volumes(share.socket)) {
      auto name = volume == fs::kHomeName ? share.name : share.name + "." + volume;
      while (std::ranges::count(out, name, &ShownTree::volume) != 0) name += '_';
      if (::access(top.c_str(), R_OK) == 0) out.push_back({top, name});
    }
  }
  return out;
}

std::string socket_of(const ShownTree& tree) {
  return socket_of_mount(mount_above(tree.top).value_or(fs::Mounted{.directory = tree.top}).directory, "");
}

Result<std::string> ShownTree::live(const WebRequest& request) const {
  if (request["path"].empty()) return top;
  return without_detours(top + "/" + request["path"]).map([](const auto& path) { return path.string(); });
}

Result<std::filesystem::path> ShownTree::source(const WebRequest& request) const {
  const auto version = request["version"], at = request["at"], snapshot = request["snapshot"];
  if (version.empty() && at.empty() && snapshot.empty()) return live(request);
  auto path = past(request);
  if (!path) return pass(std::move(path));
  if (!version.empty()) return without_detours(path->in("versions").string() + "/" + version);
  if (!snapshot.empty())
    return fs::check_snapshot_name(snapshot).and_then([&] { return without_detours(path->in("at/" + snapshot)); });
  const auto now_ns = wall_clock_ns();
  const auto time_ns = fs::parse_time(at, now_ns);
  if (!time_ns || *time_ns > now_ns) return fail(Errc::kInvalid, printable(at) + " is no time in the past");
  return without_detours(path->in("at/" + fs::exact_time(*time_ns)));
}

Result<Json> run_own_command(std::vector<std::string> arguments) {
  constexpr std::int64_t kWeekMs = std::int64_t{7} * 24 * 3600 * 1000;  // a large restore must not be cut short
  // In a session of its own, the command does not get the Ctrl-C that ends the page.
  arguments.insert(arguments.begin(), {"/usr/bin/setsid", fmt::format("/proc/{}/exe", ::getpid())});
  std::string output;
  auto code = run_program(arguments, kWeekMs, &output);
  if (!code) return pass(std::move(code));
  if (*code == kExitDone) return Json{{"message", output}};
  return fail(Errc::kRefused,
              output.empty() ? fmt::format("`kinfs {}` ended with status {}", arguments[2], *code) : output);
}

}  // namespace kinfs::daemon
