#include "daemon/host/tree/held_blocks.h"

namespace kinfs::daemon {

std::optional<std::vector<Subtree>> look_for_blocks(const cluster::Node& node, const Reader& store,
                                                    const Bytes& file_id, const Subtree& subtree) {
  const auto key_of = [&file_id](const Subtree& part) {
    return BlockKey{kVolumeHome, file_id, cluster::span_of(part.level, part.index), part.hash};
  };
  std::vector<Subtree> left;
  if (subtree.level == 0) return node.has_block(key_of(subtree)) ? std::optional(left) : std::nullopt;
  const auto hashes = store.get_block(key_of(subtree));
  if (!hashes) return std::nullopt;
  for (const auto& below : cluster::children(subtree, **hashes)) {
    if (below.level > 0) {
      left.push_back(below);
    } else if (!node.has_block(key_of(below))) {
      return std::nullopt;
    }
  }
  return left;
}

}  // namespace kinfs::daemon
