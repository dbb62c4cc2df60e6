#include "daemon/host/tree/pin_keeper.h"

#include <algorithm>

#include "daemon/base/status.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kLooksAtOnce = 256;   // at rows
constexpr std::int64_t kLeastRestMs = 200;  // after a pass
constexpr std::int64_t kRestAfterErrorMs = 1000;
constexpr std::int64_t kRestWithoutSpaceMs = 600'000;
constexpr std::int64_t kMostUnwalkedMs = 30'000;
constexpr std::size_t kRowsPerRestMs = 10;

bool leads_further(const Version& version) { return fs::may_be_directory(version.value) || fs::is_pointer(version); }

}  // namespace

void PinKeeper::pins_changed() {
  is_due_ = has_new_paths_ = true;
  progress_.obstacle.reset();
  pin_(std::nullopt, bytes_);
}

void PinKeeper::saved(const Batch& batch) {
  const auto matters = [](const Version& v) { return v.tree || v.tombstone || leads_further(v); };
  for (const auto& [key, row] : batch.rows) {
    // The last row of a move may lie in a directory that is not watched yet.
    is_due_ |= pins_.awaits_move() &&
               (key.sort_key == fs::place_key() || std::any_of(row.versions.begin(), row.versions.end(), matters));
    if (key.volume != kVolumeHome || !watched_.contains(key.partition_key)) continue;
    is_due_ |= key.sort_key == fs::place_key() || !progress_.not_found.empty() ||
               std::any_of(row.versions.begin(), row.versions.end(), matters);
    // The next pass may be far off. What it may find pinned must stay until then.
    for (const auto& version : row.versions) {
      if (version.tree && saved_.insert(version.tree->file_id).second) pin_more_(version.tree->file_id);
      has_new_directory_ |= leads_further(version);
    }
  }
  if (has_new_directory_) pin_(std::nullopt, bytes_);
}

PinProgress PinKeeper::progress() const {
  auto out = progress_;
  const auto& node = access_.node();
  out.is_done = pins_.paths().empty() || !node.roams(node.self()) || (!is_due_ && !pass_);
  out.files_missing = out.files - std::min(out.files, whole_.size());
  out.bytes_to_come = fetcher_.bytes_to_come();
  return out;
}

void PinKeeper::report(Status& status) const {
  const auto now = progress();
  auto& copy = status.own_copy;
  for (const auto& path : pins_.paths()) copy.pins.push_back({path, !now.not_found.contains(path)});
  copy.pinned_are_here = now.is_done;
  copy.pin_passes = now.passes;
  copy.pinned_files = now.files;
  copy.pinned_not_here = now.files_missing;
  copy.pinned_bytes_to_come = now.bytes_to_come;
  if (!now.obstacle) return;
  copy.obstacle = now.obstacle->text;
  copy.is_stuck = now.obstacle->code == Errc::kNoSpace || now.obstacle->code == Errc::kCorrupt;
  if (now.obstacle->code != Errc::kNoSpace) return;
  status.add_own(Problem::Kind::kPinTooLarge, "has no space for all pinned files, so some cannot be opened offline",
                 "free some space on its disk, or `kinfs unpin` a path");
}

void PinKeeper::tick() {
  const auto now_ms = env_.mono_ms();
  const bool has_rows = access_.node().has_first_copy();
  if (!has_rows) {  // a near host gives up the blocks that it does not own
    whole_.clear();
    is_due_ = has_new_paths_ = true;
  }
  // Nothing is evicted until a new directory has been walked, and fetching may take hours.
  has_new_paths_ |= has_new_directory_ && pass_ && pass_->is_walked && now_ms >= pass_->walked_ms + kMostUnwalkedMs;
  // Each pass fetches some blocks before it finds that they do not fit.
  const bool is_stuck = progress_.obstacle && progress_.obstacle->code == Errc::kNoSpace;
  const bool rests = is_stuck && !has_new_directory_ && !access_.node().room().keeps_pinned;
  const auto due_ms = next_ms_ + (rests ? kRestWithoutSpaceMs : 0);
  if (has_rows && (has_new_paths_ || (!pass_ && is_due_ && now_ms >= due_ms))) begin();
  if (!pass_ || !has_rows) return;
  if (!pass_->is_walked) {
    pass_->walked_ms = now_ms;
    return walk();
  }
  fetcher_.tick();
  if (!fetcher_.empty()) return;
  progress_.obstacle = std::move(pass_->obstacle);
  is_due_ |= progress_.obstacle.has_value();
  if (!progress_.obstacle) ++progress_.passes;
  next_ms_ = now_ms + (progress_.obstacle ? kRestAfterErrorMs : kLeastRestMs) +
             static_cast<std::int64_t>(pass_->rows / kRowsPerRestMs);
  pass_.reset();
}

