#include "daemon/host/past/handover.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "daemon/host/copies/service.h"
#include "fs/files/content_check.h"
#include "fs/format/links.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kAdoptTimeoutMs = 30'000;
constexpr std::int64_t kLendAgainMs = 3000;

/// Whether a user may miss the record itself. The others only lead to such ones.
bool has_file_content(fs::PastVersion record) { return record.fate == fs::Fate::kOrphaned || record.drop_content(); }

}  // namespace

std::vector<Command> HistoryHandover::commands() {
  auto handing = command_for<HandoverCall>(
      [this](const Call&, const auto& request, const auto& respond) { spawn(hand_over(request), respond); });
  handing.access = Access::kAdmins;
  const auto adopting = [this](const Call& call, const AdoptRequest& request, const Respond<AdoptCall>& respond) {
    if (call.caller != Caller::kPeer) return respond(fail(Errc::kRefused, "only another host can hand a history over"));
    spawn(adopt(request), respond);
  };
  const auto handing_back = [this](const Call& call, HandoverRequest request, const Respond<HandBackCall>& respond) {
    if (call.caller != Caller::kPeer) return respond(fail(Errc::kRefused, "only another host can take a history"));
    if (!request.is_to_roam) {
      request.heirs.resize(1);
      request.heirs.front().node = call.peer;
    } else if (request.next == 0) {
      request.heirs = find_heirs();
    }
    spawn(offer_part(std::move(request)), respond);
  };
  const auto fetching = [this](const Call& call, const auto& records, const Respond<FetchPastCall>& respond) {
    if (call.caller != Caller::kPeer) return respond(fail(Errc::kRefused, "only another host can hand a history over"));
    respond(fetch(records));
  };
  return {handing, command_for<AdoptCall>(adopting), command_for<HandBackCall>(handing_back),
          command_for<FetchPastCall>(fetching)};
}

void HistoryHandover::tick() {
  if (env_.mono_ms() > adopts_until_ms_) {
    host_.history().end_adoption();
    asked_for_.clear();
    to_fetch_.resize(std::min<std::size_t>(to_fetch_.size(), 1));
  }
  if (env_.mono_ms() < lends_from_ms_) return;
  const auto loan = host_.history().next_loan();
  if (!loan) return;
  lends_from_ms_ = INT64_MAX;
  spawn(lend(*loan), [this](bool has_more) { lends_from_ms_ = has_more ? 0 : env_.mono_ms() + kLendAgainMs; });
}

/// Offers one page. Returns whether the next one can follow at once.
Task<bool> HistoryHandover::lend(History::Loan loan) {
  if (host_.node().carries_stolen_rows()) co_return false;  // see offer_part()
  auto& history = host_.history();
  auto next = loan.next;
  const auto offers = history.offer(host_.node().self(), &next, env_.wall_ns());
  if (!offers) co_return false;
  const bool is_last = next == 0;
  if (is_last) next = history.table().sums().last_stamp + 1;
  Heir heir{loan.heir};
  auto offering = offer_to(&heir, &*offers, /*is_last=*/false, history.table().sums().limits.days);
  const auto answers = co_await offering;
  if (answers) history.offered(loan, *offers, *answers, next, is_last);
  co_return answers.has_value() && !is_last;
}

Task<Result<AdoptResponse>> HistoryHandover::adopt(AdoptRequest request) {
  if (host_.copies().is_leaving()) co_return fail(Errc::kRefused, "it gives up its own disk");
  auto& history = host_.history();
  adopts_until_ms_ = env_.mono_ms() + kAdoptTimeoutMs;
  auto answers = history.adopt(request.offers, env_.wall_ns());
  if (!answers) co_return pass(std::move(answers));
  if (request.days > history.table().sums().limits.days)
    std::ranges::replace(*answers, Adoption::kKept, Adoption::kBeyondLimits);
  if (request.known_since_ns != 0) (void)history.adopt_bound(request.known_since_ns);  // the later bound is true too
  auto synced = co_await host_.sync();
  if (!synced) co_return pass(std::move(synced));
  co_return AdoptResponse{std::move(*answers), history.table().dropped_until_ns()};
}

Task<Result<std::vector<Adoption>>> HistoryHandover::ask(Heir* heir, AdoptRequest request) {
  const auto offers = request.offers.size();
  auto asking = ask_peer<AdoptCall>(host_.peers(), host_.node(), heir->node, std::move(request), kAdoptTimeoutMs);
  auto got = co_await asking;
  if (!got) co_return pass(std::move(got));
  if (got->answers.size() != offers) co_return fail(Errc::kInvalid, "the answer is malformed");
  heir->known_since_ns = std::max(heir->known_since_ns, got->dropped_until_ns);
  co_return std::move(got->answers);
}

