#include "fs/past/requests.h"

#include <algorithm>
#include <set>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/step.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kRunsPerOrder = 500;

/// Whether an editor has used the row `name` for its backups or swap files of `file`.
bool has_copies_of(const std::string& file, const std::string& name, const PastFolder::Versions& versions) {
  const auto is_backup = [](const auto& one) { return facts_of(one.second.version).is_backup; };
  return name == "." + file + ".swp" || (is_backup_name(file, name) && std::ranges::any_of(versions, is_backup));
}

/// Collects the orders for one `kinfs forget`. They cover what has gone by now, and the ancestors of all known
/// versions. The time at which a version came would not do: a live sibling may be older than a past version.
class Forgetter {
 public:
  Forgetter(PastTree& tree, Viewer viewer, settle::History* answer)
      : reader_(tree.reader()), viewer_(std::move(viewer)), now_ns_(tree.env().wall_ns()), answer_(answer) {}

  Task<Result<Unit>> run(PastNode node) {
    for (const auto& layer : node.layers) left_.push_back({layer.id, node.record.name});
    std::set<NamePlace> done;
    while (!left_.empty()) {
      const auto place = std::move(left_.back());
      left_.pop_back();
      if (!done.insert(place).second) continue;
      auto taken = co_await take(place);
      if (!taken) co_return taken;
    }
    for (const auto& [directory, runs] : runs_) order_runs(directory, runs);
    answer_->set_forgotten(forgotten_.size());
    co_return co_await reader_.forget(std::move(orders_));
  }

 private:
  using Runs = std::map<std::uint64_t, RunPart>;

  Task<Result<Unit>> take(NamePlace place) {
    auto folder = co_await reader_.folder(place.first, 0);
    if (!folder) co_return pass(std::move(folder));
    if (place.second.empty()) order(place, now_ns_);
    std::vector<Task<Result<Unit>>> rows;
    for (const auto& [name, versions] : (*folder)->rows()) {
      if (name.empty() ||
          (!place.second.empty() && name != place.second && !has_copies_of(place.second, name, versions)))
        continue;
      rows.push_back(take_row({place.first, name}, *folder, !place.second.empty()));
    }
    auto results = co_await when_all(std::move(rows));
    for (auto& result : results) {
      if (!result) co_return result;
    }
    co_return Unit{};
  }

  Task<Result<Unit>> take_row(NamePlace place, FolderPtr folder, bool is_named) {
    for (const auto& [event, record] : folder->versions(place.second)) {
      const auto entry = decode_entry(record.version.value);
      if (!entry || entry->type != FileType::kDirectory || is_local(entry->directory_id)) continue;
      if (record.fate == Fate::kLive || record.fate == Fate::kRemoved) left_.push_back({entry->directory_id, ""});
    }
    auto line = co_await reader_.line(place, kNeverNs, 0);
    if (!line) co_return pass(std::move(line));
    if (is_named) order(place, now_ns_);
    const auto is_past = [](const LineVersion& one) { return one.record.fate != Fate::kLive; };
    if (!is_named && std::ranges::none_of(*line, is_past)) co_return Unit{};
    for (const auto& one : *line) take_version(one.directory, one.record, place);
    co_return Unit{};
  }

  void take_version(const DirectoryId& directory, const PastVersion& record, const NamePlace& asked) {
    const auto facts = facts_of(record.version);
    const auto own = RunPart::of(record.name, facts.self);
    if (record.fate == Fate::kLive) {
      auto& first = first_live_.try_emplace(own.run, own.first).first->second;
      first = std::min(first, own.first);
    } else if (acts_as(viewer_, record.uid)) {
      forgotten_.insert(record.version.event);
      cover(directory, own);
    } else {
      answer_->set_has_others(true);
    }
    // An earlier name may have belonged to other files before, which count as ancestors too.
    if (NamePlace(directory, record.name) != asked && record.name != kBodyName) return;
    for (const auto& save : facts.seen) cover(directory, {RunPart::of(record.name, save).run, 0, save.event.sequence});
  }

  void cover(const DirectoryId& directory, const RunPart& part) {
    auto& all = runs_[directory].try_emplace(part.run, part).first->second;
    all = {part.run, std::min(all.first, part.first), std::max(all.last, part.last)};
  }

  void order_runs(const DirectoryId& directory, const Runs& runs) {
    std::size_t count = 0;
    for (auto [run, part] : runs) {
      if (count++ % kRunsPerOrder == 0) order({directory, ""}, 0);
      if (const auto live = first_live_.find(run); live != first_live_.end())
        part.last = std::min(part.last, live->second - 1);
      orders_.back().runs.push_back(part);
    }
  }

  void order(const NamePlace& place, std::int64_t gone_ns) {
    orders_.push_back(
        {place, 0, gone_ns, viewer_.is_root() || viewer_.owns_all(), viewer_.uid(), /*goes_by_end=*/true});
  }

  PastReader& reader_;
  const Viewer viewer_;
  const std::int64_t now_ns_;
  settle::History* const answer_;
  std::vector<NamePlace> left_;
  std::vector<Forgetting> orders_;
  std::map<DirectoryId, Runs> runs_;
  std::map<std::uint64_t, std::uint64_t> first_live_;  // a sequence for each RunPart::run
  std::set<EventId> forgotten_;
};

}  // namespace

Task<Result<settle::History>> answer_history_call(PastTree& tree, std::uint64_t node, settle::HistoryCall call,
                                                  Viewer viewer) {
  auto folder = tree.node(node).map([](const PastNode* known) { return *known; });
  if (!folder) co_return pass(std::move(folder));
  tree.reader().refresh();
  const auto mark = call.mark() != 0 ? call.mark() : tree.reader().mark();
  settle::History out;
  if (limits_of(call).changes()) {
    auto top = co_await tree.views().top(PastNode::Kind::kVersions, std::string(), kNeverNs);
    if (!top) co_return pass(std::move(top));
    if (!acts_as(viewer, top->entry.uid)) {
      co_return fail(
          Errc::kAccess,
          "the limits hold for all users, so only root and the owner of the mounted folder may set them; use sudo");
    }
  }
  if (call.forgets()) {
    if (folder->kind != PastNode::Kind::kVersions && folder->kind != PastNode::Kind::kLine) {
      co_return fail(Errc::kInvalid, folder->name + " has no versions");
    }
    Forgetter forgetter(tree, viewer, &out);
    auto done = co_await forgetter.run(*folder);
    if (!done) co_return pass(std::move(done));
  }
  if (call.calls_hosts()) {
    auto called = co_await tree.reader().call_hosts();
    if (!called) co_return pass(std::move(called));
  }
  auto state = co_await tree.reader().state(limits_of(call), call.since_ns());
  if (!state) co_return pass(std::move(state));
  out.set_state(pack(*state));
  for (const auto& host : tree.reader().unheard(mark)) out.add_unheard(host);
  out.set_mark(tree.reader().mark());
  co_return out;
}

}  // namespace kinfs::fs
