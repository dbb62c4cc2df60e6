#include "daemon/host/tree/exclude_keeper.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "daemon/host/tree/git_folder.h"
#include "fs/format/keys.h"
#include "fs/git/index.h"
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
  if (!fs::is_contested(after, at.name)) return;
  // Another version may have got the plain name, or a further one may have come.
  due_.try_emplace(at, Look{false, changed_ms_}).first->second.is_new |= !fs::is_contested(before, at.name);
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
  tracked_.clear();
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
    std::map<fs::DirectoryId, std::vector<Sibling>> folders;
    for (const auto& [at, one] : taken) {
      for (auto& [id, siblings] : siblings_at(at)) std::ranges::move(siblings, std::back_inserter(folders[id]));
    }
    for (const auto& [id, siblings] : folders) {
      const bool is_done = co_await look_around(id, siblings, look);
      if (!is_done) later_.merge(taken);
    }
  }
  if (due_.empty()) tracked_.clear();
  co_return Unit{};
}

std::map<fs::DirectoryId, std::vector<ExcludeKeeper::Sibling>> ExcludeKeeper::siblings_at(const fs::RowId& at) {
  // A file that is being edited must not cause a look at all siblings.
  std::set<fs::RowId> unwatched;
  const auto row = ExcludeSearch(access_.store(), index_, fs::is_body(at) ? read_ : unwatched).stored(at);
  std::map<fs::DirectoryId, std::vector<Sibling>> out;
  for (const auto& name : fs::names_of(at, row->view)) {
    auto& siblings = out[name.directory];
    for (const auto& one : row->view.names) {
      if (one.plain) continue;
      const auto own = fs::is_body(at) ? fs::linked_name(one, name.name) : one.name;
      siblings.push_back({name.name, own, row->view.link_count > 1});
    }
  }
  return out;
}

/// An index that cannot be understood tracks nothing. A file whose changes git passes over may have got a secret.
Task<Result<Unit>> ExcludeKeeper::read_tracked(fs::DirectoryId with_index) {
  fs::BlockCache blocks(fs::kMostExcludeBytes);
  GitFolder repository(access_.store(), client_, blocks, with_index, with_index);
  std::vector<fs::GitIndex> parts;
  for (std::string name = "index"; parts.size() < 2; name = "sharedindex." + parts.back().shared) {
    auto bytes = co_await repository.read(name, 0, SIZE_MAX);
    if (!bytes && bytes.error().code != Errc::kNotFound) co_return pass(std::move(bytes));
    parts.push_back(fs::parse_git_index(bytes.value_or("")).value_or(fs::GitIndex()));
  }
  tracked_[with_index] = fs::tracked_paths(std::move(parts[0]), std::move(parts[1]), /*only_watched=*/true)
                             .value_or(std::set<std::string>());
  co_return Unit{};
}

/// Hosts may know of different siblings, and working trees may share the file. So an exception goes only if its own
/// sibling is known to be untracked, or else together with a new one.
Task<Result<Unit>> ExcludeKeeper::show_tracked(ExcludeFile file, std::vector<Sibling> siblings,
                                               std::set<std::string>* shown) {
  if (!file.with_index || siblings.empty()) co_return Unit{};
  if (!tracked_.contains(*file.with_index)) {
    auto read = co_await read_tracked(*file.with_index);
    if (!read) co_return read;
  }
  bool has_new = false;
  for (const auto& [plain, name, is_linked] : siblings) {
    const auto pattern = fs::exclude_pattern_for('/' + file.below + name);
    if (tracked_.at(*file.with_index).contains(file.below + plain)) {
      has_new |= shown->insert(pattern).second;
    } else if (!is_linked) {
      shown->erase(pattern);
    }
  }
  const auto& contested = conflicts_.index().contested();
  if (!has_new || shown->size() <= 2 * contested.size()) co_return Unit{};
  std::set<std::string> present;
  for (const auto& at : contested) {
    for (const auto& [id, all] : siblings_at(at)) {
      for (const auto& one : all) present.insert(fs::exclude_pattern_for(one.name));
    }
  }
  std::erase_if(*shown, [&](const std::string& line) { return !present.contains(line.substr(line.rfind('/') + 1)); });
  co_return Unit{};
}

Task<bool> ExcludeKeeper::look_around(fs::DirectoryId folder, std::vector<Sibling> siblings, Look look) {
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
    const ExcludeWriter::Showing showing = std::bind_front(&ExcludeKeeper::show_tracked, this, file, siblings);
    const auto added = co_await writer_.add_lines(file, showing);
    if (!added) spdlog::debug("info/exclude of a repository: {}", added.error().text);
    is_done &= added.has_value();
  }
  co_return is_done;
}

}  // namespace kinfs::daemon
