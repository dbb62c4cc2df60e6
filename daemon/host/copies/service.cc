#include "daemon/host/copies/service.h"

#include "cluster/core/planted_bug.h"
#include "fs/settle/finder.h"
#include "storage/disk/disk_room.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kCopiesLookMs = 900;      // less than the time between two ticks at rest
constexpr std::int64_t kOnItsWayMs = 5000;       // a row may overtake its blocks
constexpr std::int64_t kLongestWayMs = 600'000;  // a busy host always receives something
constexpr std::int64_t kCountPatienceMs = 600'000;
constexpr std::size_t kMostCounts = 16;

}  // namespace

CopyService::CopyService(Parts parts, const WatchState& last)
    : parts_(parts),
      holdings_(parts.node, parts.damage, parts.bug),
      sources_{parts.node, parts.damage, holdings_, parts.calls, parts.bug},
      words_(parts.node, parts.calls, parts.store),
      watch_(sources_, parts.index, words_, parts.env, last),
      last_job_(parts.node.hlc().value) {}

bool CopyService::is_member() const {
  return parts_.node.knows_members() && parts_.node.layouts().waits_for(parts_.node.self());
}

void CopyService::block_saved(const BlockKey& key) {
  parts_.damage.forget(key);
  watch_.may_be_mended(key.file_id);
}

void CopyService::changing(const RowKey& /*key*/, const Row& before, const Row& after) {
  for (const auto& version : before.versions) {
    if (version.tree) watch_.may_be_mended(version.tree->file_id);
  }
  for (const auto& version : after.versions) {
    if (version.tree) watch_.changed(version.tree->file_id);
  }
}

void CopyService::saved(const Batch& batch) {
  for (const auto& key : batch.erase_blocks) {
    parts_.damage.forget(key);
    watch_.changed(key.file_id);
  }
}

void CopyService::save(bool last) {
  parts_.damage.save_to(parts_.store);
  words_.save_to(parts_.store, last);
}

void CopyService::scrub_local() {
  auto* other = local();
  if (other == nullptr) return;
  // A pass that is under way may have read a block before it was damaged.
  const auto& node = other->parts_.node;
  other->wanted_scrubs_ = node.counters().scrub_passes + (node.scrubbed() > 0 ? 2 : 1);
}

void CopyService::look() {
  const auto& node = parts_.node;
  const auto now_ms = parts_.env.mono_ms();
  look_ms_ = now_ms + kCopiesLookMs;
  std::erase_if(jobs_, [now_ms](const auto& entry) { return entry.second.until_ms < now_ms; });
  if (!node.knows_members()) return;
  if (is_scrubbing()) parts_.node.scrub();
  auto peers = node.peers();
  for (auto& peer : peers) {
    peer.suspected |= !is_member();  // members answer no other host
    if (!peer.suspected && peer.owes_us != 0) receiving_ms_ = now_ms;
  }
  if (node.may_lack_blocks() || node.incomplete() != 0 || node.layouts().changing()) receiving_ms_ = now_ms;
  words_.say(word());
  words_.look(peers);
  for (const auto& file_id : parts_.damage.take_changed()) watch_.suspect(file_id);
  if (is_member()) watch_.look();
  save(/*last=*/false);
}

void CopyService::tick() {
  // The others hear at once what a pass has found.
  const bool has_ended = !std::exchange(was_idle_, watch_.idle()) && watch_.idle();
  if (has_ended || parts_.env.mono_ms() >= look_ms_) look();
  if (is_member()) watch_.work(/*hurries=*/false);
  if (!local_size_.idle()) local_size_.step(local()->parts_.store);
}

void CopyService::refresh() {
  look();
  if (is_member()) watch_.work(/*hurries=*/true);
  if (auto* other = local()) {
    other->refresh();
    local_size_.refresh();
    local_size_.step(other->parts_.store);
  }
}

