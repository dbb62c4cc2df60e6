#include "daemon/host/copies/words.h"

namespace kinfs::daemon {
namespace {

constexpr ByteView kWordsKey = "cw";
constexpr std::uint32_t kWordTimeoutMs = 6000;

}  // namespace

std::vector<Witness> stored_words(const Store& store) {
  const auto found = store.past(kWordsKey, {}, {.rows = 1}).value_or(PastEntries());
  if (found.empty()) return {};
  return fs::unpack<std::vector<Witness>>(found.front().second).value_or(std::vector<Witness>());
}

CopyWords::CopyWords(const cluster::Node& node, PeerCalls& calls, const Store& store) : node_(node), calls_(calls) {
  own_.run = node.hlc().value;
  own_.is_counting = true;
  for (auto& one : stored_words(store)) {
    one.host.state = CountedHost::State::kAway;
    others_[one.node] = one;
  }
}

void CopyWords::say(CopyWord word) {
  word.run = own_.run;
  if (word == own_) return;
  own_ = std::move(word);
  for (auto& [node, state] : exchanges_) {
    if (!shares_news_with(node_, node)) continue;
    state.has_news = state.is_due = true;
    exchange(node);
  }
}

void CopyWords::ask(NodeId node) {
  const auto state = exchanges_.find(node);
  if (state == exchanges_.end()) return;  // look() will meet it
  state->second.is_due = true;
  exchange(node);
}

void CopyWords::look(const std::vector<cluster::PeerView>& peers) {
  std::set<NodeId> members;
  for (const auto& peer : peers) {
    const auto node = peer.member.node;
    if (node == node_.self() || !node_.layouts().waits_for(node) || node_.is_banned(node)) continue;
    members.insert(node);
    auto& other = others_[node];
    auto& state = exchanges_[node];
    other.node = node;
    other.host.name = peer.member.name;
    other.host.roams = node_.roams(node);
    const bool is_up = !peer.suspected && peer.last_heard_ms >= 0;
    if (std::exchange(state.is_up, is_up) != is_up) {
      other.host.state = CountedHost::State::kCounted;
      state.is_due = true;
      ++changes_;
    }
    if (!is_up) other.host.state = CountedHost::State::kAway;
    if (std::exchange(state.heard_ms, peer.last_heard_ms) != peer.last_heard_ms && peer.hints == 0) {
      other.heard = node_.hlc();
      other.horizon = node_.horizon();
    }
    exchange(node);
  }
  const auto is_gone = [&](const auto& entry) { return !members.contains(entry.first); };
  changes_ += std::erase_if(others_, is_gone);
  std::erase_if(exchanges_, is_gone);
}

void CopyWords::exchange(NodeId node) {
  auto& state = exchanges_.at(node);
  if (!state.is_up || !state.is_due || state.is_under_way) return;
  state.is_due = false;
  state.is_under_way = true;
  const WordRequest request{.has_news = std::exchange(state.has_news, false)};
  calls_.call<WordCall>(node, request, kWordTimeoutMs, std::bind_front(&CopyWords::answered, this, node));
}

void CopyWords::answered(NodeId node, std::optional<Result<WordResponse>> got) {
  if (!exchanges_.contains(node)) return;
  auto& state = exchanges_.at(node);
  auto& other = others_.at(node);
  state.is_under_way = false;
  if (!got || !*got) {
    state.has_news = state.is_due = true;
    return;
  }
  if (state.is_up) other.host.state = CountedHost::State::kCounted;
  auto word = std::move((*got)->word);
  if (word.is_counting) std::tie(word.missing, word.lost) = std::tie(other.word.missing, other.word.lost);
  other.word.lacked_files = word.lacked_files;  // grows with each new file while that host is full
  if (word != other.word) ++changes_;
  other.word = std::move(word);
  exchange(node);
}

bool CopyWords::is_asking() const {
  return std::ranges::any_of(exchanges_,
                             [](const auto& entry) { return entry.second.is_up && entry.second.is_under_way; });
}

void CopyWords::save_to(Store& store, bool last) {
  // A batch without rows takes the space that the store keeps for removals.
  if ((changes_ == saved_changes_ && (!last || others_.empty())) || store.usage().full) return;
  std::vector<Witness> all;
  all.reserve(others_.size());
  for (const auto& [node, other] : others_) all.push_back(other);
  Batch batch;
  batch.put_past.emplace_back(kWordsKey, fs::pack(all));
  if (store.apply(batch)) saved_changes_ = changes_;
}

}  // namespace kinfs::daemon
