#include "daemon/cli/common/past_path.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <cstring>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

Result<PastPath> past_path(const std::string& path) {
  std::error_code error;
  auto whole = std::filesystem::absolute(path, error);
  const auto name = whole.filename();
  const bool names_folder = name.empty() || name == "." || name == "..";
  if (!error) whole = std::filesystem::weakly_canonical(names_folder ? whole : whole.parent_path(), error);
  if (error)
    return fail(Errc::kRefused,
                fmt::format("cannot find {}: {}; give its whole path", printable(path), error.message()));
  if (!names_folder) whole /= name;
  if (!whole.has_filename()) whole = whole.parent_path();
  const auto mount = mount_above(whole);
  if (!mount) return fail(Errc::kRefused, printable(path) + " is not in a mount of kinfs");
  PastPath out{mount->directory, {}};
  if (::access(out.in("at").c_str(), F_OK) != 0) {
    const int reason = errno;
    const auto shown = printable(mount->directory);
    if (reason == ENOENT) {
      return fail(Errc::kUnsupported, shown +
                                          " shows no history; mount the whole volume again, and rename any file "
                                          "called .kinfs in its top folder");
    }
    const auto words = fmt::format("the history of {} cannot be read: {}", shown, std::strerror(reason));
    return tl::unexpected(with_stopped_daemon({Errc::kUnavailable, words}, socket_of_mount(mount->directory, "")));
  }
  if (whole != out.mount) out.below = whole.lexically_relative(out.mount);
  if (!out.below.empty() && *out.below.begin() == fs::kPastFolder)
    return fail(Errc::kRefused, printable(path) + " lies in the history itself; give the path that the file had");
  return out;
}

Result<PastAnswer> ask_past(const std::string& folder, const settle::HistoryCall& call) {
  settle::Request request;
  *request.mutable_history() = call;
  auto answer = call_mount_at(folder, request);
  if (!answer) return pass(std::move(answer));
  const auto& told = answer->history();
  return fs::unpack<fs::HistoryState>(told.state()).map([&](const auto& state) { return PastAnswer{state, told}; });
}

Result<PastAnswer> begin_reading(const PastPath& path) {
  settle::HistoryCall call;
  call.set_calls_hosts(true);
  auto answer = ask_past(path.mount / fs::kPastFolder, call);
  if (answer && !answer->told.unheard().empty()) {
    complain(printable(fmt::format("no answer from {}, so versions that are kept only there are left out",
                                   fmt::join(answer->told.unheard(), ", "))));
  }
  return answer;
}

int end_reading(const PastPath& path, const PastAnswer& first, int exit_code) {
  settle::HistoryCall call;
  call.set_mark(first.told.mark());
  const auto last = ask_past(path.mount / fs::kPastFolder, call);
  if (!last) return give_up(last.error());
  std::vector unheard(last->told.unheard().begin(), last->told.unheard().end());
  for (const auto& host : first.told.unheard()) std::erase(unheard, host);
  if (unheard.empty()) return exit_code;
  return give_up(
      {Errc::kUnavailable, printable(fmt::format("{} stopped answering, so files may be missing; run this again",
                                                 fmt::join(unheard, ", ")))});
}

std::filesystem::path path_along(std::filesystem::path mount, const std::vector<fs::DirectoryName>& way) {
  for (std::size_t i = 1; i < way.size(); ++i) mount /= way[i].place.second;
  return mount;
}

const char* fate_word(fs::Fate fate) {
  using enum fs::Fate;
  return fate == kLive        ? "current"
         : fate == kRemoved   ? "removed"
         : fate == kDiscarded ? "discarded"
         : fate == kMoved     ? "moved"
         : fate == kOrphaned  ? "orphaned"
                              : "replaced";
}

std::optional<fs::VersionNote> version_note(const std::string& path) {
  Bytes value(1024, '\0');
  const auto size = ::lgetxattr(path.c_str(), fs::kVersionXattr, value.data(), value.size());
  value.resize(static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  auto note = fs::unpack<fs::VersionNote>(value);
  return note ? std::optional(std::move(*note)) : std::nullopt;
}

}  // namespace kinfs::daemon
