#include "daemon/host/tree/use_keeper.h"

#include <algorithm>

#include "cluster/core/planted_bug.h"
#include "daemon/base/status.h"
#include "fs/format/fields.h"
#include "fs/format/links.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kUseDayMs = 86'400'000, kRecentUseMs = 30 * kUseDayMs;
constexpr std::size_t kMostUsedRows = 20'000;  // each takes some hundred bytes of memory

bool has_blocks_of(const Row& row, ByteView file_id) {
  return std::ranges::any_of(row.versions, [&](const Version& v) { return v.tree && v.tree->file_id == file_id; });
}

bool needs_new_plan(const cluster::RoomView& was, const cluster::RoomView& is) {
  const auto [least, most] = std::minmax(was.bytes, is.bytes);
  return most - least > most / 32 || was.pinned_bytes != is.pinned_bytes || was.is_deferred != is.is_deferred ||
         was.is_disk_tight != is.is_disk_tight || was.is_metered != is.is_metered;
}

}  // namespace

std::vector<LargeFile> large_files_in(const fs::View& view) {
  std::vector<LargeFile> out;
  for (const auto* names : {&view.names, &view.unseen}) {
    for (const auto& shown : *names) {
      const auto& entry = shown.entry;
      if (auto tree = fs::tree_of(entry); tree && tree->root != cluster::kHole)
        out.push_back({std::move(*tree), entry.size, fs::used_bytes(entry.size, entry.holes)});
    }
  }
  return out;
}

UseKeeper::UseKeeper(NodeAccess& access, cluster::Node& node, Store& store, fs::Env& env, cluster::PlantedBug bug)
    : node_(node), store_(store), env_(env), bug_(bug), log_(store, env), fetcher_(access) {
  if (bug == cluster::PlantedBug::kCountScans) log_.count_scans();
  node_.set_files_in_use(std::nullopt);
  choices_changed();
}

std::vector<Command> UseKeeper::commands() {
  return {{kUsesCommand, Access::kUsers, answer_with(std::bind_front(&UseKeeper::take_notes, this)),
           Command::When::kAtOnce}};
}

void UseKeeper::make_due() {
  if (!due_since_ms_) due_since_ms_ = env_.mono_ms();
}

void UseKeeper::choices_changed() {
  for (auto& row : log_.rows()) to_look_at_.insert(std::move(row));
  fetcher_.clear();
  make_due();
}

// --- Which rows are used ---

Result<Bytes> UseKeeper::take_notes(const Arguments& arguments) {
  if (arguments.size() != 1) return fail(Errc::kInvalid, "note-uses takes one list of notes");
  auto notes = fs::unpack<std::vector<fs::UseNote>>(arguments.front());
  if (!notes) return fail(Errc::kInvalid, "the notes of used files cannot be read");
  if (!roams()) notes->clear();
  const auto changes = log_.changes();
  for (auto& note : *notes) {
    if (note.kind > fs::UseNote::Kind::kImport) continue;
    const auto key = row_for(note);
    if (key) note.row = fs::tag_of(key->partition_key, key->sort_key);
    if (!fs::directory_of(fs::partition_in(note.row))) continue;
    note.until_ms = std::clamp<std::int64_t>(note.until_ms, 0, env_.mono_ms());
    note.from_ms = std::clamp<std::int64_t>(note.from_ms, 0, note.until_ms);
    log_.add(note, node_.room().bytes);
    if (log_.has(note.row)) look_at(note.row);
    if (key && hooks_.may_be_unused) hooks_.may_be_unused(*key);
  }
  if (log_.changes() != changes) make_due();
  return Bytes("{}");
}

std::optional<std::pair<RowKey, Row>> UseKeeper::row_of(const fs::RowTag& tag) const {
  if (tag.size() <= fs::kTagHashBytes) return std::nullopt;
  const auto partition = fs::partition_in(tag), hash = tag.substr(partition.size());
  auto rows = store_.scan(kVolumeHome, partition, hash, {.rows = 1}).value_or(RowPage()).rows;
  if (rows.empty() || !rows.front().first.starts_with(hash)) return std::nullopt;
  return std::pair(RowKey{kVolumeHome, partition, rows.front().first}, std::move(rows.front().second));
}

/// An editor has renamed its temporary file before the note arrives.
std::optional<RowKey> UseKeeper::row_for(const fs::UseNote& note) const {
  constexpr std::size_t kMostRefs = 256;
  const auto file_id = bytes_view(note.file);
  const auto named = row_of(note.row);
  const bool is_write = note.kind == fs::UseNote::Kind::kWrite;
  if (named && (is_write ? has_blocks_of(named->second, file_id) : named->second.has_blocks())) return named->first;
  const auto page = store_.tree_refs(tree_ref_prefix(kVolumeHome, file_id), {}, kMostRefs).value_or(TreeRefPage());
  for (const auto& ref : page.refs) {
    if (ref.holder.empty() && fs::directory_of(ref.row.partition_key) &&
        has_blocks_of(store_.get(ref.row).value_or(Row{}), file_id))
      return ref.row;
  }
  return std::nullopt;
}

