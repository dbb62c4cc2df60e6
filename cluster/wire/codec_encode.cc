// Values to headers. What is encoded here is trusted to be within its limits: it comes from this process.
#include <google/protobuf/arena.h>

#include "cluster/wire/hop.h"
#include "cluster/wire/wire.pb.h"
#include "storage/base/compression.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

void put_opening(wire::Opening* out, const OpeningId& in) {
  out->set_partition_key(in.partition_key);
  out->set_client(static_cast<std::uint64_t>(in.event.client));
  out->set_boot(in.event.boot);
  out->set_sequence(in.event.sequence);
}

std::uint64_t raw(NodeId id) { return static_cast<std::uint64_t>(id); }
std::uint64_t raw(Checksum sum) { return static_cast<std::uint64_t>(sum); }
std::uint32_t raw(ItemKind kind) { return static_cast<std::uint32_t>(kind); }
std::uint32_t raw(VolumeId id) { return static_cast<std::uint32_t>(id); }

void put(wire::LockRange* out, const LockRange& in) {
  out->set_first(in.first);
  out->set_last(in.last);
  out->set_is_exclusive(in.is_exclusive);
}

void put(wire::LockWish* out, const LockWish& in) {
  put(out->mutable_range(), in.range);
  out->set_ticket(in.ticket);
}

void put(wire::LockCall* out, const LockCall& in) {
  out->set_volume(raw(in.volume));
  out->set_file_id(in.file_id);
  out->set_holder(in.holder);
  out->set_sequence(in.sequence);
  out->set_verb(static_cast<std::uint32_t>(in.verb));
  put(out->mutable_wish(), in.wish);
  for (const auto& range : in.held) put(out->add_held(), range);
  for (const auto& wish : in.awaited) put(out->add_awaited(), wish);
  for (const auto& key : in.rows) {
    auto* row = out->add_rows();
    row->set_partition_key(key.partition_key);
    row->set_sort_key(key.sort_key);
  }
  out->set_laptop(raw(in.laptop));
}

void put(wire::Failure* out, const Error& in) {
  out->set_code(static_cast<std::uint32_t>(in.code) + 1);
  out->set_text(in.text.substr(0, kMaxErrorTextBytes));
}

void put(wire::BlockKey* out, const BlockKey& in) {
  out->set_volume(raw(in.volume));
  out->set_file_id(in.file_id);
  out->set_span(in.span);
  out->set_hash(in.hash.data(), in.hash.size());
}

void put(wire::BlockSet* out, const BlockSet& in) {
  out->set_volume(raw(in.volume));
  out->set_file_id(in.file_id);
  out->set_span(in.span);
  for (const auto& hash : in.hashes) out->add_hashes(hash.data(), hash.size());
}

void put(wire::Stat* out, const PartitionStat& in) {
  out->set_last_hlc(in.last_hlc.value);
  out->set_last_time_ns(in.last_time_ns);
}

void put(wire::Limit* out, const ScanLimit& in) {
  out->set_bytes(in.bytes);
  out->set_rows(in.rows);
}

void put(wire::Dot* out, const Dot& in) {
  out->set_node(raw(in.node));
  out->set_counter(in.counter);
}

void put(wire::NewBlock* out, const NewBlock& in) {
  put(out->mutable_key(), in.key);
  out->set_payload(*in.payload());
  out->set_is_patch(in.patch != nullptr);
  out->set_checksum(raw(in.checksum));
}

void put(wire::ValuePatch* out, const ValuePatch& in) {
  out->set_row(in.row);
  out->set_version(in.version);
  out->set_base_row(in.base_row);
  put(out->mutable_base(), in.base);
  out->set_patch(*in.patch);
  out->set_checksum(raw(in.checksum));
}

void put(wire::Item* out, const Item& in) {
  out->set_key(in.key);
  out->set_digest(Bytes(bytes_view(in.digest)));
}

