#include "cluster/core/network/receipts.h"

namespace kinfs::cluster {

Receipts::Token Receipts::begin(NodeId asker, std::uint64_t id) {
  constexpr std::int64_t kQuickMs = 20;
  Token out = std::make_shared<bool>();
  if (run_.bug(PlantedBug::kSendNoReceipts)) return out;
  questions_.push_back({out, asker, id, run_.now.mono_ms, run_.now.mono_ms + kQuickMs});
  run_.tick_soon();
  return out;
}

void Receipts::tick() {
  const auto now_ms = run_.now.mono_ms;
  std::erase_if(questions_,
                [now_ms](const Question& one) { return one.token.expired() || now_ms - one.read_ms > kMostWaitedMs; });
  for (auto& one : questions_) {
    if (now_ms >= one.next_ms) {
      const auto waited_ms = now_ms - one.read_ms;
      one.next_ms = now_ms + pause_ms(waited_ms);
      sender_.send(run_.new_id(), one.asker, one.id, ring_.patience_ms(one.asker),
                   Receipt{static_cast<std::uint32_t>(waited_ms)});
    }
    run_.rest.tick_by(one.next_ms);
  }
}

}  // namespace kinfs::cluster