void UseKeeper::pass_on(const fs::RowTag& from, const fs::RowTag& to) {
  if (log_.copy(from, to)) to_look_at_.insert(to);
}

void UseKeeper::look_at(const fs::RowTag& tag) {
  constexpr std::size_t kMostNames = 16;
  if (!log_.has(tag)) return;
  const auto [key, row] = row_of(tag).value_or(std::pair<RowKey, Row>());
  const auto view = fs::view_with_own_files(row, fs::name_of(key.sort_key), {node_.self()});
  const auto chosen = hooks_.chosen && !view.names.empty() ? hooks_.chosen(key, view) : Chosen{};
  auto& known = known_[tag];
  if (known.choice != chosen.choice) make_due();
  known = {large_files_in(view), chosen.choice};
  if (log_.of(tag).latest() <= chosen.at) return log_.forget(tag);
  for (const auto& file : known.files) row_of_file_[file.tree.file_id] = tag;
  for (const auto& shown : view.names) {
    if (shown.entry.body) pass_on(tag, fs::tag_of({*shown.entry.body, fs::kBodyName}));
  }
  for (std::size_t i = 0; i < std::min(view.links.size(), kMostNames); ++i)
    pass_on(tag, fs::tag_of(view.links[i].second.place));
  if (!view.names.empty()) return;
  // The file may have got another id under its new name, while this host was away.
  for (const auto& version : row.versions) {
    if (const auto place = fs::moved_to(version)) pass_on(tag, fs::tag_of(*place));
  }
}

void UseKeeper::saved(const Batch& batch) {
  if (log_.size() == 0) return;
  for (const auto& [key, row] : batch.rows) {
    if (key.volume != kVolumeHome || fs::name_of(key.sort_key).empty() || !fs::directory_of(key.partition_key))
      continue;
    const auto tag = fs::tag_of(key.partition_key, key.sort_key);
    for (const auto& version : row.versions) {
      const auto earlier = version.tree ? row_of_file_.find(version.tree->file_id) : row_of_file_.end();
      if (earlier != row_of_file_.end()) pass_on(earlier->second, tag);
    }
    if (!log_.has(tag)) continue;
    to_look_at_.insert(tag);
    make_due();
  }
  std::set<Bytes> erased;
  for (const auto& key : batch.erase_blocks) {
    if (row_of_file_.contains(key.file_id)) erased.insert(key.file_id);
  }
  if (erased.empty()) return;
  const auto may_lack_blocks = [&](const BlockTree& tree) { return erased.contains(tree.file_id); };
  std::erase_if(whole_, may_lack_blocks);
  fetcher_.drop_if(may_lack_blocks);
  make_due();
}

/// Returns the uses that count under the choice for the row.
LastUse UseKeeper::use_of(const fs::RowTag& tag) const {
  auto use = log_.of(tag);
  const auto known = known_.find(tag);
  const auto choice = known == known_.end() ? FileChoice::kNone : known->second.choice;
  if (choice == FileChoice::kOnDemand) use.passed = 0;
  if (choice == FileChoice::kEvicted) use = {.read = now() - use.read < kRecentUseMs ? use.read : 0};
  return use;
}

bool UseKeeper::is_used(const RowKey& key) {
  const auto tag = fs::tag_of(key.partition_key, key.sort_key);
  look_at(tag);
  return use_of(tag).latest() != 0;
}

// --- Which of their files stay ---

/// Returns the rows with a use, in the order of the steps 2 to 4.
std::vector<UseKeeper::Ranked> UseKeeper::ranking() const {
  std::vector<Ranked> out;
  out.reserve(known_.size());
  for (const auto& [tag, known] : known_) out.push_back({tag, use_of(tag)});
  std::ranges::stable_sort(out, std::greater(), [since = std::max<std::int64_t>(0, now() - kRecentUseMs)](auto& one) {
    const auto by_hand = std::max(one.use.written, one.use.read);
    return by_hand > since ? std::pair(2, by_hand) : std::pair(one.use.brought > since ? 1 : 0, one.use.latest());
  });
  return out;
}