void put(wire::Member* out, const Member& in) {
  out->set_node(raw(in.node));
  out->set_name(in.name);
  out->set_address(in.address);
  out->set_public_key(in.public_key);
  out->set_weight(in.weight);
  out->set_zone(in.zone);
  out->set_incarnation(in.incarnation);
  out->set_client_key(in.client_key);
}

template <class Rows>
void put_rows(Rows* out, const std::vector<std::pair<Bytes, Row>>& in) {
  out->Reserve(static_cast<int>(in.size()));
  for (const auto& [sort_key, row] : in) {
    auto* to = out->Add();
    to->set_sort_key(sort_key);
    to->set_row(encode_row(row));
  }
}

template <class Wire, class Value>
void put_partition(Wire* out, const Value& in) {
  out->set_volume(raw(in.volume));
  out->set_partition_key(in.partition_key);
}

/// Fills a header's body and gathers the payload.
struct BodyWriter {
  SharedBytes payload;

  // --- requests ---
  void operator()(wire::Request* out, const GetRequest& in) {
    put_partition(out->mutable_get(), in);
    out->mutable_get()->set_sort_key(in.sort_key);
    out->mutable_get()->set_r(in.r);
    out->mutable_get()->set_wants_lease(in.wants_lease);
    out->mutable_get()->set_passes_queue(in.passes_queue);
  }
  void operator()(wire::Request* out, const ScanRequest& in) {
    auto* scan = out->mutable_scan();
    put_partition(scan, in);
    scan->set_from(in.from);
    scan->set_passes_queue(in.passes_queue);
    put(scan->mutable_limit(), in.limit);
  }
  void operator()(wire::Request* out, const PutRequest& in) {
    auto* to = out->mutable_put();
    put_partition(to, in);
    to->set_sync(in.options.sync);
    to->set_exclusive(in.options.exclusive);
    to->set_w(in.options.w);
    for (const auto& row : in.rows) {
      auto* r = to->add_rows();
      r->set_sort_key(row.sort_key);
      if (!row.base.empty()) r->set_base(encode_row(row.base));
      for (const auto& version : row.add) r->add_add(encode_version(version));
      for (const auto sequence : row.previous) r->add_previous(sequence);
      for (const auto& block : row.blocks) put(r->add_blocks(), block);
    }
  }
  void operator()(wire::Request* out, const PutBlockRequest& in) {
    put(out->mutable_put_block()->mutable_key(), in.key);
    out->mutable_put_block()->set_sync(in.options.sync);
    if (in.patch) out->mutable_put_block()->set_patch(*in.patch);
    out->mutable_put_block()->set_checksum(raw(in.checksum));
    payload = in.bytes;
  }
  void operator()(wire::Request* out, const GetBlockRequest& in) {
    put(out->mutable_get_block()->mutable_key(), in.key);
    if (in.range == BlockRange{}) return;
    out->mutable_get_block()->set_offset(in.range.offset);
    out->mutable_get_block()->set_length(in.range.length);
  }
  void operator()(wire::Request* out, const UsageRequest&) { out->mutable_usage(); }
  void operator()(wire::Request* out, const AdminRequest& in) {
    out->mutable_admin()->set_command(in.command);
    for (const auto& a : in.arguments) out->mutable_admin()->add_arguments(a);
  }

  void operator()(wire::Request* out, const AdmitRequest& in) {
    put(out->mutable_admit(), in.member);
    out->mutable_admit()->set_roams(in.roams);
    out->mutable_admit()->set_only_asks(in.only_asks);
    if (in.floor_limit) out->mutable_admit()->set_floor_limit(in.floor_limit->value);
  }
  void operator()(wire::Request* out, const SyncBlocksRequest& in) { put(out->mutable_sync_blocks(), in.blocks); }
  void operator()(wire::Request* out, const HoldTreesRequest& in) {
    auto* hold = out->mutable_hold_trees();
    hold->set_volume(static_cast<std::uint32_t>(in.volume));
    hold->set_why(static_cast<std::uint32_t>(in.why));
    hold->set_client(static_cast<std::uint64_t>(in.client));
    for (const auto& tree : in.trees) {
      hold->add_file_id(tree.file_id);
      hold->add_level(tree.level);
      hold->add_root(Bytes(bytes_view(tree.root)));
    }
  }
  void operator()(wire::Request* out, const ChangeMemberRequest& in) {
    auto* to = out->mutable_change_member();
    to->set_host(in.host);
    to->set_change(static_cast<std::uint32_t>(in.change));
    to->set_force(in.force);
    to->set_weight(in.weight);
    to->set_zone(in.zone);
  }

