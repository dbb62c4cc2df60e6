// One of each kind of message, with every field set, and their contents as text to compare by.
#pragma once

#include <fmt/format.h>

#include <string>
#include <vector>

#include "cluster/wire/codec.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {

inline Version sample_version(std::uint64_t sequence, Bytes value) {
  Version v;
  v.event = {ClientId{77}, 3, sequence};
  v.hlc = Hlc::from_ms(1'700'000'000'000 + static_cast<std::int64_t>(sequence));
  v.time_ns = -5;
  v.host = "host1";
  v.tombstone = sequence % 2 == 0;
  v.lineage = {{{ClientId{77}, 3, sequence - 1}, Hlc{9}, "root"}};
  v.value = std::move(value);
  return v;
}

inline Row sample_row() {
  Row row;
  add_version(row, sample_version(5, "value with \0 inside"), {NodeId{1}, 10});
  add_version(row, sample_version(6, ""), {NodeId{2}, 4});
  return row;
}

inline BlockKey sample_block_key() {
  BlockKey key{VolumeId{1}, "file-id-16-bytes", 7, {}};
  for (std::size_t i = 0; i < key.hash.size(); ++i) key.hash[i] = static_cast<std::uint8_t>(i * 7);
  return key;
}

inline BlockSet sample_block_set() {
  const auto key = sample_block_key();
  return {key.volume, key.file_id, key.span, {key.hash, Digest256{}}};
}

inline PartitionStat sample_stat() { return {Hlc{123456789}, 987654321}; }

inline std::vector<Request> sample_requests() {
  RowPut put{"sort", superseding(sample_row(), {Dot{NodeId{1}, 10}}), {sample_version(9, "new")}};
  RowPut first{"", {}, {sample_version(11, Bytes(5000, 'x')), sample_version(12, "")}};
  return {
      GetRequest{VolumeId{2}, Bytes("key\0with zero", 13), "sort"},
      ScanRequest{VolumeId{1}, "dir", "from", {100, 7}},
      PutRequest{VolumeId{1}, "dir", {put, first}, {true}},
      PutRequest{VolumeId{1}, "dir", {first}, {false, true}},
      PutBlockRequest{sample_block_key(), share(Bytes(3000, 'b')), {true}},
      PutBlockRequest{sample_block_key(), share({}), {false}},
      GetBlockRequest{sample_block_key()},
      GetBlockRequest{sample_block_key(), {4096, 100}},
      PutBlockRequest{sample_block_key(), share("block"), {}, share("patch"), Checksum{7}},
      PutRequest{VolumeId{1},
                 "dir",
                 {{"sort", {}, {}, {}, {{sample_block_key(), nullptr, share("patch"), Checksum{7}}}}},
                 {true}},
      UsageRequest{},
      AdminRequest{"cut", {"a", "", "c"}},
      AdmitRequest{{NodeId{4}, "host4", "tcp://[::1]:7946", Bytes(32, 'k'), 3, "cellar", 1}, true},
      SyncBlocksRequest{sample_block_set()},
      ChangeMemberRequest{"host4", ChangeMemberRequest::Change::kShare, true, 3, "attic"},
      VolumesRequest{},
      VolumesRequest{VolumesRequest::Change::kSet, "notes", crdt::Type::kLww},
      HoldTreesRequest{VolumeId{1}, {{"file", 2, sha256("root")}, {"", 0, Digest256{}}}, Hold::kClosed, ClientId{9}},
      ChangesRequest{ClientId{7}, 1, true, true},
      FlushRequest{true},
      ChangesRequest{ClientId{7}, 1ull << 60},
      LockCall{VolumeId{1}, "file", 7, 8, LockCall::Verb::kDeliver, {}, {}, {}, {{VolumeId{1}, "a", "b"}}, NodeId{3}},
      LockCall{VolumeId{1}, "file", 7, 8, LockCall::Verb::kAwait, {{1, 2, true}, 3}, {{4, kFlockByte}}, {{{5, 6}, 9}}}};
}

inline Volumes sample_volumes() {
  return {{"hits", crdt::Type::kCounter, {Hlc{5}, NodeId{1}}, {Hlc{6}, NodeId{2}}},
          {"notes", crdt::Type::kLww, {}, {}}};
}

