#include "daemon/host/tree/choice_keeper.h"

#include <fmt/format.h>

#include "daemon/base/status.h"
#include "daemon/host/copies/holdings.h"
#include "daemon/host/host.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/settle/finder.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kChoiceRowsAtOnce = 256;
constexpr std::int64_t kNoteArrivesMs = 1000;      // a mount has told of a use by then, and the peers know of a choice
constexpr std::int64_t kOpenFileNotedMs = 90'000;  // likewise for a file that stays open
constexpr std::int64_t kEvictRoundMs = 250;

}  // namespace

ChoiceKeeper::ChoiceKeeper(Host& host, fs::Env& env, Pins& pins, Pins& evictions)
    : node_(host.node()),
      store_(host.store()),
      index_(host.index()),
      env_(env),
      uses_(host.uses()),
      pin_keeper_(host.add<PinKeeper>(host, env, pins, evictions, std::bind_front(&cluster::Node::pin, &node_),
                                      std::bind_front(&cluster::Node::pin_more, &node_))),
      choices_(store_, index_, pins, evictions),
      fetcher_(host) {
  uses_.set_hooks({std::bind_front(&FolderChoices::of, &choices_), [this](const RowKey& key) {
                     if (is_on()) changed_.try_emplace(key, env_.mono_ms());
                   }});
  choices_changed();
}

// --- Commands ---

std::vector<Command> ChoiceKeeper::commands() {
  const auto by = [this](auto choose) {
    return answer_with([this, choose](const Arguments& arguments) -> Result<Bytes> {
      if (arguments.size() != 1) return fail(Errc::kInvalid, "pin, unpin and evict take one path");
      const auto done = choose(arguments.front());
      // Any other failure may have done a part.
      if (done || (done.error().code != Errc::kRefused && done.error().code != Errc::kNotFound)) choices_changed();
      return done.map([] { return Bytes("{}"); });
    });
  };
  return {{fs::kChoicesCommand, Access::kUsers, answer_with([this](const Arguments&) { return all_choices(); }),
           Command::When::kAtOnce},
          {"pin", Access::kUsers, by(std::bind_front(&ChoiceKeeper::pin, this))},
          {"unpin", Access::kUsers, by(std::bind_front(&FolderChoices::unpin, &choices_))},
          {"evict", Access::kUsers, by(std::bind_front(&ChoiceKeeper::evict, this))}};
}

Bytes ChoiceKeeper::all_choices() const {
  Status status;
  pin_keeper_.report(status);
  report(status);
  settle::Choices out;
  for (const auto* list : {&status.own_copy.pins, &status.own_copy.evictions}) {
    for (const auto& one : *list) {
      auto& choice = *out.add_all();
      choice.set_path(one.path);
      choice.set_is_found(one.found);
      choice.set_is_eviction(list == &status.own_copy.evictions);
    }
  }
  return out.SerializeAsString();
}

Result<void> ChoiceKeeper::pin(const std::string& path) {
  const auto near = std::ranges::count_if(node_.members(), [this](const Member& m) { return !node_.roams(m.node); });
  if (node_.roams(node_.self()) || near <= node_.quorum().n) return choices_.pin(path);
  return fail(Errc::kRefused, fmt::format("{0} is a near host, and keeps only its share of the large files; "
                                          "`kinfs nodes {0} --roaming yes` lets it pin",
                                          node_.name_of(node_.self())));
}

Result<void> ChoiceKeeper::evict(const std::string& path) {
  if (!node_.roams(node_.self())) {
    return fail(Errc::kRefused, fmt::format("{0} is a near host, and the others rely on its copies; "
                                            "`kinfs nodes {0} --roaming yes` lets it evict",
                                            node_.name_of(node_.self())));
  }
  if (node_.has_first_copy() && !choices_.is_found(path))
    return fail(Errc::kNotFound, "a sibling or a past version cannot be evicted by itself; name its file or folder");
  return choices_.evict(path, uses_.now());
}