/// Forgets the uses that count no more, and the least ones if there are too many.
void UseKeeper::prune() {
  std::size_t with_files = 0, without = 0;  // the latter are mostly the temporary names of editors
  for (const auto& [tag, use] : ranking()) {
    const auto& known = known_.at(tag);
    if (use.latest() != 0 && (known.files.empty() ? ++without <= kMostUsedRows / 4 : ++with_files <= kMostUsedRows))
      continue;
    if (const auto row = known.choice > FileChoice::kNone ? row_of(tag) : std::nullopt)
      hooks_.may_be_unused(row->first);
    log_.forget(tag);
    known_.erase(tag);
  }
  std::erase_if(row_of_file_, [this](const auto& one) { return !known_.contains(one.second); });
  if (row_of_file_.size() <= 2 * known_.size() + kMostUsedRows / 20) return;
  row_of_file_.clear();  // each save by rename leaves an id behind
  for (const auto& [tag, known] : known_) {
    for (const auto& file : known.files) row_of_file_[file.tree.file_id] = tag;
  }
}

void UseKeeper::plan(const cluster::RoomView& room) {
  const auto budget = (room.bytes - std::min(room.bytes, room.pinned_bytes)) / 10 * 9;
  std::uint64_t taken_bytes = 0;
  std::set<BlockTree> taken;
  cluster::FileRanks ranks;
  std::vector<LargeFile> missing;
  const auto take = [&](const Known& known, std::uint64_t limit) {
    for (const auto& file : known.files) {
      if (node_.is_pinned(file.tree.file_id) || taken_bytes + file.stored_bytes > limit) continue;
      if (!taken.insert(file.tree).second) continue;
      taken_bytes += file.stored_bytes;
      ranks.emplace(file.tree.file_id, ranks.size());
      if (known.choice != FileChoice::kEvicted && !whole_.contains(file.tree)) missing.push_back(file);
    }
  };
  const auto order = ranking();
  const auto since = std::max<std::int64_t>(0, now() - kRecentUseMs);
  for (const auto& one : order) {
    if (one.use.written > since) take(known_.at(one.row), budget / 3);
  }
  for (const auto& one : order) take(known_.at(one.row), budget);
  std::erase_if(whole_, [&](const BlockTree& tree) { return !taken.contains(tree); });
  files_ = taken.size();
  node_.set_files_in_use(std::move(ranks));
  if (room.is_deferred || room.is_disk_tight || room.is_metered) missing.clear();
  fetch(missing);
  planned_ = room;
}

void UseKeeper::fetch(const std::vector<LargeFile>& files) {
  std::set<BlockTree> trees;
  failed_ = 0;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    trees.insert(file->tree);
    fetcher_.add(file->tree, file->stored_bytes, [this](const BlockTree& tree, const Result<void>& outcome) {
      if (outcome) whole_.insert(tree);
      failed_ += outcome ? 0 : 1;
    });
  }
  fetcher_.drop_if([&](const BlockTree& tree) { return !trees.contains(tree); });
}

void UseKeeper::save() { log_.save(bug_ != cluster::PlantedBug::kForgetUses); }

void UseKeeper::tick() {
  constexpr std::size_t kRowsAtOnce = 256;
  constexpr std::int64_t kPlanPauseMs = 100, kSavePauseMs = 500, kRowsPerPauseMs = 5, kPrunePauseMs = 10'000;
  const auto now_ms = env_.mono_ms(), work_ms = std::ssize(known_) / kRowsPerPauseMs;
  const auto room = node_.room();
  const bool chooses = roams() && room.is_short;
  if (!chooses && std::exchange(planned_, std::nullopt)) {
    node_.set_files_in_use(std::nullopt);
    fetch({});
    whole_.clear();
    files_ = 0;
  }
  for (std::size_t i = 0; i < kRowsAtOnce && !to_look_at_.empty(); ++i)
    look_at(to_look_at_.extract(to_look_at_.begin()).value());
  if (chooses && (!planned_ || needs_new_plan(*planned_, room) || now_ms - planned_ms_ > kUseDayMs)) make_due();
  if (fetcher_.empty() && failed_ == 0) retry_ = {};
  if (fetcher_.empty() && failed_ != 0 && retry_.is_due(node_, now_ms)) make_due();
  if (due_since_ms_ && to_look_at_.empty() && now_ms >= next_plan_ms_ + (chooses ? 0 : kPrunePauseMs)) {
    prune();
    if (chooses) plan(room);
    due_since_ms_.reset();
    planned_ms_ = now_ms;
    next_plan_ms_ = now_ms + kPlanPauseMs + work_ms;
  }
  fetcher_.tick();
  if (now_ms < next_save_ms_) return;
  next_save_ms_ = now_ms + kSavePauseMs + work_ms;
  save();
}

bool UseKeeper::idle() const { return to_look_at_.empty() && fetcher_.empty(); }

void UseKeeper::report(Status& status) const {
  if (!roams() || !node_.room().is_short) return;
  auto& copy = status.own_copy;
  copy.files_in_use = files_;
  copy.files_to_come += fetcher_.size();
  copy.files_stuck += failed_;
  if (due_since_ms_) copy.behind_ms = std::max<std::uint64_t>(copy.behind_ms, env_.mono_ms() - *due_since_ms_ + 1);
}

}  // namespace kinfs::daemon
