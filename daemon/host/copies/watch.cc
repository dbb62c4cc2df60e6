#include "daemon/host/copies/watch.h"

#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kWatchRefsPerPage = 128, kWatchEffort = 512;
constexpr std::int64_t kGatherChangesMs = 1000;
constexpr std::int64_t kRestPerStepMs = 100;  // so a large file that changes all the time costs little
constexpr std::int64_t kLongestRestMs = 5000;
constexpr std::int64_t kFirstRecountMs = 5000, kLastRecountMs = 3'600'000;

Bytes prefix_of_file(const Bytes& file_id) { return tree_ref_prefix(kVolumeHome, file_id); }
Bytes prefix_of_ref(const Bytes& key) { return key.substr(0, key.size() - sizeof(Digest128)); }

}  // namespace

CopyWatch::CopyWatch(CopySources sources, const RowIndex& index, const CopyWords& words, fs::Env& env,
                     const WatchState& last)
    : own_(sources), index_(index), words_(words), env_(env), due_(last.files), duty_(last.duty) {}

WatchState CopyWatch::state() const {
  auto files = due_;
  if (pass_) files.add(pass_->files);
  add_findings_to(files);
  return {files.to_save(), duty_};
}

// --- The files to look at ---

void CopyWatch::add_due(const Bytes& prefix) {
  if (due_.empty()) due_ms_ = env_.mono_ms() + kGatherChangesMs;
  due_.add(prefix);
}

void CopyWatch::add_findings_to(cluster::ChangedFiles& files) const {
  if (has_more_) return files.add_all();
  for (const auto& [key, found] : findings_) files.add(prefix_of_ref(key));
  if (!pass_) return;
  for (const auto& [key, found] : pass_->page) files.add(prefix_of_ref(key));
}

bool CopyWatch::is_in_doubt() const {
  if (is_urgent_ || (due_.is_all() && !has_more_ && !has_failed_)) return true;
  return pass_ && (pass_->is_urgent || pass_->circle != Circle::kSelf || (pass_->files.is_all() && !has_more_));
}

bool CopyWatch::has_seen_trouble(const Bytes& file_id) const {
  return own_.store.has_damage_of(file_id) || unreadable_.contains(file_id);
}

void CopyWatch::changed(const Bytes& file_id) {
  const auto told = told_.lower_bound({file_id});
  if (!roams_ || has_seen_trouble(file_id) || (told != told_.end() && told->file_id == file_id))
    add_due(prefix_of_file(file_id));
}

void CopyWatch::may_be_mended(const Bytes& file_id) {
  if (findings_.empty() && !pass_) return;
  const auto prefix = prefix_of_file(file_id);
  const auto outdate = [&](Findings& among) {
    for (auto it = among.lower_bound(prefix); it != among.end() && it->first.starts_with(prefix); ++it) {
      it->second.is_outdated = true;
      add_due(prefix);
    }
  };
  outdate(findings_);
  if (pass_) outdate(pass_->page);
}

void CopyWatch::suspect(const Bytes& file_id) {
  add_due(prefix_of_file(file_id));
  is_urgent_ = true;
}

void CopyWatch::look_at_duty() {
  const auto& node = own_.node;
  const std::pair layout(node.layout(), node.layouts().changing());
  if (std::exchange(layout_, layout) == layout) return;
  roams_ = node.roams(node.self());
  Bytes owned;
  for (Shard p = 0; p < kPartitions; ++p) owned += std::ranges::count(node.owners(p), node.self()) != 0 ? 'y' : 'n';
  const auto duty = read_be64(bytes_view(md5(owned)));
  if (std::exchange(duty_, duty) != duty) {
    due_.add_all();
    has_counted_ = false;
    is_urgent_ = true;
  }
  if (roams_) {
    (void)due_.take();
    add_findings_to(due_);
  }
  for (const auto& file_id : own_.store.files(SIZE_MAX)) suspect(file_id);
  for (const auto& root : told_) suspect(root.file_id);
}

void CopyWatch::look_at_words() {
  if (std::exchange(words_seen_, words_.changes()) == words_.changes()) return;
  std::set<FilePart> told;
  for (const auto& [node, other] : words_.others()) told.insert(other.word.missing.begin(), other.word.missing.end());
  for (const auto& root : told) told_.contains(root) ? changed(root.file_id) : suspect(root.file_id);
  told_ = std::move(told);
  add_findings_to(due_);
  backoff_ms_ = 0;
}

void CopyWatch::look() {
  look_at_duty();
  look_at_words();
  std::set<Bytes> unreadable;
  for (const auto& [file_id, span] : own_.node.lost_parts()) {
    if (!unreadable_.contains(file_id)) suspect(file_id);
    unreadable.insert(file_id);
  }
  unreadable_ = std::move(unreadable);
  // A host may get a block, or miss a call, without any news here.
  if (findings_.empty() && !has_more_) backoff_ms_ = 0;
  if (backoff_ms_ != 0 && env_.mono_ms() < retry_ms_) return;
  for (const auto& [key, found] : findings_) {
    // A full host may lack a million files for years, and notices by itself when their blocks arrive.
    if (backoff_ms_ != 0 && found.verdict != Verdict::kLacked) due_.add(prefix_of_ref(key));
  }
  backoff_ms_ = std::clamp(2 * backoff_ms_, kFirstRecountMs, kLastRecountMs);
  retry_ms_ = env_.mono_ms() + backoff_ms_;
}

// --- A pass ---