  void operator()(wire::Request* out, const VolumesRequest& in) {
    auto* to = out->mutable_volumes();
    to->set_change(static_cast<std::uint32_t>(in.change));
    to->set_name(in.name);
    to->set_type(static_cast<std::uint32_t>(in.type));
  }
  void operator()(wire::Request* out, const ChangesRequest& in) {
    out->mutable_changes()->set_client(static_cast<std::uint64_t>(in.client));
    out->mutable_changes()->set_after(in.after);
    out->mutable_changes()->set_wants_lease(in.wants_lease);
    out->mutable_changes()->set_wants_queue(in.wants_queue);
  }
  void operator()(wire::Request* out, const FlushRequest& in) { out->mutable_flush()->set_is_urgent(in.is_urgent); }

  // --- answers ---
  void operator()(wire::Answer* out, const Error& in) { put(out->mutable_failure(), in); }
  void operator()(wire::Answer* out, const GetResult& in) {
    auto* get = out->mutable_get();
    get->set_row(encode_row(in.row));
    put(get->mutable_stat(), in.stat);
    get->set_degraded(in.degraded);
  }
  void operator()(wire::Answer* out, const ScanResult& in) {
    auto* scan = out->mutable_scan();
    put_rows(scan->mutable_rows(), in.rows);
    scan->set_complete(in.complete);
    put(scan->mutable_stat(), in.stat);
    scan->set_degraded(in.degraded);
  }
  void operator()(wire::Answer* out, const PutResult& in) {
    auto* to = out->mutable_put();
    to->set_degraded(in.degraded);
    put_rows(to->mutable_unseen(), in.unseen);
    to->set_perhaps_put(in.perhaps_put);
    to->set_was_repeated(in.was_repeated);
    to->set_wants_blocks_first(in.wants_blocks_first);
    for (const auto& row : in.rows) {
      auto* r = to->add_rows();
      r->set_context(encode_context(row.context));
      for (const auto& dot : row.live) put(r->add_live(), dot);
      for (const auto& dot : row.added) put(r->add_added(), dot);
      for (const auto clock : row.clocks) r->add_clock(clock.value);
      r->set_gone(row.gone.value);
    }
  }
  void operator()(wire::Answer* out, const BlockStored& in) {
    out->mutable_block_stored()->set_degraded(in.degraded);
    out->mutable_block_stored()->set_is_elsewhere(in.is_elsewhere);
  }
  void operator()(wire::Answer* out, const BlockFound& in) {
    out->mutable_block_found()->set_is_range(in.is_range);
    payload = in.bytes;
  }
  void operator()(wire::Answer* out, const StoreUsage& in) {
    auto* usage = out->mutable_usage();
    usage->set_total_bytes(in.total_bytes);
    usage->set_free_bytes(in.free_bytes);
    usage->set_rows_estimate(in.rows_estimate);
    usage->set_block_bytes(in.block_bytes);
    if (in.room_for_rows != UINT64_MAX) usage->set_room_for_rows(in.room_for_rows);
    if (in.room_for_blocks != UINT64_MAX) usage->set_room_for_blocks(in.room_for_blocks);
    usage->set_others_have_room(in.others_have_room);
  }
  void operator()(wire::Answer* out, const Admitted& in) {
    out->mutable_admitted()->set_layout_number(in.layout_number);
    for (const auto& member : in.members) put(out->mutable_admitted()->add_members(), member);
  }
  void operator()(wire::Answer* out, const AdminAnswer& in) { out->mutable_admin()->set_json(in.body); }

