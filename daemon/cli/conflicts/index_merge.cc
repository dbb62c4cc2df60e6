#include "daemon/cli/conflicts/index_merge.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/conflicts/siblings.h"

namespace kinfs::daemon {
namespace {

/// Whether a file at `path` would replace a folder of `files`, or lie below one of them.
bool is_in_the_way(const GitFiles& files, const std::string& path) {
  for (auto slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1)) {
    if (files.contains(path.substr(0, slash))) return true;
  }
  const auto below = files.lower_bound(path + '/');
  return below != files.end() && below->first.starts_with(path + '/');
}

}  // namespace

Result<IndexMerge> IndexMerge::read(const Repository& repository, const Checkout& checkout,
                                    const std::vector<GitFiles>& trees) {
  const auto plain = checkout.folder + "/index";
  const auto* file = repository.file_at(plain);
  IndexMerge out(checkout);
  for (int i = 0; i < (file != nullptr ? file->siblings_size() : 1); ++i) {
    auto index = checkout.git.index_at(file != nullptr ? path_of(*file, file->siblings(i)) : plain);
    if (!index) return pass(std::move(index));
    out.versions_.push_back({file != nullptr ? file->siblings(i).host() : "", std::move(*index)});
    out.find_base(file, trees);
    auto& version = out.versions_.back();
    if (std::ranges::count(trees, version.index.files) == 0)
      version.staged = changed_files(version.base, version.index.files);
  }
  return out;
}

/// Does so for the last version that has been read.
void IndexMerge::find_base(const settle::File* file, const std::vector<GitFiles>& trees) {
  const auto number = versions_.size() - 1;
  auto& version = versions_.back();
  auto side = file != nullptr ? sides_of(*file, checkout_)[number] : std::nullopt;
  if (!side && number == 0) {
    const auto distance = [&](const GitFiles& tree) { return changed_files(tree, version.index.files).size(); };
    side = std::ranges::min_element(trees, {}, distance) - trees.begin();
  }
  version.commit = checkout_.sides[side.value_or(0)].commit;
  version.base = trees[side.value_or(0)];
  if (side) return;
  // Its host has only staged, on a commit that git does not tell.
  const auto ancestor = ancestor_path(path_of(*file), path_of(*file, file->siblings(static_cast<int>(number))));
  auto before = ancestor.and_then([&](const std::string& path) { return checkout_.git.index_at(path); });
  version.is_sure = before.has_value();
  if (before) version.base = std::move(before->files);
}

GitFiles IndexMerge::with_staged(GitFiles committed, const GitOverlaps& overlaps) const {
  for (const auto& version : versions_) {
    for (const bool adds : {false, true}) {
      for (const auto& [path, blob] : version.staged) {
        if (!version.is_sure || blob.is_absent() == adds || blob_at(committed, path) != blob_at(version.base, path))
          continue;
        if (overlaps.contains(path) || versions_.front().index.overlaps.contains(path)) continue;
        if (!adds) committed.erase(path);
        if (adds && !is_in_the_way(committed, path)) committed[path] = blob;
      }
    }
  }
  return committed;
}

Result<void> IndexMerge::stash_others(const GitFiles& kept, const GitOverlaps& overlaps, RepositoryNotes& notes) const {
  for (const auto& version : versions_) {
    const auto is_kept = [&](const auto& one) {
      return blob_at(kept, one.first) == one.second && !overlaps.contains(one.first);
    };
    if (std::ranges::all_of(version.staged, is_kept)) continue;
    const auto changes = "staged changes" + (version.host.empty() ? "" : " of " + version.host);
    if (auto done = stash_files(checkout_, version.commit, version.staged, changes, notes); !done) return done;
  }
  return {};
}

Result<void> IndexMerge::write(const GitFiles& wanted, const GitOverlaps& overlaps,
                               const std::vector<std::string>& rewritten) const {
  const auto path = checkout_.folder + "/index";
  auto now = checkout_.git.index_at(path);  // a daemon may have chosen another version meanwhile
  if (!now) return pass(std::move(now));
  auto changes = changed_files(now->files, wanted);
  for (const auto& name : rewritten) changes[name] = blob_at(wanted, name);
  std::erase_if(changes, [&](const auto& one) { return now->overlaps.contains(one.first); });
  auto done = checkout_.git.change_index(path, changes, overlaps);
  std::map<std::string, std::string> marked;  // the paths that have lost a mark, by its option
  for (const auto& [name, options] : now->marks) {
    if (!changes.contains(name) || !wanted.contains(name) || overlaps.contains(name)) continue;
    for (const auto& option : options) marked[option] += name + '\0';
  }
  for (const auto& [option, names] : marked) {
    if (done) done = checkout_.git.call({"update-index", option, "-z", "--stdin"}, {names});
  }
  return done;
}

}  // namespace kinfs::daemon
