// Decodes the requests of clients and their answers. Private to codec.cc.
#pragma once

#include "cluster/wire/field_decoder.h"

namespace kinfs::cluster::decoding {

class ClientDecoder : public FieldDecoder {
 public:
  using FieldDecoder::FieldDecoder;

  Request request(wire::Request& in) {
    switch (in.kind_case()) {
      case wire::Request::kGet: {
        auto& get = *in.mutable_get();
        return GetRequest{VolumeId{get.volume()},      key(get.mutable_partition_key()),
                          key(get.mutable_sort_key()), get.r(),
                          get.wants_lease(),           get.passes_queue()};
      }
      case wire::Request::kScan: {
        auto& scan = *in.mutable_scan();
        return ScanRequest{VolumeId{scan.volume()}, key(scan.mutable_partition_key()), key(scan.mutable_from()),
                           limit(scan.limit()), scan.passes_queue()};
      }
      case wire::Request::kPut:
        return put(*in.mutable_put());
      case wire::Request::kPutBlock: {
        auto& put = *in.mutable_put_block();
        auto patch = put.patch().empty() ? nullptr : share(bounded(put.mutable_patch(), kMaxBlockBytes, "a patch"));
        return PutBlockRequest{
            block_key(*put.mutable_key()), needed_payload(), {put.sync()}, std::move(patch), Checksum{put.checksum()}};
      }
      case wire::Request::kGetBlock: {
        auto& get = *in.mutable_get_block();
        const auto range = get.has_length() ? BlockRange{get.offset(), get.length()} : BlockRange{};
        return GetBlockRequest{block_key(*get.mutable_key()), range};
      }
      case wire::Request::kUsage:
        return UsageRequest{};
      case wire::Request::kAdmin:
        return admin(*in.mutable_admin());
      case wire::Request::kAdmit:
        return AdmitRequest{member(*in.mutable_admit()), in.admit().roams(), in.admit().only_asks(),
                            in.admit().has_floor_limit() ? std::optional(Hlc{in.admit().floor_limit()}) : std::nullopt};
      case wire::Request::kSyncBlocks:
        return SyncBlocksRequest{block_set(*in.mutable_sync_blocks())};
      case wire::Request::kChangeMember:
        return change_member(*in.mutable_change_member());
      case wire::Request::kVolumes:
        return ask_volumes(*in.mutable_volumes());
      case wire::Request::kHoldTrees:
        return hold_trees(*in.mutable_hold_trees());
      case wire::Request::kChanges:
        return ChangesRequest{ClientId{in.changes().client()}, in.changes().after(), in.changes().wants_lease(),
                              in.changes().wants_queue()};
      case wire::Request::kFlush:
        return FlushRequest{in.flush().is_urgent()};
      case wire::Request::kLock:
        return lock_call(*in.mutable_lock());
      case wire::Request::KIND_NOT_SET:
        break;
    }
    unknown("request");
    return UsageRequest{};
  }

  Answer answer(wire::Answer& in) {
    switch (in.kind_case()) {
      case wire::Answer::kFailure:
        return failure(*in.mutable_failure());
      case wire::Answer::kGet: {
        auto& get = *in.mutable_get();
        return GetResult{row(get.row()), stat(get.stat()), get.degraded()};
      }
      case wire::Answer::kScan: {
        auto& scan = *in.mutable_scan();
        return ScanResult{rows(*scan.mutable_rows(), true), scan.complete(), stat(scan.stat()), scan.degraded()};
      }
      case wire::Answer::kPut:
        return put_result(*in.mutable_put());
      case wire::Answer::kBlockStored:
        return BlockStored{in.block_stored().degraded(), in.block_stored().is_elsewhere()};
      case wire::Answer::kBlockFound:
        return BlockFound{needed_payload(), in.block_found().is_range()};
      case wire::Answer::kUsage: {
        const auto& usage = in.usage();
        StoreUsage out{usage.total_bytes(), usage.free_bytes(), usage.rows_estimate(), usage.block_bytes()};
        if (usage.has_room_for_rows()) out.room_for_rows = usage.room_for_rows();
        if (usage.has_room_for_blocks()) out.room_for_blocks = usage.room_for_blocks();
        out.others_have_room = usage.others_have_room();
        return out;
      }
      case wire::Answer::kAdmin:
        return AdminAnswer{std::move(*in.mutable_admin()->mutable_json())};
      case wire::Answer::kAdmitted:
        return Admitted{in.admitted().layout_number(), members(*in.mutable_admitted()->mutable_members())};
      case wire::Answer::kBlocksSynced:
        return BlocksSynced{in.blocks_synced().all()};
      case wire::Answer::kVolumes:
        return VolumesAre{taken(decode_volumes(in.volumes()))};
      case wire::Answer::kTreesHeld:
        return TreesHeld{in.trees_held().for_ms()};
      case wire::Answer::kChanges:
        return changes(*in.mutable_changes());
      case wire::Answer::kLock:
        return lock_result(in.lock());
      case wire::Answer::KIND_NOT_SET:
        break;
    }
    unknown("answer");
    return BlockStored{};
  }

 private:
  ChangeMemberRequest change_member(wire::ChangeMember& in) {
    const auto change = in.change();
    require(change != 0 && change <= static_cast<std::uint32_t>(ChangeMemberRequest::Change::kRemove),
            "a change of a member of the kind {}", change);
    require(in.weight() <= kMaxWeight, "a member's weight of {}; at most {} is allowed", in.weight(), kMaxWeight);
    return {bounded(in.mutable_host(), kMaxNameBytes, "a host's name"), ChangeMemberRequest::Change(change), in.force(),
            in.weight(), bounded(in.mutable_zone(), kMaxNameBytes, "a zone's name")};
  }

