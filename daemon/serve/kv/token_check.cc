#include "daemon/serve/kv/token_check.h"

#include <fmt/format.h>

#include "cluster/net/event_loop.h"

namespace kinfs::daemon {

Task<Result<Unit>> TokenCheck::read(std::string id) {
  const auto began_ms = cluster::EventLoop::mono_ms();
  const auto key = token_row(id);
  auto got = co_await get_row(access_, key);
  if (!got) co_return pass(std::move(got));
  if (got->degraded && got->row.empty() && !known_.contains(id)) {
    co_return fail(Errc::kUnavailable,
                   "this host does not know the token, and is cut off from the hosts that may know it");
  }
  // A revocation may have come during the read.
  auto token = access_in(merge(got->row, access_.store().get(key).value_or(Row{})));
  known_.erase(id);
  if (token) known_[id] = {std::make_shared<const AccessToken>(std::move(*token)), began_ms};
  co_return Unit{};
}

Task<Result<std::shared_ptr<const AccessToken>>> TokenCheck::check(std::string text) {
  constexpr std::int64_t kTrustMs = 1000;
  const auto id = token_id_in(text);
  if (!id)
    co_return fail(Errc::kAccess,
                   "this is no token of kinfs, or a part of it is missing; `kinfs token create` makes one");
  auto known = known_.find(*id);
  if (known == known_.end() || cluster::EventLoop::mono_ms() - known->second.read_ms >= kTrustMs) {
    auto done = co_await read(*id);
    for (const auto& ban : access_.node().bans()) {
      if (!ban.ends_tokens) continue;
      const auto stolen = id_in_hex(ban.node);
      std::erase_if(known_, [&](const auto& entry) { return entry.second.token->issuer == stolen; });
    }
    known = known_.find(*id);
    // A host that is cut off goes by what it knew.
    if (!done && known == known_.end()) co_return pass(std::move(done));
  }
  // The time of this comparison tells something of a hash alone.
  if (known != known_.end() && known->second.token->hash == token_hash(text)) co_return known->second.token;
  co_return fail(Errc::kAccess, "this token is wrong or was revoked; `kinfs token create` makes a new one");
}

void TokenCheck::saved(const Batch& batch) {
  static const auto kTokens = token_row("").volume;
  for (const auto& [key, row] : batch.rows) {
    if (key.volume == kTokens) known_.erase(key.sort_key);
  }
}

}  // namespace kinfs::daemon
