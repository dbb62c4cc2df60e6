#include "daemon/cli/pins/not_here.h"

#include <fmt/format.h>

#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/local/local_calls.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

using LackedFile = std::function<void(const std::string& path, std::uint64_t size)>;

/// Fails if the count has left a folder out.
Result<void> check_is_whole(const Result<CountReport>& report) {
  if (!report) return tl::unexpected(report.error());
  if (report->uncounted.empty()) return {};
  const auto& first = report->uncounted.front();
  return fail(Errc::kUnavailable,
              fmt::format("the list may lack files below {}: {}", printable(first.path), first.reason));
}

Result<void> find_lacked_at(const std::string& path, const LackedFile& take) {
  std::error_code ignored;
  if (!is_there(path)) return failure_at("look at", path);
  const bool is_folder = std::filesystem::is_directory(path, ignored);
  const auto folder = is_folder ? path : std::filesystem::path(path).parent_path().string(),
             name = path.substr(path.rfind('/') + 1);
  std::vector<std::string> rows;
  if (!is_folder) rows.push_back(name);
  if (const auto sibling = fs::parse_sibling_name(name); sibling && !is_folder) rows.push_back(sibling->plain_name);
  const auto each = [&](const CountedFile& file) { take(folder + file.path, file.size); };
  return check_is_whole(count_own_view(folder, rows, each, /*only_lacked=*/true));
}

/// With the socket, that covers the volumes without a mount too.
Result<void> find_all_lacked(Session& session, const std::string& socket, const LackedFile& take) {
  if (session.mount().empty()) {
    const auto mounted = mounted_volumes(socket);  // `kinfs pin` takes paths in a mount
    const auto each = [&](const CountedFile& file) { take(path_in_mount(file.path, mounted), file.size); };
    return check_is_whole(count_copies(socket, {.only_lacked = true}, each));
  }
  auto volumes = volumes_to_search(session);
  if (!volumes) return pass(std::move(volumes));
  for (const auto& [volume, top] : *volumes) {
    if (auto done = find_lacked_at(top, take); !done) return done;
  }
  return {};
}

}  // namespace

int not_here(const WalkOptions& options) {
  const auto path = options.path ? resolved_in_mount(*options.path) : Result<std::string>();
  if (!path) return give_up(path.error());
  std::error_code ignored;
  auto session = !options.path ? Session::open_as_user(options.socket)
                               : Session::through_mount(std::filesystem::is_directory(*path, ignored)
                                                            ? *path
                                                            : std::filesystem::path(*path).parent_path().string());
  const auto status = session.and_then([](Session& open) { return open.status(); });
  if (!status) return give_up(status.error());
  std::uint64_t files = 0, bytes = 0;
  const LackedFile take = [&](const std::string& file, std::uint64_t size) {
    ++files;
    bytes += size;
    options.json ? print_json({{"path", file}, {"size", size}}) : fmt::print("{}\n", printable(file));
  };
  const auto done =
      options.path ? find_lacked_at(*path, take) : find_all_lacked(*session, socket_path_of(options.socket), take);
  (void)std::fflush(stdout);  // main checks it
  if (files != 0 && !options.json) {
    complain(fmt::format("{} {} of {} {} not here, or only in part; a roaming host keeps what `kinfs pin` names", files,
                         files == 1 ? "file" : "files", bytes_words(bytes), files == 1 ? "is" : "are"));
  }
  const bool lacks_rows = status->own_copy.first_copy_percent < 100 || status->database.incomplete != 0;
  if (lacks_rows) complain("this host is still being given names and small files; `kinfs sync` waits for them");
  if (!done && !lacks_rows) return give_up(done.error());
  return files == 0 && !lacks_rows ? kExitDone : kExitAttention;
}

}  // namespace kinfs::daemon