  void operator()(wire::Answer* out, const BlocksSynced& in) { out->mutable_blocks_synced()->set_all(in.all); }
  void operator()(wire::Answer* out, const TreesHeld& in) { out->mutable_trees_held()->set_for_ms(in.for_ms); }

  void operator()(wire::Answer* out, const VolumesAre& in) { out->set_volumes(encode_volumes(in.volumes)); }
  void operator()(wire::Answer* out, const Changes& in) {
    auto* to = out->mutable_changes();
    to->set_number(in.number);
    to->set_everything(in.everything);
    if (in.lease_ms) to->set_lease_ms(*in.lease_ms);
    for (const auto& [partition_key, sort_key] : in.rows) {
      to->add_partition_key(partition_key);
      to->add_sort_key(sort_key);
    }
  }

  // --- between nodes ---
  void operator()(wire::NodeHeader* out, const Ping& in) {
    auto* ping = out->mutable_ping();
    if (in.from) put(ping->mutable_from(), *in.from);
    ping->set_rests(in.rests);
    ping->set_run(in.run);
    ping->set_echo(in.echo);
  }
  void operator()(wire::NodeHeader* out, const Pong& in) {
    auto* p = out->mutable_pong();
    p->set_full(in.full);
    for (const auto node : in.reaches) p->add_reaches(static_cast<std::uint64_t>(node));
    p->set_owes(in.owes);
    p->set_grants_leases(in.grants_leases);
    p->set_lacks(in.lacks);
    p->set_wall_ms(in.wall_ms);
    p->set_owes_you(in.owes_you);
    p->set_is_short_of_room(in.is_short_of_room);
    p->set_needs_stamp(in.needs_stamp);
    p->set_mark(in.mark);
    for (const auto& [node, turn] : in.clones) {
      p->add_clones(raw(node));
      p->add_clones(turn);
    }
  }
  void operator()(wire::NodeHeader* out, const Gossip& in) {
    for (const auto& member : in.members) put(out->mutable_gossip()->add_members(), member);
    out->mutable_gossip()->set_reply(in.reply);
    if (in.layouts.base.id.number != 0) out->mutable_gossip()->set_layouts(encode_layouts(in.layouts));
    for (const auto& [node, horizon] : in.horizons) {
      out->mutable_gossip()->add_horizon_of(raw(node));
      out->mutable_gossip()->add_horizon(horizon.value);
    }
    out->mutable_gossip()->set_volumes(encode_volumes(in.volumes));
    out->mutable_gossip()->set_limit(in.limit.value);
    out->mutable_gossip()->set_covers_all_floors(in.covers_all_floors);
    out->mutable_gossip()->set_dates_sum(in.dates_sum);
    out->mutable_gossip()->set_dates(encode_dot_dates(in.dates));
  }
  void operator()(wire::NodeHeader* out, const ReadRow& in) {
    put_partition(out->mutable_read_row(), in.key);
    out->mutable_read_row()->set_sort_key(in.key.sort_key);
    if (in.known) out->mutable_read_row()->set_known(Bytes(bytes_view(*in.known)));
    out->mutable_read_row()->set_to_restore(in.to_restore);
  }
  void operator()(wire::NodeHeader* out, const ReadRowReply& in) {
    if (!in.same) out->mutable_read_row_reply()->set_row(encode_row(in.row));
    out->mutable_read_row_reply()->set_same(in.same);
    out->mutable_read_row_reply()->set_floor(in.floor.value);
    out->mutable_read_row_reply()->set_lacks(in.lacks);
    put(out->mutable_read_row_reply()->mutable_stat(), in.stat);
  }
  void operator()(wire::NodeHeader* out, const ReadPage& in) {
    auto* page = out->mutable_read_page();
    put_partition(page, in);
    page->set_from(in.from);
    put(page->mutable_limit(), in.limit);
    if (in.known) page->set_known(Bytes(bytes_view(*in.known)));
  }
  void operator()(wire::NodeHeader* out, const ReadPageReply& in) {
    auto* page = out->mutable_read_page_reply();
    page->set_same(in.same);
    page->set_floor(in.floor.value);
    page->set_lacks(in.lacks);
    put_rows(page->mutable_rows(), in.page.rows);
    page->set_complete(in.page.complete);
    put(page->mutable_stat(), in.stat);
  }
  void operator()(wire::NodeHeader* out, const WriteRows& in) {
    auto* write = out->mutable_write_rows();
    put_partition(write, in);
    put_rows(write->mutable_rows(), in.rows);
    write->set_sync(in.sync);
    for (const auto node : in.hint_for) write->add_hint_for(raw(node));
    write->set_exclusive(in.exclusive);
    for (const auto& block : in.blocks) put(write->add_blocks(), block);
    for (const auto& value : in.values) put(write->add_values(), value);
  }
  void operator()(wire::NodeHeader* out, const WriteRowsReply& in) {
    auto* reply = out->mutable_write_rows_reply();
    put_rows(reply->mutable_unseen(), in.unseen);
    reply->set_claimed(in.claimed);
    for (const auto index : in.withheld) reply->add_withheld(index);
  }
  void operator()(wire::NodeHeader* out, const HandOver& in) {
    auto* hand_over = out->mutable_hand_over();
    hand_over->set_sync(in.sync);
    hand_over->set_relay(in.relay);
    hand_over->set_is_copy(in.is_copy);
    hand_over->set_carry(in.carry);
    for (const auto node : in.hint_for) hand_over->add_hint_for(raw(node));
    for (const auto& rows : in.writes) {
      auto* write = hand_over->add_writes();
      put_partition(write, rows);
      put_rows(write->mutable_rows(), rows.rows);
    }
  }
  void operator()(wire::NodeHeader* out, const WriteBlock& in) {
    auto* write = out->mutable_write_block();
    put(write->mutable_key(), in.key);
    write->set_sync(in.sync);
    for (const auto node : in.hint_for) write->add_hint_for(raw(node));
    write->set_age_ms(in.age_ms);
    write->set_carry(in.carry);
    write->set_is_patch(in.patch != nullptr && !in.is_delta);
    write->set_is_delta(in.patch != nullptr && in.is_delta);
    write->set_checksum(raw(in.checksum));
    payload = in.payload();
  }
  void operator()(wire::NodeHeader* out, const WriteBlockReply&) { out->mutable_write_block_reply(); }
  void operator()(wire::NodeHeader* out, const ReadBlock& in) {
    put(out->mutable_read_block()->mutable_key(), in.key);
    out->mutable_read_block()->set_with_age(in.with_age);
    out->mutable_read_block()->set_takes_delta(in.takes_delta);
  }
  void operator()(wire::NodeHeader* out, const ReadBlockReply& in) {
    out->mutable_read_block_reply()->set_age_ms(in.age_ms);
    if (in.delta_of) put(out->mutable_read_block_reply()->mutable_delta_of(), *in.delta_of);
    payload = in.bytes;
  }
  void operator()(wire::NodeHeader* out, const Forward& in) {
    auto* request = out->mutable_forward();
    std::visit([&](const auto& r) { (*this)(request, r); }, in.request);
  }
  void operator()(wire::NodeHeader* out, const ForwardReply& in) {
    auto* answer = out->mutable_forward_reply();
    std::visit([&](const auto& a) { (*this)(answer, a); }, in.answer);
  }
  void operator()(wire::NodeHeader* out, const Refusal& in) { put(out->mutable_refusal(), in.error); }
  void operator()(wire::NodeHeader* out, const SyncStore& in) {
    auto* sync = out->mutable_sync_store();
    sync->set_run(in.run);
    for (const auto& [partition, floor] : in.floors) {
      sync->add_partition(partition);
      sync->add_floor(floor.value);
    }
  }
  void operator()(wire::NodeHeader* out, const SyncStoreReply& in) { out->mutable_sync_store_reply()->set_run(in.run); }
  void operator()(wire::NodeHeader* out, const ComparePartitions& in) {
    auto* compare = out->mutable_compare_partitions();
    for (const auto& sum : in.sums) {
      auto* to = compare->add_sums();
      to->set_kind(raw(sum.kind));
      to->set_partition(sum.partition);
      to->set_items(sum.items);
      to->set_digest(Bytes(bytes_view(sum.digest)));
    }
  }
  void operator()(wire::NodeHeader* out, const ComparePartitionsReply& in) {
    auto* reply = out->mutable_compare_partitions_reply();
    for (const auto index : in.differing) reply->add_differing(index);
    for (const auto index : in.incomplete) reply->add_incomplete(index);
  }
  void operator()(wire::NodeHeader* out, const CompareItems& in) {
    auto* compare = out->mutable_compare_items();
    compare->set_kind(raw(in.kind));
    compare->set_partition(in.partition);
    compare->set_after(in.after);
    for (const auto leaf : in.leaves) compare->add_leaf(leaf);
  }
  void operator()(wire::NodeHeader* out, const CompareItemsReply& in) {
    auto* reply = out->mutable_compare_items_reply();
    for (const auto index : in.differing) reply->add_differing(index);
    for (const auto& item : in.items) put(reply->add_items(), item);
    reply->set_all(in.all);
    reply->set_last(in.last);
    reply->set_reaped(in.reaped.value);
    reply->set_is_lean(in.is_lean);
    for (const auto index : in.superseded) reply->add_superseded(index);
  }
  void operator()(wire::NodeHeader* out, const Reap& in) {
    auto* reap = out->mutable_reap();
    reap->set_partition(in.partition);
    reap->set_run(in.run);
    reap->set_floor(in.floor.value);
    for (const auto& item : in.items) put(reap->add_items(), item);
  }
  void operator()(wire::NodeHeader* out, const ListTrees& in) {
    auto* list = out->mutable_list_trees();
    list->set_volume(static_cast<std::uint32_t>(in.volume));
    list->set_file_id(in.file_id);
    list->set_after(in.after);
    list->set_for_ms(in.for_ms);
    list->set_is_urgent(in.is_urgent);
    if (!in.blocks.hashes.empty()) put(list->mutable_blocks(), in.blocks);
  }
  void operator()(wire::NodeHeader* out, const ListTreesReply& in) {
    auto* reply = out->mutable_list_trees_reply();
    for (const auto& tree : in.trees) {
      reply->add_level(tree.level);
      reply->add_root(Bytes(bytes_view(tree.root)));
    }
    reply->set_after(in.after);
    for (const auto& hash : in.kept) reply->add_kept(Bytes(bytes_view(hash)));
    reply->set_past_trees(in.past_trees);
    reply->set_is_open(in.is_open);
  }
  void operator()(wire::NodeHeader* out, const ListNeeds& in) {
    auto* list = out->mutable_list_needs();
    list->set_after(in.after);
    list->set_for_ms(in.for_ms);
    list->set_with_live(in.with_live);
    list->set_is_urgent(in.is_urgent);
    if (in.rows) list->set_rows(Bytes(bytes_view(*in.rows)));
  }
  void operator()(wire::NodeHeader* out, const ListNeedsReply& in) {
    auto* reply = out->mutable_list_needs_reply();
    for (const auto& need : in.needs) {
      auto* to = reply->add_need();
      to->set_volume(static_cast<std::uint32_t>(need.volume));
      to->set_file_id(need.tree.file_id);
      to->set_level(need.tree.level);
      to->set_root(Bytes(bytes_view(need.tree.root)));
      to->set_member(raw(need.member));
      to->set_has_ended(need.has_ended);
    }
    reply->set_is_short(in.is_short);
    reply->set_live(Bytes(bytes_view(in.live)));
    reply->set_last(in.last);
    for (const auto& contact : in.contacts) {
      auto* to = reply->add_contact();
      to->set_node(raw(contact.node));
      to->set_listed(contact.listed.value);
      to->set_left(contact.left.value);
    }
  }
  void operator()(wire::NodeHeader* out, const Reclaim& in) { put(out->mutable_reclaim(), in.blocks); }
  void operator()(wire::NodeHeader* out, const SyncBlocks& in) {
    put(out->mutable_sync_blocks(), in.blocks);
    out->mutable_sync_blocks()->set_carry(in.carry);
    out->mutable_sync_blocks()->set_checks(in.checks);
  }
  void operator()(wire::NodeHeader* out, const SyncBlocksReply& in) {
    out->mutable_sync_blocks_reply()->set_all(in.all);
  }