void PinKeeper::begin() {
  is_due_ = has_new_paths_ = has_new_directory_ = false;
  saved_.clear();  // the node has them
  fetcher_.clear();
  pass_.emplace();
  for (const auto& trail : evictions_.follow(access_.store())) {
    const auto target = trail.target();
    if (target && !pins_.paths().contains(trail.path)) pass_->evicted.insert(*target);
  }
  progress_.not_found.clear();
  for (const auto& trail : pins_.follow(access_.store())) {
    if (!find(trail.path)) progress_.not_found.insert(trail.path);
    // The path leads nowhere until all rows of a move have arrived, and the files must stay meanwhile.
    for (const auto& id : trail.folders) watch(id);
    if (const auto id = trail.last()) take({.entry = {.type = fs::FileType::kDirectory, .directory_id = *id}});
  }
}

/// Returns the directory's partition key.
const Bytes& PinKeeper::watch(const fs::DirectoryId& directory) {
  const auto& key = *pass_->watched.insert(fs::partition_key(directory)).first;
  watched_.insert(key);
  return key;
}

/// Takes what is at `path`, with its siblings. Returns whether there is anything.
bool PinKeeper::find(const std::string& path) {
  const auto place = fs::split_volume(path);
  std::vector<fs::Shown> found(1);
  found.front().entry.type = fs::FileType::kDirectory;
  found.front().entry.directory_id = fs::top_of(place.volume);
  for (const auto& name : nonempty_parts(place.below, '/')) {
    std::vector<std::string> rows{name};
    if (const auto sibling = fs::parse_sibling_name(name)) rows.push_back(sibling->plain_name);
    for (const auto& above : std::exchange(found, {})) {
      if (above.entry.type != fs::FileType::kDirectory) continue;
      const auto& key = watch(above.entry.directory_id);
      for (const auto& plain : rows) {
        const auto row = access_.store().get({kVolumeHome, key, fs::sort_key(plain)});
        if (!row) pass_->obstacle = row.error();
        for (auto& shown : fs::view_of(row.value_or(Row{}), plain).names_of_all_hosts()) {
          if (plain == name || shown.name == name) found.push_back(std::move(shown));
        }
      }
    }
  }
  for (const auto& shown : found) take(shown);
  return !found.empty();
}

void PinKeeper::take(const fs::Shown& shown) {
  const auto& entry = shown.entry;
  const auto below = entry.body.value_or(entry.directory_id);  // a linked file lies in a directory of its own
  if (entry.type != fs::FileType::kDirectory && !entry.body) {
    const auto tree = fs::tree_of(entry);
    if (tree && tree->root != cluster::kHole) pass_->trees.emplace(*tree, fs::used_bytes(entry.size, entry.holes));
  } else if (!pass_->evicted.contains({below, ""}) && pass_->seen.insert(below).second) {
    pass_->pages.emplace_back(below, Bytes());
  }
}

void PinKeeper::walk() {
  auto& pages = pass_->pages;
  for (const auto end = pass_->rows + kLooksAtOnce; pass_->rows < end && !pages.empty(); ++pass_->rows) {
    const auto [id, from] = std::move(pages.back());
    pages.pop_back();
    const auto& key = watch(id);
    const auto page = access_.store().scan(kVolumeHome, key, from, {.rows = kLooksAtOnce});
    if (!page) {
      pass_->obstacle = page.error();
      continue;
    }
    if (!page->complete) pages.emplace_back(id, page->rows.back().first + '\0');
    pass_->rows += page->rows.size();
    for (const auto& [sort_key, row] : page->rows) {
      const auto name = fs::name_of(sort_key);
      if (name.empty() || pass_->evicted.contains({id, std::string(name)})) continue;
      for (const auto& shown : fs::view_of(row, name).names_of_all_hosts()) take(shown);
    }
  }
  if (pages.empty()) end_walk();
}

void PinKeeper::end_walk() {
  pass_->is_walked = true;
  watched_ = std::move(pass_->watched);
  std::erase_if(whole_, [this](const BlockTree& tree) { return !pass_->trees.contains(tree); });
  auto files = saved_;
  bytes_ = 0;
  for (const auto& [tree, bytes] : pass_->trees) {
    files.insert(tree.file_id);
    bytes_ += bytes;
    if (!whole_.contains(tree)) fetcher_.add(tree, bytes, std::bind_front(&PinKeeper::fetched, this));
  }
  progress_.files = pass_->trees.size();
  // A directory that cannot be read may have any file.
  pin_(pass_->obstacle || has_new_directory_ ? std::nullopt : std::optional(std::move(files)), bytes_);
}

void PinKeeper::fetched(const BlockTree& tree, const Result<void>& outcome) {
  if (outcome) {
    whole_.insert(tree);
    return;
  }
  auto& why = pass_->obstacle.emplace(outcome.error());
  if (why.code == Errc::kCorrupt) why.text = "a part of a pinned file is on no host; `kinfs scrub` names the file";
  if (why.code != Errc::kNoSpace) return;
  why.text = "the disk has no room for all that is pinned; free some, or unpin a path";
  if (access_.node().room().is_making_space) why = {Errc::kBusy, "other files are being evicted to make space"};
}

}  // namespace kinfs::daemon
