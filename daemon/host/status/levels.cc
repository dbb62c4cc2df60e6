#include "daemon/host/status/levels.h"

#include <fmt/format.h>

namespace kinfs::daemon {
namespace {

const char* why_behind(const cluster::LevelView& view, const std::optional<HostLevels>& reads) {
  if (!reads) return "has not been heard since the upgrade of this host";
  if (reads->daemon < view.level) return "runs a release that cannot read this level, and is refused: upgrade it";
  if (reads->daemon < view.wanted) return "runs an older release: upgrade it";
  return "has just started, or has a mount of an older release: unmount it and mount it again";
}

}  // namespace

Status::Format format_of(const cluster::Node& node) {
  const auto view = node.levels();
  Status::Format out{number_of(view.level), number_of(view.wanted)};
  for (const auto& [host, reads] : view.behind) out.behind.push_back({node.name_of(host), why_behind(view, reads)});
  return out;
}

std::string level_in_words(const cluster::Node& node) {
  const auto view = node.levels();
  auto out = fmt::format("the format level is {}", number_of(view.level));
  for (const auto& [host, reads] : view.behind)
    out += fmt::format("; {} {}", node.name_of(host), why_behind(view, reads));
  return out;
}

}  // namespace kinfs::daemon