  void operator()(wire::Request* out, const LockCall& in) { put(out->mutable_lock(), in); }
  void operator()(wire::Answer* out, const LockResult& in) {
    out->mutable_lock()->set_verdict(static_cast<std::uint32_t>(in.verdict));
    put(out->mutable_lock()->mutable_obstacle(), in.obstacle);
    for (const auto holder : in.recalled) out->mutable_lock()->add_recalled(holder);
  }
  void operator()(wire::NodeHeader* out, const LockRecall& in) {
    out->mutable_lock_recall()->set_holder(in.holder);
    out->mutable_lock_recall()->set_laptop(raw(in.laptop));
  }
  void operator()(wire::NodeHeader* out, const LockCall& in) { put(out->mutable_lock(), in); }
  void operator()(wire::NodeHeader* out, const AskLease& in) {
    out->mutable_ask_lease()->set_with_sum(in.with_sum);
    out->mutable_ask_lease()->set_wants_writes(in.wants_writes);
    out->mutable_ask_lease()->set_recalls(in.recalls);
    for (const auto node : in.circle) out->mutable_ask_lease()->add_circle(raw(node));
  }
  void operator()(wire::NodeHeader* out, const LeaseGrant& in) {
    out->mutable_lease_grant()->set_term(in.term);
    out->mutable_lease_grant()->set_has_writes(in.has_writes);
    if (in.sum) out->mutable_lease_grant()->set_sum(Bytes(bytes_view(*in.sum)));
  }
  void operator()(wire::NodeHeader* out, const Receipt& in) { out->set_receipt_waited_ms(in.waited_ms); }
  void operator()(wire::NodeHeader* out, const CheckOpenings& in) {
    auto* check = out->mutable_check_openings();
    for (const auto& opening : in.openings) put_opening(check->add_openings(), opening);
  }
  void operator()(wire::NodeHeader* out, const CheckOpeningsReply& in) {
    auto* reply = out->mutable_check_openings_reply();
    for (const auto index : in.checked) reply->add_checked(index);
    reply->set_sum(Bytes(bytes_view(in.sum)));
    reply->set_has_checked_all(in.has_checked_all);
  }
  void operator()(wire::NodeHeader* out, const LockVote& in) {
    auto* vote = out->mutable_lock_vote();
    if (in.obstacle) put(vote->mutable_obstacle(), *in.obstacle);
    vote->set_remembers(in.remembers);
    for (const auto& group : in.groups) {
      auto* to = vote->add_groups();
      for (const auto owner : group) to->add_owners(raw(owner));
    }
  }
};

