#include "daemon/cli/files/conflicts.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <cstdint>
#include <utility>

#include "daemon/cli/common/session.h"
#include "fs/format/entry.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

std::string time_words(std::int64_t time_ns) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(static_cast<std::time_t>(time_ns / 1'000'000'000)));
}

const char* type_name(fs::FileType type) {
  switch (type) {
    case fs::FileType::kRegular:
      return "file";
    case fs::FileType::kDirectory:
      return "directory";
    case fs::FileType::kSymlink:
      return "symlink";
    case fs::FileType::kFifo:
      return "fifo";
    case fs::FileType::kSocket:
      return "socket";
    case fs::FileType::kCharacterDevice:
    case fs::FileType::kBlockDevice:
      return "device";
  }
  return "file";
}

void print_conflict(const fs::View& view, const std::string& path, std::string_view plain, bool json) {
  if (json) {
    Json siblings = Json::array();
    for (const auto& s : view.names) {
      siblings.push_back({{"name", s.name},
                          {"host", s.version.host},
                          {"time", time_words(s.version.time_ns)},
                          {"type", type_name(s.entry.type)},
                          {"size", s.entry.size}});
    }
    print_json({{"path", path}, {"plain", std::string(plain)}, {"siblings", std::move(siblings)}});
    return;
  }
  fmt::print("{}:", printable(path));
  for (const auto& s : view.names) {
    const bool is_file = s.entry.type == fs::FileType::kRegular;
    fmt::print(" {} ({}, {}, {})", printable(s.name), printable(s.version.host), time_words(s.version.time_ns),
               is_file ? fmt::format("{} bytes", s.entry.size) : type_name(s.entry.type));
  }
  fmt::print("\n");
}

}  // namespace

int conflicts(const WalkOptions& options) {
  const auto start = start_of_walk(options);
  if (!start) return give_up(start.error());
  auto session = Session::open(start->socket);
  if (!session) return give_up(session.error());
  std::uint64_t count = 0;
  TreeWalk walk(*session, [&](const fs::View& view, const std::string& folder, std::string_view name) {
    if (!view.has_siblings()) return;
    ++count;
    print_conflict(view, join_path(folder, name), name, options.json);
  });
  if (auto done = walk.from(*start); !done) return give_up(done.error());
  if (walk.degraded()) {
    complain("note: fewer hosts than the volume's r answered; the others may know of more");
  }
  return count == 0 ? kExitDone : kExitAttention;
}

}  // namespace kinfs::daemon
