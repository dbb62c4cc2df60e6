#include "cluster/core/rows/value_patches.h"

#include "storage/model/block_patch.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kLeastPatchedBytes = 512;
constexpr std::size_t kMostPatchBases = 4;

bool suits_patch(const Version& version) {
  return version.value.size() >= kLeastPatchedBytes && version.value.size() <= kMaxBlockBytes;
}

}  // namespace

std::vector<ValuePatch> make_value_patches(const std::vector<Row>& before,
                                           const std::vector<std::pair<Bytes, Row>>& after) {
  std::vector<std::pair<std::uint32_t, const Version*>> bases;  // with the indexes of their rows
  for (std::uint32_t row = 0; row < before.size(); ++row) {
    for (const auto& version : before[row].versions) {
      if (suits_patch(version) && bases.size() < kMostPatchBases) bases.emplace_back(row, &version);
    }
  }
  std::vector<ValuePatch> out;
  for (std::uint32_t row = 0; row < after.size() && !bases.empty(); ++row) {
    if (has_dot_clash(after[row].second)) continue;  // the order of its versions depends on their values
    const auto& versions = after[row].second.versions;
    for (std::uint32_t index = 0; index < versions.size() && out.size() < kMaxValuePatches; ++index) {
      if (!suits_patch(versions[index])) continue;
      for (const auto& [base_row, base] : bases) {
        auto patch = make_patch({}, base->value, versions[index].value);
        if (!patch) continue;
        out.push_back({row, index, base_row, base->dot, std::move(patch), checksum_of(versions[index].value)});
        break;
      }
    }
  }
  return out;
}

void pack_values(WriteRows& write, std::vector<ValuePatch> patches) {
  for (const auto& one : patches) write.rows[one.row].second.versions[one.version].value.clear();
  write.values = std::move(patches);
}

bool unpack_values(const Run& run, OwnDisk& disk, WriteRows& write) {
  for (const auto& one : std::exchange(write.values, {})) {
    const auto stored = disk.row_for_round({write.volume, write.partition_key, write.rows[one.base_row].first});
    const auto* base = stored ? stored->find(one.base) : nullptr;
    const auto patch = BlockPatch::parse(*one.patch);
    if (base == nullptr || !patch) return run.bug(PlantedBug::kTakeWithoutValue);
    auto& value = write.rows[one.row].second.versions[one.version].value;
    value = base->value;
    patch->apply(value);
    if (checksum_of(value) != one.checksum) return false;
  }
  return true;
}

}  // namespace kinfs::cluster
