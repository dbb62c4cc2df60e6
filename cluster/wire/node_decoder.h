// Decodes the messages between nodes, which may carry a request or an answer. Private to codec.cc.
#pragma once

#include "cluster/wire/client_decoder.h"

namespace kinfs::cluster::decoding {

class NodeDecoder : public ClientDecoder {
 public:
  using ClientDecoder::ClientDecoder;

  Body body(wire::NodeHeader& in) {
    switch (in.body_case()) {
      case wire::NodeHeader::kPing:
        return ping(*in.mutable_ping());
      case wire::NodeHeader::kPong:
        return pong(in.pong());
      case wire::NodeHeader::kGossip:
        return gossip(*in.mutable_gossip());
      case wire::NodeHeader::kReadRow:
        return read_row(*in.mutable_read_row());
      case wire::NodeHeader::kReadRowReply:
        return read_row_reply(in.read_row_reply());
      case wire::NodeHeader::kReadPage:
        return read_page(*in.mutable_read_page());
      case wire::NodeHeader::kReadPageReply:
        return read_page_reply(*in.mutable_read_page_reply());
      case wire::NodeHeader::kWriteRows:
        return write_rows(*in.mutable_write_rows());
      case wire::NodeHeader::kWriteRowsReply:
        return write_rows_reply(*in.mutable_write_rows_reply());
      case wire::NodeHeader::kHandOver:
        return hand_over(*in.mutable_hand_over());
      case wire::NodeHeader::kWriteBlock:
        return write_block(*in.mutable_write_block());
      case wire::NodeHeader::kWriteBlockReply:
        return WriteBlockReply{};
      case wire::NodeHeader::kReadBlock:
        return ReadBlock{block_key(*in.mutable_read_block()->mutable_key()), in.read_block().with_age(),
                         in.read_block().takes_delta()};
      case wire::NodeHeader::kReadBlockReply:
        return read_block_reply(*in.mutable_read_block_reply());
      case wire::NodeHeader::kForward:
        return Forward{request(*in.mutable_forward())};
      case wire::NodeHeader::kForwardReply:
        return ForwardReply{answer(*in.mutable_forward_reply())};
      case wire::NodeHeader::kRefusal:
        return Refusal{failure(*in.mutable_refusal())};
      case wire::NodeHeader::kComparePartitions:
        return compare_partitions(in.compare_partitions());
      case wire::NodeHeader::kComparePartitionsReply:
        return ComparePartitionsReply{indexes(in.compare_partitions_reply().differing(), kMaxSums),
                                      indexes(in.compare_partitions_reply().incomplete(), kMaxSums)};
      case wire::NodeHeader::kCompareItems:
        return compare_items(*in.mutable_compare_items());
      case wire::NodeHeader::kCompareItemsReply:
        return compare_items_reply(*in.mutable_compare_items_reply());
      case wire::NodeHeader::kSyncBlocks:
        return SyncBlocks{block_set(*in.mutable_sync_blocks()), in.sync_blocks().carry(), in.sync_blocks().checks()};
      case wire::NodeHeader::kSyncBlocksReply:
        return SyncBlocksReply{in.sync_blocks_reply().all()};
      case wire::NodeHeader::kLock:
        return lock_call(*in.mutable_lock());
      case wire::NodeHeader::kLockVote:
        return lock_vote(in.lock_vote());
      case wire::NodeHeader::kLockRecall:
        return LockRecall{in.lock_recall().holder(), NodeId{in.lock_recall().laptop()}};
      default:
        return upkeep_body(in);
    }
  }

