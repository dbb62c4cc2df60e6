#include "fs/format/step.h"

#include <algorithm>
#include <utility>

#include "fs/format/links.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kRunsRemembered = 16'384;

void add_newest(const Save& save, std::vector<Save>* saves) {
  saves->insert(saves->begin(), save);
  saves->resize(std::min(saves->size(), kMaxLineage));
}

/// Returns the facts that each version inherits from the one before.
Facts inherited(const Facts& past) {
  Facts out;
  out.origin = Facts::Origin::kContinued;
  out.identity = past.identity;
  out.see(past);
  out.recent = past.recent;
  add_newest(past.self, &out.recent);
  out.changed = past.changed;
  out.placed = past.placed;
  out.set_aside = past.set_aside;
  return out;
}

/// Returns the facts of a file that takes the place of a marker. An identity that is left empty is that of a new file.
Facts over_marker(const Facts& marker) {
  auto out = inherited(marker);
  if (marker.is_backup) out.set_aside = marker.self.hlc;
  if (!marker.is_removal) return out;
  out.origin = Facts::Origin::kNew;
  out.identity.clear();
  out.placed = {};
  return out;
}

Facts over_parent(const Step& step, Hlc now) {
  const auto& past = *step.past;
  auto out = inherited(past);
  if (step.merged != nullptr) {
    out.see(*step.merged);
    out.changed = step.merged->changed;
  }
  if (step.after == nullptr || has_same_content(*step.before, *step.after)) {
    out.content = past.content;
    out.undone = past.undone;
    out.is_blank = past.is_blank && step.kind == Step::Kind::kWrite;
  }
  out.is_backup = past.is_backup && step.after != nullptr && step.kind == Step::Kind::kWrite;
  if (step.after == nullptr && step.before->type == FileType::kDirectory) {
    out.last_content = content_digest(*step.before);
    out.directory = step.before->directory_id;
  }
  if (step.begins_file) out.identity.clear();
  if (step.kind != Step::Kind::kMoveHere) return out;
  out.placed = now;
  // Another file has gone on with the identity of this one, and its edits must not replace these bytes.
  if (step.begins_file || past.is_backup) out.identity.clear(), out.content.clear();
  return out;
}

/// Returns the attributes of `entry` that come before `end`.
std::vector<std::int64_t> values_of(const Entry& entry, Attribute end) {
  const auto all = attributes_of(entry);
  return {all.begin(), all.begin() + end};
}

/// Each edit changes the times. Only a change of attributes alone sets them for good.
void note_changes(const Step& step, Facts* facts) {
  if (step.marker == nullptr && step.parent == nullptr) return;
  const auto old = step.marker != nullptr
                       ? facts_of(*step.marker).rights
                       : values_of(*step.before, has_same_content(*step.before, *step.after) ? kAttributes : kModified);
  if (step.marker == nullptr && step.before->acl != step.after->acl) facts->changed[kMode] = facts->self;
  const auto now = attributes_of(*step.after);
  // Clocks of two hosts have no order within a millisecond. A chmod(2) that follows a replacement at once must win.
  auto change = facts->self;
  if (step.kind == Step::Kind::kMoveOver) change.hlc = Hlc{Hlc::from_ms(change.hlc.physical_ms()).value - 1};
  for (std::size_t attribute = 0; attribute < old.size(); ++attribute) {
    if (old[attribute] != now[attribute]) facts->changed[attribute] = change;
  }
}

std::optional<NamePlace> body_left(const Step& step) {
  const bool ends_parent = step.after == nullptr || step.kind == Step::Kind::kMoveOver;
  if (!ends_parent || step.before == nullptr || !step.before->body) return std::nullopt;
  return NamePlace{*step.before->body, kBodyName};
}

/// A move or a change of attributes leaves the file open.
std::optional<ClientId> writer_after(const Step& step, ClientId own) {
  if (step.after == nullptr || step.after->type != FileType::kRegular || step.after->body) return std::nullopt;
  if (step.is_open == true) return own;
  const bool is_unwritten = step.before != nullptr && has_same_content(*step.before, *step.after);
  const auto* source = step.moved != nullptr ? step.moved : step.merged;
  if (source == nullptr && is_unwritten) source = step.past;
  if (source == nullptr) return step.returning != nullptr ? step.returning->writer : std::nullopt;
  return step.is_open == false && source->writer == own ? std::nullopt : source->writer;
}

/// A link, a close or a change of attributes neither ends the log of a database nor adds a commit to it.
std::optional<Save> log_kept_by(const Step& step) {
  if (step.is_logged.has_value() || step.marker != nullptr || step.parent == nullptr || step.after == nullptr)
    return std::nullopt;
  if (step.merged == nullptr && !has_same_content(*step.before, *step.after)) return std::nullopt;
  const auto& source = step.merged != nullptr ? *step.merged : *step.past;
  return source.is_logged ? std::optional(source.logged_by()) : std::nullopt;
}

