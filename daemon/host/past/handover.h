// Hands this host's history over before it gives up its disk or roams, and adopts the histories of other hosts.
//
// The *heirs* are the near hosts that answer and stay; the roaming ones if no other member is near.
// The only near host asks for it back when it runs on its new disk.
// A host without room for its history offers it to the roomiest one, and keeps the records (lending.cc).
//
// Invariants:
//  - A version counts as handed over only when an heir has its record on the disk.
//  - A host that gives up its disk adopts nothing, and says so before it offers anything. So two hosts never rely on
//    each other.
//  - The stamps of two hosts are never compared (fs::FormerStamp): the rights of other users rest on their order.
//
// Threading: the thread of the host.
#pragma once

#include <deque>
#include <set>

#include "daemon/base/history_handover.h"
#include "daemon/host/copies/file_paths.h"
#include "daemon/host/host.h"
#include "daemon/host/past/history.h"

namespace kinfs::daemon {

struct AdoptRequest {
  std::vector<OfferedRecord> offers;
  std::int64_t known_since_ns = 0;  // set in the last call; see History::adopt_bound()
  std::int64_t days = 0;            // set by a host that keeps the records for so long, and sheds their blocks
  static auto fields(auto& v) { return std::tie(v.offers, v.known_since_ns, v.days); }
};
struct AdoptResponse {
  std::vector<Adoption> answers;      // one for each offer
  std::int64_t dropped_until_ns = 0;  // see PastTable; the heir forgets that in a restart
  static auto fields(auto& v) { return std::tie(v.answers, v.dropped_until_ns); }
};
struct AdoptCall : PackedCall<AdoptRequest, AdoptResponse> {
  static constexpr const char* kName = "adopt-history";
};

struct FetchesLeft {
  std::uint64_t versions = 0;
  static auto fields(auto& v) { return std::tie(v.versions); }
};
/// Has a roaming heir fetch the blocks of these versions, since no comparison brings it blocks that only a history
/// needs. It tries each once, in the background.
struct FetchPastCall : PackedCall<std::vector<fs::PastVersion>, FetchesLeft> {
  static constexpr const char* kName = "fetch-history";
};

/// Passes a request on to its HandoverRequest::giver.
struct HandBackCall : PackedCall<HandoverRequest, HandoverReport> {
  static constexpr const char* kName = "hand-history-back";
};

class HistoryHandover : public Service {
 public:
  HistoryHandover(Host& host, fs::Env& env, FilePaths paths) : host_(host), env_(env), paths_(std::move(paths)) {}

  std::vector<Command> commands() override;
  void tick() override;
  bool idle() const override { return lends_from_ms_ != 0 || !host_.history().next_loan(); }

 private:
  using Heir = HandoverRequest::Heir;
  using Offers = std::vector<OfferedRecord>;
  Task<bool> lend(History::Loan loan);
  Task<Result<AdoptResponse>> adopt(AdoptRequest request);
  Task<Result<std::vector<Adoption>>> ask(Heir* heir, AdoptRequest request);
  Task<Result<std::vector<Adoption>>> offer_to(Heir* heir, const Offers* offers, bool is_last, std::int64_t days = 0);
  /// Returns for each offer whether an heir keeps it. Takes the hosts that fail out of `heirs`.
  Task<std::vector<bool>> offer_to_all(std::vector<Heir>* heirs, const Offers* offers, bool is_last);
  std::vector<Heir> find_heirs() const;
  /// Returns for each offer whether this host has a block of it that all heirs lack.
  Task<std::vector<bool>> count_blocks(const std::vector<Heir>* heirs, const Offers* offers);
  /// Has the roaming heirs fetch these versions. Returns how many they still have to.
  Task<std::uint64_t> have_fetched(const std::vector<Heir>* heirs, std::vector<fs::PastVersion> records);
  FetchesLeft fetch(const std::vector<fs::PastVersion>& records);
  Task<Unit> fetch_all();
  Task<Result<HandoverReport>> hand_over(HandoverRequest request);
  Task<Result<HandoverReport>> offer_part(HandoverRequest request);

  Host& host_;
  fs::Env& env_;
  const FilePaths paths_;
  std::int64_t adopts_until_ms_ = 0, lends_from_ms_ = 0;
  std::set<BlockTree> asked_for_;   // in this adoption
  std::deque<BlockTree> to_fetch_;  // the first one is under way
};

}  // namespace kinfs::daemon
