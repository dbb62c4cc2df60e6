#include "daemon/cli/pins/not_here.h"

#include <fmt/format.h>

#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/volume_lookup.h"
#include "storage/base/bytes.h"

namespace kinfs::daemon {
namespace {

Result<bool> is_here(Session& session, const BlockTree& tree) {
  std::vector<std::vector<std::string>> left = {
      {to_hex(tree.file_id), std::to_string(tree.level), "0", to_hex(bytes_view(tree.root))}};
  while (!left.empty()) {
    auto answer = session.admin("has-blocks", std::move(left.back()));
    left.pop_back();
    if (!answer) return pass(std::move(answer));
    if (!answer->at("has").get<bool>()) return false;
    for (const auto& arguments : answer->at("left")) left.push_back(arguments.get<std::vector<std::string>>());
  }
  return true;
}

int list(Session& session, const WalkStart& start, bool is_all, bool json) {
  const auto status = session.status();
  if (!status) return give_up(status.error());
  std::uint64_t files = 0, bytes = 0;
  std::optional<Error> failure;
  TreeWalk walk(session, [&](const fs::View& view, const std::string& folder, std::string_view) {
    for (const auto& shown : view.names) {
      const auto tree = fs::tree_of(shown.entry);
      if (!tree || failure) continue;
      const auto here = is_here(session, *tree);
      if (!here) failure = here.error();
      if (here.value_or(true)) continue;
      ++files;
      bytes += shown.entry.size;
      const auto path = join_path(folder, shown.name);
      if (json) print_json({{"path", path}, {"size", shown.entry.size}});
      if (!json) fmt::print("{}\n", printable(path));
    }
  });
  // `kinfs pin` takes paths in a mount.
  const auto done = is_all ? walk.everything(mounted_volumes(start.socket)) : walk.from(start);
  if (!done) return give_up(done.error());
  if (failure) return give_up(*failure);
  (void)std::fflush(stdout);  // main checks it
  if (files != 0 && !json) {
    complain(fmt::format("{} {} of {} {} not here, or only in part; a roaming host keeps what `kinfs pin` names", files,
                         files == 1 ? "file" : "files", bytes_words(bytes), files == 1 ? "is" : "are"));
  }
  const bool lacks_rows = status->own_copy.first_copy_percent < 100 || status->database.incomplete != 0;
  if (lacks_rows) complain("this host is still being given names and small files; `kinfs sync` waits for them");
  return files == 0 && !lacks_rows ? kExitDone : kExitAttention;
}

}  // namespace

int not_here(const WalkOptions& options) {
  auto start = start_of_walk(options);
  if (!start) return give_up(start.error());
  auto session = Session::open(start->socket);
  if (!session) return give_up(session.error());
  return list(*session, *start, !options.path, options.json);
}

}  // namespace kinfs::daemon
