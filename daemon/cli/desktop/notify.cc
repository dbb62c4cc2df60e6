#include "daemon/cli/desktop/notify.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/file.h>

#include <array>
#include <set>
#include <sstream>

#include "daemon/cli/common/process.h"
#include "daemon/cli/desktop/notices.h"
#include "daemon/cli/desktop/troubles.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/tree/open_path.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostNoticeLines = 3;

struct NoticeKind {
  const char *one, *many;  // titles
  /// A trouble is told only when it has lasted so long. Daemons resolve some conflicts by themselves, a mass change
  /// goes on for a while, and a host that comes back needs a moment to hear of backups and to send its work.
  std::int64_t settles_ms;
};
/// In the order of Trouble::Kind.
constexpr std::array<NoticeKind, 5> kNoticeKinds{
    {{"A file has a conflict", "{} files have conflicts", 5000},
     {"Many files were changed", "Many files were changed", 15'000},
     {"A file is at risk", "{} files are at risk", 5000},
     {"The backup is overdue", "{} backups are overdue", 120'000},
     {"Your work has only one copy", "Your work has only one copy", 120'000}}};

std::string digest_of(const std::string& text) { return to_hex(bytes_view(short_sha256(text))); }

/// Remembers what was told, also across logins. Its file has digests, and no names.
class Announcer {
 public:
  Announcer(DesktopNotices& desktop, std::string file, std::int64_t every_ms)
      : desktop_(desktop), file_(std::move(file)), every_ms_(every_ms) {
    std::istringstream lines(read_small(file_));
    for (std::string source, key; lines >> source >> key;) told_[source].insert(key);
  }

  /// Shows the troubles that are due. Returns the time until the next look.
  std::int64_t take(const Troubles& troubles) {
    const auto before = told_;
    const auto seen = std::exchange(first_seen_ms_, {});
    const auto now_ms = detail::mono_now_ms();
    auto pause_ms = every_ms_;
    for (const auto& [source, all] : troubles) {
      auto& told = told_[digest_of(source)];
      std::set<std::string> lasting;
      std::vector<Trouble> due;
      for (const auto& one : all) {
        const auto key = digest_of(one.key);
        if (told.contains(key)) {
          lasting.insert(key);
          continue;
        }
        const auto first_ms = first_seen_ms_[source + key] =
            seen.contains(source + key) ? seen.at(source + key) : now_ms;
        const auto left_ms = first_ms + std::min(kind_of(one).settles_ms, 2 * every_ms_) - now_ms;
        if (left_ms > 0) pause_ms = std::min(pause_ms, left_ms);
        if (left_ms <= 0) due.push_back(one);
      }
      told = std::move(lasting);
      if (due.empty() || !show(due)) continue;
      for (const auto& one : due) told.insert(digest_of(one.key));
    }
    std::erase_if(told_, [](const auto& entry) { return entry.second.empty(); });
    if (told_ != before) save();
    return pause_ms;
  }

 private:
  static const NoticeKind& kind_of(const Trouble& one) { return kNoticeKinds.at(static_cast<std::size_t>(one.kind)); }

  /// Shows one notice for troubles of one source. After a failure, the next look tries again.
  bool show(const std::vector<Trouble>& troubles) {
    std::set<std::string> different;
    for (const auto& one : troubles) different.insert(one.words);
    std::vector<std::string> lines(different.begin(), different.end());
    if (lines.size() > kMostNoticeLines) {
      lines.resize(kMostNoticeLines);
      lines.push_back(fmt::format("and {} more", different.size() - kMostNoticeLines));
    }
    const auto& kind = kind_of(troubles.front());
    const auto shown =
        desktop_.show(fmt::format(fmt::runtime(different.size() == 1 ? kind.one : kind.many), different.size()),
                      fmt::format("{}", fmt::join(lines, "\n")), troubles.front().mount);
    if (!shown && !has_failed_) complain(shown.error().text + "; trying again at each look");
    has_failed_ = !shown;
    return shown.has_value();
  }

  void save() const {
    std::string text;
    for (const auto& [source, keys] : told_) {
      for (const auto& key : keys) text += fmt::format("{} {}\n", source, key);
    }
    if (const auto saved = write_whole_file(file_, text, 0600); !saved)
      complain("the next login may repeat these notices: " + saved.error().text);
  }

  DesktopNotices& desktop_;
  const std::string file_;
  const std::int64_t every_ms_;
  std::map<std::string, std::set<std::string>> told_;  // the digests of keys, by that of their source
  std::map<std::string, std::int64_t> first_seen_ms_;  // of those that are not told yet
  bool has_failed_ = false;
};

void open_page_of(const std::string& mount) {
  const auto started = find_program("kinfs").and_then([&](const std::string& program) {
    return start_program({program, "web", "--open", mount}, "/dev/null");
  });
  if (!started) complain(started.error().text);
}

}  // namespace

int notify_desktop(const NotifyOptions& options) {
  auto desktop = DesktopNotices::connect();
  if (!desktop) return give_up(desktop.error());
  const auto folder = xdg_directory("XDG_STATE_HOME", ".local/state") + "/kinfs/notify";
  const auto lock = make_folders(folder, 0700).and_then([&] { return OpenPath::folder(folder); });
  if (!lock) return give_up(lock.error());
  if (::flock(lock->fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return give_up({Errc::kBusy, "another `kinfs notify` is running for this user already"});
  // The working directory would keep a mount busy.
  if (::chdir("/") != 0) return give_up(failure_at("enter", "/").value());
  ::signal(SIGCHLD, SIG_IGN);  // nobody waits for the pages that it opens
  Announcer announcer(*desktop, folder + "/told", options.every_s * std::int64_t{1000});
  for (TroubleFinder finder;;) {
    const auto clicked = desktop->wait(announcer.take(finder.look()));
    if (!clicked) return kExitDone;
    if (!clicked->empty()) open_page_of(*clicked);
  }
}

}  // namespace kinfs::daemon