template <class Header, class F>
Encoded encode_with(F fill) {
  alignas(std::max_align_t) char block[kArenaBytes];
  google::protobuf::Arena arena(block, sizeof block);
  auto* header = google::protobuf::Arena::CreateMessage<Header>(&arena);
  header->set_protocol_version(kProtocolVersion);
  BodyWriter writer;
  fill(*header, writer);
  if (writer.payload) header->set_payload_bytes(static_cast<std::uint32_t>(writer.payload->size()));
  Encoded out;
  header->SerializeToString(&out.header);
  out.payload = std::move(writer.payload);
  return out;
}

void put_guards(wire::GuardNote* out, const GuardNote& in) {
  for (const auto& guard : in.rows) {
    auto* one = out->add_rows();
    one->set_partition_key(guard.key.partition_key);
    one->set_sort_key(guard.key.sort_key);
    one->set_row(encode_row(guard.row));
    one->set_tag(guard.tag);
    one->set_is_news(guard.is_news);
  }
  out->set_assumed_run(in.assumed_run);
  for (const auto tag : in.taken) out->add_taken(tag);
  out->set_run(in.run);
  for (const auto& event : in.early) put_opening(out->add_early(), {{}, event});
}

/// Returns nullopt unless it pays.
std::optional<Bytes> compress_for(const Message& message, ByteView bytes) {
  constexpr std::size_t kLeastBytes = 1024;
  return message.is_compressed && bytes.size() >= kLeastBytes ? compress(bytes) : std::nullopt;
}

}  // namespace

