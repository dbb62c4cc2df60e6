// Messages and batches in words, for traces.
#include <fmt/format.h>

#include "fs/format/keys.h"
#include "fs/merge/siblings.h"
#include "sim/world.h"

namespace kinfs::sim {

std::string name_of(const LayoutId& id) { return fmt::format("L{}.{:02x}", id.number, id.hash & 0xff); }

namespace {

std::string values_of(const Row& row) {
  std::string out = "{";
  for (const auto& v : row.versions) {
    out += fmt::format("{}{}{}@{}.{}/{}", out.size() > 1 ? " " : "", v.tombstone ? "-" : "",
                       v.value.empty() ? fmt::format("w{}", v.time_ns) : v.value,
                       static_cast<std::uint64_t>(v.dot.node), v.dot.counter, v.hlc.physical_ms() % 100000000);
  }
  return out + "}";
}

/// A row of a directory: its names with their texts and modes, then each version with its event and its parent.
std::string files_of(const RowKey& key, const Row& row) {
  const auto name = fs::name_of(key.sort_key);
  const auto event = [](const EventId& e) {
    return fmt::format("{}.{}", static_cast<std::uint64_t>(e.client), e.sequence);
  };
  auto out = fmt::format(" {}/{}={{", to_hex(key.partition_key).substr(2, 4), name);
  for (const auto& shown : fs::view_of(row, name).names) {
    out +=
        fmt::format("{} {:?} {:o} {}; ", shown.name, shown.entry.content, shown.entry.mode, event(shown.version.event));
  }
  for (const auto& version : row.versions) {
    const auto facts = fs::facts_of(version);
    out += fmt::format(" {}{}", version.tombstone ? "-" : "", event(version.event));
    if (!facts.recent.empty()) out += "<" + event(facts.recent.front().event);
    if (facts.is_logged) out += "(log)";
    if (facts.place) out += ">" + facts.place->second;
  }
  return out + "}";
}

std::string rows_of(const std::vector<std::pair<Bytes, Row>>& rows) {
  std::string out;
  for (const auto& [sort_key, row] : rows) out += fmt::format(" {}={}", sort_key, values_of(row));
  return out;
}

struct Describe {
  std::string operator()(const cluster::Ping& p) const { return p.from ? "ping, and who it is" : "ping"; }
  std::string operator()(const cluster::Pong&) const { return "pong"; }
  std::string operator()(const cluster::Gossip& g) const {
    std::string out = fmt::format("{} {}", g.reply ? "gossip back" : "gossip", name_of(g.layouts.base.id));
    for (const auto& record : g.layouts.records) {
      out += fmt::format(" {}:", name_of(record.id));
      for (const auto& [node, role] : record.roles) {
        const auto part = role.part == Role::Part::kMember ? "" : role.part == Role::Part::kLeft ? "-" : "x";
        out += fmt::format(" {}{}", part, static_cast<std::uint64_t>(node));
      }
    }
    for (const auto& [node, t] : g.layouts.trackers) {
      out += fmt::format(" {}={}/{}/{}", static_cast<std::uint64_t>(node), name_of(t.acked), name_of(t.synced),
                         name_of(t.read));
    }
    return out;
  }
  std::string operator()(const cluster::ReadRow& r) const {
    return "read " + r.key.partition_key + "/" + r.key.sort_key;
  }
  std::string operator()(const cluster::ReadRowReply& r) const { return "has " + values_of(r.row); }
  std::string operator()(const cluster::ReadPage& r) const { return "read page " + r.partition_key; }
  std::string operator()(const cluster::ReadPageReply& r) const { return "has page" + rows_of(r.page.rows); }
  std::string operator()(const cluster::WriteRows& w) const {
    std::string out = (w.sync ? "write, synced, " : "write ") + w.partition_key + rows_of(w.rows);
    if (w.exclusive) out += " exclusively";
    for (const auto n : w.hint_for) out += fmt::format(" for host{}", static_cast<std::uint64_t>(n));
    return out;
  }
  std::string operator()(const cluster::HandOver& h) const {
    std::string out = h.sync ? "hand over, synced," : "hand over";
    for (const auto& write : h.writes) out += fmt::format(" {}{}", write.partition_key, rows_of(write.rows));
    return out;
  }
  std::string operator()(const cluster::WriteRowsReply& r) const {
    return r.is_taken() ? "written" : r.claimed ? "has a put of its own under way" : "has more" + rows_of(r.unseen);
  }
  std::string operator()(const cluster::Reap& r) const {
    return fmt::format("reaps {} rows of partition {} up to {} ms", r.items.size(), r.partition, r.floor.physical_ms());
  }
  std::string operator()(const cluster::ListTrees& l) const { return "which trees has " + l.file_id; }
  std::string operator()(const cluster::ListNeeds& l) const { return l.with_live ? "which trees, all" : "which trees"; }
  std::string operator()(const cluster::ListNeedsReply& r) const {
    return fmt::format("needs {} trees", r.needs.size());
  }
  std::string operator()(const cluster::ListTreesReply& r) const { return fmt::format("has {} trees", r.trees.size()); }
  std::string operator()(const cluster::Reclaim& r) const {
    return fmt::format("nobody needs {} blocks of {}", r.blocks.hashes.size(), r.blocks.file_id);
  }
  std::string operator()(const LockCall& c) const {
    constexpr std::array kVerbs{"hold", "take", "test", "await", "ask", "listen", "deliver"};
    return fmt::format("lock call {} of {:x}: {}, with {} held and {} awaited", c.sequence, c.holder,
                       kVerbs.at(static_cast<std::size_t>(c.verb)), c.held.size(), c.awaited.size());
  }
  std::string operator()(const cluster::CheckOpenings& v) const {
    return fmt::format("check {} openings", v.openings.size());
  }
  std::string operator()(const cluster::CheckOpeningsReply& v) const {
    return fmt::format("{} openings are checked", v.checked.size());
  }
  std::string operator()(const cluster::AskLease& v) const {
    return fmt::format("asks {} hosts for a lease{}", v.circle.size(), v.with_sum ? " and the sum" : "");
  }
  std::string operator()(const cluster::Receipt& v) const { return fmt::format("receipt after {} ms", v.waited_ms); }
  std::string operator()(const cluster::LeaseGrant& v) const { return fmt::format("lease of term {}", v.term); }
  std::string operator()(const cluster::LockRecall& v) const { return fmt::format("recalls {:x}", v.holder); }
  std::string operator()(const cluster::LockVote& v) const {
    return fmt::format("{}{}", v.obstacle ? "objects" : "consents", v.remembers ? "" : ", after a restart");
  }
  std::string operator()(const cluster::WriteBlock&) const { return "write block"; }
  std::string operator()(const cluster::WriteBlockReply&) const { return "block written"; }
  std::string operator()(const cluster::ReadBlock&) const { return "read block"; }
  std::string operator()(const cluster::ReadBlockReply& r) const { return r.bytes ? "has block" : "has no such block"; }
  std::string operator()(const cluster::SyncBlocks&) const { return "sync blocks"; }
  std::string operator()(const cluster::SyncBlocksReply& r) const { return r.all ? "blocks synced" : "lacks blocks"; }
  std::string operator()(const cluster::SyncStore& s) const {
    return s.floors.empty() ? "sync all" : fmt::format("sync all, {} floors", s.floors.size());
  }
  std::string operator()(const cluster::SyncStoreReply& r) const { return "all synced in " + r.run; }
  std::string operator()(const cluster::Forward&) const { return "forward"; }
  std::string operator()(const cluster::ForwardReply&) const { return "forwarded answer"; }
  std::string operator()(const cluster::Refusal& r) const { return "refuses: " + r.error.text; }
  std::string operator()(const cluster::ComparePartitions& c) const {
    return fmt::format("compares {} partitions", c.sums.size());
  }
  std::string operator()(const cluster::ComparePartitionsReply& r) const {
    return fmt::format("{} partitions differ", r.differing.size());
  }
  std::string operator()(const cluster::CompareItems& c) const {
    return fmt::format("compares the leaves of partition {}", c.partition);
  }
  std::string operator()(const cluster::CompareItemsReply& r) const {
    return fmt::format("{} leaves differ, with {} items here", r.differing.size(), r.items.size());
  }
};

}  // namespace

std::string describe(const cluster::Message& m) {
  return fmt::format("host{} -> host{}  #{:x}  {}", static_cast<std::uint64_t>(m.from),
                     static_cast<std::uint64_t>(m.to), m.id, std::visit(Describe{}, m.body));
}

std::string describe(const Batch& batch) {
  const auto name_of = [](const RowKey& key) { return key.partition_key + "/" + key.sort_key; };
  std::string out;
  for (const auto& [key, row] : batch.rows) {
    const bool is_name = fs::directory_of(key.partition_key) && !fs::name_of(key.sort_key).empty();
    if (fs::directory_of(key.partition_key) && key.sort_key.empty()) {
      out += fmt::format(" {}/={:o} of {}", to_hex(key.partition_key).substr(2, 4), fs::merge_attributes(row).mode,
                         row.versions.size());
      continue;
    }
    out += is_name ? files_of(key, row) : fmt::format(" {}={}", name_of(key), values_of(row));
  }
  for (const auto& key : batch.erase_rows) out += fmt::format(" {} is erased", name_of(key));
  for (const auto& h : batch.add_hints) {
    out += fmt::format(" +hint {} of {} for host{}", h.sequence, name_of(h.key), static_cast<std::uint64_t>(h.target));
  }
  for (const auto& h : batch.drop_hints) {
    out += fmt::format(" -hint {} of {} for host{}", h.sequence, name_of(h.key), static_cast<std::uint64_t>(h.target));
  }
  return out;
}

}  // namespace kinfs::sim
