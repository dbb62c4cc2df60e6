#include "daemon/host/runner.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kSyncAgainMs = 1000;

}  // namespace

std::vector<SaveFailure> carry_out(std::vector<cluster::Effect> effects, Store& store, Platform& platform,
                                   const Outputs& outputs) {
  std::vector<SaveFailure> failures;
  const auto failed = [&](std::uint64_t origin) {
    return std::any_of(failures.begin(), failures.end(), [&](const auto& f) { return f.origin == origin; });
  };
  for (auto& effect : effects) {
    // A linear search will do: failures are rare.
    if (!failures.empty() && failed(effect.origin)) continue;
    Result<void> saved;
    if (auto* save = std::get_if<cluster::Save>(&effect.what)) {
      if (const auto& corrected = save->batch.sum_corrections; !corrected.empty()) {
        spdlog::warn(
            "the checksums of partition {} were wrong, and are computed again: something changed the disk, or kinfs "
            "has a bug",
            corrected.front().first.partition);
      }
      saved = outputs.apply(save->batch);
    } else if (auto* block = std::get_if<cluster::SaveBlock>(&effect.what)) {
      saved = store.put_either(block->key, block->bytes, block->patch, block->put_at, block->checksum);
      if (saved) outputs.block_saved(block->key);
    } else if (auto* sync = std::get_if<cluster::Sync>(&effect.what)) {
      platform.sync(sync->token);
    } else if (auto* send = std::get_if<cluster::Send>(&effect.what)) {
      platform.send(send->message);
    } else if (auto* reply = std::get_if<cluster::Reply>(&effect.what)) {
      outputs.reply(reply->client, std::move(reply->answer));
    } else if (auto* are = std::get_if<cluster::MembersAre>(&effect.what)) {
      platform.set_members(are->members);
    }
    if (!saved) failures.push_back({effect.origin, saved.error()});
  }
  return failures;
}

Result<void> Runner::start() {
  if (auto started = node_.start(now()); !started) return started;
  auto effects = node_.take_effects();
  std::vector<std::uint64_t> tokens;
  std::erase_if(effects, [&tokens](const cluster::Effect& effect) {
    const auto* sync = std::get_if<cluster::Sync>(&effect.what);
    if (sync != nullptr) tokens.push_back(sync->token);
    return sync != nullptr;
  });
  auto failures = carry_out(std::move(effects), store_, platform_, outputs_);
  if (!failures.empty()) return tl::unexpected(std::move(failures.front().error));
  // Wait for this sync here: nothing can go on before the reservation is on disk.
  if (auto done = store_.sync(); !done) return done;
  synced(std::move(tokens), {});
  return {};
}

void Runner::receive(cluster::Message message) {
  if (broken_) return;
  node_.receive(std::move(message), now());
  drain();
}

void Runner::request(std::uint64_t client, cluster::Request request, std::uint32_t ttl_ms, bool is_for_program) {
  if (broken_) return;
  node_.request(client, std::move(request), ttl_ms, now(), is_for_program);
  drain();
}

void Runner::tick() {
  if (broken_) return;
  if (!put_off_.empty() && now().mono_ms - put_off_ms_ >= kSyncAgainMs) {
    std::erase_if(put_off_, [this](auto token) { return !node_.awaits_sync(token, now()); });
    for (const auto token : std::exchange(put_off_, {})) platform_.sync(token);
  }
  node_.tick(now());
  drain();
}

void Runner::drain() {
  // The core may answer a failed save with further saves. This loop ends, because each round has fewer origins than
  // the one before.
  for (auto effects = node_.take_effects(); !effects.empty(); effects = node_.take_effects()) {
    auto failures = carry_out(std::move(effects), store_, platform_, outputs_);
    for (auto& failure : failures) {
      ++failed_saves_.all;
      const auto at = now().mono_ms;
      if (failure.error.code == Errc::kNoSpace) {
        ++failed_saves_.for_room;
        failed_saves_.last_for_room_ms = at;
      }
      if (last_report_ms_ < 0 || at - last_report_ms_ >= 1000) {
        spdlog::error("cannot save: {} ({} failed since start)", failure.error.text, failed_saves_.all);
        last_report_ms_ = at;
      }
      node_.save_failed(failure.origin, failure.error, now());
    }
  }
}

void Runner::synced(std::vector<std::uint64_t> tokens, Result<void> outcome) {
  if (broken_) return;
  const bool is_put_off = !outcome && outcome.error().code == Errc::kBusy;
  if (is_put_off && !was_put_off_) {
    spdlog::warn("nothing can be synced until the disk takes writes again: {}", outcome.error().text);
  }
  was_put_off_ = is_put_off;
  if (is_put_off) {
    if (put_off_.empty()) put_off_ms_ = now().mono_ms;
    put_off_.insert(put_off_.end(), tokens.begin(), tokens.end());
    return;
  }
  if (!outcome) {
    broken_ = true;
    platform_.fail(outcome.error());
    return;
  }
  for (const auto token : tokens) {
    node_.synced(token, now());
    drain();
  }
}

}  // namespace kinfs::daemon