Encoded encode(const Message& message) {
  auto out = encode_with<wire::NodeHeader>([&](wire::NodeHeader& header, BodyWriter& writer) {
    if (!std::holds_alternative<Ping>(message.body)) header.set_protocol_version(kFormatNumber);
    header.set_from(raw(message.from));
    header.set_to(raw(message.to));
    header.set_id(message.id);
    header.set_layout_number(message.layout.number);
    header.set_layout_hash(message.layout.hash);
    header.set_hlc(message.hlc.value);
    header.set_ttl_ms(message.ttl_ms);
    header.set_format(message.format);
    header.set_lacks_rows(message.lacks_rows);
    header.set_format_of_daemon(message.format);
    header.set_format_of_mounts(message.format);
    if (!message.lane_word.empty()) header.set_lane_word(message.lane_word);
    header.set_ban_sum(message.ban_sum);
    if (!message.bans.empty()) header.set_bans(encode_bans(message.bans));
    if (!message.guards.empty()) put_guards(header.mutable_guards(), message.guards);
    std::visit([&](const auto& body) { writer(&header, body); }, message.body);
    if (auto packed = compress_for(message, writer.payload ? ByteView(*writer.payload) : ByteView())) {
      writer.payload = share(std::move(*packed));
      header.set_payload_is_compressed(true);
    }
  });
  if (auto packed = compress_for(message, out.header)) {
    out.header = encode_with<wire::NodeHeader>([&](wire::NodeHeader& header, BodyWriter&) {
                   header.set_protocol_version(kFormatNumber);
                   header.set_ttl_ms(message.ttl_ms);
                   header.set_compressed(std::move(*packed));
                 }).header;
  }
  return out;
}

