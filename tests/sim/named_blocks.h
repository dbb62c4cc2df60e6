// The blocks that the names in a scenario stand for; see scenario.h.
#pragma once

#include <random>
#include <string>

#include "storage/model/block_patch.h"
#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs::sim {

inline Bytes content_of(const std::string& block) {
  if (const auto at = block.find_first_of("=>"); at != std::string::npos) {
    const auto other = content_of(block.substr(at + 1));
    return block[at] == '=' ? other : (block + other).substr(0, other.size());
  }
  if (!block.starts_with("full")) return block;
  // These bytes cannot be compressed, and only the blocks of one file have them in common.
  std::mt19937_64 random(read_be64(bytes_view(sha256(block.substr(0, block.find('+'))))));
  Bytes out;
  while (out.size() < BlockTree::kLeafBytes) append_be64(out, random());
  return out.replace(0, block.size(), block);
}

/// Null if the name has no plus.
inline SharedBytes patch_of(const std::string& block) {
  const auto base = content_of(block.substr(0, block.rfind('+'))), bytes = content_of(block);
  return base == bytes ? nullptr : make_patch(sha256(base), base, bytes);
}

/// Its file is called like it, up to the first plus.
inline BlockKey block_of(const std::string& name) {
  const auto volume = name.starts_with("home") ? kVolumeHome : kVolumeKv;
  return {volume, name.substr(0, name.find('+')), 0, sha256(content_of(name))};
}

}  // namespace kinfs::sim
