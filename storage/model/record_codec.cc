// See record_codec.h. Each decoder moves the strings out of the parsed message, so that a value is copied once.
#include "storage/model/record_codec.h"

#include <fmt/format.h>
#include <google/protobuf/arena.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <limits>

#include "storage/model/record.pb.h"

namespace kinfs {
namespace {

constexpr char kDigestBeginTag = 10 << 3 | 1, kDigestEndTag = 11 << 3 | 1;  // of a row: field, and that it has 8 bytes
constexpr std::size_t kDigestFieldBytes = 2 * (1 + 8);

template <class Message>
Result<void> parse(Message& out, ByteView bytes, std::string_view what) {
  if (bytes.size() > static_cast<std::size_t>(std::numeric_limits<int>::max()) ||
      !out.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return corrupt(fmt::format("a {} of {} bytes does not parse: it was cut or changed", what, bytes.size()));
  }
  return {};
}

template <class Message>
Result<void> known(const Message& m, std::string_view what) {
  if (m.GetReflection()->GetUnknownFields(m).empty()) return {};
  return fail(Errc::kFormat, fmt::format("a {} has fields that this version of kinfs does not know: upgrade", what));
}

/// A message whose parts lie in it: rows of the usual size need nothing of the heap but the bytes of long values.
template <class Message>
class Local {
 public:
  Local() : arena_(block_.data(), block_.size()), message_(google::protobuf::Arena::CreateMessage<Message>(&arena_)) {}
  Local(const Local&) = delete;
  Local& operator=(const Local&) = delete;
  Message& operator*() { return *message_; }