Encoded encode(const ClientFrame& frame) {
  return encode_with<wire::ClientHeader>([&](wire::ClientHeader& header, BodyWriter& writer) {
    header.set_id(frame.id);
    header.set_hlc(frame.hlc.value);
    header.set_ttl_ms(frame.ttl_ms);
    header.set_format(frame.format);
    if (const auto* request = std::get_if<Request>(&frame.body)) {
      std::visit([&](const auto& r) { writer(header.mutable_request(), r); }, *request);
    } else {
      std::visit([&](const auto& a) { writer(header.mutable_answer(), a); }, std::get<Answer>(frame.body));
    }
  });
}

HopBytes encode_hop(const Hop& hop) {
  HopBytes out{};
  char* p = out.data();
  const auto field = [&p](int number, int wire_type, std::uint64_t value, int bytes) {
    *p++ = static_cast<char>(number << 3 | wire_type);
    for (int i = 0; i < bytes; ++i) *p++ = static_cast<char>(value >> (8 * i));
  };
  constexpr int kFixed32 = 5;
  constexpr int kFixed64 = 1;
  field(wire::NodeHeader::kTtlMsFieldNumber, kFixed32, hop.ttl_ms, 4);
  field(wire::NodeHeader::kSenderBootFieldNumber, kFixed64, hop.boot, 8);
  field(wire::NodeHeader::kSentUsFieldNumber, kFixed64, static_cast<std::uint64_t>(hop.sent_us), 8);
  return out;
}
// One suffix serves both headers.
static_assert(int{wire::NodeHeader::kTtlMsFieldNumber} == int{wire::ClientHeader::kTtlMsFieldNumber});
static_assert(int{wire::NodeHeader::kSenderBootFieldNumber} == int{wire::ClientHeader::kSenderBootFieldNumber});
static_assert(int{wire::NodeHeader::kSentUsFieldNumber} == int{wire::ClientHeader::kSentUsFieldNumber});

}  // namespace kinfs::cluster