/// An heir mostly has the records already, so the contents of small files follow only on demand.
Task<Result<std::vector<Adoption>>> HistoryHandover::offer_to(Heir* heir, const Offers* offers, bool is_last,
                                                              std::int64_t days) {
  AdoptRequest abridged{.offers = *offers, .days = days}, whole{.days = days};
  for (auto& one : abridged.offers) one.record.abridge();
  const auto own_ns = host_.history().table().sums().known_since_ns;
  if (is_last && own_ns != 0 && host_.node().has_all_names()) {
    const auto of_all_ns = host_.node().all_files_since_ms().value_or(0) * 1'000'000;
    abridged.known_since_ns = std::max({own_ns, of_all_ns, heir->known_since_ns});
  }
  auto asking = ask(heir, std::move(abridged));
  auto out = co_await asking;
  if (!out) co_return out;
  for (std::size_t i = 0; i < offers->size(); ++i) {
    if ((*out)[i] == Adoption::kWanted) whole.offers.push_back((*offers)[i]);
  }
  if (!whole.offers.empty()) {
    auto sending = ask(heir, std::move(whole));
    auto later = co_await sending;
    if (!later) co_return later;
    auto next = later->begin();
    for (auto& answer : *out) answer = answer == Adoption::kWanted ? *next++ : answer;
  }
  for (std::size_t i = 0; i < offers->size(); ++i) {
    if ((*out)[i] != Adoption::kKept)
      heir->known_since_ns = std::max(heir->known_since_ns, (*offers)[i].record.went_ns);
  }
  co_return out;
}

Task<std::vector<bool>> HistoryHandover::offer_to_all(std::vector<Heir>* heirs, const Offers* offers, bool is_last) {
  auto asked = std::exchange(*heirs, {});
  std::vector<Task<Result<std::vector<Adoption>>>> calls;
  calls.reserve(asked.size());
  for (auto& heir : asked) calls.push_back(offer_to(&heir, offers, is_last));
  auto asking = when_all(std::move(calls));
  const auto results = co_await asking;
  std::vector<bool> out(offers->size());
  for (std::size_t k = 0; k < asked.size(); ++k) {
    if (!results[k]) {
      spdlog::warn("{} does not take the history: {}", host_.node().name_of(asked[k].node), results[k].error().text);
      continue;
    }
    heirs->push_back(asked[k]);
    for (std::size_t i = 0; i < out.size(); ++i) out[i] = out[i] || (*results[k])[i] == Adoption::kKept;
  }
  co_return out;
}

/// No host keeps blocks for the history of one that is away, so roaming hosts do not stand in for a silent near one.
std::vector<HandoverRequest::Heir> HistoryHandover::find_heirs() const {
  const auto& node = host_.node();
  std::vector<Heir> near, roaming;
  bool has_near = false;
  for (const auto& peer : node.peers()) {
    const auto id = peer.member.node;
    if (id == node.self() || !node.layouts().is_member(id) || node.is_banned(id)) continue;
    has_near |= !node.roams(id);
    if (!peer.suspected && peer.last_heard_ms >= 0) (node.roams(id) ? roaming : near).push_back({id});
  }
  return has_near ? near : roaming;
}

Task<std::vector<bool>> HistoryHandover::count_blocks(const std::vector<Heir>* heirs, const Offers* offers) {
  std::vector<Witness> witnesses(1 + heirs->size());
  witnesses.front().node = host_.node().self();
  witnesses.front().host.is_left_out = true;
  for (std::size_t i = 0; i < heirs->size(); ++i) witnesses[i + 1].node = (*heirs)[i].node;
  Census census(host_.copies().sources(), std::move(witnesses));
  for (const auto& one : *offers) census.add({}, one.record.version, Census::Rows::kIgnored);
  while (!census.is_done()) (void)co_await census.step(HoldingsCall::kMostWanted);
  std::vector<bool> out;
  std::ranges::transform(census.take(), std::back_inserter(out), &Copies::is_at_stake);
  co_return out;
}

Task<std::uint64_t> HistoryHandover::have_fetched(const std::vector<Heir>* heirs,
                                                  std::vector<fs::PastVersion> records) {
  std::uint64_t left = 0;
  for (const auto& heir : *heirs) {
    if (!host_.node().roams(heir.node)) continue;
    auto asking = ask_peer<FetchPastCall>(host_.peers(), host_.node(), heir.node, records, kAdoptTimeoutMs);
    const auto got = co_await asking;
    left += got ? got->versions : 0;
  }
  co_return left;
}

