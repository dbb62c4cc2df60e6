#include "daemon/cli/conflicts.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "daemon/cli/mounts.h"
#include "daemon/cli/process.h"
#include "daemon/cli/session.h"
#include "daemon/cli/tree_walk.h"
#include "fs/format/entry.h"
#include "fs/format/keys.h"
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

/// Returns the subdirectory `name` of `directory`.
Result<fs::DirectoryId> step(Session& session, const fs::DirectoryId& directory, const std::string& name,
                             const std::string& path) {
  auto got =
      session.call([&](auto& c) { return c.get(kVolumeHome, fs::partition_key(directory), fs::sort_key(name)); });
  if (!got) return pass(std::move(got));
  const auto view = fs::view_of(got->row, name);
  const auto* shown = view.plain();
  if (shown == nullptr) return fail(Errc::kNotFound, fmt::format("there is no {}", printable(path)));
  if (shown->entry.type != fs::FileType::kDirectory) {
    return fail(Errc::kNotDirectory, fmt::format("{} is no folder", printable(path)));
  }
  return shown->entry.directory_id;
}

Result<void> walk_path(Session& session, TreeWalk& walk, const std::string& root, const std::string& path) {
  std::vector<std::string> names;
  for (std::size_t at = root.size(); at < path.size();) {
    const auto begin = path.find_first_not_of('/', at);
    if (begin == std::string::npos) break;
    at = std::min(path.find('/', begin), path.size());
    names.push_back(path.substr(begin, at - begin));
  }
  auto directory = fs::root_directory();
  auto so_far = root;
  if (names.empty()) return walk.tree(directory, so_far);
  for (std::size_t i = 0; i + 1 < names.size(); ++i) {
    const auto next = join_path(so_far, names[i]);
    auto below = step(session, directory, names[i], next);
    if (!below) return pass(std::move(below));
    directory = *below;
    so_far = next;
  }
  return walk.entry(directory, so_far, names.back());
}

}  // namespace

int conflicts(const ConflictsOptions& options) {
  std::string socket = socket_path_of(options.socket);
  std::string root = "/";
  std::string path = "/";
  if (options.path) {
    path = absolute_path(*options.path);
    const auto mounted = mount_above(path);
    if (!mounted) {
      return give_up({Errc::kRefused, fmt::format("{} lies in no mount of kinfs; without a path, all of volume home is "
                                                  "looked through",
                                                  printable(path))});
    }
    root = mounted->directory;
    socket = socket_of_mount(root, options.socket);
  }
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  std::uint64_t count = 0;
  TreeWalk walk(*session, [&](const fs::View& view, const std::string& folder, std::string_view name) {
    if (!view.has_siblings()) return;
    ++count;
    print_conflict(view, join_path(folder, name), name, options.json);
  });
  if (auto done = walk_path(*session, walk, root, path); !done) return give_up(done.error());
  if (walk.degraded()) {
    complain("note: fewer hosts than the volume's r answered; the others may know of more");
  }
  return count == 0 ? kExitDone : kExitAttention;
}

}  // namespace kinfs::daemon
