#include "daemon/host/copies/census.h"

#include "cluster/core/planted_bug.h"
#include "cluster/core/upkeep/tree_shape.h"

namespace kinfs::daemon {
namespace {

using Extent = Holding::Extent;

constexpr std::size_t kEffortOfNode = 8, kKeyBytesPerEffort = 256;
constexpr std::uint32_t kHoldingsTimeoutMs = 10'000;

bool has_top(Extent extent) { return extent == Extent::kWhole || extent == Extent::kTop; }
bool is_partial(Extent extent) { return extent == Extent::kTop || extent == Extent::kBelow; }
bool is_owner(const cluster::Node& node, NodeId host, Shard shard) {
  return std::ranges::count(node.owners(shard), host) != 0;
}

}  // namespace

void Census::add(const RowKey& row, const Version& version, Rows rows) {
  const auto index = subjects_.size();
  auto& subject = subjects_.emplace_back(Subject{row, version.hlc, version.dot.node});
  subject.copies.shares.resize(witnesses_.size());
  if (rows != Rows::kIgnored) {
    left_.push_back({index, shard_of(row.volume, row.partition_key), Wanted::of(row, version)});
    if (rows == Rows::kHere) left_.back().extents = {Extent::kWhole};
  }
  if (!version.tree || version.tree->root == cluster::kHole) return;
  subject.root = FilePart::of(*version.tree);
  add_part(index, *subject.root);
}

/// The last question is asked first, so that a large file needs little memory.
void Census::add_part(std::size_t subject, FilePart part) {
  const auto partition = partition_of(kVolumeHome, block_partition_key(part.key()));
  left_.push_back({subject, partition, {.part = std::move(part)}});
}

void Census::look_here(Question& question) const {
  if (question.extents.empty()) {
    auto wanted = question.wanted;
    wanted.wants_node = true;
    auto held = own_.holdings.of(wanted);
    question.extents = {held.extent};
    question.node = std::move(held.node);
    if (is_partial(held.extent) && question.node.empty()) question.wanted.wants_node = true;
  }
  question.extents.resize(witnesses_.size(), Extent::kNothing);
}

Task<Unit> Census::ask(std::size_t witness) {
  auto& host = witnesses_[witness];
  std::vector<Question*> asked;
  std::vector<Wanted> request;
  for (auto& question : round_) {
    const auto sum = host.sums.size() == kShards ? host.sums[question.shard] : Holdings::kNoSum;
    if (sum != Holdings::kNoSum && sum == own_.holdings.sum(question.shard)) {
      question.extents[witness] = question.extents.front();
    } else if (sum != Holdings::kEmptySum) {
      asked.push_back(&question);
      request.push_back(question.wanted);
    }
  }
  if (asked.empty()) co_return Unit{};
  auto asking = ask_peer<HoldingsCall>(own_.calls, own_.node, host.node, std::move(request), kHoldingsTimeoutMs);
  auto got = co_await asking;
  if (got && got->size() != asked.size()) got = fail(Errc::kInvalid, "the answer is malformed");
  if (!got) host.failed();
  for (std::size_t i = 0; got && i < asked.size(); ++i) {
    auto& [extent, node] = (*got)[i];
    auto& question = *asked[i];
    const bool owes_node = question.wanted.wants_node && has_top(extent);
    if (owes_node && sha256(node) != question.wanted.part.hash) continue;
    question.extents[witness] = extent;
    if (owes_node) question.node = std::move(node);
  }
  co_return Unit{};
}

bool Census::has_by_word(const Witness& witness, const Question& question) const {
  const auto& subject = subjects_[question.subject];
  const auto& word = witness.word;
  const auto& node = own_.node;
  if (!shares_news_with(node, witness.node)) return false;
  // A roaming host may hand a version over long after its time, through a third host that then has the hint.
  const auto is_near = [](const Witness& one) { return !one.host.roams; };
  const bool has_one_gate =
      std::ranges::count_if(witnesses_, is_near) == 1 && (is_near(witness) || is_near(witnesses_.front()));
  const bool may_be_late = node.roams(subject.writer) && subject.writer != witness.node && !has_one_gate;
  if (subject.clock > (may_be_late ? witness.horizon : witness.heard)) return false;
  const bool is_row = !question.wanted.row.empty();
  if (is_row ? !word.has_rows : !word.has_blocks || std::ranges::binary_search(word.missing, *subject.root))
    return false;
  if (!is_row && std::ranges::binary_search(word.damaged, subject.root->file_id)) return false;
  for (const auto target : {witness.node, kJournal}) {
    if (own_.store.hint_count(target) == 0) continue;
    if (is_row ? own_.store.has_hint(target, subject.row) : own_.store.has_hint(target, question.wanted.part.key()))
      return false;
  }
  return witness.host.roams || (is_file_shard(question.shard) && own_.node.has_all_names()) ||
         is_owner(own_.node, witness.node, question.shard);
}

/// Counts the row or the part's own block. That stands for all blocks below it, unless descend() asks for these.
void Census::tally(const Question& question) {
  auto& subject = subjects_[question.subject];
  auto& copies = subject.copies;
  const bool is_row = !question.wanted.row.empty();
  std::uint32_t found = 0, known = 0, near = 0;
  bool stays = false, may_go = false;
  for (std::size_t i = 0; i < witnesses_.size(); ++i) {
    const auto& witness = witnesses_[i];
    const bool has = witness.answers() ? has_top(question.extents[i]) : has_by_word(witness, question);
    const bool is_found = has && (witness.answers() || own_.bug == cluster::PlantedBug::kCountOnAbsent);
    found += is_found ? 1 : 0;
    known += has ? 1 : 0;
    near += has && !witness.host.roams ? 1 : 0;
    stays |= is_found && !witness.host.is_left_out && !witness.host.is_leaving;
    may_go |= witness.host.is_left_out && (has || !witness.answers());
    copies.shares[i].has_some |= has && (!is_row || !subject.root);
    copies.shares[i].lacks_some |= !has;
  }
  copies.found = std::min(copies.found, found);
  copies.known = std::min(copies.known, known);
  copies.near = std::min(copies.near, near);
  copies.is_at_stake |= may_go && !stays;
  if (is_row || has_top(question.extents.front())) return;
  copies.is_lacked_here |= is_owner(own_.node, own_.node.self(), question.shard);
  copies.is_cut |= found == 0 && question.wanted.part.level > 1;
  if (found == 0) copies.missing_span = question.wanted.part.key().span;
}

void Census::descend(Question& question) {
  const auto& part = question.wanted.part;
  if (part.level == 0 || std::ranges::none_of(question.extents, is_partial)) return;
  if (question.node.empty() && !std::exchange(question.wanted.wants_node, true)) {
    question.extents.clear();
    return left_.push_back(question);
  }
  for (auto& child : part.children(question.node)) add_part(question.subject, std::move(child));
}

Task<Unit> Census::step(std::size_t effort) {
  round_.clear();
  for (std::size_t spent = 0; spent < effort && !left_.empty(); left_.pop_back()) {
    const auto& wanted = left_.back().wanted;
    spent += wanted.part.level == 0 ? 1 + wanted.row.size() / kKeyBytesPerEffort : kEffortOfNode;
    look_here(round_.emplace_back(std::move(left_.back())));
  }
  std::vector<Task<Unit>> calls;
  for (std::size_t i = 1; i < witnesses_.size(); ++i) {
    if (witnesses_[i].answers()) calls.push_back(ask(i));
  }
  auto asking = when_all(std::move(calls));
  (void)co_await asking;
  for (auto& question : round_) {
    tally(question);
    descend(question);
  }
  co_return Unit{};
}

std::vector<Copies> Census::take() {
  std::vector<Copies> out;
  out.reserve(subjects_.size());
  for (auto& subject : std::exchange(subjects_, {})) out.push_back(std::move(subject.copies));
  return out;
}

}  // namespace kinfs::daemon