/// Whether a version has seen more of its parent's run than the parent, as when it joins two copies of a file. To
/// continue that run would look like a fork: see Facts::passes_over().
bool has_outrun_parent(const Facts& facts) {
  if (facts.recent.empty()) return false;
  auto next = facts.recent.front();
  ++next.event.sequence;
  return facts.has_seen(next);
}

std::optional<Hlc> name_made_before(const Step& step) {
  if (step.kind == Step::Kind::kNoName) return Hlc{};
  if (step.kind != Step::Kind::kWrite || step.parent == nullptr || step.after == nullptr) return std::nullopt;
  return name_made_of(*step.parent).value_or(step.parent->hlc);
}

}  // namespace

std::uint64_t FactWriter::run_for(const EventId& event, const std::vector<Save>& seen) {
  const auto is_last = [&](const Save& save) {
    if (save.event.client != event.client || save.event.boot != event.boot || event <= save.event) return false;
    const auto& runs = runs_.contains(save.first_of_run()) ? runs_ : older_runs_;
    const auto run = runs.find(save.first_of_run());
    return run != runs.end() && run->second == save.event.sequence;
  };
  const auto last = std::find_if(seen.begin(), seen.end(), is_last);
  const auto first = last == seen.end() ? event : last->first_of_run();
  if (runs_.size() >= kRunsRemembered) older_runs_ = std::exchange(runs_, {});
  runs_[first] = event.sequence;
  return first.sequence;
}

void FactWriter::write(const Step& step, Version* version) {
  if (version->tombstone && step.parent == nullptr) return;  // see only_keeps_names()
  auto facts = step.marker != nullptr   ? over_marker(facts_of(*step.marker))
               : step.parent != nullptr ? over_parent(step, version->hlc)
                                        : Facts{};
  // The marker of a backup continues the run, since the next save is made from the marker.
  const bool branches_off = (step.is_backup && !version->tombstone) || has_outrun_parent(facts);
  facts.self = {version->event, run_for(version->event, branches_off ? std::vector<Save>() : facts.seen), version->hlc};
  if (facts.identity.empty()) facts.identity = {version->event};
  if (facts.content.empty() || step.is_edit) facts.content = {facts.self};
  if (step.after != nullptr && step.merged == nullptr) note_changes(step, &facts);
  if (step.returning != nullptr) facts.changed = step.returning->changed;
  if (step.is_backup && version->tombstone) facts.rights = values_of(*step.before, kModified);
  // No file is placed before a marker that leads to it. Else two menders could each give way to the other's place.
  if (step.moved != nullptr && facts.is_same_file(*step.moved)) facts.placed = version->hlc;
  if (facts.origin == Facts::Origin::kNew && step.after != nullptr) {
    facts.is_blank = step.after->type == FileType::kRegular && step.after->size == 0 && !step.after->body;
  }
  if (step.kind == Step::Kind::kRenewal) facts.origin = Facts::Origin::kRenewed;
  for (const auto& save : step.undone) add_newest(save, &facts.undone);
  for (const auto& event : step.makings) facts.recent.push_back({event, event.sequence, {}});
  facts.placed = step.placed.value_or(facts.placed);
  facts.place = step.place;
  facts.unlinked = step.unlinked ? step.unlinked : body_left(step);
  facts.went = step.went;
  facts.is_removal = step.kind == Step::Kind::kRemoval;
  facts.outlasts_name = step.outlasts_name;
  facts.logged = log_kept_by(step);
  facts.is_logged = facts.logged || step.is_logged == true;
  facts.is_backup |= step.is_backup;
  facts.writer = writer_after(step, version->event.client);
  facts.is_restored = step.is_restored;
  facts.has_strict_run = true;
  // A version has a branch only beside siblings, so the fact ends with its conflict.
  facts.is_imported = step.is_imported ||
                      (step.past != nullptr && step.past->is_imported && step.after != nullptr && step.after->branch);
  version->facts = encode(facts);
  version->name_made = name_made_before(step);
}

void put_anew(const EventId& event, Hlc hlc, Version* version) {
  if (auto facts = decode_facts(*version)) {
    facts->self = {event, event.sequence, hlc};
    if (facts->origin == Facts::Origin::kNew) {
      facts->identity = {event};
      facts->content = {facts->self};
    }
    version->facts = encode(*facts);
  }
  version->dot = {};
  version->event = event;
  version->hlc = hlc;
}

}  // namespace kinfs::fs
