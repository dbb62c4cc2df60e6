#include "daemon/host/tree/conflict_care.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/tops.h"
#include "fs/settle/permission.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kBuildInTickMs = 5;
constexpr std::int64_t kBuildForAnswerMs = 100;
constexpr std::int64_t kMergeTurnMs = 1'000;
constexpr std::int64_t kMergeAgainMs = 30'000;
constexpr std::int64_t kPausePerSearchTime = 20;
constexpr std::size_t kMostFindingsBytes = 4 << 20;  // fits a frame

}  // namespace

void ConflictCare::build_for(std::int64_t duration_ms) {
  for (const auto end_ms = env_.mono_ms() + duration_ms; !index_.is_built() && env_.mono_ms() < end_ms;) {
    if (!index_.build_some()) return;
  }
}

bool ConflictCare::has_all_rows() const {
  const auto& node = access_.node();
  if (!node.knows_members() || node.incomplete() != 0) return false;
  if (node.roams(node.self())) return node.has_first_copy();
  return node.has_all_names();
}

std::vector<Command> ConflictCare::commands() {
  const auto handler = answer_with(std::bind_front(&ConflictCare::answer, this));
  return {{fs::kConflictsCommand, Access::kUsers, handler, Command::When::kAtOnce}};
}

Result<Bytes> ConflictCare::answer(const Arguments& arguments) {
  settle::Search search;
  if (arguments.size() != 1 || !search.ParseFromString(arguments.front())) {
    return fail(Errc::kInvalid, "conflicts takes one search");
  }
  if (!has_all_rows()) return fail(Errc::kUnsupported, "this host does not have all names");
  build_for(kBuildForAnswerMs);
  auto found = index_.find(search);
  if (!found) return pass(std::move(found));
  const auto& node = access_.node();
  std::uint32_t absent = 0;
  for (const auto& peer : node.peers()) {
    // The mount of a roaming host shows the own copy, whatever the others have.
    if (node.roams(node.self()) || peer.member.node == node.self() || node.roams(peer.member.node)) continue;
    if (peer.suspected) ++absent;
    if (!peer.suspected && peer.owes_us != 0) found->set_is_behind(true);
  }
  found->set_is_degraded(absent > node.quorum().n - node.quorum().r);
  if (found->ByteSizeLong() > kMostFindingsBytes) return fail(Errc::kUnsupported, "there are too many conflicts");
  return found->SerializeAsString();
}

Result<settle::Findings> ConflictCare::find_all() const {
  auto page = access_.store().scan(kVolumeHome, fs::kTopsPartition, "", {});
  if (!page) return pass(std::move(page));
  settle::Findings all;
  settle::Search search;
  *search.mutable_user() = fs::root_user();
  for (const auto& volume : fs::volumes_in(page->rows)) {
    search.set_directory(fs::partition_key(fs::top_of(volume)));
    search.set_folder(fs::path_prefix_of(volume));
    auto found = index_.find(search);
    if (!found) return found;
    all.MergeFrom(*found);
  }
  return all;
}

std::optional<std::size_t> ConflictCare::count() const {
  if (!index_.is_built() || !has_all_rows()) return std::nullopt;
  const auto found = find_all();
  return found ? static_cast<std::size_t>(found->conflicts_size()) : index_.contested().size();
}

void ConflictCare::tick() {
  build_for(kBuildInTickMs);
  merger_.tick();
  bookkeeper_.tick();
  if (is_merging_ || !index_.is_built()) return;
  const auto now_ms = env_.mono_ms();
  if (!due_ms_ && has_news()) {
    const auto& node = access_.node();
    const auto is_earlier = [&](const auto& peer) { return !peer.suspected && peer.member.node < node.self(); };
    due_ms_ = now_ms + kMergeTurnMs * (1 + std::ranges::count_if(node.peers(), is_earlier)) +
              kPausePerSearchTime * search_ms_;
  }
  if (const auto next_ms = due_ms_ ? due_ms_ : again_ms_; next_ms && now_ms >= *next_ms) merge();
}

void ConflictCare::merge() {
  due_ms_ = again_ms_ = std::nullopt;
  seen_changes_ = index_.changes();
  if (index_.contested().empty()) return;
  again_ms_ = env_.mono_ms() + kMergeAgainMs;
  if (!has_all_rows() || access_.node().carries_stolen_rows()) return;  // a merge would pass a thief's text on
  const auto began_ms = env_.mono_ms();
  auto found = find_all();
  search_ms_ = env_.mono_ms() - began_ms;
  if (!found) return;
  is_merging_ = true;
  spawn(settle_all(std::move(*found)), [this](bool is_done) {
    is_merging_ = false;
    if (is_done) again_ms_.reset();
  });
}

Task<bool> ConflictCare::settle_all(settle::Findings found) {
  const bool are_kept = co_await bookkeeper_.settle_all(found);
  const bool are_merged = co_await merger_.merge_all(std::move(found));
  co_return are_kept&& are_merged;
}

}  // namespace kinfs::daemon