void ChoiceKeeper::choices_changed() {
  choices_.follow();
  pin_keeper_.pins_changed();
  uses_.choices_changed();
  node_.set_selective(!choices_.evicted().empty());
  node_.evict({});
  fetcher_.clear();
  chosen_ms_ = env_.mono_ms();
}

// --- Which rows to look at ---

void ChoiceKeeper::saved(const Batch& batch) {
  if (choices_.evicted().empty()) return;
  const auto now_ms = env_.mono_ms();
  const auto leads_to_blocks = [](const Version& v) {
    return v.tree || fs::may_be_directory(v.value) || fs::is_pointer(v);
  };
  const auto may_be_folder = [](const Version& v) { return v.tombstone || fs::may_be_directory(v.value); };
  for (const auto& [key, row] : batch.rows) {
    if (unread_.contains(key.partition_key)) walk_retry_ = {};  // this may be the repair
    if (key.volume != kVolumeHome || !fs::directory_of(key.partition_key)) continue;
    const bool is_name = !fs::name_of(key.sort_key).empty();
    if (!is_name || std::ranges::any_of(row.versions, may_be_folder)) choices_.folders_changed();
    if (!chosen_ms_ && is_name && std::ranges::any_of(row.versions, leads_to_blocks)) changed_.try_emplace(key, now_ms);
  }
  if (!batch.erase_blocks.empty()) settles_ms_ = std::max(settles_ms_, now_ms);
}

void ChoiceKeeper::block_saved(const BlockKey& key) {
  if (is_on() && key.volume == kVolumeHome) arrivals_[key.file_id] = env_.mono_ms();
}

/// Blocks also come without a change of their row or a note: they were on their way, or a command has read them.
void ChoiceKeeper::look_at_arrivals() {
  const auto now_ms = env_.mono_ms();
  if (now_ms < next_arrivals_ms_) return;
  next_arrivals_ms_ = now_ms + kNoteArrivesMs;
  std::erase_if(arrivals_, [&](const auto& one) {
    if (now_ms - one.second < kOpenFileNotedMs) return false;
    const auto page = store_.tree_refs(tree_ref_prefix(kVolumeHome, one.first), {}, SIZE_MAX).value_or(TreeRefPage());
    for (const auto& ref : page.refs) {
      if (ref.holder.empty() && fs::directory_of(ref.row.partition_key)) changed_.try_emplace(ref.row, now_ms);
    }
    return true;
  });
}

void ChoiceKeeper::walk_all() {
  const auto tops = store_.scan(kVolumeHome, fs::kTopsPartition, {}, {});
  unread_.clear();
  if (!tops) unread_.emplace(fs::kTopsPartition);
  pages_.clear();
  queued_.clear();
  for (const auto& volume : fs::volumes_in(tops.value_or(RowPage()).rows)) walk_later(fs::top_of(volume), *chosen_ms_);
  walked_ms_ = *std::exchange(chosen_ms_, std::nullopt);
  lacked_room_at_.reset();
}

void ChoiceKeeper::walk_later(const fs::DirectoryId& folder, std::int64_t since_ms) {
  if (queued_.insert(folder).second) pages_.push_back({folder, {}, since_ms});
}

void ChoiceKeeper::walk() {
  std::size_t rows = 0;
  for (; rows < kChoiceRowsAtOnce / 2 && !changed_.empty(); ++rows) {
    const auto one = changed_.extract(changed_.begin());
    const auto view = view_at(one.key());
    // A folder that has moved may have been walked in its old place.
    if (std::ranges::any_of(view.names, [this](const auto& s) { return queued_.contains(s.entry.directory_id); }))
      queued_.clear();
    look_at(one.key(), view, one.mapped());
    const bool is_open = std::ranges::any_of(view.names, [](const auto& s) { return s.facts.writer.has_value(); });
    if (const auto it = leaving_.find(one.key()); it != leaving_.end()) {
      it->second = env_.mono_ms() + (is_open ? kOpenFileNotedMs : kNoteArrivesMs);
      settles_ms_ = std::max(settles_ms_, it->second);
    }
  }
  for (; rows < kChoiceRowsAtOnce && !pages_.empty(); ++rows) {
    const auto [folder, from, since_ms] = std::move(pages_.front());
    pages_.pop_front();
    const auto partition = fs::partition_key(folder);
    const auto page = store_.scan(kVolumeHome, partition, from, {.rows = kChoiceRowsAtOnce});
    if (!page) {
      unread_.insert(partition);
      continue;
    }
    if (!page->complete) pages_.push_front({folder, page->rows.back().first + '\0', since_ms});
    rows += page->rows.size();
    for (const auto& [sort_key, row] : page->rows) {
      if (const auto name = fs::name_of(sort_key); !name.empty())
        look_at({kVolumeHome, partition, sort_key}, fs::view_of(row, name), since_ms);
    }
  }
  if (pages_.empty()) queued_.clear();
}

