#include "storage/disk/row_audit.h"

#include "storage/disk/rocks_items.h"
#include "storage/model/record_codec.h"

namespace kinfs {

std::array<std::optional<ItemSum>, kLeaves> RowAudit::stored_sums(std::uint16_t partition) const {
  std::array<std::optional<ItemSum>, kLeaves> out;
  bool has_sums = false;
  files_.find(RawFamily::kSums, kAllSumsKey, [&](ByteView, ByteView, Trust) { has_sums = true; });
  if (!has_sums) return out;
  auto prefix = leaf_key({ItemKind::kRow, partition, 0});
  prefix.pop_back();
  const bool has_all = files_.scan(RawFamily::kSums, prefix, [&](ByteView key, ByteView value, Trust trust) {
    if (const auto leaf = decode_leaf(key, value); leaf && trust == Trust::kSound) out[leaf->first.leaf] = leaf->second;
  });
  for (auto& sum : out) {
    if (has_all && !sum) sum.emplace();
  }
  return out;
}

const RowAudit::Findings& RowAudit::findings_for(ByteView key) const {
  const auto partition = partition_of(leaf_id(ItemKind::kRow, key).partition);
  const auto [known, is_new] = findings_.try_emplace(partition);
  auto& out = known->second;
  if (!is_new) return out;
  LeafSums found{};
  std::array<std::uint64_t, kLeaves> suspects{};
  files_.scan(RawFamily::kRows, partition_prefix(partition), [&](ByteView at, ByteView value, Trust trust) {
    const auto leaf = leaf_of(at);
    const auto digest = stored_digest(value);  // a damaged row mostly has it still, and so clears its neighbours
    found[leaf].add(digest ? *digest : item_digest(at, decode_row(value).value_or(Row{})));
    ++found[leaf].items;
    suspects[leaf] += trust == Trust::kSound ? 0 : 1;
  });
  const auto stored = stored_sums(partition);
  for (std::size_t leaf = 0; leaf < kLeaves; ++leaf) {
    if (!stored[leaf]) continue;
    (*stored[leaf] == found[leaf] ? out.matching : out.differing).set(leaf);
    out.outdated[leaf] = out.differing[leaf] && suspects[leaf] == 1 && stored[leaf]->items <= found[leaf].items;
  }
  return out;
}

Trust RowAudit::trust_of(ByteView key, Trust said) const {
  if (said == Trust::kDamaged || (said == Trust::kSound && !files_.has_lost_writes())) return said;
  const auto& findings = findings_for(key);
  const auto leaf = leaf_of(key);
  if (findings.matching[leaf]) return Trust::kSound;
  if (!findings.differing[leaf]) return said;
  // After lost writes, the sum itself may be the outdated one.
  return findings.outdated[leaf] && !files_.has_lost_writes() ? Trust::kOutdated : Trust::kDoubtful;
}

bool RowAudit::is_whole(ByteView prefix, bool said) const {
  if (said && !files_.has_lost_writes()) return true;
  const auto& findings = findings_for(prefix);
  return said ? findings.differing.none() : findings.matching.all();
}

}  // namespace kinfs
