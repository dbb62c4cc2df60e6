#include "daemon/cli/common/lost_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/common/tree_walk.h"
#include "fs/content/block_cache.h"
#include "fs/content/file_content.h"
#include "fs/format/keys.h"
#include "storage/base/bytes.h"
#include "storage/model/key.h"

namespace kinfs::daemon {
namespace {

/// The spans that may be lost, by file.
using Suspects = std::map<kinfs::fs::FileId, std::vector<std::uint64_t>>;

Suspects suspects(const Status& status) {
  Suspects out;
  for (const auto& part : status.scrub.lost_parts) {
    const auto bytes = from_hex(part.file);
    kinfs::fs::FileId id{};
    if (!bytes || bytes->size() != id.size()) continue;
    std::copy(bytes->begin(), bytes->end(), id.begin());
    out[id].push_back(part.span);
  }
  return out;
}

/// Reads these spans of a file. kCorrupt: a part is on none of its hosts. After any other error, a host that is away
/// may have it.
Result<void> read_spans(Session& session, const kinfs::fs::Entry& entry, const std::vector<std::uint64_t>& spans) {
  constexpr std::size_t kPiece = 1 << 20;
  static kinfs::fs::BlockCache cache(4 * kPiece);  // answers may come after the last read, until the session ends
  kinfs::fs::FileContent content(session.client(), cache, kVolumeHome, entry);
  for (const auto span : spans) {
    const auto end = std::min(entry.size, (span + 1) * kSpanBytes);
    for (auto at = span * kSpanBytes; at < end; at += kPiece) {
      auto bytes = session.call([&](auto&) { return content.read(at, kPiece); });
      if (!bytes) return pass(std::move(bytes));
    }
  }
  return {};
}

}  // namespace

Result<std::vector<std::string>> lost_files(Session& session, const Status& status) {
  std::vector<std::string> out;
  const auto parts = suspects(status);
  if (parts.empty()) return out;
  if (!session.mount().empty()) return fail(Errc::kAccess, "only root and the group kinfs may look for them");
  bool all_whole = true;
  TreeWalk walk(session, [&](const kinfs::fs::View& view, const std::string& folder, std::string_view) {
    for (const auto& shown : view.names) {
      const auto part = parts.find(shown.entry.file_id);
      if (part == parts.end() || !shown.entry.root || shown.entry.unreadable) continue;
      const auto whole = read_spans(session, shown.entry, part->second);
      all_whole &= whole.has_value();
      if (!whole && whole.error().code == Errc::kCorrupt) out.push_back(join_path(folder, shown.name));
    }
  });
  auto done = walk.everything({});
  if (!done) return pass(std::move(done));
  if (all_whole) (void)session.admin("forget-lost");
  return out;
}

void add_unnamed_losses(Status& status, const std::string& words) {
  status.problems.push_back(
      {Problem::Kind::kCannotTell, status.node.name, words, "run `kinfs status` as root while all hosts are up"});
}

void print_lost_files(const std::vector<std::string>& paths, std::FILE* out) {
  for (const auto& path : paths) {
    fmt::print(out, "lost data         {}: a part of it is on no host; put back a copy of the file, or remove it\n",
               printable(path));
  }
}

}  // namespace kinfs::daemon