void ChoiceKeeper::retry_unread() {
  if (!pages_.empty()) return;
  if (unread_.empty()) walk_retry_ = {};
  if (unread_.empty() || !walk_retry_.is_due(node_, env_.mono_ms())) return;
  // These walks are overdue, so each command waits for them.
  for (const auto& partition : std::exchange(unread_, {})) {
    if (const auto folder = fs::directory_of(partition)) {
      walk_later(*folder, walked_ms_);
    } else {
      chosen_ms_ = walked_ms_;
    }
  }
}

/// Returns an empty view if the row cannot be read, and notes its folder for another walk.
fs::View ChoiceKeeper::view_at(const RowKey& key) {
  const auto row = store_.get(key);
  if (!row) unread_.insert(key.partition_key);
  return fs::view_of(row.value_or(Row{}), fs::name_of(key.sort_key));
}

void ChoiceKeeper::look_at(const RowKey& key, const fs::View& view, std::int64_t since_ms) {
  for (const auto& shown : view.names) {
    const auto& entry = shown.entry;
    if (entry.body || entry.type == fs::FileType::kDirectory)
      walk_later(entry.body.value_or(entry.directory_id), since_ms);
  }
  if (large_files_in(view).empty()) return;
  if (choices_.of(key, view).choice == FileChoice::kNone) coming_.insert(key);
  if (spans_to_evict(key, view).empty()) return;
  leaving_.try_emplace(key, 0);
  settles_ms_ = std::max(settles_ms_, env_.mono_ms());
}

// --- Their blocks ---

void ChoiceKeeper::fetch_some() {
  constexpr std::size_t kFilesAtOnce = 32;
  const auto room = node_.room();
  if (std::exchange(was_metered_, room.is_metered) != room.is_metered) {
    fetcher_.clear();
    chosen_ms_ = env_.mono_ms();
  }
  if (lacked_room_at_) lacked_room_at_ = std::min(*lacked_room_at_, room.spare_bytes);
  if (lacked_room_at_ && room.spare_bytes - *lacked_room_at_ > room.bytes / 10 && leaving_.empty() && pages_.empty())
    chosen_ms_ = env_.mono_ms();
  if (coming_.empty() && fetcher_.empty()) {
    if (failed_.empty()) fetch_retry_ = {};
    if (!failed_.empty() && fetch_retry_.is_due(node_, env_.mono_ms())) coming_.swap(failed_);
  }
  for (std::size_t i = 0; i < kChoiceRowsAtOnce && !coming_.empty() && fetcher_.size() < kFilesAtOnce; ++i) {
    const auto key = *coming_.begin();
    const auto view = view_at(key);
    const bool is_wanted = !room.is_metered && choices_.of(key, view).choice == FileChoice::kNone;
    failed_.erase(key);
    for (const auto& file : is_wanted ? large_files_in(view) : std::vector<LargeFile>()) {
      if (file.stored_bytes > room.spare_bytes) {
        lacked_room_at_ = lacked_room_at_.value_or(room.spare_bytes);
        continue;
      }
      if (file.stored_bytes + fetcher_.bytes_to_come() > room.spare_bytes) return;  // these may be here already
      fetcher_.add(file.tree, file.stored_bytes, [this, key](const BlockTree&, const Result<void>& outcome) {
        if (!outcome) failed_.insert(key);
      });
    }
    coming_.erase(key);
  }
}