inline DotDates sample_dates() {
  const DotDates::Range range{{NodeId{7}, Dot::kFirstUndated + 3, Dot::kFirstUndated + 9}, Hlc{5}};
  DotDates out;
  out.merge({&range, 1});
  return out;
}

inline std::vector<Answer> sample_answers() {
  std::vector<Answer> out;
  for (int code = 0; code <= static_cast<int>(Errc::kInternal); ++code) {
    out.push_back(Error{static_cast<Errc>(code), fmt::format("words {}", code)});
  }
  out.push_back(GetResult{sample_row(), sample_stat(), true});
  out.push_back(GetResult{});
  out.push_back(ScanResult{{{"a", sample_row()}, {"b", Row{}}}, false, sample_stat(), true});
  out.push_back(PutResult{
      {{sample_row().context, {{NodeId{1}, 10}, {NodeId{2}, 4}}, {{NodeId{2}, 4}}, {Hlc{8}}, Hlc{9}}, {}}, true});
  out.push_back(PutResult{{{sample_row().context, {{NodeId{2}, 4}}, {Dot{}, {NodeId{2}, 4}}, {Hlc{}, Hlc{8}}}},
                          false});  // a retry
  out.push_back(PutResult{{}, false, {{"a", sample_row()}}, true});
  out.push_back(PutResult{.wants_blocks_first = true});
  out.emplace_back(PutResult{.was_repeated = true});
  out.push_back(BlockStored{true});
  out.emplace_back(BlockStored{.is_elsewhere = true});
  out.push_back(BlockFound{share("block")});
  out.push_back(BlockFound{share("range"), true});
  out.push_back(StoreUsage{1, 2, 3, 4});
  out.push_back(AdminAnswer{"{\"safe\":true}"});
  out.push_back(Admitted{3, {{NodeId{4}, "host4", "tcp://[::1]:7946", Bytes(32, 'k'), 3, "cellar", 1}}});
  out.push_back(BlocksSynced{true});
  out.push_back(VolumesAre{sample_volumes()});
  out.push_back(TreesHeld{14'400'000});
  out.push_back(LockResult{LockResult::Verdict::kUndecided, {1, 2, true}, {7, 8}});
  out.push_back(Changes{1, false, {}, 0});
  out.push_back(Changes{1ull << 60, true, {{"directory", "name"}, {"", ""}}});
  return out;
}

inline Layouts sample_layouts() {
  Layouts out;
  out.base.roles[NodeId{3}] = {Role::Part::kMember, {{5}, NodeId{3}}, 5, "zone-b", {{6}, NodeId{3}}};
  out.base.id = layout_id_of(1, out.base);
  out.trackers[NodeId{3}] = {1, out.base.id, {}, {}};
  return out;
}

inline std::vector<Body> sample_writes() {
  return {
      WriteRows{VolumeId{1}, "dir", {{"b", sample_row()}, {"a", Row{}}}, true, {NodeId{4}, NodeId{5}}},
      ReadPageReply{{}, sample_stat(), true, Hlc{9}},
      ReadPageReply{{}, {}, false, {}, true},
      WriteRows{VolumeId{1}, "dir", {{"b", sample_row()}}, false, {}, true},
      WriteRows{.rows = {{"b", sample_row()}}, .blocks = {{sample_block_key(), share("block"), nullptr, Checksum{7}}}},
      WriteRows{.rows = {{"a", Row{}}, {"b", sample_row()}},
                .values = {{1, 1, 1, {NodeId{2}, 3}, share("patch"), Checksum{7}}}},
      WriteRowsReply{},
      WriteRowsReply{{{"a", sample_row()}}, false},
      WriteRowsReply{{}, true},
  };
}