  VolumesRequest ask_volumes(wire::AskVolumes& in) {
    const auto change = in.change();
    require(change <= static_cast<std::uint32_t>(VolumesRequest::Change::kRemove),
            "a change of a volume of the kind {}", change);
    require(in.type() <= static_cast<std::uint32_t>(crdt::Type::kRegister), "a volume of the type {}", in.type());
    return {VolumesRequest::Change(change), bounded(in.mutable_name(), kMaxNameBytes, "a volume's name"),
            crdt::Type(in.type())};
  }

  PutRequest put(wire::Put& in) {
    PutRequest out{VolumeId{in.volume()}, key(in.mutable_partition_key()), {}, {in.sync(), in.exclusive(), in.w()}};
    length(in.rows_size(), kMaxRows, "rows");
    require(in.rows_size() > 0, "a put without rows");
    for (auto& r : *in.mutable_rows()) {
      if (error()) break;
      RowPut put;
      put.sort_key = key(r.mutable_sort_key());
      if (!r.base().empty()) put.base = row(r.base());
      length(r.add_size(), kMaxAdded, "new versions");
      for (const auto& bytes : r.add()) {
        if (error()) break;
        put.add.push_back(taken(decode_version(bytes)));
        require(put.add.back().dot.counter < kMaxSequenceNumber, "a dot with a number far too large");
        require(put.add.back().event.sequence != 0, "a new version without an event");
        require(put.add.back().event.sequence < kMaxSequenceNumber, "an event with a number far too large");
      }
      require(r.previous_size() == 0 || r.previous_size() == r.add_size(), "previous events for other versions");
      put.previous.assign(r.previous().begin(), r.previous().end());
      put.blocks = new_blocks(*r.mutable_blocks());
      out.rows.push_back(std::move(put));
    }
    return out;
  }

  /// `may_be_none`: an event that is covered, and superseded since, has no dot any more.
  std::vector<Dot> dots(const google::protobuf::RepeatedPtrField<wire::Dot>& in, bool may_be_none) {
    length(in.size(), kMaxDots, "dots");
    std::vector<Dot> out;
    if (error()) return out;
    out.reserve(static_cast<std::size_t>(in.size()));
    for (const auto& dot : in) {
      require(dot.counter() != 0 || (may_be_none && dot.node() == 0), "a dot without a counter");
      out.push_back({NodeId{dot.node()}, dot.counter()});
    }
    return out;
  }

  PutResult put_result(wire::PutAnswer& in) {
    PutResult out;
    out.degraded = in.degraded();
    out.unseen = rows(*in.mutable_unseen(), false);
    out.perhaps_put = in.perhaps_put();
    out.was_repeated = in.was_repeated();
    out.wants_blocks_first = in.wants_blocks_first();
    length(in.rows_size(), kMaxRows, "rows");
    for (const auto& r : in.rows()) {
      if (error()) break;
      require(r.clock_size() == r.added_size(), "versions without clocks");
      auto& row = out.rows.emplace_back();
      row.context = taken(decode_context(r.context()));
      row.live = dots(r.live(), false);
      row.added = dots(r.added(), true);
      for (const auto clock : r.clock()) row.clocks.push_back({clock});
      row.gone = {r.gone()};
    }
    return out;
  }

  Changes changes(wire::Changes& in) {
    Changes out{in.number(), in.everything()};
    if (in.has_lease_ms()) out.lease_ms = in.lease_ms();
    require(in.partition_key_size() == in.sort_key_size(), "columns of different lengths");
    length(in.sort_key_size(), static_cast<int>(kMaxChangedRows), "changes");
    for (int i = 0; i < in.sort_key_size() && !error(); ++i)
      out.rows.emplace_back(key(in.mutable_partition_key(i)), key(in.mutable_sort_key(i)));
    return out;
  }

  LockResult lock_result(const wire::LockResult& in) {
    require(in.verdict() <= static_cast<std::uint32_t>(LockResult::Verdict::kUndecided), "a verdict of the kind {}",
            in.verdict());
    length(in.recalled_size(), static_cast<int>(kMaxLockRanges), "recalls");
    return {static_cast<LockResult::Verdict>(in.verdict()),
            lock_range(in.obstacle()),
            {in.recalled().begin(), in.recalled().end()}};
  }

  AdminRequest admin(wire::Admin& in) {
    AdminRequest out{bounded(in.mutable_command(), kMaxNameBytes, "a command"), {}};
    length(in.arguments_size(), kMaxArguments, "arguments");
    for (auto& a : *in.mutable_arguments()) {
      if (error()) break;
      out.arguments.push_back(bounded(&a, kMaxKeyBytes, "an argument"));
    }
    return out;
  }

  HoldTreesRequest hold_trees(wire::HoldTrees& in) {
    require(in.why() <= static_cast<std::uint32_t>(Hold::kClosed), "an unknown reason to hold trees");
    HoldTreesRequest out{VolumeId{in.volume()}, {}, static_cast<Hold>(in.why()), ClientId{in.client()}};
    require(in.file_id_size() == in.root_size() && in.level_size() == in.root_size(), "columns of different lengths");
    length(in.root_size(), static_cast<int>(kMaxTreesHeld), "trees of blocks");
    for (int i = 0; i < in.root_size() && !error(); ++i)
      out.trees.push_back(tree(bounded(in.mutable_file_id(i), kMaxFileIdBytes, "a file id"), in.level(i), in.root(i)));
    return out;
  }
};

}  // namespace kinfs::cluster::decoding
