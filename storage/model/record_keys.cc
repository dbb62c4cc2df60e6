// The keys under which a node keeps rows, blocks and hints: see record_codec.h.
#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

void append_escaped(Bytes& out, ByteView raw) {
  for (const char c : raw) {
    out.push_back(c);
    if (c == '\0') out.push_back('\xff');
  }
  out.append({'\0', '\1'});
}

/// Reads an escaped string from the front of `in` and removes it.
Result<Bytes> take_escaped(ByteView& in) {
  Bytes out;
  for (std::size_t i = 0; i + 1 < in.size(); ++i) {
    if (in[i] != '\0') {
      out.push_back(in[i]);
    } else if (in[i + 1] == '\1') {
      in.remove_prefix(i + 2);
      return out;
    } else if (in[i + 1] == '\xff') {
      out.push_back('\0');
      ++i;
    } else {
      break;
    }
  }
  return corrupt("a stored key is cut or not escaped as keys are");
}

constexpr std::size_t kPlaceBytes = 2 + 4;  // partition and volume

}  // namespace

Bytes row_key_prefix(VolumeId volume, ByteView partition_key) {
  Bytes out;
  out.reserve(kPlaceBytes + partition_key.size() + 16);
  append_be16(out, partition_of(volume, partition_key));
  append_be32(out, static_cast<std::uint32_t>(volume));
  append_escaped(out, partition_key);
  return out;
}

Bytes row_keys_from(std::uint16_t partition, VolumeId volume, ByteView start) {
  Bytes out = partition_prefix(partition);
  append_be32(out, static_cast<std::uint32_t>(volume));
  append_escaped(out, start);
  out.resize(out.size() - 2);  // the mark of its end
  return out;
}

Bytes row_key_bytes(const RowKey& key) { return row_key_prefix(key.volume, key.partition_key) + key.sort_key; }

Result<RowKey> parse_row_key(ByteView bytes) {
  if (bytes.size() < kPlaceBytes) return corrupt("a stored row key is cut");
  RowKey key;
  const std::uint32_t partition = read_be16(bytes);
  key.volume = VolumeId{read_be32(bytes, 2)};
  bytes.remove_prefix(kPlaceBytes);
  auto partition_key = take_escaped(bytes);
  if (!partition_key) return pass(std::move(partition_key));
  key.partition_key = std::move(*partition_key);
  key.sort_key = Bytes(bytes);
  if (partition_of(key.volume, key.partition_key) != partition)
    return corrupt("a stored row lies in a wrong partition");
  return key;
}

Bytes partition_prefix(std::uint16_t partition) {
  Bytes out;
  append_be16(out, partition);
  return out;
}

Digest128 item_digest(ByteView row_key, const Row& row) {
  CanonicalWriter w;
  w.bytes(row_key).bytes(bytes_view(row.fingerprint()));
  return short_sha256(w.out());
}

Digest128 item_digest(ByteView block_key) {
  CanonicalWriter w;
  w.bytes(block_key);
  return short_sha256(w.out());
}

Bytes block_key_prefix(std::uint16_t partition, VolumeId volume, ByteView file_id) {
  Bytes out;
  out.reserve(kPlaceBytes + file_id.size() + 8 + 48);
  append_be16(out, partition);
  append_be32(out, static_cast<std::uint32_t>(volume));
  append_escaped(out, file_id);
  return out;
}

Bytes block_key_bytes(const BlockKey& key) {
  auto out = block_key_prefix(partition_of(key.volume, block_partition_key(key)), key.volume, key.file_id);
  append_be64(out, key.span);
  out.append(bytes_view(key.hash));
  return out;
}

Result<BlockKey> parse_block_key(ByteView bytes) {
  if (bytes.size() < kPlaceBytes) return corrupt("a stored block key is cut");
  BlockKey key;
  const std::uint32_t partition = read_be16(bytes);
  key.volume = VolumeId{read_be32(bytes, 2)};
  bytes.remove_prefix(kPlaceBytes);
  auto file_id = take_escaped(bytes);
  if (!file_id) return pass(std::move(file_id));
  if (bytes.size() != 8 + key.hash.size()) return corrupt("a stored block key is cut");
  key.file_id = std::move(*file_id);
  key.span = read_be64(bytes);
  std::copy_n(reinterpret_cast<const std::uint8_t*>(bytes.data()) + 8, key.hash.size(), key.hash.begin());
  if (partition_of(key.volume, block_partition_key(key)) != partition) {
    return corrupt("a stored block lies in a wrong partition");
  }
  return key;
}

Bytes tree_ref_prefix(VolumeId volume, ByteView file_id) {
  Bytes out;
  append_be32(out, static_cast<std::uint32_t>(volume));
  append_escaped(out, file_id);
  return out;
}

Result<VolumeId> volume_of_tree_ref(ByteView key) {
  if (key.size() < 4) return corrupt("the key of a reference to blocks is cut");
  return VolumeId{read_be32(key)};
}

Bytes hint_order_key(HintKind kind, NodeId target, std::uint64_t sequence) {
  Bytes out(1, static_cast<char>(kind));
  append_be64(out, static_cast<std::uint64_t>(target));
  append_be64(out, sequence);
  return out;
}

Bytes hint_index_key(HintKind kind, NodeId target, ByteView key_bytes) {
  Bytes out(1, static_cast<char>(static_cast<char>(kind) - 'a' + 'A'));
  append_be64(out, static_cast<std::uint64_t>(target));
  out.append(key_bytes);
  return out;
}

Result<HintOrder> parse_hint_order_key(HintKind kind, ByteView bytes) {
  if (bytes.size() != 17 || bytes[0] != static_cast<char>(kind)) return corrupt("a stored hint's key is cut");
  return HintOrder{NodeId{read_be64(bytes, 1)}, read_be64(bytes, 9)};
}

}  // namespace kinfs
