#include "fs/past/instant.h"

#include "fs/files/filesystem.h"

namespace kinfs::fs {

Task<Result<InstantAnswer>> Instant::ask(InstantQuestion question) {
  question.number = number_;
  auto asking = daemon_(number_ == 0 ? kBeginInstantCommand : kInstantCommand, {pack(question)});
  const auto answer = co_await asking;
  co_return answer.and_then(unpack<InstantAnswer>);
}

Task<Result<Unit>> Instant::tell(InstantQuestion::Verb verb) {
  auto asking = ask({.verb = verb});
  const auto answer = co_await asking;
  if (answer && verb == InstantQuestion::Verb::kFreeze) {
    host_ = answer->host;
    is_replicated_ = !answer->has_hints;
  }
  co_return answer.map([](const InstantAnswer&) { return Unit{}; });
}

Task<Result<Unit>> Instant::freeze() { return tell(InstantQuestion::Verb::kFreeze); }
Task<Result<Unit>> Instant::keep() { return tell(InstantQuestion::Verb::kKeep); }
Task<Result<Unit>> Instant::end() { return tell(InstantQuestion::Verb::kEnd); }

Task<Result<Unit>> Instant::catch_up() {
  constexpr int kMostWaits = 3;  // each is shorter than the time limit of a call
  for (int waits = 0; waits == 0 || (waits < kMostWaits && !awaited_.empty()); ++waits) {
    auto asking = ask({.verb = InstantQuestion::Verb::kCatchUp});
    auto answer = co_await asking;
    if (!answer) co_return pass(std::move(answer));
    number_ = answer->number;
    awaited_ = std::move(answer->awaited);
  }
  co_return Unit{};
}

Task<Result<Unit>> Instant::take(Filesystem& files) {
  auto begun = co_await catch_up();
  if (!begun) co_return begun;
  const auto pause = co_await files.pause();
  auto frozen = co_await freeze();
  files.end_pause(pause);
  if (!frozen) (void)co_await end();  // else it would hold up the removal of snapshots for a minute
  co_return frozen;
}

Task<Result<ScanResult>> Instant::read(InstantQuestion question) {
  auto answer = co_await ask(std::move(question));
  if (!answer) co_return pass(std::move(answer));
  ScanResult out{.complete = answer->is_complete, .stat = answer->stat};
  for (auto& [key, bytes] : answer->rows) {
    auto row = bytes.empty() ? Row{} : decode_row(bytes);
    if (!row) co_return pass(std::move(row));
    out.rows.emplace_back(std::move(key), std::move(*row));
  }
  co_return out;
}

Task<Result<ScanResult>> Instant::get(VolumeId volume, Bytes partition_key, std::vector<Bytes> sort_keys) {
  return read({InstantQuestion::Verb::kGet, 0, volume, std::move(partition_key), std::move(sort_keys)});
}

Task<Result<ScanResult>> Instant::scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) {
  return read({InstantQuestion::Verb::kScan, 0, volume, std::move(partition_key), {std::move(from)}, limit});
}

void InstantClient::tick(std::int64_t now_ms) {
  if (now_ms < keep_ms_) return;
  keep_ms_ = now_ms + kInstantIdleMs / 6;
  spawn(instant_.keep());
}

Task<Result<GetResult>> InstantClient::get(VolumeId volume, Bytes partition_key, Bytes sort_key) {
  auto getting = instant_.get(volume, std::move(partition_key), {std::move(sort_key)});
  auto got = co_await getting;
  co_return got.map([](ScanResult& page) { return GetResult{std::move(page.rows.at(0).second), page.stat}; });
}

Task<Result<PutResult>> InstantClient::put(VolumeId /*volume*/, Bytes /*partition_key*/, std::vector<RowPut> /*rows*/,
                                           PutOptions /*options*/) {
  co_return fail(Errc::kRefused, "this mount shows an instant, which cannot be changed");
}

/// No row ever changes, but the mount would ask again at once if it were told that it may follow.
Task<Result<Changes>> InstantClient::changes(std::uint64_t /*after*/, bool /*wants_lease*/) { co_return Changes{}; }

Task<Result<LockResult>> InstantClient::lock(Bytes /*partition_key*/, LockCall /*call*/) { co_return LockResult{}; }

}  // namespace kinfs::fs
