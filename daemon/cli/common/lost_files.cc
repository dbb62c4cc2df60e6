#include "daemon/cli/common/lost_files.h"

#include <fmt/format.h>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress_line.h"
#include "fs/format/tops.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostLostLines = 50;
constexpr int kCountPollMs = 40, kCountQuietMs = 2000;

void print_missing(std::FILE* out, const char* title, const std::vector<std::string>& paths, std::uint64_t count,
                   bool at_least, const char* words) {
  const auto shown = std::min(paths.size(), kMostLostLines);
  for (std::size_t i = 0; i < shown; ++i) {
    const bool is_past = kinfs::fs::split_volume(paths[i]).below.starts_with("/.kinfs/");
    fmt::print(out, "{:<18}{}: {}{}\n", title, printable(paths[i]), words, is_past ? " with its snapshot" : "");
  }
  if (count <= shown) return;
  fmt::print(out, "{:<18}{}{}{} {}; `kinfs copies` names them for root and the group kinfs\n", title,
             at_least ? "at least " : "", count - shown, shown == 0 ? "" : " more",
             count - shown == 1 ? "file" : "files");
}

}  // namespace

Result<Status> counted_status(Session& session, std::int64_t patience_ms) {
  ProgressLine progress(kCountQuietMs);
  const auto until_ms = detail::mono_now_ms() + patience_ms;
  auto status = session.status();
  while (status && status->copies.counting && detail::mono_now_ms() < until_ms) {
    progress.show({"waiting: counting copies"});
    detail::pause_ms(kCountPollMs);
    status = session.status();
  }
  return status;
}

bool may_have_lost_files(const Status& status) { return status.copies.lost + status.copies.unreachable != 0; }

std::string uncounted_words(const Status& status) {
  const auto problem = std::ranges::find(status.problems, Problem::Kind::kCannotTell, &Problem::kind);
  if (problem == status.problems.end() || status.copies.counting) return {};
  return printable(problem->words) + "; see `kinfs status`";
}

void print_lost_files(const Status& status, std::FILE* out) {
  const auto& copies = status.copies;
  print_missing(out, "lost data", status.lost_files, copies.lost, copies.at_least,
                "a part of it is on no host; put back a copy of the file, or remove it");
  print_missing(out, "out of reach", copies.unreachable_files, copies.unreachable, copies.at_least,
                "a part of it is on no host that answers; start the others, or remove it");
}

}  // namespace kinfs::daemon