std::vector<BlockKey> ChoiceKeeper::spans_to_evict(const RowKey& key, const fs::View& view) {
  constexpr std::uint64_t kMostSpans = 1 << 16;  // 4 TiB; a sparse file may be far longer
  std::vector<BlockKey> out;
  const auto choice = choices_.of(key, view).choice;
  if (uses_.is_used(key) || (choice != FileChoice::kEvicted && choice != FileChoice::kOnDemand)) return out;
  for (const auto& file : large_files_in(view)) {
    for (std::uint64_t span = 0; span * kSpanBytes < file.size && span < kMostSpans; ++span) {
      BlockKey first{kVolumeHome, file.tree.file_id, span, {}};
      if (has_any_block(store_, first).value_or(true)) out.push_back(std::move(first));
    }
  }
  return out;
}

void ChoiceKeeper::evict_some() {
  const auto now_ms = env_.mono_ms();
  if (leaving_.empty()) return leaving_from_.reset();
  if (node_.room().is_evicting || (!leaving_from_ && now_ms < next_round_ms_)) return;
  if (!leaving_from_) {
    const bool has_news = settles_ms_ >= next_round_ms_ - kEvictRoundMs;
    if (has_news) evict_retry_ = {};
    if (!has_news && !evict_retry_.is_due(node_, now_ms)) return;
    next_round_ms_ = now_ms + kEvictRoundMs;
  }
  std::vector<BlockKey> spans;
  auto it = leaving_from_ ? leaving_.lower_bound(*leaving_from_) : leaving_.begin();
  for (std::size_t rows = 0; rows < kChoiceRowsAtOnce && it != leaving_.end(); ++rows) {
    const auto left = spans_to_evict(it->first, view_at(it->first));
    if (now_ms >= it->second) spans.insert(spans.end(), left.begin(), left.end());
    it = left.empty() ? leaving_.erase(it) : std::next(it);
  }
  leaving_from_ = it == leaving_.end() ? std::nullopt : std::optional(it->first);
  node_.evict(spans);
}

bool ChoiceKeeper::can_work() const {
  return is_on() && node_.has_first_copy() && index_.is_built() && !node_.room().is_deferred;
}

void ChoiceKeeper::tick() {
  choices_.follow();
  if (!can_work()) {
    chosen_ms_ = chosen_ms_.value_or(env_.mono_ms());
    changed_.clear();
    coming_.clear();
    failed_.clear();
    leaving_.clear();
    arrivals_.clear();
    return fetcher_.clear();
  }
  if (chosen_ms_ && env_.mono_ms() - *chosen_ms_ < kNoteArrivesMs) return;
  retry_unread();
  if (chosen_ms_) walk_all();
  look_at_arrivals();
  walk();
  evict_some();
  fetch_some();
  fetcher_.tick();
}

bool ChoiceKeeper::idle() const {
  return !is_on() || chosen_ms_ ||
         (pages_.empty() && changed_.empty() && coming_.empty() && fetcher_.empty() && !leaving_from_);
}

void ChoiceKeeper::report(Status& status) const {
  auto& copy = status.own_copy;
  for (const auto& path : choices_.evicted()) copy.evictions.push_back({path, choices_.is_found(path)});
  if (!is_on() || node_.room().is_deferred) return;
  copy.evicted_still_here = leaving_.size();
  copy.files_to_come += coming_.size() + fetcher_.size();
  copy.unread_folders = unread_.size();
  copy.files_stuck += failed_.size();
  const auto after_ms = env_.mono_ms() + 1;
  auto since_ms = chosen_ms_.value_or(after_ms);
  for (const auto& page : pages_) since_ms = std::min(since_ms, page.since_ms);
  for (const auto& [key, changed_ms] : changed_) since_ms = std::min(since_ms, changed_ms);
  copy.behind_ms = std::max<std::uint64_t>(copy.behind_ms, after_ms - since_ms);
}

}  // namespace kinfs::daemon