FetchesLeft HistoryHandover::fetch(const std::vector<fs::PastVersion>& records) {
  const bool was_idle = to_fetch_.empty();
  for (const auto& one : records) {
    if (one.version.tree && asked_for_.insert(*one.version.tree).second) to_fetch_.push_back(*one.version.tree);
  }
  if (was_idle) spawn(fetch_all(), [](Unit) {});
  return {to_fetch_.size()};
}

/// A roaming host keeps the blocks that it reads, while it has room. The giver's count finds those that have not come.
Task<Unit> HistoryHandover::fetch_all() {
  fs::BlockCache no_cache(0);
  for (; !to_fetch_.empty(); to_fetch_.pop_front()) {
    fs::ContentCheck reading(host_.client(), no_cache, kVolumeHome, to_fetch_.front(), fs::ContentCheck::Proof::kRead);
    for (bool goes_on = true; goes_on && !reading.is_done();) goes_on = (co_await reading.step()).has_value();
  }
  co_return Unit{};
}

Task<Result<HandoverReport>> HistoryHandover::hand_over(HandoverRequest request) {
  if (request.giver != NodeId{}) {
    auto asking = ask_peer<HandBackCall>(host_.peers(), host_.node(), request.giver, request, 2 * kAdoptTimeoutMs);
    auto got = co_await asking;
    if (got && got->heirs.empty() && got->unsent_blocks == 0 && !request.is_to_roam)
      co_return fail(Errc::kUnavailable, "it has stopped; its log says why");
    co_return got;
  }
  if (!request.is_to_roam) host_.copies().give_up();
  if (request.next == 0) request.heirs = find_heirs();
  auto offering = offer_part(std::move(request));
  co_return co_await offering;
}

Task<Result<HandoverReport>> HistoryHandover::offer_part(HandoverRequest request) {
  if (host_.node().carries_stolen_rows()) {  // an heir would show versions by the wider rights that it knows
    co_return fail(Errc::kRefused, host_.node().name_of(host_.node().self()) +
                                       " keeps changes of a stolen host; see `kinfs status` there");
  }
  // If they cannot go, the count below names their versions.
  if (auto& node = host_.node(); request.next == 0 && !request.moves_blocks && node.roams(node.self())) {
    const auto unsent = node.send_spared_blocks();
    if (unsent != 0 && !node.journal_waits() && !node.is_full())
      co_return HandoverReport{.rest = std::move(request), .unsent_blocks = unsent};
  }
  const auto again = request;
  auto offers = host_.history().offer(host_.node().self(), &request.next, env_.wall_ns());
  if (!offers) co_return pass(std::move(offers));
  const auto is_kept = co_await offer_to_all(&request.heirs, &*offers, /*is_last=*/false);
  const Offers none;
  if (request.next == 0) (void)co_await offer_to_all(&request.heirs, &none, /*is_last=*/true);
  std::vector<bool> lacks_blocks(offers->size());
  if (!request.moves_blocks && !request.heirs.empty()) lacks_blocks = co_await count_blocks(&request.heirs, &*offers);
  std::vector<fs::PastVersion> lacking;
  for (std::size_t i = 0; i < offers->size(); ++i) {
    if (is_kept[i] && lacks_blocks[i]) lacking.push_back((*offers)[i].record);
  }
  if (!lacking.empty()) {
    auto fetching = have_fetched(&request.heirs, std::move(lacking));
    const auto left = co_await fetching;
    if (left != 0) co_return HandoverReport{.rest = again, .unsent_blocks = left};
    lacks_blocks = co_await count_blocks(&request.heirs, &*offers);  // the last ones may have come meanwhile
  }
  HandoverReport out{.rest = std::move(request), .total = host_.history().table().sums().versions};
  for (const auto& heir : out.rest.heirs) out.heirs.push_back(host_.node().name_of(heir.node));
  for (std::size_t i = 0; i < offers->size(); ++i) {
    const auto& [age, record] = (*offers)[i];
    out.offered += age.is_gap ? 0 : 1;
    if ((is_kept[i] && !lacks_blocks[i]) || !has_file_content(record)) continue;
    if (out.rest.is_to_roam && !record.version.tree) continue;
    const bool was_linked = record.name == fs::kBodyName && !record.from.second.empty();
    out.left_behind.push_back({paths_.last_path(was_linked ? record.from : age.place), record.size, record.went_ns});
  }
  co_return out;
}

}  // namespace kinfs::daemon