  GuardNote guards(wire::GuardNote& in) {
    length(in.rows_size(), kMaxRows, "guards");
    length(in.taken_size(), kMaxRows, "tags");
    GuardNote out{{}, in.assumed_run(), {in.taken().begin(), in.taken().end()}, in.run()};
    length(in.early_size(), kMaxRows, "openings");
    for (int i = 0; i < in.early_size() && !error(); ++i) out.early.push_back(event_of(in.early(i)));
    for (auto& one : *in.mutable_rows()) {
      if (error()) break;
      RowKey at{kVolumeHome, key(one.mutable_partition_key()), key(one.mutable_sort_key())};
      require(out.rows.empty() || out.rows.back().key < at, "guards that are not ascending");
      out.rows.push_back({std::move(at), row(one.row()), one.tag(), one.is_news()});
    }
    return out;
  }

 private:
  /// The messages of leases, and those by which removed rows and unused blocks are erased.
  Body upkeep_body(wire::NodeHeader& in) {
    switch (in.body_case()) {
      case wire::NodeHeader::kAskLease:
        return AskLease{nodes(in.ask_lease().circle()), in.ask_lease().with_sum(), in.ask_lease().wants_writes(),
                        in.ask_lease().recalls()};
      case wire::NodeHeader::kLeaseGrant:
        return LeaseGrant{in.lease_grant().term(), known(in.lease_grant().sum()), in.lease_grant().has_writes()};
      case wire::NodeHeader::kReceiptWaitedMs:
        return Receipt{in.receipt_waited_ms()};
      case wire::NodeHeader::kCheckOpenings:
        return check_openings(*in.mutable_check_openings());
      case wire::NodeHeader::kCheckOpeningsReply:
        return check_openings_reply(in.check_openings_reply());
      case wire::NodeHeader::kSyncStore:
        return sync_store(*in.mutable_sync_store());
      case wire::NodeHeader::kSyncStoreReply:
        return SyncStoreReply{bounded(in.mutable_sync_store_reply()->mutable_run(), kMaxNameBytes, "a start's name")};
      case wire::NodeHeader::kReap:
        return reap(*in.mutable_reap());
      case wire::NodeHeader::kListTrees:
        return list_trees(*in.mutable_list_trees());
      case wire::NodeHeader::kListTreesReply:
        return list_trees_reply(*in.mutable_list_trees_reply());
      case wire::NodeHeader::kReclaim:
        return Reclaim{block_set(*in.mutable_reclaim())};
      case wire::NodeHeader::kListNeeds:
        return list_needs(*in.mutable_list_needs());
      case wire::NodeHeader::kListNeedsReply:
        return list_needs_reply(*in.mutable_list_needs_reply());
      default:
        break;
    }
    unknown("message");
    return Ping{};
  }

  static EventId event_of(const wire::Opening& in) { return {ClientId{in.client()}, in.boot(), in.sequence()}; }

  CheckOpenings check_openings(wire::CheckOpenings& in) {
    CheckOpenings out;
    length(in.openings_size(), kMostAskedOpenings, "openings");
    for (auto& one : *in.mutable_openings()) {
      if (error()) break;
      out.openings.push_back({key(one.mutable_partition_key()), event_of(one)});
    }
    return out;
  }

  CheckOpeningsReply check_openings_reply(const wire::CheckOpeningsReply& in) {
    const auto sum = known(in.sum());
    require(sum.has_value(), "an answer without a sum");
    return {indexes(in.checked(), kMostAskedOpenings), sum.value_or(Digest128{}), in.has_checked_all()};
  }

  ReadRow read_row(wire::ReadRow& in) {
    return {{VolumeId{in.volume()}, key(in.mutable_partition_key()), key(in.mutable_sort_key())},
            known(in.known()),
            in.to_restore()};
  }

  ReadBlockReply read_block_reply(wire::ReadBlockReply& in) {
    if (!in.has_delta_of()) return {take_payload(), in.age_ms()};
    return {needed_payload(), in.age_ms(), block_key(*in.mutable_delta_of())};
  }

  ReadPage read_page(wire::ReadPage& in) {
    return {VolumeId{in.volume()}, key(in.mutable_partition_key()), key(in.mutable_from()), limit(in.limit()),
            known(in.known())};
  }

