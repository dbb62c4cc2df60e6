#include "daemon/host/copies/count.h"

#include <fmt/format.h>

#include "daemon/host/copies/file_paths.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kSumsTimeoutMs = 10'000;
constexpr std::uint64_t kRowsPerCall = 512, kFoldersPerCall = 128;
constexpr std::int64_t kWalkPerCallMs = 200;
constexpr std::size_t kNamedBytesPerCall = 256 << 10;

bool has_state(const std::vector<Witness>& witnesses, CountedHost::State state) {
  return std::ranges::any_of(witnesses, [state](const Witness& one) { return one.host.state == state; });
}

/// Whether that host has keys in a partition of which this one does not keep them.
bool has_other_keys(const cluster::Node& node, const Witness& witness) {
  for (Shard shard = key_shard(0); shard < witness.sums.size() && shard < kShards; ++shard) {
    if (witness.sums[shard] != Holdings::kEmptySum && !node.has_rows(shard)) return true;
  }
  return false;
}

void add_to_report(const CountedFile& file, CountReport& report) {
  auto& tally = *std::array{&report.files, &report.snapshots, &report.local, &report.keys}.at(
      static_cast<std::size_t>(file.kind));
  const auto add = [&file](CopyAmount* to) { *to = *to + CopyAmount{1, file.size}; };
  add(std::array{&tally.all, &tally.fewer, &tally.one, &tally.none, &tally.unknown}.at(
      static_cast<std::size_t>(file.standing)));
  if (file.is_at_risk) add(&tally.at_risk);
  if (file.is_at_stake) add(&tally.at_stake);
}

}  // namespace

CopyCount::CopyCount(const NameWalk::Parts& parts, CountRequest request, std::vector<Witness> witnesses)
    : parts_(parts),
      request_(std::move(request)),
      witnesses_(std::move(witnesses)),
      walk_(parts, request_.path, report_,
            [this](CountedFile file, const RowKey& row, const Version& version, Census::Rows rows) {
              if (request_.only_local && file.kind != CountedFile::Kind::kLocal) return;
              if (request_.only_lacked && !version.tree) return;
              auto& lot = file.kind == CountedFile::Kind::kLocal ? local_ : shared_;
              lot.census->add(row, version, rows);
              lot.files.push_back(std::move(file));
            }) {}

Task<Unit> CopyCount::ask_for_sums(Witness* witness) {
  auto asking =
      ask_peer<WordCall>(parts_.own.calls, parts_.own.node, witness->node, {.wants_sums = true}, kSumsTimeoutMs);
  auto got = co_await asking;
  if (!got) {
    witness->failed();
    co_return Unit{};
  }
  witness->host.state = CountedHost::State::kCounted;
  witness->host.is_leaving = got->is_leaving || !parts_.own.node.layouts().is_member(witness->node);
  witness->host.unsent = got->unsent;
  witness->host.free_bytes = got->free_bytes;
  witness->sums = std::move(got->sums);
  co_return Unit{};
}

Task<Result<Unit>> CopyCount::begin() {
  for (const auto& name : request_.without) {
    const auto is_meant = [&](const Witness& one) { return one.host.name == name || id_in_hex(one.node) == name; };
    if (std::ranges::count_if(witnesses_, is_meant) > 1)
      co_return fail(Errc::kRefused, fmt::format("several hosts are called {:?}; give an id from `kinfs nodes`", name));
    const auto found = std::ranges::find_if(witnesses_, is_meant);
    if (found == witnesses_.end())
      co_return fail(Errc::kNotFound, fmt::format("no member has the name {:?}; `kinfs status` lists them", name));
    found->host.is_left_out = true;
  }
  std::vector<Task<Unit>> calls;
  for (std::size_t i = 1; i < witnesses_.size(); ++i) {
    if (witnesses_[i].host.state != CountedHost::State::kAway) calls.push_back(ask_for_sums(&witnesses_[i]));
  }
  auto asking = when_all(std::move(calls));
  (void)co_await asking;
  for (const auto& one : witnesses_) {
    if (one.host.is_left_out && request_.path.empty() && has_other_keys(parts_.own.node, one))
      report_.uncounted.push_back({"keys:/", "", "this host has only some of the keys; count on " + one.host.name});
  }
  report_.wanted = parts_.own.node.quorum().n;
  report_.rows_estimate = parts_.own.store.usage().rows_estimate;
  if (const auto* local = parts_.local.value_or(nullptr)) {
    local_.census.emplace(*local, std::vector{witnesses_.front()});
    report_.rows_estimate += local->store.usage().rows_estimate;
  }
  shared_.census.emplace(parts_.own, std::move(witnesses_));
  co_return Unit{};
}