std::uint64_t CopyService::lacked_files() const {
  const auto now_ms = parts_.env.mono_ms();
  const bool has_room = !parts_.node.is_full();
  return std::ranges::count_if(watch_.findings(), [&](const auto& entry) {
    const auto& found = entry.second;
    const bool may_arrive =
        found.is_outdated || (has_room && now_ms < std::max(found.since_ms, receiving_ms_) + kOnItsWayMs);
    return found.verdict == CopyWatch::Verdict::kLacked && (!may_arrive || now_ms >= found.since_ms + kLongestWayMs);
  });
}

CopyWord CopyService::word() const {
  const auto& node = parts_.node;
  CopyWord out{.lacked_files = lacked_files(), .damaged = parts_.damage.files(CopyWord::kMostNamed)};
  std::map<FilePart, bool> missing;
  for (const auto& [key, found] : watch_.findings()) {
    const bool is_lost = found.verdict == CopyWatch::Verdict::kLost;
    if (!found.is_missing() || (found.is_told && !is_lost) || parts_.bug == cluster::PlantedBug::kKeepLossQuiet)
      continue;
    ++out.missing_files;
    if (missing.size() < CopyWord::kMostNamed) missing[FilePart::of(*found.file.version.tree)] = is_lost;
  }
  for (const auto& [root, is_lost] : missing) {
    out.missing.push_back(root);
    if (is_lost) out.lost.push_back(root);
  }
  out.is_counting = !watch_.has_counted();
  out.has_failed = watch_.has_failed();
  out.has_rows = node.incomplete() == 0 && !node.layouts().changing();
  const auto missed = node.missed_blocks();
  if (!missed) return out;
  out.has_blocks = out.has_rows && watch_.has_counted() && !node.may_lack_blocks() && !node.room().is_short &&
                   out.lacked_files == 0 && missing.size() < CopyWord::kMostNamed &&
                   (out.damaged.empty() || !node.roams(node.self()));
  if (!out.has_blocks) return out;
  // Blocks that may be on their way raise no alarm yet, but are no copies if this host goes away now.
  std::set<Bytes> flawed(out.damaged.begin(), out.damaged.end());
  for (const auto& [key, found] : watch_.findings()) {
    if (!found.is_missing() && flawed.size() < CopyWord::kMostNamed) flawed.insert(found.file.version.tree->file_id);
  }
  for (const auto& key : *missed) {
    if (flawed.size() < CopyWord::kMostNamed) flawed.insert(key.file_id);
  }
  out.damaged.assign(flawed.begin(), flawed.end());
  out.has_blocks = flawed.size() < CopyWord::kMostNamed && missed->size() < cluster::kMostMissed;
  return out;
}

void CopyService::give_up() { gives_up_until_ms_ = parts_.env.mono_ms() + kCountPatienceMs; }

bool CopyService::is_leaving() const {
  return gives_up_until_ms_ > parts_.env.mono_ms() || !parts_.node.layouts().is_member(parts_.node.self());
}

WordResponse CopyService::answer_to(NodeId asker, const WordRequest& request) {
  if (request.has_news) words_.ask(asker);
  const auto& node = parts_.node;
  const auto disk = parts_.store.usage();
  const auto reserve = std::min(disk.free_bytes, kBlockReserves * reserve_of(disk.total_bytes));
  return {words_.own(), is_leaving(), node.only_here() + node.withheld() + parts_.store.hint_count(asker),
          request.wants_sums ? holdings_.sums() : std::vector<std::uint64_t>(),
          disk.full || node.is_full() ? 0 : disk.free_bytes - reserve};
}