  ReadRowReply read_row_reply(const wire::ReadRowReply& in) {
    return {row(in.row()), stat(in.stat()), in.same(), Hlc{in.floor()}, in.lacks()};
  }

  ReadPageReply read_page_reply(wire::ReadPageReply& in) {
    require(in.same() || in.complete() || in.rows_size() > 0, "a page that was cut before it began");
    return {{rows(*in.mutable_rows(), true), in.complete()}, stat(in.stat()), in.same(), Hlc{in.floor()}, in.lacks()};
  }

  Ping ping(wire::Ping& in) {
    Ping out{std::nullopt, in.rests(), in.run(), in.echo()};
    if (in.has_from()) out.from = member(*in.mutable_from());
    return out;
  }

  Pong pong(const wire::Pong& in) {
    require(in.reaches_size() <= static_cast<int>(kMaxReached), "{} hosts that are reached; at most {} are allowed",
            in.reaches_size(), kMaxReached);
    Pong out{in.full(), {}, in.owes(), in.lacks(), in.wall_ms()};
    for (const auto node : in.reaches()) out.reaches.push_back(NodeId{node});
    out.grants_leases = in.grants_leases();
    out.owes_you = in.owes_you();
    out.is_short_of_room = in.is_short_of_room();
    out.needs_stamp = in.needs_stamp();
    out.mark = in.mark();
    length(in.clones_size() / 2, kMaxMembers, "clones");
    require(in.clones_size() % 2 == 0, "{} numbers for clones, which come in pairs", in.clones_size());
    for (int i = 0; i < in.clones_size() && !error(); i += 2) out.clones[node(in.clones(i))] = in.clones(i + 1);
    return out;
  }

  Layouts layouts(const std::string& in) { return in.empty() ? Layouts{} : taken(decode_layouts(in)); }

  template <class List>
  std::vector<NodeId> nodes(const List& in) {
    length(in.size(), kMaxMembers, "nodes");
    std::vector<NodeId> out;
    if (error()) return out;
    out.reserve(static_cast<std::size_t>(in.size()));
    for (const auto id : in) out.push_back(node(id));
    return out;
  }

  ItemKind item_kind(std::uint32_t in) {
    const bool is_block = in == static_cast<std::uint32_t>(ItemKind::kBlock);
    require(is_block || in == static_cast<std::uint32_t>(ItemKind::kRow), "items of an unknown kind, {}", in);
    return is_block ? ItemKind::kBlock : ItemKind::kRow;
  }

  std::uint16_t partition(std::uint32_t in, ItemKind kind = ItemKind::kRow) {
    const auto count = kind == ItemKind::kRow ? kShards : kPartitions;
    require(in < count, "partition {}; there are {}", in, count);
    return static_cast<std::uint16_t>(in);
  }

  std::optional<Digest128> known(const std::string& in) {
    if (in.empty()) return std::nullopt;
    return digest(in);
  }

  Digest128 digest(const std::string& in) {
    Digest128 out{};
    require(in.size() == out.size(), "a digest of {} bytes", in.size());
    std::copy_n(in.begin(), std::min(in.size(), out.size()), out.begin());
    return out;
  }

  Bytes item_key(std::string* in) { return bounded(in, kMaxItemKeyBytes, "the key of an item"); }

  template <class List>
  std::vector<std::uint32_t> indexes(const List& in, int most) {
    length(in.size(), most, "indexes");
    std::vector<std::uint32_t> out;
    if (error()) return out;
    for (const auto index : in) {
      require(out.empty() || out.back() < index, "indexes that are not ascending");
      out.push_back(index);
    }
    return out;
  }

  WriteBlock write_block(wire::WriteBlock& in) {
    WriteBlock out{block_key(*in.mutable_key()), needed_payload(), in.sync(), nodes(in.hint_for()), in.age_ms()};
    out.carry = in.carry();
    out.is_delta = in.is_delta();
    out.checksum = Checksum{in.checksum()};
    if (in.is_patch() || out.is_delta) out.patch.swap(out.bytes);
    return out;
  }