 private:
  alignas(std::max_align_t) std::array<char, 4096> block_;
  google::protobuf::Arena arena_;
  Message* message_;
};

// --- Version ---

void to_proto(const BlockTree& tree, record::BlockTree& out) {
  out.set_file_id(tree.file_id);
  out.set_level(tree.level);
  out.set_root(Bytes(bytes_view(tree.root)));
}

Result<BlockTree> from_proto(record::BlockTree& in) {
  if (auto ok = known(in, "tree of blocks"); !ok) return pass(std::move(ok));
  if (in.file_id().size() > kMaxFileIdBytes) return corrupt("a tree of blocks has a file id over 255 bytes");
  if (in.level() > BlockTree::kMostLevels) return corrupt(fmt::format("a tree of blocks has {} levels", in.level()));
  BlockTree tree{std::move(*in.mutable_file_id()), static_cast<std::uint8_t>(in.level()), {}};
  if (in.root().size() != tree.root.size()) return corrupt("the root of a tree of blocks does not have 32 bytes");
  std::copy(in.root().begin(), in.root().end(), tree.root.begin());
  return tree;
}

void to_proto(const Version& v, record::Version& out) {
  out.set_dot_node(static_cast<std::uint64_t>(v.dot.node));
  out.set_dot_counter(v.dot.counter);
  out.set_client(static_cast<std::uint64_t>(v.event.client));
  out.set_boot(v.event.boot);
  out.set_sequence(v.event.sequence);
  out.set_hlc(v.hlc.value);
  out.set_time_ns(v.time_ns);
  out.set_host(v.host);
  out.set_tombstone(v.tombstone);
  for (const Ancestor& a : v.lineage) {
    record::Ancestor& p = *out.add_lineage();
    p.set_client(static_cast<std::uint64_t>(a.event.client));
    p.set_boot(a.event.boot);
    p.set_sequence(a.event.sequence);
    p.set_hlc(a.hlc.value);
    p.set_root(a.root);
  }
  out.set_value(v.value);
  if (!v.facts.empty()) out.set_facts(v.facts);
  if (v.name_made) out.set_name_made(v.name_made->value);
  if (v.tree) to_proto(*v.tree, *out.mutable_tree());
}

Result<Version> from_proto(record::Version& in) {
  if (auto ok = known(in, "version"); !ok) return pass(std::move(ok));
  if (in.dot_counter() == 0 && in.dot_node() != 0) return corrupt("a version names a node but no counter");
  if (in.host().size() > kMaxHostBytes) return corrupt("a version's host name is over 255 bytes");
  if (in.value().size() > kMaxValueBytes) {
    return corrupt(fmt::format("a version's value has {} bytes, over {}", in.value().size(), kMaxValueBytes));
  }
  if (in.lineage_size() > static_cast<int>(kMaxLineage)) {
    return corrupt(fmt::format("a version has {} ancestors, over {}", in.lineage_size(), kMaxLineage));
  }
  if (in.facts().size() > kMaxFactsBytes) return corrupt("a version's facts are over 64 KiB");
  Version v;
  v.facts = in.facts();
  if (in.has_name_made()) v.name_made = Hlc{in.name_made()};
  v.dot = {NodeId{in.dot_node()}, in.dot_counter()};
  v.event = {ClientId{in.client()}, in.boot(), in.sequence()};
  v.hlc.value = in.hlc();
  v.time_ns = in.time_ns();
  v.host = std::move(*in.mutable_host());
  v.tombstone = in.tombstone();
  v.lineage.reserve(static_cast<std::size_t>(in.lineage_size()));
  for (record::Ancestor& a : *in.mutable_lineage()) {
    if (auto ok = known(a, "version's ancestor"); !ok) return pass(std::move(ok));
    if (a.root().size() > kMaxRootBytes) return corrupt("an ancestor's root is over 64 bytes");
    v.lineage.push_back({{ClientId{a.client()}, a.boot(), a.sequence()}, {a.hlc()}, std::move(*a.mutable_root())});
  }
  v.value = std::move(*in.mutable_value());
  if (!in.has_tree()) return v;
  auto tree = from_proto(*in.mutable_tree());
  if (!tree) return pass(std::move(tree));
  v.tree = std::move(*tree);
  return v;
}

// --- Context ---

void to_proto(const CausalContext& c, record::Row& out) {
  for (const auto& e : c.nodes()) {
    out.add_node(static_cast<std::uint64_t>(e.key));
    out.add_counter_after(e.after);
    out.add_counter_last(e.last);
  }
  for (const auto& e : c.clients()) {
    out.add_client(static_cast<std::uint64_t>(e.key.client));
    out.add_boot(e.key.boot);
    out.add_sequence_after(e.after);
    out.add_sequence_last(e.last);
  }
}

/// Intervals must come in the order of CausalContext: others would be merged into different intervals than were
/// sent.
template <class Key>
Result<void> add_interval(CausalContext& c, const Interval<Key>& i) {
  if (i.last <= i.after) return corrupt("a causal context has an empty interval");
  if (i.last >= kMaxSequenceNumber) return corrupt("a causal context has a number that nobody can have come to");
  if (!c.append(i)) return corrupt("a causal context's intervals are not ascending");
  return {};
}

Result<CausalContext> context_from_proto(const record::Row& in) {
  if (in.node_size() != in.counter_after_size() || in.node_size() != in.counter_last_size() ||
      in.client_size() != in.boot_size() || in.client_size() != in.sequence_after_size() ||
      in.client_size() != in.sequence_last_size()) {
    return corrupt("a causal context has columns of different lengths");
  }
  if (static_cast<std::size_t>(std::max(in.node_size(), in.client_size())) > kMaxIntervals) {
    return corrupt(fmt::format("a causal context has over {} intervals", kMaxIntervals));
  }
  CausalContext c;
  for (int i = 0; i < in.node_size(); ++i) {
    const Interval<NodeId> interval{NodeId{in.node(i)}, in.counter_after(i), in.counter_last(i)};
    if (auto ok = add_interval(c, interval); !ok) return pass(std::move(ok));
  }
  for (int i = 0; i < in.client_size(); ++i) {
    const Interval<ClientBoot> interval{
        {ClientId{in.client(i)}, in.boot(i)}, in.sequence_after(i), in.sequence_last(i)};
    if (auto ok = add_interval(c, interval); !ok) return pass(std::move(ok));
  }
  return c;
}

/// The next version belongs after the last one: by dot, and by digest where one dot has several.
Result<void> check_order(const Row& row, const Version& next) {
  if (next.dot.counter == 0) return corrupt("a row holds a version without a dot");
  if (!row.context.covers(next.dot)) return corrupt("a row's context does not cover the dot of its version");
  if (!row.context.covers(next.event)) return corrupt("a row's context does not cover the event of its version");
  if (row.versions.empty() || row.versions.back().dot < next.dot) return {};
  if (row.versions.back().dot == next.dot && row.versions.back().digest() < next.digest()) return {};
  return corrupt("a row's versions are not ascending");
}

template <class Key>
Result<void> check_intervals(const std::vector<Interval<Key>>& intervals) {
  if (intervals.size() > kMaxIntervals) {
    return fail(Errc::kTooLarge, fmt::format("a causal context would have over {} intervals", kMaxIntervals));
  }
  const bool all_below = std::all_of(intervals.begin(), intervals.end(),
                                     [](const Interval<Key>& i) { return i.last < kMaxSequenceNumber; });
  return all_below ? Result<void>{} : fail(Errc::kInvalid, "a number in a causal context is far too large");
}

/// Refuses a row that decode_row would refuse, before it is stored.
Result<void> check_row(const Row& row) {
  if (auto ok = check_intervals(row.context.nodes()); !ok) return ok;
  if (auto ok = check_intervals(row.context.clients()); !ok) return ok;
  for (std::size_t i = 0; i < row.versions.size(); ++i) {
    const Version& v = row.versions[i];
    if (v.value.size() > kMaxValueBytes) {
      return fail(Errc::kTooLarge, fmt::format("a value of {} bytes is over {}", v.value.size(), kMaxValueBytes));
    }
    if (v.host.size() > kMaxHostBytes) return fail(Errc::kNameTooLong, "a host name is over 255 bytes");
    if (v.facts.size() > kMaxFactsBytes) return fail(Errc::kInvalid, "a version's facts are over 64 KiB");
    if (v.lineage.size() > kMaxLineage) return fail(Errc::kInvalid, "a version has more than 16 ancestors");
    for (const Ancestor& a : v.lineage) {
      if (a.root.size() > kMaxRootBytes) return fail(Errc::kInvalid, "an ancestor's root is over 64 bytes");
    }
    if (v.tree && (v.tree->file_id.size() > kMaxFileIdBytes || v.tree->level > BlockTree::kMostLevels))
      return fail(Errc::kInvalid, "a tree of blocks has over 8 levels, or a file id over 255 bytes");
    if (v.dot.counter == 0 || !row.context.covers(v.dot) || !row.context.covers(v.event)) {
      return fail(Errc::kInvalid, "a row's context does not cover one of its versions");
    }
    if (i == 0 || row.versions[i - 1].dot < v.dot) continue;
    if (row.versions[i - 1].dot != v.dot || row.versions[i - 1].digest() >= v.digest()) {
      return fail(Errc::kInvalid, "a row's versions are not ascending");
    }
  }
  return {};
}

}  // namespace

Bytes encode_row(const Row& row) {
  Local<record::Row> local;
  auto& p = *local;
  to_proto(row.context, p);
  for (const Version& v : row.versions) to_proto(v, *p.add_version());
  p.set_gone(row.gone.value);
  return p.SerializeAsString();
}

/// Fields 10 and 11 of record::Row, which begin no other row.
Bytes encode_stored_row(const Row& row, const Digest128& digest) {
  const Bytes encoded = encode_row(row);
  Bytes out;
  out.reserve(kDigestFieldBytes + encoded.size());
  out.push_back(kDigestBeginTag);
  out.append(bytes_view(digest), 0, 8);
  out.push_back(kDigestEndTag);
  out.append(bytes_view(digest), 8, 8);
  return out.append(encoded);
}

std::optional<Digest128> stored_digest(ByteView stored_row) {
  if (stored_row.size() < kDigestFieldBytes || stored_row[0] != kDigestBeginTag || stored_row[9] != kDigestEndTag)
    return std::nullopt;
  Digest128 out;
  std::copy_n(stored_row.begin() + 1, 8, out.begin());
  std::copy_n(stored_row.begin() + 10, 8, out.begin() + 8);
  return out;
}

Result<Row> decode_row(ByteView bytes) {
  Local<record::Row> local;
  auto& p = *local;
  if (auto ok = parse(p, bytes, "row"); !ok) return pass(std::move(ok));
  if (auto ok = known(p, "row"); !ok) return pass(std::move(ok));
  auto context = context_from_proto(p);
  if (!context) return pass(std::move(context));
  Row row;
  row.context = std::move(*context);
  row.versions.reserve(static_cast<std::size_t>(p.version_size()));
  for (record::Version& pv : *p.mutable_version()) {
    auto v = from_proto(pv);
    if (!v) return pass(std::move(v));
    if (auto ok = check_order(row, *v); !ok) return pass(std::move(ok));
    row.versions.push_back(std::move(*v));
  }
  row.gone = {p.gone()};
  const auto& versions = row.versions;
  if (row.gone != Hlc{} && std::any_of(versions.begin(), versions.end(), [&](auto& v) { return v.hlc >= row.gone; }))
    return corrupt("a row tells of what is gone, and has what is later");
  return row;
}

Bytes encode_version(const Version& version) {
  Local<record::Version> local;
  auto& p = *local;
  to_proto(version, p);
  return p.SerializeAsString();
}

Result<Version> decode_version(ByteView bytes) {
  Local<record::Version> local;
  auto& p = *local;
  if (auto ok = parse(p, bytes, "version"); !ok) return pass(std::move(ok));
  return from_proto(p);
}

Bytes encode_context(const CausalContext& context) {
  Local<record::Row> local;
  auto& p = *local;
  to_proto(context, p);
  return p.SerializeAsString();
}

Result<CausalContext> decode_context(ByteView bytes) {
  Local<record::Row> local;
  auto& p = *local;
  if (auto ok = parse(p, bytes, "causal context"); !ok) return pass(std::move(ok));
  if (auto ok = known(p, "causal context"); !ok) return pass(std::move(ok));
  if (p.version_size() != 0) return corrupt("a causal context holds versions");
  return context_from_proto(p);
}

// --- Layouts ---

namespace {

void to_proto(const LayoutId& id, record::LayoutId& out) {
  out.set_number(id.number);
  out.set_hash(id.hash);
}

LayoutId from_proto(const record::LayoutId& p) { return {p.number(), p.hash()}; }

void to_proto(const LayoutRecord& record, record::LayoutRecord& out) {
  to_proto(record.id, *out.mutable_id());
  out.set_replicas(record.replicas);
  out.set_computed(record.computed);
  out.set_rule(static_cast<std::uint32_t>(record.rule));
  for (const auto& [node, role] : record.roles) {
    auto& to = *out.add_role();
    to.set_node(static_cast<std::uint64_t>(node));
    to.set_part(static_cast<std::uint32_t>(role.part));
    to.set_part_hlc(role.part_said.hlc.value);
    to.set_part_by(static_cast<std::uint64_t>(role.part_said.by));
    to.set_weight(role.weight);
    to.set_zone(role.zone);
    to.set_share_hlc(role.share_said.hlc.value);
    to.set_share_by(static_cast<std::uint64_t>(role.share_said.by));
    to.set_roams(role.roams);
    if (role.floor_limit) to.set_floor_limit(role.floor_limit->value);
  }
  for (const auto& parent : record.parents) to_proto(parent, *out.add_parent());
}

Result<LayoutRecord> from_proto(record::LayoutRecord& p) {
  if (auto ok = known(p, "layout"); !ok) return pass(std::move(ok));
  if (p.replicas() > kMaxCopies || p.role_size() > static_cast<int>(kMaxRoles) ||
      p.parent_size() > static_cast<int>(kMaxLayouts)) {
    return corrupt("a layout has more hosts, copies or parents than are allowed");
  }
  LayoutRecord out;
  out.id = from_proto(p.id());
  out.replicas = p.replicas();
  out.computed = p.computed();
  if (p.rule() > static_cast<std::uint32_t>(kLatestRule)) {
    return fail(Errc::kFormat, "a later version of kinfs changed the members of this cluster: upgrade this host");
  }
  out.rule = PlacementRule{p.rule()};
  for (auto& r : *p.mutable_role()) {
    if (auto ok = known(r, "layout"); !ok) return pass(std::move(ok));
    if (r.weight() > kMaxWeight || r.zone().size() > kMaxZoneBytes) return corrupt("a host has too great a share");
    if (r.part() > static_cast<std::uint32_t>(Role::Part::kExcused)) return corrupt("a host has no part in a layout");
    out.roles.emplace(NodeId{r.node()}, Role{Role::Part{static_cast<std::uint8_t>(r.part())},
                                             {Hlc{r.part_hlc()}, NodeId{r.part_by()}},
                                             r.weight(),
                                             std::move(*r.mutable_zone()),
                                             {Hlc{r.share_hlc()}, NodeId{r.share_by()}},
                                             r.roams()});
    if (r.has_floor_limit()) out.roles.at(NodeId{r.node()}).floor_limit = Hlc{r.floor_limit()};
  }
  for (const auto& parent : p.parent()) out.parents.push_back(from_proto(parent));
  if (!std::is_sorted(out.parents.begin(), out.parents.end())) return corrupt("a layout's parents are out of order");
  const bool follows = out.parents.empty() || out.id.number == out.parents.back().number + 1;
  if (!follows || out.id.number > kMaxLayoutNumber) return corrupt("a layout's number is not the next one");
  if (layout_id_of(out.id.number, out) != out.id) return corrupt("a layout is not what its hash says");
  return out;
}

void to_proto(const Layouts& layouts, record::Layouts& out) {
  to_proto(layouts.base, *out.mutable_base());
  for (const auto& record : layouts.records) to_proto(record, *out.add_record());
  for (const auto& [node, tracker] : layouts.trackers) {
    auto& to = *out.add_tracker();
    to.set_node(static_cast<std::uint64_t>(node));
    to.set_turn(tracker.turn);
    to_proto(tracker.acked, *to.mutable_acked());
    to_proto(tracker.synced, *to.mutable_synced());
    to_proto(tracker.read, *to.mutable_read());
  }
}

Result<Layouts> from_proto(record::Layouts& p) {
  if (auto ok = known(p, "list of layouts"); !ok) return pass(std::move(ok));
  if (p.record_size() > static_cast<int>(kMaxLayouts) || p.tracker_size() > static_cast<int>(kMaxRoles)) {
    return corrupt("there are more layouts than are allowed");
  }
  Layouts out;
  auto base = from_proto(*p.mutable_base());
  if (!base) return pass(std::move(base));
  out.base = std::move(*base);
  for (auto& r : *p.mutable_record()) {
    auto record = from_proto(r);
    if (!record) return pass(std::move(record));
    out.records.push_back(std::move(*record));
  }
  for (const auto& t : p.tracker()) {
    if (auto ok = known(t, "list of layouts"); !ok) return pass(std::move(ok));
    if (t.turn() > kMaxLayoutNumber) return corrupt("a host has said too much of its layouts");
    out.trackers[NodeId{t.node()}] = {t.turn(), from_proto(t.acked()), from_proto(t.synced()), from_proto(t.read())};
  }
  return out;
}

}  // namespace

Bytes encode_layouts(const Layouts& layouts) {
  record::Layouts p;
  to_proto(layouts, p);
  return p.SerializeAsString();
}

Result<Layouts> decode_layouts(ByteView bytes) {
  record::Layouts p;
  if (auto ok = parse(p, bytes, "list of layouts"); !ok) return pass(std::move(ok));
  return from_proto(p);
}

// --- The node's record ---

Bytes encode_meta(const NodeMeta& meta) {
  record::NodeMeta p;
  p.set_node(static_cast<std::uint64_t>(meta.node));
  p.set_cluster_id(meta.cluster_id);
  p.set_counter_reserved(meta.counter_reserved);
  p.set_hlc_reserved(meta.hlc_reserved.value);
  p.set_boot(meta.boot);
  p.set_counter_floor(meta.counter_floor);
  p.set_counter_erased(meta.counter_erased);
  for (const auto floor : meta.floors) p.add_floor(floor.value);
  p.set_horizon(meta.horizon.value);
  p.set_age_ms(meta.age_ms);
  if (meta.all_files_since_ms) p.set_all_files_since_ms(*meta.all_files_since_ms);
  p.set_incomplete(meta.incomplete);
  p.set_is_refilling(meta.is_refilling);
  for (const auto node : meta.not_compared) p.add_not_compared(static_cast<std::uint64_t>(node));
  p.set_run(meta.run);
  p.set_layout_number(meta.layout_number);
  for (const auto& m : meta.members) {
    auto& to = *p.add_member();
    to.set_node(static_cast<std::uint64_t>(m.node));
    to.set_name(m.name);
    to.set_address(m.address);
    to.set_public_key(m.public_key);
    to.set_weight(m.weight);
    to.set_zone(m.zone);
    to.set_incarnation(m.incarnation);
    to.set_client_key(m.client_key);
  }
  if (meta.layouts.base.id.number != 0) to_proto(meta.layouts, *p.mutable_layouts());
  p.set_volumes(encode_volumes(meta.volumes));
  p.set_bans(encode_bans(meta.bans));
  for (const auto& [node, turn] : meta.clones) {
    p.add_clone(static_cast<std::uint64_t>(node));
    p.add_clone(turn);
  }
  p.set_former_node(static_cast<std::uint64_t>(meta.former_node));
  return p.SerializeAsString();
}

Result<NodeMeta> decode_meta(ByteView bytes) {
  record::NodeMeta p;
  if (auto ok = parse(p, bytes, "node record"); !ok) return pass(std::move(ok));
  if (auto ok = known(p, "node record"); !ok) return pass(std::move(ok));
  if (p.cluster_id().size() != 16) return corrupt("the node record's cluster id does not have 16 bytes");
  NodeMeta meta;
  meta.node = NodeId{p.node()};
  meta.cluster_id = std::move(*p.mutable_cluster_id());
  meta.counter_reserved = p.counter_reserved();
  meta.hlc_reserved = {p.hlc_reserved()};
  meta.boot = p.boot();
  meta.counter_floor = p.counter_floor();
  meta.counter_erased = p.counter_erased();
  if (p.floor_size() % kPartitions != 0 || p.floor_size() > 2 * kPartitions)
    return corrupt("a node's record has a part of its floors");
  for (const auto floor : p.floor()) meta.floors.push_back({floor});
  meta.horizon = {p.horizon()};
  meta.age_ms = p.age_ms();
  if (p.has_all_files_since_ms()) meta.all_files_since_ms = p.all_files_since_ms();
  meta.incomplete = p.incomplete();
  meta.is_refilling = p.is_refilling();
  for (const auto node : p.not_compared()) meta.not_compared.insert(NodeId{node});
  meta.run = std::move(*p.mutable_run());
  meta.layout_number = p.layout_number();
  for (auto& m : *p.mutable_member()) {
    if (auto ok = known(m, "node record"); !ok) return pass(std::move(ok));
    if (m.public_key().size() != 32) return corrupt("a member's public key in the node record does not have 32 bytes");
    if (!m.client_key().empty() && m.client_key().size() != 32)
      return corrupt("a member's client key in the node record does not have 32 bytes");
    meta.members.push_back({NodeId{m.node()}, std::move(*m.mutable_name()), std::move(*m.mutable_address()),
                            std::move(*m.mutable_public_key()), m.weight(), std::move(*m.mutable_zone()),
                            m.incarnation(), std::move(*m.mutable_client_key())});
  }
  if (p.has_layouts()) {
    auto layouts = from_proto(*p.mutable_layouts());
    if (!layouts) return pass(std::move(layouts));
    meta.layouts = std::move(*layouts);
  }
  auto volumes = decode_volumes(p.volumes());
  if (!volumes) return pass(std::move(volumes));
  meta.volumes = std::move(*volumes);
  auto bans = decode_bans(p.bans());
  if (!bans) return pass(std::move(bans));
  meta.bans = std::move(*bans);
  if (p.clone_size() % 2 != 0) return corrupt("a clone in the node record has no turn");
  for (int i = 0; i < p.clone_size(); i += 2) meta.clones[NodeId{p.clone(i)}] = p.clone(i + 1);
  meta.former_node = NodeId{p.former_node()};
  return meta;
}

constexpr char kEndedMark = 'e';

/// The reference of a member keeps its two hosts in the field of the holder, and then kEndedMark if that is so.
static Bytes stored_holder(const TreeRef& ref) {
  Bytes out = ref.holder;
  if (ref.holder != kMemberHolder) return out;
  append_be64(out, static_cast<std::uint64_t>(ref.named_by));
  append_be64(out, static_cast<std::uint64_t>(ref.kept_for));
  return ref.has_ended ? out + kEndedMark : out;
}

Bytes encode_tree_ref(const TreeRef& ref) {
  record::TreeRef p;
  to_proto(ref.tree, *p.mutable_tree());
  p.set_partition_key(ref.row.partition_key);
  p.set_sort_key(ref.row.sort_key);
  p.set_holder(stored_holder(ref));
  p.set_unused_since(ref.unused_since);
  return p.SerializeAsString();
}

Result<TreeRef> decode_tree_ref(VolumeId volume, ByteView bytes) {
  record::TreeRef p;
  if (auto ok = parse(p, bytes, "reference to blocks"); !ok) return pass(std::move(ok));
  if (auto ok = known(p, "reference to blocks"); !ok) return pass(std::move(ok));
  auto tree = from_proto(*p.mutable_tree());
  if (!tree) return pass(std::move(tree));
  TreeRef ref{std::move(*tree),
              {volume, std::move(*p.mutable_partition_key()), std::move(*p.mutable_sort_key())},
              std::move(*p.mutable_holder()),
              p.unused_since()};
  constexpr auto kMemberBytes = kMemberHolder.size() + 16;
  if (!ref.holder.starts_with(kMemberHolder) || ref.holder.size() < kMemberBytes) return ref;
  ref.has_ended = ref.holder.size() > kMemberBytes && ref.holder.back() == kEndedMark;
  ref.named_by = NodeId{read_be64(ref.holder, kMemberHolder.size())};
  ref.kept_for = NodeId{read_be64(ref.holder, kMemberHolder.size() + 8)};
  ref.holder = kMemberHolder;
  return ref;
}

Bytes encode_location(const BlockLocation& location) {
  record::BlockLocation p;
  p.set_segment(location.segment);
  p.set_offset(location.offset);
  p.set_length(location.length);
  p.set_put_at(location.put_at);
  p.set_patch(location.patch);
  p.set_patch_bytes(location.patch_bytes);
  p.set_first_put_at(location.first_put_at);
  for (const auto anchor : location.anchors) p.add_anchors(static_cast<std::uint64_t>(anchor));
  p.set_is_borrowed(location.is_borrowed);
  return p.SerializeAsString();
}

Result<BlockLocation> decode_location(ByteView bytes) {
  record::BlockLocation p;
  if (auto ok = parse(p, bytes, "block's index entry"); !ok) return pass(std::move(ok));
  if (auto ok = known(p, "block's index entry"); !ok) return pass(std::move(ok));
  if (p.segment() == 0) return corrupt("a block's index entry names no segment");
  if (p.length() > kMaxBlockBytes) return corrupt("a block's index entry names a length over the limit");
  if (p.offset() > std::numeric_limits<std::uint64_t>::max() / 4) return corrupt("a block's index entry is far off");
  BlockLocation out{p.segment(), p.offset(), p.length(), p.put_at(), p.patch(), p.patch_bytes(), p.first_put_at()};
  for (const auto anchor : p.anchors()) out.anchors.push_back(BlockMark{anchor});
  out.is_borrowed = p.is_borrowed();
  return out;
}

Bytes encode_stat(const PartitionStat& stat) {
  Bytes out;
  out.reserve(16);
  append_be64(out, stat.last_hlc.value);
  append_be64(out, static_cast<std::uint64_t>(stat.last_time_ns));
  return out;
}

Result<PartitionStat> decode_stat(ByteView bytes) {
  if (bytes.size() != 16) return corrupt("a partition's latest change does not have 16 bytes");
  return PartitionStat{{read_be64(bytes, 0)}, static_cast<std::int64_t>(read_be64(bytes, 8))};
}

std::optional<Hlc> name_made_of(const Version& version) {
  const auto& lineage = version.lineage;
  if (version.tombstone || lineage.empty() || lineage.front().root.empty()) return version.name_made;
  return lineage.size() == kMaxLineage ? Hlc{} : lineage.back().hlc;  // a lineage that was cut lacks the first one
}

PartitionStat stat_of(const Version& version) {
  const auto made = name_made_of(version);
  if (!made) return {version.hlc, version.time_ns};
  // The clock tells the time roughly. A host that has seen the first version itself knows better, and wins.
  constexpr std::int64_t kNsPerMs = 1'000'000;
  return {{made->value - std::min<std::uint64_t>(made->value, 1)}, made->physical_ms() * kNsPerMs};
}

PartitionStat stat_of(const Row& row) {
  PartitionStat latest;
  for (const Version& v : row.versions) latest = std::max(latest, stat_of(v));
  return latest;
}

std::size_t scan_weight(ByteView sort_key, const Row& row) {
  std::size_t bytes = sort_key.size() + 24 * row.context.nodes().size() + 32 * row.context.clients().size();
  for (const Version& v : row.versions) {
    bytes += 64 + v.host.size() + v.value.size() + v.facts.size();
    for (const Ancestor& a : v.lineage) bytes += 32 + a.root.size();
  }
  return bytes;
}

Result<void> check_row_key(const RowKey& key) {
  const std::size_t longest = std::max(key.partition_key.size(), key.sort_key.size());
  if (longest <= kMaxKeyBytes) return {};
  return fail(Errc::kNameTooLong, fmt::format("a key of {} bytes is over the limit of {}", longest, kMaxKeyBytes));
}

Result<void> check_block_key(const BlockKey& key) {
  if (key.file_id.size() <= kMaxFileIdBytes) return {};
  return fail(Errc::kNameTooLong, fmt::format("a file id of {} bytes is over {}", key.file_id.size(), kMaxFileIdBytes));
}

Result<void> check_batch(const Batch& batch) {
  for (const auto& [key, row] : batch.rows) {
    if (auto ok = check_row_key(key); !ok) return ok;
    if (auto ok = check_row(row); !ok) return ok;
  }
  for (const Hint& h : batch.add_hints) {
    if (h.sequence == 0) return fail(Errc::kInvalid, "a hint has no sequence");
    if (auto ok = check_row_key(h.key); !ok) return ok;
  }
  for (const BlockHint& h : batch.add_block_hints) {
    if (h.sequence == 0) return fail(Errc::kInvalid, "a block hint has no sequence");
    if (auto ok = check_block_key(h.key); !ok) return ok;
  }
  if (batch.meta && batch.meta->cluster_id.size() != 16) {
    return fail(Errc::kInvalid, "a node record's cluster id must have 16 bytes");
  }
  return {};
}

Bytes tree_ref_key(const TreeRef& ref) {
  CanonicalWriter w;
  w.u64(ref.tree.level).bytes(bytes_view(ref.tree.root));
  w.bytes(ref.row.partition_key).bytes(ref.row.sort_key).bytes(stored_holder(ref));
  return tree_ref_prefix(ref.row.volume, ref.tree.file_id).append(bytes_view(short_sha256(w.out())));
}

}  // namespace kinfs