Result<CopyService::Job> CopyService::job_for(const CountRequest& request, const ForUser& for_user) {
  const auto user_call = for_user ? for_user->SerializeAsString() : Bytes();
  if (const auto waiting = jobs_.find(request.id); waiting != jobs_.end() && waiting->second.user_call == user_call)
    return std::move(jobs_.extract(waiting).mapped());
  if (request.id != 0) return fail(Errc::kUnavailable, "kinfsd has given up this count; run the command again");
  const auto& node = parts_.node;
  if (!node.knows_members())
    return fail(Errc::kUnavailable, "this host does not know the members yet; let it reach one of them");
  look();
  const auto own = answer_to(node.self(), {});
  std::vector<Witness> witnesses{{node.self(),
                                  {.name = parts_.client.host(),
                                   .roams = node.roams(node.self()),
                                   .is_leaving = own.is_leaving,
                                   .free_bytes = own.free_bytes}}};
  for (const auto& [id, other] : words_.others()) {
    if (!request.only_lacked) witnesses.push_back(other);
  }
  const auto of_local = local_().map([](const CopyService* one) { return one != nullptr ? &one->sources_ : nullptr; });
  const NameWalk::Parts parts{sources_, of_local, parts_.client, parts_.env, for_user, request.only_lacked};
  return Job{std::make_shared<CopyCount>(parts, request, std::move(witnesses)),
             request.intent == CountRequest::Intent::kGiveUp, user_call};
}

void CopyService::count(const CountRequest& request, const ForUser& for_user, const Respond<CountCall>& respond) {
  if (request.intent == CountRequest::Intent::kStay) {
    gives_up_until_ms_.reset();
    return respond(CountReport());
  }
  auto job = job_for(request, for_user);
  if (!job) return respond(tl::unexpected(job.error()));
  job->until_ms = parts_.env.mono_ms() + kCountPatienceMs;
  if (job->gives_up) give_up();
  spawn(job->count->step(), [this, job = *job, respond](Result<CountReport> report) {
    if (report && !job.count->is_done()) {
      // The users of mounts must not push out the count of an administrator, so each side has its own room.
      const auto is_rival = [&job](const auto& kept) { return kept.second.user_call.empty() == job.user_call.empty(); };
      if (std::cmp_equal(std::ranges::count_if(jobs_, is_rival), kMostCounts))
        jobs_.erase(std::ranges::find_if(jobs_, is_rival));
      report->id = ++last_job_;
      jobs_[report->id] = job;
    }
    if (report && job.gives_up && job.count->is_done()) counted_local_tops_ = job.count->local_tops();
    respond(report);
  });
}

void CopyService::count_for_user(const Call& call, const Reply& reply) {
  settle::UserCount asked;
  if (call.arguments.size() != 1 || !asked.ParseFromString(call.arguments.front()))
    return reply(Error{Errc::kInvalid, "count-for-user takes one call"});
  const CountRequest request{.id = asked.id(), .names_all = !asked.names().empty(), .only_lacked = asked.only_lacked()};
  asked.clear_id();
  count(request, asked,
        [reply](const Result<CountReport>& report) { reply(to_answer(report.map(CountCall::encode_response))); });
}

std::vector<Command> CopyService::commands() {
  const auto holdings = [this](const Call&, const std::vector<Wanted>& request, const Respond<HoldingsCall>& respond) {
    if (request.size() > HoldingsCall::kMostWanted)
      return respond(fail(Errc::kTooLarge, "the call names too many parts"));
    std::vector<Holding> out;
    out.reserve(request.size());
    for (const auto& wanted : request) out.push_back(holdings_.of(wanted));
    respond(std::move(out));
  };
  auto counting = command_for<CountCall>(
      [this](const Call&, const auto& request, const auto& respond) { count(request, std::nullopt, respond); });
  counting.access = Access::kUsers;
  const Command scrubbing{"scrub-local", Access::kUsers, answer_with([this](const Arguments&) {
                            scrub_local();
                            return Bytes("{}");
                          })};
  const Command for_user{fs::kUserCountCommand, Access::kUsers, std::bind_front(&CopyService::count_for_user, this)};
  return {counting, for_user, scrubbing, command_for<HoldingsCall>(holdings),
          command_for<WordCall>([this](const Call& call, const auto& request, const auto& respond) {
            respond(answer_to(call.peer, request));
          })};
}

}  // namespace kinfs::daemon