  WriteRows write_rows(wire::WriteRows& in) {
    WriteRows out{VolumeId{in.volume()}, key(in.mutable_partition_key()), rows(*in.mutable_rows(), false), in.sync()};
    out.hint_for = nodes(in.hint_for());
    out.exclusive = in.exclusive();
    out.blocks = new_blocks(*in.mutable_blocks());
    length(in.values_size(), static_cast<int>(kMaxValuePatches), "patches");
    for (auto& one : *in.mutable_values()) {
      const bool has_rows = std::max(one.row(), one.base_row()) < out.rows.size();
      require(has_rows && one.version() < out.rows[one.row()].second.versions.size(), "a patch for no version");
      if (error()) break;
      const Dot base{node(one.base().node()), one.base().counter()};
      auto patch = share(bounded(one.mutable_patch(), kMaxBlockBytes, "a patch"));
      out.values.push_back(
          {one.row(), one.version(), one.base_row(), base, std::move(patch), Checksum{one.checksum()}});
    }
    return out;
  }

  WriteRowsReply write_rows_reply(wire::WriteRowsReply& in) {
    return {rows(*in.mutable_unseen(), false), in.claimed(), indexes(in.withheld(), kMaxRows)};
  }

  HandOver hand_over(wire::HandOver& in) {
    HandOver out{{}, in.sync(), in.relay(), nodes(in.hint_for()), in.is_copy(), in.carry()};
    length(in.writes_size(), kMaxRows, "keys");
    for (auto& write : *in.mutable_writes()) {
      if (error()) break;
      out.writes.push_back(
          {VolumeId{write.volume()}, key(write.mutable_partition_key()), rows(*write.mutable_rows(), false)});
    }
    return out;
  }

  ComparePartitions compare_partitions(const wire::ComparePartitions& in) {
    ComparePartitions out;
    length(in.sums_size(), kMaxSums, "sums");
    for (const auto& s : in.sums()) {
      if (error()) break;
      const auto kind = item_kind(s.kind());
      out.sums.push_back({kind, partition(s.partition(), kind), s.items(), digest(s.digest())});
    }
    return out;
  }

  CompareItems compare_items(wire::CompareItems& in) {
    const auto kind = item_kind(in.kind());
    CompareItems out{kind, partition(in.partition(), kind), item_key(in.mutable_after()), {}};
    require(in.leaf_size() == static_cast<int>(kLeaves), "{} leaves", in.leaf_size());
    if (!error()) out.leaves.assign(in.leaf().begin(), in.leaf().end());
    return out;
  }

  template <class List>
  std::vector<Item> items(List& in) {
    std::vector<Item> out;
    length(in.size(), kMaxItems, "items");
    for (auto& item : in) {
      if (error()) break;
      require(out.empty() || out.back().key < item.key(), "items that are not ascending");
      out.push_back({item_key(item.mutable_key()), digest(item.digest())});
    }
    return out;
  }

  SyncStore sync_store(wire::SyncStore& in) {
    SyncStore out{bounded(in.mutable_run(), kMaxNameBytes, "a start's name"), {}};
    require(in.partition_size() == in.floor_size(), "columns of different lengths");
    length(in.floor_size(), kShards, "floors");
    for (int i = 0; i < in.floor_size() && !error(); ++i)
      out.floors.emplace_back(partition(in.partition(i)), in.floor(i));
    return out;
  }

  Reap reap(wire::Reap& in) {
    return {partition(in.partition()), bounded(in.mutable_run(), kMaxNameBytes, "a start's name"), Hlc{in.floor()},
            items(*in.mutable_items())};
  }

  ListTrees list_trees(wire::ListTrees& in) {
    return {VolumeId{in.volume()},
            bounded(in.mutable_file_id(), kMaxFileIdBytes, "a file id"),
            bounded(in.mutable_after(), kMaxItemKeyBytes, "a place in a list"),
            in.for_ms(),
            in.has_blocks() ? block_set(*in.mutable_blocks()) : BlockSet{},
            in.is_urgent()};
  }

