#include "daemon/base/status.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

namespace kinfs::daemon {

void Status::add_own(Problem::Kind kind, std::string_view predicate, std::string_view way_out) {
  problems.push_back({kind, node.name, fmt::format("{} {}", node.name, predicate), std::string(way_out)});
}

bool Status::reaches_server() const {
  return std::ranges::any_of(hosts, [](const Host& host) { return !host.is_self && !host.roaming && host.is_up(); });
}

std::string Status::server_words(bool with_self) const {
  constexpr std::size_t kMostServersNamed = 3;
  Names names;
  for (const auto& host : hosts) {
    if (!host.roaming && (with_self || !host.is_self)) names.push_back(host.name);
  }
  return names.empty() || names.size() > kMostServersNamed ? "a server" : fmt::format("{}", fmt::join(names, " or "));
}

void Status::hide_paths() {
  lost_files.clear();
  copies.unreachable_files.clear();
  for (auto& fork : forks) fork.path = "(hidden)";
  patterns.reset();
  for (auto& one : backups) one.repository = one.failure = std::nullopt;
  withheld_paths.clear();
  for (auto& pin : own_copy.pins) pin.path = "(hidden)";
  for (auto& eviction : own_copy.evictions) eviction.path = "(hidden)";
  if (own_copy.obstacle) own_copy.obstacle = "`kinfs status` tells root why";
}

std::string_view name_of(Status::Host::State state) {
  return std::array{"up", "down", "unseen"}.at(static_cast<std::size_t>(state));
}

std::string_view name_of(Status::Task::Step step) {
  return std::array{"all are told", "data is handed over", "reads go over"}.at(static_cast<std::size_t>(step));
}

std::string_view name_of(Status::Mount::State state) {
  return std::array{"up", "on_demand", "failed", "dead", "silent", "missing"}.at(static_cast<std::size_t>(state));
}

std::string_view name_of(Status::Instance::State state) {
  return std::array{"safe", "needs attention", "down", "unknown"}.at(static_cast<std::size_t>(state));
}

Status::Time utc_time(std::int64_t wall_ms) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(static_cast<std::time_t>(wall_ms / 1000)));
}

}  // namespace kinfs::daemon
