#include "daemon/host/past/fork_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "daemon/base/status.h"
#include "fs/format/links.h"
#include "fs/merge/forks.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

constexpr std::ptrdiff_t kMostForksOfHost = 100;

}  // namespace

ForkLog::ForkLog(Store& store, const cluster::Node& node, FilePaths paths)
    : store_(store), node_(node), paths_(std::move(paths)) {
  if (const auto found = store.past(kForksKey, {}, {.rows = 1}); found && !found->empty())
    forks_ = fs::unpack<std::vector<Fork>>(found->front().second).value_or(std::vector<Fork>());
}

std::vector<Command> ForkLog::commands() {
  return {{kDismissForksCommand, Access::kAdmins, answer_with([this](const Arguments&) { return dismiss(); })}};
}

Result<Bytes> ForkLog::dismiss() {
  Batch batch;
  batch.drop_past.emplace_back(kForksKey);
  return store_.apply(batch).map([this] {
    forks_.clear();
    dismissed_clashes_ = node_.counters().dot_clashes;
    return Bytes("{}");
  });
}

void ForkLog::changing(const RowKey& key, const Row& before, const Row& after) {
  const auto directory = fs::directory_of(key.partition_key);
  const auto name = fs::name_of(key.sort_key);
  if (!directory || name.empty()) return;
  const auto* proof = fs::proof_of_fork(before, after);
  if (proof == nullptr || std::ranges::count(forks_, proof->host, &Fork::host) >= kMostForksOfHost) return;
  Fork fork{proof->host, {*directory, std::string(name)}};
  if (name == fs::kBodyName) {
    const auto links = fs::view_of(after.is_live() ? after : before, name).links;
    if (!links.empty()) fork.place = links.front().second.place;
  }
  if (std::ranges::count(forks_, fork) != 0) return;
  forks_.push_back(std::move(fork));
  is_unsaved_ = true;
}

void ForkLog::saved(const Batch& /*batch*/) {
  if (!is_unsaved_) return;
  Batch own;
  own.put_past.emplace_back(kForksKey, fs::pack(forks_));
  is_unsaved_ = !store_.apply(own);
}

void ForkLog::report(Status& status) const {
  if (status.dot_clashes == dismissed_clashes_)
    std::erase_if(status.problems, [](const Problem& one) { return one.kind == Problem::Kind::kDotClash; });
  status.dot_clashes -= dismissed_clashes_;
  std::map<std::string, std::ptrdiff_t> counts;
  for (const auto& [host, place] : forks_) {
    status.forks.push_back({host, paths_.last_path(place)});
    ++counts[host];
  }
  for (const auto& [host, count] : counts) {
    status.problems.push_back(
        {Problem::Kind::kFork, host,
         fmt::format("{} has conflicting saves of its own in {}{} file{}, as after a return to a snapshot with memory",
                     host, count == kMostForksOfHost ? "at least " : "", count, count == 1 ? "" : "s"),
         "restart that machine, check each forked file with `kinfs log`, then run `kinfs status --dismiss-forks`"});
  }
}

}  // namespace kinfs::daemon