inline std::vector<Body> sample_reclaiming() {
  return {
      ListTrees{VolumeId{1}, "file-id-16-bytes", "after", 14'400'000},
      ListTreesReply{{{{}, 2, sha256("root")}, {{}, 0, Digest256{}}}, "after"},
      ListTreesReply{},
      ListTrees{VolumeId{1}, "file-id-16-bytes", {}, 300'000, sample_block_set(), true},
      ListTreesReply{{}, {}, {sha256("kept")}, 2, true},
      ListNeeds{"after", 300'000, true, md5("rows"), true},
      ListNeedsReply{.is_short = true},
      ListNeedsReply{
          {{VolumeId{1}, {"file", 2, sha256("root")}, NodeId{7}, true}}, md5("live"), "last", {{NodeId{8}, {5}, {6}}}},
      Reclaim{sample_block_set()}};
}

inline void add_lease_and_carrier_samples(std::vector<Body>& bodies) {
  bodies.push_back(AskLease{{NodeId{1}, NodeId{2}}, true, true});
  bodies.push_back(AskLease{.recalls = true});
  bodies.push_back(LeaseGrant{7});
  bodies.push_back(Receipt{0});
  bodies.push_back(Receipt{525});
  bodies.push_back(LeaseGrant{1ull << 60, Digest128{1, 2, 3}, true});
  bodies.push_back(CompareItemsReply{.superseded = {1, 4}});
  bodies.push_back(CheckOpenings{{{"folder", {ClientId{5}, 6, 7}}}});
  bodies.push_back(CheckOpeningsReply{{0, 3}, Digest128{1, 2, 3}, true});
  bodies.push_back(HandOver{.is_copy = true});
  bodies.push_back(Pong{.grants_leases = true});
  bodies.emplace_back(Ping{.run = 7, .echo = 8});
  bodies.emplace_back(Pong{.mark = 8, .clones = {{NodeId{2}, 1}, {NodeId{3}, 4}}});
  bodies.emplace_back(HandOver{.sync = true, .carry = true});
  bodies.emplace_back(WriteRowsReply{.withheld = {0, 7}});
  bodies.emplace_back(WriteBlock{.key = sample_block_key(), .bytes = share("film"), .carry = true});
  bodies.emplace_back(
      WriteBlock{.key = sample_block_key(), .patch = share("delta"), .is_delta = true, .checksum = Checksum{7}});
  bodies.emplace_back(ReadBlock{.key = sample_block_key(), .takes_delta = true});
  bodies.emplace_back(ReadBlockReply{.bytes = share("delta"), .delta_of = sample_block_key()});
  bodies.emplace_back(SyncBlocks{sample_block_set(), true});
  bodies.emplace_back(SyncBlocks{.blocks = sample_block_set(), .checks = true});
  bodies.emplace_back(CompareItemsReply{.reaped = Hlc{9}, .is_lean = true});
}

inline std::vector<Message> sample_messages() {
  Member member{NodeId{3}, "host3", "tcp://127.0.0.1:7946", Bytes(32, '\x9c'), 5, "zone-b", 17};
  auto announced = member;
  announced.client_key = Bytes(32, '\x11');
  std::vector<Body> bodies{
      Ping{},
      Ping{announced},
      Ping{std::nullopt, true},
      Pong{},
      Pong{true, {}, 1ull << 40, true},
      Pong{false, {}, 0, false, 1'766'000'000'000},
      Pong{false, {}, 0, false, 0, 3, true, 7},
      Pong{false, {NodeId{7}, NodeId{0x1234567890abcdef}}},
      Gossip{{member, announced}, true},
      Gossip{},
      Gossip{{member}, false, sample_layouts()},
      Gossip{{member}, true, {}, {{NodeId{7}, Hlc{1ull << 50}}, {NodeId{8}, Hlc{}}}},
      Gossip{{}, false, {}, {}, sample_volumes(), {}, true, 77, sample_dates()},
      ReadRow{{VolumeId{1}, "dir", "name"}},
      ReadRow{{VolumeId{1}, "dir", "name"}, Digest128{1, 2, 3}, true},
      ReadRowReply{sample_row(), sample_stat()},
      ReadRowReply{{}, sample_stat(), true},
      ReadRowReply{{}, {}, false, Hlc{9}},
      ReadRowReply{sample_row(), {}, false, {}, true},
      ReadPage{VolumeId{1}, "dir", "from", {4096, 12}},
      ReadPage{VolumeId{1}, "dir", "from", {4096, 12}, Digest128{1, 2, 3}},
      ReadPageReply{{}, sample_stat(), true},
      ReadPageReply{{{{"a", sample_row()}, {"b", Row{}}}, false}, sample_stat()},
      WriteBlock{sample_block_key(), share(Bytes(kMaxBlockBytes, 'b')), true, {NodeId{4}}},
      WriteBlockReply{},
      WriteBlock{sample_block_key(), nullptr, false, {}, 0, share("patch")},
      WriteBlock{sample_block_key(), share("old"), false, {}, 1ull << 40},
      ReadBlock{sample_block_key()},
      ReadBlock{sample_block_key(), true},
      ReadBlockReply{share("found")},
      ReadBlockReply{share("found"), 7},
      ReadBlockReply{share({})},
      ReadBlockReply{nullptr},
      Refusal{{Errc::kBusy, "later"}},
      ComparePartitions{{{ItemKind::kRow, 0, 3, md5("a")}, {ItemKind::kBlock, kPartitions - 1, 1ull << 40, md5("b")}}},
      ComparePartitions{},
      ComparePartitionsReply{{0, 7}, {2, 7}},
      CompareItems{ItemKind::kRow, 5, "", std::vector<std::uint64_t>(kLeaves)},
      CompareItems{ItemKind::kBlock, 5, "after", std::vector<std::uint64_t>(kLeaves, 1ull << 63)},
      CompareItemsReply{{1, kLeaves - 1}, {{"k", md5("d")}, {Bytes("k\0", 2), {}}}, false, "last"},
      CompareItemsReply{},
      SyncBlocks{sample_block_set()},
      SyncBlocksReply{true},
      HandOver{{{VolumeId{1}, "dir", {{"b", sample_row()}, {"a", Row{}}}}, {VolumeId{2}, "p", {{"", Row{}}}}}, true},
      HandOver{{}, false, true, {NodeId{7}}},
      SyncStore{},
      SyncStore{"a run", {{5, Hlc{9}}, {1023, Hlc{8}}}},
      SyncStoreReply{"a run"},
      Reap{},
      Reap{5, "a run", Hlc{9}, {{"k", md5("d")}, {Bytes("k\0", 2), {}}}}};
  bodies.push_back(LockCall{VolumeId{1}, "file", 7, 8});
  add_lease_and_carrier_samples(bodies);
  bodies.insert(bodies.end(), {LockRecall{7, NodeId{3}}, LockVote{}});
  bodies.push_back(LockVote{LockRange{}, true, {{NodeId{1}}, {NodeId{1}, NodeId{2}}}});
  for (auto& body : sample_reclaiming()) bodies.push_back(std::move(body));
  for (auto& write : sample_writes()) bodies.push_back(std::move(write));
  for (auto& request : sample_requests()) bodies.push_back(Forward{std::move(request)});
  for (auto& answer : sample_answers()) bodies.push_back(ForwardReply{std::move(answer)});
  std::vector<Message> out;
  for (auto& body : bodies) {
    out.push_back(
        {NodeId{11}, NodeId{12}, 1ull << 40 | out.size(), {3, 0xfeedu}, 750, Hlc{1ull << 50}, std::move(body)});
  }
  return out;
}

/// Every field, as text.
struct Dump {
  std::string operator()(const VolumeId& v) const { return std::to_string(static_cast<std::uint32_t>(v)); }
  std::string operator()(const NodeId& v) const { return std::to_string(static_cast<std::uint64_t>(v)); }
  std::string operator()(const Row& v) const { return to_hex(encode_row(v)); }
  std::string operator()(const PartitionStat& v) const {
    return fmt::format("{}/{}", v.last_hlc.value, v.last_time_ns);
  }
  std::string operator()(const Dot& v) const { return fmt::format("{}.{}", (*this)(v.node), v.counter); }
  std::string operator()(const ScanLimit& v) const { return fmt::format("{}/{}", v.bytes, v.rows); }
  std::string operator()(const PutOptions& v) const { return all(v.sync, v.exclusive); }
  std::string operator()(const SharedBytes& v) const { return v ? "=" + *v : "none"; }
  std::string operator()(const std::string& v) const { return to_hex(v); }
  std::string operator()(bool v) const { return v ? "yes" : "no"; }
  std::string operator()(const Error& v) const { return fmt::format("{}: {}", errc_name(v.code), v.text); }
  std::string operator()(const Version& v) const { return to_hex(encode_version(v)); }
  template <class T>
  std::string operator()(const std::pair<Bytes, T>& v) const {
    return all(v.first, v.second);
  }
  template <class T>
  std::string operator()(const std::vector<T>& list) const {
    std::string out = "[";
    for (const auto& v : list) out += (*this)(v) + ",";
    return out + "]";
  }
  template <class... T>
  std::string operator()(const std::variant<T...>& v) const {
    return std::to_string(v.index()) + ":" + std::visit(*this, v);
  }
  template <class... T>
  std::string all(const T&... parts) const {
    std::string out = "(";
    ((out += (*this)(parts) + ","), ...);
    return out + ")";
  }

  std::string operator()(const BlockKey& v) const {
    return all(v.volume, v.file_id, std::to_string(v.span), Bytes(bytes_view(v.hash)));
  }
  std::string operator()(const Digest256& v) const { return to_hex(bytes_view(v)); }
  std::string operator()(const BlockSet& v) const { return all(v.volume, v.file_id, std::to_string(v.span), v.hashes); }
  std::string operator()(const RowPut& v) const { return all(v.sort_key, v.base, v.add, v.blocks); }
  std::string operator()(Checksum v) const { return std::to_string(static_cast<std::uint64_t>(v)); }
  std::string operator()(const NewBlock& v) const { return all(v.key, v.bytes, v.patch, v.checksum); }
  std::string operator()(const ValuePatch& v) const {
    return all(v.row, v.version, v.base_row, v.base, v.patch, v.checksum);
  }
  std::string operator()(const PutRowResult& v) const {
    return all(encode_context(v.context), v.live, v.added, v.clocks, v.gone);
  }
  std::string operator()(const Member& v) const {
    return all(v.node, v.name, v.address, v.public_key, std::to_string(v.weight), v.zone, std::to_string(v.incarnation),
               v.client_key);
  }
  std::string operator()(const RowKey& v) const { return all(v.volume, v.partition_key, v.sort_key); }

  std::string operator()(const GetRequest& v) const {
    return all(v.volume, v.partition_key, v.sort_key, v.passes_queue);
  }
  std::string operator()(const ScanRequest& v) const {
    return all(v.volume, v.partition_key, v.from, v.limit, v.passes_queue);
  }
  std::string operator()(const FlushRequest& v) const { return all(v.is_urgent); }
  std::string operator()(const PutRequest& v) const { return all(v.volume, v.partition_key, v.rows, v.options); }
  std::string operator()(const PutBlockRequest& v) const { return all(v.key, v.bytes, v.options, v.patch, v.checksum); }
  std::string operator()(const GetBlockRequest& v) const { return all(v.key, v.range.offset, v.range.length); }
  std::string operator()(const UsageRequest&) const { return "usage"; }
  std::string operator()(const AdminRequest& v) const { return all(v.command, v.arguments); }
  std::string operator()(const GetResult& v) const { return all(v.row, v.stat, v.degraded); }
  std::string operator()(const ScanResult& v) const { return all(v.rows, v.complete, v.stat, v.degraded); }
  std::string operator()(const PutResult& v) const {
    return all(v.rows, v.degraded, v.unseen, v.perhaps_put, v.wants_blocks_first, v.was_repeated);
  }
  std::string operator()(const BlockStored& v) const { return all(v.degraded, v.is_elsewhere); }
  std::string operator()(const BlockFound& v) const { return all(v.bytes, v.is_range); }
  std::string operator()(const StoreUsage& v) const {
    return fmt::format("{} {} {} {}", v.total_bytes, v.free_bytes, v.rows_estimate, v.block_bytes);
  }
  std::string operator()(const AdminAnswer& v) const { return all(v.body); }

  std::string operator()(const AdmitRequest& v) const { return all(v.member, v.roams); }
  std::string operator()(const Admitted& v) const { return all(v.members) + std::to_string(v.layout_number); }

  std::string operator()(const ChangeMemberRequest& v) const {
    return fmt::format("{} {} {} {} {}", v.host, static_cast<int>(v.change), v.force, v.weight, v.zone);
  }
  std::string operator()(const SyncStore& v) const {
    std::string out = "sync all " + v.run;
    for (const auto& [partition, floor] : v.floors) out += fmt::format(" {} {}", partition, floor.value);
    return out;
  }
  std::string operator()(const SyncStoreReply& v) const { return v.run; }
  std::string operator()(const SyncBlocksRequest& v) const { return all(v.blocks); }
  std::string operator()(const BlocksSynced& v) const { return all(v.all); }
  std::string operator()(const HoldTreesRequest& v) const {
    return all(v.volume, v.trees, static_cast<std::uint64_t>(v.why), static_cast<std::uint64_t>(v.client));
  }
  std::string operator()(const TreesHeld& v) const { return all(v.for_ms); }
  std::string operator()(const ChangesRequest& v) const {
    return all(static_cast<std::uint64_t>(v.client), v.after, v.wants_lease, v.wants_queue);
  }
  std::string operator()(const LockRange& v) const { return all(v.first, v.last, v.is_exclusive); }
  std::string operator()(const LockWish& v) const { return all(v.range, v.ticket); }
  std::string operator()(const LockCall& v) const {
    return all(v.volume, v.file_id, v.holder, v.sequence, static_cast<std::uint64_t>(v.verb), v.wish, v.held, v.awaited,
               v.rows, v.laptop);
  }
  std::string operator()(const LockResult& v) const {
    return all(static_cast<std::uint64_t>(v.verdict), v.obstacle, v.recalled);
  }
  std::string operator()(const LockRecall& v) const { return all(v.holder, v.laptop); }
  std::string operator()(const EventId& v) const {
    return all(static_cast<std::uint64_t>(v.client), v.boot, v.sequence);
  }
  std::string operator()(const OpeningId& v) const { return all(v.partition_key, v.event); }
  std::string operator()(const CheckOpenings& v) const { return all(v.openings); }
  std::string operator()(const CheckOpeningsReply& v) const {
    return all(v.checked, Bytes(bytes_view(v.sum)), v.has_checked_all);
  }
  std::string operator()(const GuardRow& v) const { return all(v.key, v.row, v.tag, v.is_news); }
  std::string operator()(const GuardNote& v) const { return all(v.rows, v.assumed_run, v.taken, v.run, v.early); }
  std::string operator()(const AskLease& v) const { return all(v.circle, v.with_sum, v.wants_writes, v.recalls); }
  std::string operator()(const Receipt& v) const { return all(v.waited_ms); }
  std::string operator()(const LeaseGrant& v) const {
    return all(v.term, v.sum ? Bytes(bytes_view(*v.sum)) : Bytes(), v.has_writes);
  }
  std::string operator()(const LockVote& v) const {
    return all(v.obstacle.has_value(), v.obstacle.value_or(LockRange{}), v.remembers, v.groups);
  }
  std::string operator()(const Changes& v) const {
    return all(v.number, v.everything, v.rows, v.lease_ms.value_or(~0U));
  }

  std::string operator()(const VolumesRequest& v) const {
    return fmt::format("{} {} {}", static_cast<int>(v.change), v.name, static_cast<int>(v.type));
  }
  std::string operator()(const VolumesAre& v) const { return encode_volumes(v.volumes); }

  std::string operator()(const Ping& v) const { return (v.from ? all(*v.from) : "ping") + all(v.rests, v.run, v.echo); }
  std::string operator()(const Pong& v) const {
    std::string clones;
    for (const auto& [node, turn] : v.clones) clones += all(node, turn);
    return all(v.full, v.grants_leases, v.reaches, v.owes, v.lacks, static_cast<std::uint64_t>(v.wall_ms), v.owes_you,
               v.is_short_of_room, v.needs_stamp, v.mark, clones);
  }
  std::string operator()(const Gossip& v) const {
    return all(v.members, v.reply, v.horizons, v.covers_all_floors, v.dates_sum, v.dates.sum()) +
           encode_layouts(v.layouts) + encode_volumes(v.volumes);
  }
  std::string operator()(const std::pair<NodeId, Hlc>& v) const { return all(v.first, v.second); }
  std::string operator()(const ReadRow& v) const { return all(v.key, v.to_restore); }
  std::string operator()(const ReadRowReply& v) const { return all(v.row, v.stat, v.same, v.floor, v.lacks); }
  std::string operator()(const ReadPage& v) const { return all(v.volume, v.partition_key, v.from, v.limit); }
  std::string operator()(const ReadPageReply& v) const {
    return all(v.page.rows, v.page.complete, v.stat, v.same, v.floor, v.lacks);
  }
  std::string operator()(const WriteRows& v) const {
    return all(v.volume, v.partition_key, v.rows, v.sync, v.hint_for, v.exclusive, v.blocks, v.values);
  }
  std::string operator()(const RowsOfKey& v) const { return all(v.volume, v.partition_key, v.rows); }
  std::string operator()(const HandOver& v) const {
    return all(v.writes, v.sync, v.relay, v.hint_for, v.is_copy, v.carry);
  }
  std::string operator()(const WriteRowsReply& v) const { return all(v.unseen, v.claimed, v.withheld); }
  std::string operator()(const Reap& v) const { return all(std::uint32_t{v.partition}, v.run, v.floor, v.items); }
  std::string operator()(const ListTrees& v) const {
    return all(v.volume, v.file_id, v.after, v.for_ms, v.blocks, v.is_urgent);
  }
  std::string operator()(const BlockTree& v) const { return all(v.file_id, std::uint32_t{v.level}, v.root); }
  std::string operator()(const ListTreesReply& v) const {
    return all(v.trees, v.after, v.kept, v.past_trees, v.is_open);
  }
  std::string operator()(const ListNeeds& v) const {
    return all(v.after, v.for_ms, v.with_live, v.rows ? Bytes(bytes_view(*v.rows)) : Bytes(), v.is_urgent);
  }
  std::string operator()(const Need& v) const { return all(v.volume, v.tree, v.member, v.has_ended); }
  std::string operator()(const ContactClocks& v) const { return all(v.node, v.listed, v.left); }
  std::string operator()(const ListNeedsReply& v) const {
    return all(v.needs, Bytes(bytes_view(v.live)), v.last, v.contacts, v.is_short);
  }
  std::string operator()(const Reclaim& v) const { return all(v.blocks); }
  std::string operator()(const Hlc& v) const { return std::to_string(v.value); }
  std::string operator()(const WriteBlock& v) const {
    return all(v.key, v.bytes, v.sync, v.hint_for, v.age_ms, v.patch, v.carry, v.is_delta, v.checksum);
  }
  std::string operator()(const WriteBlockReply&) const { return "written"; }
  std::string operator()(const ReadBlock& v) const { return all(v.key, v.with_age, v.takes_delta); }
  std::string operator()(const ReadBlockReply& v) const {
    return all(v.bytes, v.age_ms, v.delta_of.value_or(BlockKey{}));
  }
  std::string operator()(const SyncBlocks& v) const { return all(v.blocks, v.carry, v.checks); }
  std::string operator()(const SyncBlocksReply& v) const { return all(v.all); }
  std::string operator()(const Forward& v) const { return all(v.request); }
  std::string operator()(const ForwardReply& v) const { return all(v.answer); }
  std::string operator()(const Refusal& v) const { return all(v.error); }
  std::string operator()(const Digest128& v) const { return to_hex(bytes_view(v)); }
  std::string operator()(const std::uint32_t& v) const { return std::to_string(v); }
  std::string operator()(const std::uint64_t& v) const { return std::to_string(v); }
  std::string operator()(const PartitionSum& v) const {
    return fmt::format("{}/{} {} {}", static_cast<int>(v.kind), v.partition, v.items, (*this)(v.digest));
  }
  std::string operator()(const Item& v) const { return all(v.key, v.digest); }
  std::string operator()(const ComparePartitions& v) const { return all(v.sums); }
  std::string operator()(const ComparePartitionsReply& v) const { return all(v.differing, v.incomplete); }
  std::string operator()(const CompareItems& v) const {
    return fmt::format("{}/{} ", static_cast<int>(v.kind), v.partition) + all(v.after, v.leaves);
  }
  std::string operator()(const CompareItemsReply& v) const {
    return all(v.differing, v.items, v.all, v.last, v.reaped, v.is_lean, v.superseded);
  }

  std::string operator()(const Message& v) const {
    return all(v.from, v.to, v.body, v.guards) +
           fmt::format("{} {} {} {} {} {}", v.id, v.layout.number, v.layout.hash, v.ttl_ms, v.hlc.value, v.lacks_rows);
  }
  std::string operator()(const ClientFrame& v) const {
    return fmt::format("{} {} {} ", v.id, v.ttl_ms, v.hlc.value) + (*this)(v.body);
  }
};

}  // namespace kinfs::cluster
