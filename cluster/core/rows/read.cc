#include "cluster/core/rows/read.h"

#include "cluster/core/rows/replica.h"
#include "storage/model/record_codec.h"
#include "storage/model/without_event.h"

#include <algorithm>
#include <map>

namespace kinfs::cluster {
namespace {

// A roaming host asks others only until its copy is complete. Their answers wait behind that copy, on a line that may
// be thin, and each of them sends a page.
constexpr std::int64_t kFarTimeoutMs = 8000;
constexpr std::size_t kFarPageBytes = 64 << 10;

const Bytes& partition_key_of(const std::variant<GetRequest, ScanRequest>& request) {
  return std::visit([](const auto& r) -> const Bytes& { return r.partition_key; }, request);
}
VolumeId volume_of(const std::variant<GetRequest, ScanRequest>& request) {
  return std::visit([](const auto& r) { return r.volume; }, request);
}

/// The digest that a question carries, and that an answer confirms with "same".
Digest128 digest_of_found(const std::variant<GetRequest, ScanRequest>& request, const RowPage& page) {
  if (std::holds_alternative<ScanRequest>(request)) return digest_of(page);
  return page.rows.empty() ? Row{}.fingerprint() : page.rows.front().second.fingerprint();
}

Row merged_row(const RowPage& page) { return page.rows.empty() ? Row{} : page.rows.front().second; }

std::size_t bytes_of(const RowPage& page) {
  std::size_t bytes = 0;
  for (const auto& [sort_key, row] : page.rows) bytes += scan_weight(sort_key, row);
  return bytes;
}

}  // namespace

void ReadCoordinator::get(const Asker& asker, GetRequest request) {
  run_.count(&Counters::gets);
  begin(asker, std::move(request));
}

void ReadCoordinator::scan(const Asker& asker, ScanRequest request) {
  run_.count(&Counters::scans);
  begin(asker, std::move(request));
}

void ReadCoordinator::begin(const Asker& asker, std::variant<GetRequest, ScanRequest> request) {
  const auto id = run_.new_id();
  UnderWay op;
  op.asker = asker;
  op.request = std::move(request);
  const auto shard = shard_of(volume_of(op.request), partition_key_of(op.request));
  const auto& layout = ring_.placement.reading();
  const auto owners = layout.owners(shard);
  op.layout = layout.id();
  op.owners.assign(owners.begin(), owners.end());
  const auto keepers = layout.keepers(ItemKind::kRow, shard);
  op.keepers.assign(keepers.begin(), keepers.end());
  const auto* get = std::get_if<GetRequest>(&op.request);
  const bool names_r = get != nullptr && get->r != 0 && !run_.bug(PlantedBug::kUsualQuorums);
  op.quorum = names_r ? get->r : ring_.placement.read_quorum();
  // Where rows may be missing, those that are here are shown, and count for nothing.
  const bool has_all = !disk_.lacks(shard);
  const bool is_current = op.quorum <= ring_.placement.read_quorum() && is_leased(run_, ring_, volume_of(op.request)) &&
                          leases_.current_for_ms() > 0;
  const bool alone = is_current || disk_.works_alone(shard);
  const bool owner = (alone || layout.owns(run_.config.self, shard)) && has_all;
  op.keeps = !owner && has_all && ring_.placement.head().keeps(run_.config.self, ItemKind::kRow, shard);
  op.asked_ms = run_.now.mono_ms;
  std::int64_t timeout_ms = run_.config.request_timeout_ms;
  for (const auto keeper : op.keepers) {
    if (!ring_.is_far(keeper)) timeout_ms = std::max<std::int64_t>(timeout_ms, ring_.timeout_ms(keeper));
  }
  if (ring_.roams() && !alone) {
    // The asker must still get the degraded answer.
    timeout_ms = std::max(timeout_ms, std::min(kFarTimeoutMs, (op.asker.deadline_ms - op.asked_ms) * 4 / 5));
    auto* scan = std::get_if<ScanRequest>(&op.request);
    if (scan != nullptr) scan->limit.bytes = std::min(scan->limit.bytes, kFarPageBytes);
  }
  op.deadline_ms = std::min(op.asker.deadline_ms, run_.now.mono_ms + timeout_ms);
  const bool here = read_here(op, owner, alone);
  if (alone && here) {
    run_.count(&Counters::leased_reads, is_current ? 1 : 0);
    op.owners = op.keepers = {run_.config.self};
    op.quorum = 1;
  }
  op.keeps = op.keeps && here;
  op.has_all = here && has_all && layout.keeps(run_.config.self, ItemKind::kRow, shard);
  op.held = run_.hold(kOperationBytes + (op.found.empty() ? 0 : bytes_of(op.found.front().page)));

  // 1. Ask the N-1 highest-ranked healthy nodes for their versions, N when there is nothing to read here: as many of
  // them as the quorum takes.
  // Without anti-entropy reads are all that brings replicas together.
  const bool brings_together = run_.config.compare_interval_ms == 0;
  const auto& asked = brings_together ? op.keepers : op.owners;
  choose(op, shard, asked.size() - (here && contains(asked, run_.config.self) && has_all ? 1 : 0));
  op.ahead = forwarder_.hosts_ahead();
  std::erase_if(op.ahead, [&op](NodeId node) { return !contains(op.keepers, node); });
  for (const auto node : op.ahead) {
    if (!contains(op.more, node)) op.more.push_back(node);
  }
  const bool all = brings_together || run_.random() % kAskAllOneIn == 0 || !op.ahead.empty();
  const std::size_t needed = op.quorum - (here && owner ? 1 : 0);
  while (!op.more.empty() && (all || op.pending.size() < needed)) {
    const auto node = op.more.front();
    op.more.erase(op.more.begin());
    ask(id, op, node);
  }
  under_way_.emplace(id, std::move(op));
  settle(id);
}

/// Owners first, of these the fastest. Others stand in for owners: they make no quorum. Roaming hosts are mostly far
/// away, and come last, unless only reads repair them.
void ReadCoordinator::choose(UnderWay& op, Shard shard, std::size_t others) {
  const auto is_owner = [&](NodeId n) { return std::find(op.owners.begin(), op.owners.end(), n) != op.owners.end(); };
  const auto& layout = ring_.placement.reading();
  for (const bool roaming : {false, true}) {
    for (const auto node : layout.preference(shard)) {
      if (op.more.size() == others) break;
      const bool may_answer = node != run_.config.self && ring_.peers.healthy(node);
      const bool comes_last = layout.roams(node) && run_.config.compare_interval_ms != 0;
      if (may_answer && comes_last == roaming) op.more.push_back(node);
    }
  }
  std::stable_sort(op.more.begin(), op.more.end(), [&](NodeId a, NodeId b) {
    const bool a_owns = is_owner(a);
    const bool b_owns = is_owner(b);
    return a_owns != b_owns ? a_owns : usual_ms(a) < usual_ms(b);
  });
}

void ReadCoordinator::ask(std::uint64_t id, UnderWay& op, NodeId node) {
  const auto known = op.told ? op.known : std::nullopt;
  const auto left_ms = op.deadline_ms - run_.now.mono_ms;
  const auto ttl_ms = std::max<std::int64_t>(run_.config.request_timeout_ms, left_ms);
  const auto send = [&](auto question) {
    net_.calls.ask(op.pending, node, std::move(question),
                   {.id = id, .wait_ms = left_ms, .ttl_ms = ttl_ms, .layout = op.layout},
                   [this, id](const auto& got) { this->answered(id, got); });
  };
  if (const auto* get = std::get_if<GetRequest>(&op.request))
    return send(ReadRow{RowKey{get->volume, get->partition_key, get->sort_key}, known});
  const auto& scan = std::get<ScanRequest>(op.request);
  send(ReadPage{scan.volume, scan.partition_key, scan.from, scan.limit, known});
}

void ReadCoordinator::ask_rest(std::uint64_t id, UnderWay& op) {
  const bool in_time = run_.now.mono_ms < op.deadline_ms;
  for (const auto node : std::exchange(op.more, {})) {
    if (in_time && ring_.peers.healthy(node)) ask(id, op, node);
  }
}

bool ReadCoordinator::read_here(UnderWay& op, bool owner, bool alone) {
  const auto shard = shard_of(volume_of(op.request), partition_key_of(op.request));
  Found here{run_.config.self, owner, false, {}, {}, disk_.floor(shard)};
  here.lacks = ring_.keeps(ItemKind::kRow, shard) && disk_.lacks(shard);
  const auto* get = std::get_if<GetRequest>(&op.request);
  if (get == nullptr || get->sort_key.empty()) {
    const auto stat = disk_.store.stat(volume_of(op.request), partition_key_of(op.request));
    if (!stat) return false;
    here.stat = *stat;
  }
  if (get != nullptr) {
    auto row = disk_.row({get->volume, get->partition_key, get->sort_key});
    if (!row) return false;  // what is corrupt here is never served; the others have it
    if (!row->empty()) here.page.rows.emplace_back(get->sort_key, std::move(*row));
  } else {
    const auto& scan = std::get<ScanRequest>(op.request);
    auto page = disk_.store.scan(scan.volume, scan.partition_key, scan.from, scan.limit);
    if (!page) return false;
    here.page = std::move(*page);
  }
  if (!owner && !op.keeps && !here.lacks && here.page.rows.empty()) return true;  // as is to be expected
  op.told = !alone;                                                               // else nobody is asked
  if (op.told) op.known = digest_of_found(op.request, here.page);
  op.found.push_back(std::move(here));
  return true;
}

template <class T>
void ReadCoordinator::answered(std::uint64_t id, const Response<T>& got) {
  auto& op = under_way_.at(id);
  // A later round could save these rows. A full disk saves none, and its host must still be able to read.
  const auto unguarded = guards_.obstacle();
  if (!got || (got->same && !op.told) || (unguarded && unguarded->code == Errc::kBusy)) return go_on_without(id);
  took(got.from, got.took_ms);
  Found found{got.from, false, got->same, {}, got->stat, horizon_.believed(got->floor), got->lacks};
  if constexpr (std::is_same_v<T, ReadPageReply>) {
    found.page = std::move(got->page);
  } else if (!got->row.empty()) {
    found.page.rows.emplace_back(std::get<GetRequest>(op.request).sort_key, std::move(got->row));
  }
  if (!found.same) {
    const auto digest = digest_of_found(op.request, found.page);
    if (op.known == digest) found.page = {};
    found.same = op.known == digest;
    if (!op.known) op.known = digest;
  }
  const bool owns = std::find(op.owners.begin(), op.owners.end(), found.node) != op.owners.end();
  found.owner = owns && !found.lacks;
  found.lacks = owns && found.lacks;
  op.held.add(bytes_of(found.page));
  op.found.push_back(std::move(found));
  settle(id);
}

/// A replica has given no usable answer.
void ReadCoordinator::go_on_without(std::uint64_t id) {
  auto& op = under_way_.at(id);
  // Owners refuse a layout that they have left behind while the question was on its way.
  const bool is_outdated = op.layout != ring_.placement.reading().id() && run_.now.mono_ms < op.deadline_ms;
  if (op.answered || !op.pending.empty() || !is_outdated) return settle(id);
  auto old = std::move(under_way_.extract(id).mapped());
  begin(old.asker, std::move(old.request));
}

bool ReadCoordinator::goes_by_another(const LayoutId& layout) const {
  return std::any_of(under_way_.begin(), under_way_.end(),
                     [&](const auto& entry) { return !entry.second.answered && entry.second.layout != layout; });
}

void ReadCoordinator::took(NodeId node, std::int64_t ms) {
  auto& usual = took_[node];
  usual += ms - usual / 8;
}

std::int64_t ReadCoordinator::usual_ms(NodeId node) const {
  const auto it = took_.find(node);
  return it == took_.end() ? 0 : it->second / 8;
}

// 2. Wait for R-1 replies beside the own one. 3. and 4. are in answer(). Then wait for the rest, to repair them.
void ReadCoordinator::settle(std::uint64_t id) {
  auto& op = under_way_.at(id);
  const auto owners =
      static_cast<std::size_t>(std::count_if(op.found.begin(), op.found.end(), [](const Found& f) { return f.owner; }));
  const bool quorum = owners >= op.quorum;
  const bool differ = std::count_if(op.found.begin(), op.found.end(), [](const Found& f) { return !f.same; }) > 1;
  // Asks the rest when two replicas differ, or when too few are left for the quorum.
  if (differ || (!quorum && owners + op.pending.size() < op.quorum)) ask_rest(id, op);
  const auto is_awaited = [&op](NodeId node) { return contains(op.pending.peers(), node); };
  if (!op.answered && ((quorum && std::ranges::none_of(op.ahead, is_awaited)) || op.pending.empty())) {
    op.answered = true;
    ++answered_;
    // A later read here must show the same, whichever replicas it asks.
    if (!run_.bug(PlantedBug::kShowBeforeKept)) repair(op, run_.config.self);
    answer(id, op, !quorum);
  }
  if (!op.pending.empty()) return;
  repair(op, std::nullopt);
  answered_ -= op.answered;
  under_way_.erase(id);
}

/// Whether this node has a replica to conclude absence from: its own, or that of the host by which it joins. One that
/// has lost rows counts once it was given those of all other owners, or of all that can be reached.
bool ReadCoordinator::has_replica(const UnderWay& op) const {
  // It may own it no more since it was asked.
  const auto shard = shard_of(volume_of(op.request), partition_key_of(op.request));
  if (!ring_.keeps(ItemKind::kRow, shard) || !op.asker.local) return false;
  if (disk_.lacks(shard)) {
    const auto others = ring_.placement.others_with(shard, run_.config.self);
    const auto have_answered = std::all_of(others.begin(), others.end(), [&](NodeId node) {
      return std::any_of(op.found.begin(), op.found.end(), [&](const Found& f) { return f.node == node && !f.lacks; });
    });
    if (have_answered || disk_.has_what_is_in_reach(shard)) return true;
  }
  const auto& history = ring_.placement.history();
  const auto role = history.head().roles.find(run_.config.self);
  if ((!op.keeps && !disk_.lacks(shard)) || is_member(history.base(), run_.config.self) ||
      role == history.head().roles.end()) {
    return op.has_all;
  }
  const auto admitted_by = role->second.part_said.by;
  return std::any_of(op.found.begin(), op.found.end(),
                     [&](const Found& f) { return f.owner && f.node == admitted_by; });
}

// 3. Reconcile causally. 4. Return every concurrent version and one context.
void ReadCoordinator::answer(std::uint64_t id, UnderWay& op, bool degraded) {
  if (degraded) run_.count(&Counters::degraded_reads);
  const bool is_filling = !disk_.dots.all_files_since_ms() && !run_.bug(PlantedBug::kShowWhileFilling);
  if (degraded && is_filling && volume_of(op.request) == kVolumeHome) {  // see members/old_shares.h
    return net_.answer(id, op.asker,
                       Error{Errc::kUnavailable,
                             "this host has been upgraded, and needs the other hosts until it has copied all names; "
                             "upgrade and start them"});
  }
  PartitionStat stat;
  for (const auto& found : op.found) stat = std::max(stat, found.stat);
  // When all replicas have answered alike, the first page can be moved out: repair needs it no more.
  const auto pages = differing(op);
  const bool last = pages.size() == 1 && op.pending.empty();
  auto page = last ? std::move(op.found.front().page) : reconcile(pages, disk_.dots.dates());
  for (const auto& [sort_key, row] : page.rows) disk_.observe(row);
  if (!page.rows.empty() && !guards_.openings.all().empty()) {  // the own row of a directory comes first
    auto& [sort_key, row] = page.rows.front();
    const RowKey key{volume_of(op.request), partition_key_of(op.request), sort_key};
    const bool is_by_quorum = !degraded && !disk_.works_alone(shard_of(key.volume, key.partition_key));
    for (const auto& event : guards_.openings.hidden_in(key, row, is_by_quorum))
      row.context = without_event(row.context, event);
  }
  const bool may_conclude_absence = !degraded || has_replica(op) || run_.bug(PlantedBug::kConcludeAbsence);
  if (std::holds_alternative<GetRequest>(op.request)) {
    auto row = merged_row(page);
    if (row.empty() && !may_conclude_absence) {
      return net_.answer(id, op.asker,
                         Error{Errc::kUnavailable,
                               "too few hosts that keep this key can be reached to say "
                               "whether it exists; see 'kinfs status'"});
    }
    return net_.answer(id, op.asker, GetResult{std::move(row), stat, degraded});
  }
  if (!may_conclude_absence) {
    return net_.answer(id, op.asker,
                       Error{Errc::kUnavailable,
                             "too few hosts that keep this directory can be reached to list "
                             "all of it; see 'kinfs status'"});
  }
  net_.answer(id, op.asker, ScanResult{std::move(page.rows), page.complete, stat, degraded});
}

/// Each of what was found once, with the greatest floor of those who have it.
std::vector<FlooredPage> ReadCoordinator::differing(const UnderWay& op) const {
  std::vector<FlooredPage> pages;
  for (const auto& found : op.found) {
    if (found.same) {
      pages.front().floor = std::max(pages.front().floor, found.floor);
    } else {
      pages.push_back({&found.page, found.floor});
    }
  }
  return pages;
}

/// Sends the merged state to the replicas that lack some of it, or to `only` one of them.
void ReadCoordinator::repair(const UnderWay& op, std::optional<NodeId> only) {
  const auto pages = differing(op);
  if (pages.size() < 2) return;
  const auto merged = reconcile(pages, disk_.dots.dates());
  for (const auto& found : op.found) {
    const bool keeps_here = op.keeps && !run_.bug(PlantedBug::kSuccessorForgets);
    const bool keeps =
        found.lacks || contains(op.keepers, found.node) || (keeps_here && found.node == run_.config.self);
    if (!keeps || (only && found.node != *only)) continue;  // a stand-in hands its hints over and keeps nothing
    std::map<ByteView, const Row*> has;
    for (const auto& [sort_key, row] : (found.same ? op.found.front() : found).page.rows) has.emplace(sort_key, &row);
    std::vector<std::pair<Bytes, Row>> behind;
    for (const auto& [sort_key, row] : merged.rows) {
      const auto it = has.find(sort_key);
      if (it == has.end() && run_.bug(PlantedBug::kSkipAbsentRepair)) continue;
      if (it != has.end() && *it->second == row) continue;
      const RowKey key{volume_of(op.request), partition_key_of(op.request), sort_key};
      if (found.node == run_.config.self || !backlog_.withholding.covers(key)) behind.emplace_back(sort_key, row);
    }
    if (behind.empty()) continue;
    const auto rows = behind.size();
    const auto id = run_.new_id();
    WriteRows write{volume_of(op.request), partition_key_of(op.request), std::move(behind), false, {}};
    if (found.node == run_.config.self) {
      Batch batch;
      // Merged anew: this node may have taken more since it was read for this get.
      if (!merge_into_store(run_, disk_, write.volume, write.partition_key, write.rows, batch) || batch.empty())
        continue;
      effects_.save(id, std::move(batch));
    } else {
      net_.send(id, found.node, id, run_.config.request_timeout_ms, std::move(write));
    }
    run_.count(&Counters::repairs, rows);
  }
}

void ReadCoordinator::tick() {
  std::vector<std::uint64_t> slow;
  for (const auto& [id, op] : under_way_) {
    if (op.more.empty() || op.answered) continue;
    std::int64_t usual = 0;
    for (const auto node : op.pending.peers()) usual = std::max(usual, usual_ms(node));
    const auto patience_ms = std::min(std::max(kLateMs, 3 * usual), (op.deadline_ms - op.asked_ms) / kLateShare);
    if (run_.now.mono_ms - op.asked_ms >= patience_ms) slow.push_back(id);
  }
  std::sort(slow.begin(), slow.end());  // the order of a hash table must not decide what a simulation does
  for (const auto id : slow) {
    auto& op = under_way_.at(id);
    for (const auto node : op.pending.peers()) took(node, run_.now.mono_ms - op.asked_ms);
    ask_rest(id, op);
  }
}

}  // namespace kinfs::cluster
