#include "fs/past/requests.h"

#include <algorithm>
#include <set>

#include "fs/format/keys.h"
#include "fs/format/step.h"

namespace kinfs::fs {
namespace {

/// Whether an editor has used the row `name` for its backups or swap files of `file`.
bool has_copies_of(const std::string& file, const std::string& name, const PastFolder::Versions& versions) {
  const auto is_backup = [](const auto& one) { return facts_of(one.second.version).is_backup; };
  return name == "." + file + ".swp" || (is_backup_name(file, name) && std::ranges::any_of(versions, is_backup));
}

/// Collects the orders for one `kinfs forget`.
class Forgetter {
 public:
  Forgetter(PastTree& tree, Viewer viewer, PastAnswer* answer)
      : reader_(tree.reader()), viewer_(viewer), now_ns_(tree.env().wall_ns()), answer_(answer) {}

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
    answer_->forgotten = forgotten_.size();
    co_return co_await reader_.forget(std::move(orders_));
  }

 private:
  Task<Result<Unit>> take(NamePlace place) {
    auto folder = co_await reader_.folder(place.first, 0);
    if (!folder) co_return pass(std::move(folder));
    if (place.second.empty()) order(place, 0, now_ns_);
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
    take_line(place, *line, is_named);
    co_return Unit{};
  }

  /// An order also covers the versions before the live one that only an absent host has.
  void take_line(const NamePlace& place, const std::vector<LineVersion>& line, bool is_named) {
    std::map<NamePlace, std::pair<std::int64_t, std::int64_t>> spans;
    auto until_ns = now_ns_;
    for (const auto& [directory, record, left_ns] : line) {
      const auto came = came_ns(record.version);
      if (record.fate == Fate::kLive) {
        until_ns = std::min(until_ns, came - 1);
      } else if (!viewer_.owns(record.uid)) {
        answer_->has_others = true;
      } else {
        forgotten_.insert(record.version.event);
        auto& span = spans.try_emplace({directory, record.name}, came, came).first->second;
        span = {std::min(span.first, came), std::max(span.second, came)};
      }
    }
    if (is_named || !spans.empty()) spans[place] = {0, std::max(spans[place].second, until_ns)};
    for (const auto& [row, span] : spans) order(row, span.first, span.second);
  }

  void order(const NamePlace& place, std::int64_t from_ns, std::int64_t until_ns) {
    orders_.push_back({place, from_ns, until_ns, viewer_.owns_all, viewer_.uid});
  }

  PastReader& reader_;
  const Viewer viewer_;
  const std::int64_t now_ns_;
  PastAnswer* const answer_;
  std::vector<NamePlace> left_;
  std::vector<Forgetting> orders_;
  std::set<EventId> forgotten_;
};

Task<Result<Unit>> carry_out_past(PastTree& tree, PastNode node, PastRequest request, Viewer viewer,
                                  PastAnswer* answer) {
  if (request.limits.changes()) {
    auto top = co_await tree.views().top(PastNode::Kind::kVersions, std::string(), kNeverNs);
    if (!top) co_return pass(std::move(top));
    if (!viewer.owns(top->entry.uid)) {
      co_return fail(
          Errc::kAccess,
          "the limits hold for all users, so only root and the owner of the mounted folder may set them; use sudo");
    }
  }
  if (request.forgets) {
    if (node.kind != PastNode::Kind::kVersions && node.kind != PastNode::Kind::kLine) {
      co_return fail(Errc::kInvalid, node.name + " has no versions");
    }
    Forgetter forgetter(tree, viewer, answer);
    auto done = co_await forgetter.run(node);
    if (!done) co_return done;
  }
  auto state = co_await tree.reader().state(request.limits, request.since_ns);
  if (!state) co_return pass(std::move(state));
  answer->state = *state;
  co_return Unit{};
}

}  // namespace

Task<Result<Bytes>> answer_past_request(PastTree& tree, std::uint64_t node, Bytes request, Viewer viewer,
                                        bool is_read_only) {
  const auto asked = unpack<PastRequest>(request);
  if (!asked) co_return fail(Errc::kInvalid, "an unknown request");
  auto known = tree.node(node);
  if (!known) co_return pass(std::move(known));
  tree.reader().refresh();
  PastAnswer answer;
  Result<Unit> done = fail(Errc::kRefused, "the mount is read-only");
  if (!is_read_only || !(asked->forgets || asked->limits.changes())) {
    done = co_await carry_out_past(tree, **known, *asked, viewer, &answer);
  }
  if (!done) {
    answer.refusal = done.error().text.substr(0, kPastControlBytes / 2);
    answer.may_pass = done.error().code == Errc::kUnavailable || done.error().code == Errc::kTimeout;
  }
  co_return pack(answer);
}

}  // namespace kinfs::fs
