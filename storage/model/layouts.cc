#include "storage/model/layouts.h"

#include "storage/base/bytes.h"

namespace kinfs {

LayoutId layout_id_of(std::uint64_t number, const LayoutRecord& record) {
  CanonicalWriter w;
  const auto said = [&](const Said& s) { w.u64(s.hlc.value).u64(static_cast<std::uint64_t>(s.by)); };
  w.u64(number).u64(record.replicas).u64(record.computed ? 1 : 0).u64(record.roles.size());
  for (const auto& [node, role] : record.roles) {
    w.u64(static_cast<std::uint64_t>(node)).u64(static_cast<std::uint64_t>(role.part));
    said(role.part_said);
    w.u64(role.weight).bytes(role.zone);
    said(role.share_said);
  }
  for (const auto& parent : record.parents) w.u64(parent.number).u64(parent.hash);
  if (record.rule != PlacementRule::kRing) w.u64(static_cast<std::uint64_t>(record.rule));
  for (const auto& [node, role] : record.roles) {
    if (role.roams) w.bytes("roams").u64(static_cast<std::uint64_t>(node));
    if (role.floor_limit) w.bytes("floor limit").u64(static_cast<std::uint64_t>(node)).u64(role.floor_limit->value);
  }
  return {number, read_be64(bytes_view(sha256(w.out())))};
}

}  // namespace kinfs