  ListTreesReply list_trees_reply(wire::ListTreesReply& in) {
    ListTreesReply out;
    require(in.level_size() == in.root_size(), "columns of different lengths");
    length(in.level_size(), kMaxTrees, "trees of blocks");
    for (int i = 0; i < in.level_size() && !error(); ++i) out.trees.push_back(tree({}, in.level(i), in.root(i)));
    out.after = bounded(in.mutable_after(), kMaxItemKeyBytes, "a place in a list");
    length(in.kept_size(), static_cast<int>(kMaxBlocksOfSet), "blocks");
    for (int i = 0; i < in.kept_size() && !error(); ++i) out.kept.push_back(block_hash(in.kept(i)));
    out.past_trees = in.past_trees();
    out.is_open = in.is_open();
    return out;
  }

  ListNeeds list_needs(wire::ListNeeds& in) {
    return {bounded(in.mutable_after(), kMaxItemKeyBytes, "a place in a list"), in.for_ms(), in.with_live(),
            known(in.rows()), in.is_urgent()};
  }

  ListNeedsReply list_needs_reply(wire::ListNeedsReply& in) {
    ListNeedsReply out{{}, known(in.live()).value_or(Digest128{})};
    out.last = bounded(in.mutable_last(), kMaxItemKeyBytes, "a place in a list");
    out.is_short = in.is_short();
    length(in.need_size(), static_cast<int>(kMostNeeds), "trees of blocks");
    length(in.contact_size(), kMaxMembers, "contacts");
    if (error()) return out;
    for (auto& need : *in.mutable_need()) {
      auto id = bounded(need.mutable_file_id(), kMaxFileIdBytes, "a file id");
      out.needs.push_back({VolumeId{need.volume()}, tree(std::move(id), need.level(), need.root()), node(need.member()),
                           need.has_ended()});
    }
    for (const auto& c : in.contact()) out.contacts.push_back({node(c.node()), {c.listed()}, {c.left()}});
    return out;
  }

  LockVote lock_vote(const wire::LockVote& in) {
    LockVote out{std::nullopt, in.remembers()};
    if (in.has_obstacle()) out.obstacle = lock_range(in.obstacle());
    length(in.groups_size(), kMaxMembers, "groups of owners");
    for (int i = 0; i < in.groups_size() && !error(); ++i) out.groups.push_back(nodes(in.groups(i).owners()));
    return out;
  }

  Gossip gossip(wire::Gossip& in) {
    return {members(*in.mutable_members()),      in.reply(),      layouts(in.layouts()),  horizons(in),
            taken(decode_volumes(in.volumes())), Hlc{in.limit()}, in.covers_all_floors(), in.dates_sum(),
            taken(decode_dot_dates(in.dates()))};
  }

  std::vector<std::pair<NodeId, Hlc>> horizons(const wire::Gossip& in) {
    std::vector<std::pair<NodeId, Hlc>> out;
    require(in.horizon_size() == in.horizon_of_size(), "columns of different lengths");
    length(in.horizon_size(), kMaxMembers, "horizons");
    for (int i = 0; i < in.horizon_size() && !error(); ++i) out.emplace_back(node(in.horizon_of(i)), in.horizon(i));
    return out;
  }

  CompareItemsReply compare_items_reply(wire::CompareItemsReply& in) {
    CompareItemsReply out{indexes(in.differing(), kLeaves), items(*in.mutable_items()), in.all(),
                          item_key(in.mutable_last()),      Hlc{in.reaped()},           in.is_lean()};
    out.superseded = indexes(in.superseded(), kMaxItems);
    require(out.differing.empty() || out.differing.back() < kLeaves, "a leaf that there is not");
    require(out.all == out.last.empty(), "an answer that does not say how far it goes");
    return out;
  }
};

}  // namespace kinfs::cluster::decoding
