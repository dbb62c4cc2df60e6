#include "daemon/host/tree/exclude_keeper.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "fs/format/keys.h"
#include "fs/rows/link_rows.h"

namespace kinfs::daemon {
namespace {

constexpr int kExcludeLooksInTick = 16;
constexpr std::int64_t kExcludeAgainMs = 1'000;
constexpr std::int64_t kRepositoryQuietMs = 1'000;
constexpr std::int64_t kMostRepositoryBusyMs = 60'000;

/// `kinfs import` and `kinfs local` give such names to folders that git may ignore under their own.
bool is_set_aside(const Row& row, std::string_view name) {
  return (name.ends_with(".kinfs-local") || name.ends_with(".kinfs-shared")) && !fs::subdirectories_in(row).empty();
}

}  // namespace

void ExcludeKeeper::changing(const RowKey& key, const Row& before, const Row& after) {
  changed_ms_ = env_.mono_ms();
  const auto directory = fs::directory_of(key.partition_key);
  if (!directory || key.sort_key == fs::place_key()) return;
  const fs::RowId at{*directory, std::string(fs::name_of(key.sort_key))};
  looks_at_all_ |= read_.contains(at);
  if (at.name.empty() || fs::is_local(*directory)) return;
  if (!is_set_aside(after, at.name)) {
    set_aside_.erase(at);
  } else if (set_aside_.insert(at).second) {
    due_[at] = {true, changed_ms_};
  }
  if (fs::is_contested(after, at.name) && !fs::is_contested(before, at.name)) due_[at] = {true, changed_ms_};
}

/// A host that carries rows of a stolen one would pass them on as its own.
bool ExcludeKeeper::may_work() const {
  return conflicts_.index().is_built() && conflicts_.has_all_rows() && !access_.node().carries_stolen_rows();
}

/// The daemon may have stopped just after a sibling came, so the first look takes each one for new.
void ExcludeKeeper::look_at_all() {
  const Look look{!std::exchange(has_looked_, true), env_.mono_ms()};
  looks_at_all_ = false;
  read_.clear();
  due_.merge(later_);
  later_.clear();
  for (const auto& at : conflicts_.index().contested()) due_.try_emplace(at, look);
  for (const auto& at : set_aside_) due_.try_emplace(at, look);
}

void ExcludeKeeper::tick() {
  writer_.tick();
  if (is_working_ || (!looks_at_all_ && due_.empty() && later_.empty()) || !may_work()) return;
  if (looks_at_all_) look_at_all();
  if (env_.mono_ms() >= later_ms_) {
    later_ms_ = env_.mono_ms() + kExcludeAgainMs;
    due_.merge(later_);
    later_.clear();
  }
  is_working_ = true;
  spawn(work(), [this](Unit) { is_working_ = false; });
}

Task<Unit> ExcludeKeeper::work() {
  for (int looks = 0; looks < kExcludeLooksInTick && !due_.empty(); ++looks) {
    // One look serves all siblings of a folder.
    const auto folder = due_.begin()->first.directory;
    Looks taken;
    Look look = due_.begin()->second;
    while (!due_.empty() && due_.begin()->first.directory == folder) {
      auto one = due_.extract(due_.begin());
      if (!conflicts_.index().contested().contains(one.key()) && !set_aside_.contains(one.key())) continue;
      look.is_new |= one.mapped().is_new;
      taken.insert(std::move(one));
    }
    if (taken.empty()) continue;
    std::set<fs::DirectoryId> folders{folder};
    if (const auto& at = taken.begin()->first; fs::is_body(at)) {
      folders.clear();
      const auto body = ExcludeSearch(access_.store(), index_, read_).stored(at);
      for (const auto& name : fs::names_of(at, body->view)) folders.insert(name.directory);
    }
    for (const auto& one : folders) {
      const bool is_done = co_await look_around(one, look);
      if (!is_done) later_.merge(taken);
    }
  }
  co_return Unit{};
}

Task<bool> ExcludeKeeper::look_around(fs::DirectoryId folder, Look look) {
  const auto files = ExcludeSearch(access_.store(), index_, read_).around(folder);
  if (!files) co_return false;
  bool is_done = true;
  for (const auto& file : *files) {
    if (file.row->view.plain() == nullptr && !look.is_new) {
      if (file.was_removed) continue;
      const auto now_ms = env_.mono_ms();
      if (now_ms - changed_ms_ < kRepositoryQuietMs && now_ms - look.since_ms < kMostRepositoryBusyMs) {
        is_done = false;
        continue;
      }
    }
    const auto added = co_await writer_.add_lines(file);
    if (!added) spdlog::debug("info/exclude of a repository: {}", added.error().text);
    is_done &= added.has_value();
  }
  co_return is_done;
}

}  // namespace kinfs::daemon
