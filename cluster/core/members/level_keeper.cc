#include "cluster/core/members/level_keeper.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {

Result<void> LevelKeeper::start(NodeMeta& meta, bool is_new) {
  if (meta.level > core_.config.reads) return tl::unexpected(too_old(core_.config.reads, meta.level));
  words_ = meta.level_words;
  // An upgrade of the package starts the daemon again, and leaves the older mounts running.
  meet_client(is_new ? core_.config.reads : meta.level);
  announce();
  meta.level = core_.dots.with_level(this, std::max(meta.level, common_level()), words_).level;
  return {};
}

void LevelKeeper::meet_client(FormatLevel reads) {
  if (reads >= core_.config.reads || core_.bug(PlantedBug::kRaiseWithoutMounts)) return;
  older_clients_[reads] = core_.now.mono_ms + core_.config.mounts_call_ms;
  announce();
}

void LevelKeeper::announce() {
  std::erase_if(older_clients_, [this](const auto& client) {
    return client.second <= core_.now.mono_ms || client.first < core_.dots.level();
  });
  core_.set_reads(this,
                  {core_.config.reads, older_clients_.empty() ? core_.config.reads : older_clients_.begin()->first});
}

/// Returns whether the word says something new.
bool LevelKeeper::take(NodeId member, const LevelWord& word) {
  if (member == core_.config.self || !core_.peers.is_member(member)) return false;
  auto& known = words_[member];
  return word.said > known.said && std::exchange(known, word).reads != word.reads;
}

bool LevelKeeper::accepts(const Message& message) {
  bool has_news = false;
  if (const auto* gossip = std::get_if<Gossip>(&message.body)) {
    for (const auto& [member, word] : gossip->level_words) has_news |= take(member, word);
  }
  // A member's own word counts even if its clock has been set back.
  has_news |= take(message.from, {message.reads, std::max(message.hlc, Hlc{words_[message.from].said.value + 1})});
  elsewhere_ = std::max(elsewhere_, message.level);
  if (message.level > core_.config.reads) return false;
  if (has_news || message.level > core_.dots.level()) save(std::max(message.level, common_level()));
  return message.reads.daemon >= core_.dots.level();
}

void LevelKeeper::tick() {
  announce();
  if (core_.dots.level() == core_.reads().all) return;
  if (const auto level = common_level(); level > core_.dots.level()) save(level);
}

void LevelKeeper::save(FormatLevel level) {
  const auto origin = core_.new_id();
  core_.save(origin, {.meta = core_.dots.with_level(this, std::max(level, core_.dots.level()), words_)});
  core_.on_save_failure(origin, [this](const Error&) { core_.dots.not_reserved(); });
}

/// A host that was removed as lost or stolen holds nothing back.
std::vector<NodeId> LevelKeeper::members() const {
  std::vector<NodeId> out;
  const auto& history = core_.placement.history();
  if (history.head().id.number == 0) return out;
  for (const auto node : core_.placement.hosts()) {
    if (core_.bug(PlantedBug::kRaiseWithoutAbsent) && !core_.peers.healthy(node)) continue;
    if (history.waits_for(node) && !core_.bans.has(node)) out.push_back(node);
  }
  return out;
}

std::optional<HostLevels> LevelKeeper::reads_of(NodeId member) const {
  if (member == core_.config.self) return core_.reads();
  const auto word = words_.find(member);
  return word == words_.end() ? std::nullopt : std::optional(word->second.reads);
}

FormatLevel LevelKeeper::common_level() const {
  const auto all = members();
  auto level = contains(all, core_.config.self) ? core_.reads().all : FormatLevel{};
  for (const auto member : all) level = std::min(level, reads_of(member).value_or(HostLevels{}).all);
  return level;
}

LevelView LevelKeeper::view() const {
  LevelView out{std::max(core_.dots.level(), elsewhere_), core_.config.reads, {}};
  for (const auto member : members()) {
    const auto reads = reads_of(member);
    const bool holds_back = out.level < out.wanted && (!reads || reads->all < out.wanted);
    if (holds_back || (reads && reads->daemon < out.level)) out.behind.emplace(member, reads);
  }
  return out;
}

}  // namespace kinfs::cluster
