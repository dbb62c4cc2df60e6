#include "daemon/cli/common/ancestor.h"

#include "daemon/cli/common/past_path.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {

Result<std::string> ancestor_path(const std::string& one, const std::string& other) {
  auto path = past_path(one);
  if (!path) return pass(std::move(path));
  // An ancestor that the mount has looked up a moment ago may be that of other versions.
  if (auto fresh = ask_past(path->mount / fs::kPastFolder, {}); !fresh) return pass(std::move(fresh));
  const auto base = path->in("versions") / "base" / std::filesystem::path(other).filename();
  std::error_code error;
  const auto status = std::filesystem::symlink_status(base, error);
  if (std::filesystem::status_known(status) && !std::filesystem::is_regular_file(status)) {
    return fail(Errc::kNotFound, "no host in reach has a common ancestor in its history");
  }
  return base.string();
}

Result<Bytes> common_ancestor(const std::string& one, const std::string& other) {
  constexpr std::size_t kMostAncestorBytes = 64 << 20;
  return ancestor_path(one, other).and_then([](const auto& path) { return read_whole_file(path, kMostAncestorBytes); });
}

}  // namespace kinfs::daemon