void CopyCount::judge(CountedFile file, const Copies& copies, const std::vector<Witness>& witnesses) {
  using enum Standing;
  const bool has_enough = file.kind == CountedFile::Kind::kLocal ? copies.known != 0 : copies.near >= report_.wanted;
  file.copies = copies.known;
  file.standing = copies.known == 0 ? kNone : copies.known == 1 ? kOne : has_enough ? kAll : kFewer;
  if (copies.known == 0 && has_state(witnesses, CountedHost::State::kAway)) file.standing = kUnknown;
  file.is_at_risk = !has_enough;
  file.is_at_stake = copies.is_at_stake;
  add_to_report(file, report_);
  if (request_.only_lacked) {
    const auto& [has_some, lacks_some] = copies.shares.front();
    if (!has_some || lacks_some) judged_.push_back(std::move(file));
    return;
  }
  const bool is_meant = file.path == request_.path || file.path.starts_with(request_.path + kOwnHostWords);
  const bool is_named = file.is_at_risk || file.is_at_stake || request_.names_all || is_meant;
  if (!is_named || file.kind == CountedFile::Kind::kKey) return;
  for (std::size_t i = 0; i < witnesses.size(); ++i) {
    const auto& [has_some, lacks_some] = copies.shares[i];
    if (has_some)
      (!witnesses[i].answers() ? file.away : lacks_some ? file.in_part : file.hosts).push_back(witnesses[i].host.name);
  }
  judged_.push_back(std::move(file));
}

Task<Unit> CopyCount::walk_some() {
  const auto last_row = report_.rows_read + kRowsPerCall;
  const auto until_ms = parts_.env.mono_ms() + kWalkPerCallMs;
  for (std::uint64_t folders = 0; folders < kFoldersPerCall && !walk_.is_done(); ++folders) {
    (void)co_await walk_.step();
    if (report_.rows_read >= last_row || parts_.env.mono_ms() >= until_ms) break;
  }
  co_return Unit{};
}

Task<Result<CountReport>> CopyCount::step() {
  if (!shared_.census) {
    auto begun = co_await begin();
    if (!begun) co_return pass(std::move(begun));
  }
  if (!has_files()) (void)co_await walk_some();
  auto& lot = shared_.files.empty() ? local_ : shared_;
  if (!lot.files.empty()) (void)co_await lot.census->step(HoldingsCall::kMostWanted);
  if (!lot.files.empty() && lot.census->is_done()) {
    const auto all = lot.census->take();
    for (std::size_t i = 0; i < all.size(); ++i) judge(std::move(lot.files[i]), all[i], lot.census->witnesses());
    lot.files.clear();
  }
  if (walk_.is_done() && !walk_.has_found())
    co_return fail(Errc::kNotFound, fmt::format("no file, folder or snapshot has the path {:?}", request_.path));
  auto out = report_;
  report_.uncounted.clear();
  for (const auto& witness : shared_.census->witnesses()) out.hosts.push_back(witness.host);
  for (std::size_t bytes = 0; bytes < kNamedBytesPerCall && !judged_.empty(); judged_.pop_front())
    bytes += out.named.emplace_back(std::move(judged_.front())).path.size();
  co_return out;
}

}  // namespace kinfs::daemon