void CopyWatch::work(bool hurries) {
  if (is_stepping_ || !layout_) return;
  if (!pass_) {
    if (!is_urgent_ && (due_.empty() || env_.mono_ms() < std::max(rests_until_ms_, hurries ? 0 : due_ms_))) return;
    pass_ = std::make_unique<Pass>(Pass{due_.take(), std::exchange(is_urgent_, false), duty_});
    ++passes_;
  }
  if (!pass_->census) read_page();
  is_stepping_ = true;
  spawn(pass_->census->step(kWatchEffort), [this](Unit) {
    is_stepping_ = false;
    if (pass_->census->is_done()) end_census();
    if (!pass_->census && pass_->is_last_page) return end_pass();
    ++pass_->steps;
  });
}

void CopyWatch::read_page() {
  auto& pass = *pass_;
  const auto page = cluster::refs_of_files(own_.store, pass.files, pass.after, kWatchRefsPerPage);
  pass.has_failed |= !page;
  pass.is_last_page = !page || page->complete || page->refs.empty();
  if (!pass.is_last_page) pass.after = tree_ref_key(page->refs.back());
  std::map<RowKey, std::vector<RowFile>> rows;
  for (const auto& ref : page.value_or(TreeRefPage()).refs) {
    if (!ref.holder.empty() || ref.unused_since != 0) continue;
    // The scrub reports a row that cannot be read, and its repair is a change.
    if (!rows.contains(ref.row)) rows[ref.row] = files_with_blocks(ref.row, own_.store.get(ref.row).value_or(Row{}));
    for (const auto& file : rows[ref.row]) {
      if (file.version.tree == ref.tree) pass.page[tree_ref_key(ref)] = {ref.row, file};
    }
  }
  begin_census(Circle::kSelf);
}

void CopyWatch::begin_census(Circle circle) {
  std::vector<Witness> witnesses{{own_.node.self()}};
  for (const auto& [node, other] : words_.others()) {
    if (circle == Circle::kAll || (circle == Circle::kNear && !other.host.roams))
      witnesses.push_back({node, other.host});
  }
  pass_->circle = circle;
  pass_->census = std::make_unique<Census>(own_, std::move(witnesses));
  for (const auto& [key, one] : pass_->page) pass_->census->add(one.row, one.file.version, Census::Rows::kIgnored);
}

void CopyWatch::end_census() {
  auto& pass = *pass_;
  FilePaths paths(own_.store, index_);
  const auto all = pass.census->take();
  auto next = all.begin();
  for (auto& [key, one] : std::exchange(pass.page, {})) {
    const auto& copies = *next++;
    const auto& tree = *one.file.version.tree;
    one.span = copies.missing_span;
    one.is_told = !copies.is_lacked_here && !has_seen_trouble(tree.file_id);
    if (copies.found != 0) {
      if (!copies.is_lacked_here) continue;
      own_.node.miss_blocks(tree.file_id, one.file.size);
      keep(key, std::move(one));
    } else if (pass.circle == Circle::kAll) {
      one.verdict = verdict_on_missing(key, one, paths);
      keep(key, std::move(one));
    } else if (!one.is_told || (copies.is_cut && !roams_) || told_.contains(FilePart::of(tree))) {
      pass.page[key] = std::move(one);
    }
  }
  if (!pass.page.empty()) return begin_census(pass.circle == Circle::kSelf ? Circle::kNear : Circle::kAll);
  pass.census.reset();
}

CopyWatch::Verdict CopyWatch::verdict_on_missing(const Bytes& key, const Finding& found, FilePaths& paths) const {
  const bool has_all_names = index_.is_built() && own_.node.has_all_names();
  if (has_all_names && !paths.of(found.file) && own_.node.incomplete() == 0) return Verdict::kUndecided;
  const auto before = findings_.find(key);
  bool was_lost = before != findings_.end() && before->second.verdict == Verdict::kLost;
  for (const auto& [node, other] : words_.others())
    was_lost |= std::ranges::binary_search(other.word.lost, FilePart::of(*found.file.version.tree));
  const bool has_all_words = std::ranges::all_of(pass_->census->witnesses(), &Witness::answers);
  return !has_all_words && !was_lost ? Verdict::kUnreachable : Verdict::kLost;
}

void CopyWatch::keep(const Bytes& key, Finding found) {
  if (!findings_.contains(key) && findings_.size() >= (found.is_missing() ? 2 : 1) * kMostFindings) {
    has_more_ = pass_->has_more = true;
    return;
  }
  found.file.version = {.tree = found.file.version.tree};
  const auto before = findings_.lower_bound(prefix_of_ref(key));
  const bool is_known = before != findings_.end() && before->first.starts_with(prefix_of_ref(key));
  found.since_ms = is_known ? before->second.since_ms : env_.mono_ms();
  found.pass = passes_;
  findings_[key] = std::move(found);
}

void CopyWatch::end_pass() {
  const auto pass = std::move(pass_);
  rests_until_ms_ = env_.mono_ms() + (pass->is_urgent ? 0 : std::min(kRestPerStepMs * pass->steps, kLongestRestMs));
  has_failed_ = pass->has_failed;
  has_counted_ = !has_failed_ && pass->duty == duty_;
  if (has_failed_) {
    due_.add(pass->files);
    rests_until_ms_ += kFirstRecountMs;
    return;
  }
  std::erase_if(findings_, [&](const auto& entry) {
    return entry.second.pass != passes_ && pass->files.contains(prefix_of_ref(entry.first));
  });
  if (pass->files.is_all()) has_more_ = pass->has_more;
  if (!findings_.empty()) return;
  if (has_more_) due_.add_all();
  if (due_.empty() && !unreadable_.empty()) own_.node.forget_lost();
}

}  // namespace kinfs::daemon
