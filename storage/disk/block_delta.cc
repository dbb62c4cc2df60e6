#include "storage/disk/block_delta.h"

#include <algorithm>
#include <limits>

#include "storage/base/compression.h"

namespace kinfs {
namespace {

constexpr std::size_t kMostBases = 4;
constexpr std::size_t kMostAnchorsFound = 16;  // each costs a search
constexpr std::size_t kMostPagesOfUnsent = 128;
// Some programs write the same pattern again and again. Deltas within one such stream would only slow it down.
constexpr std::uint64_t kSameStreamMs = 250;

/// The store names the latest blocks. After many offline saves all of those are unsent, and the base lies before them.
std::vector<MarkedBlock> bases_with(const Reader& store, BlockMark mark, const DeltaSearch& search) {
  auto before_at = search.put_at;
  for (std::size_t page = 1;; ++page) {
    auto out = store.marked(mark, before_at);
    const bool has_more = out.size() == Reader::kMostMarked && page < kMostPagesOfUnsent;
    if (has_more) before_at = out.back().first_put_at;
    if (search.is_unsent) std::erase_if(out, [&](const MarkedBlock& one) { return search.is_unsent(one.key); });
    if (!out.empty() || !has_more) return out;
  }
}

bool has_earlier_twin(const Reader& store, const BlockKey& key, const DeltaSearch& search) {
  return std::ranges::any_of(bases_with(store, mark_of(key.hash), search), [&](const MarkedBlock& found) {
    return found.key.hash == key.hash && (search.may_repeat || found.key != key);
  });
}

std::vector<BlockKey> similar_blocks(const Reader& store, const BlockKey& key, ByteView bytes,
                                     const DeltaSearch& search) {
  std::vector<BlockKey> out;
  std::size_t anchors_found = 0;
  for (const auto anchor : search.finds_shifted ? all_anchors(bytes) : outer_anchors(bytes)) {
    auto found = bases_with(store, anchor, search);
    std::erase_if(found, [&](const MarkedBlock& one) { return one.key.hash == key.hash; });
    if (found.empty()) continue;
    auto& [base, first_put_at] = found.front();
    if (base.file_id == key.file_id && first_put_at + kSameStreamMs > search.put_at) break;
    if (std::ranges::find(out, base.hash, &BlockKey::hash) == out.end()) out.push_back(std::move(base));
    if (out.size() == kMostBases || ++anchors_found == kMostAnchorsFound) break;
  }
  return out;
}

}  // namespace

SharedBytes read_any_twin(const Reader& store, const BlockKey& like) {
  if (auto bytes = store.read_block(like, {})) return std::move(*bytes);
  for (const auto& found : store.marked(mark_of(like.hash), std::numeric_limits<std::uint64_t>::max())) {
    if (found.key.hash != like.hash) continue;
    if (auto bytes = store.read_block(found.key, {})) return std::move(*bytes);
  }
  return nullptr;
}

SharedBytes make_delta(const Reader& store, const BlockKey& key, ByteView bytes, const DeltaSearch& search) {
  if (bytes.size() <= 1 + sizeof(Digest256)) return nullptr;
  if (has_earlier_twin(store, key, search)) return share(Bytes(1, '\1').append(bytes_view(key.hash)));
  Bytes out(1, '\0'), known;
  for (const auto& base : similar_blocks(store, key, bytes, search)) {
    const auto of_base = store.read_block(base, {});
    if (!of_base) continue;
    ++out.front();
    out.append(bytes_view(base.hash));
    known.append(**of_base);
  }
  const auto packed = known.empty() ? std::nullopt : compress(bytes, known);
  return packed ? share(out + *packed) : nullptr;
}

bool is_plain_reference(ByteView delta) { return delta.size() == 1 + sizeof(Digest256); }

Result<SharedBytes> apply_delta(const Reader& store, const BlockKey& key, ByteView delta) {
  const std::size_t bases = delta.empty() ? 0 : static_cast<unsigned char>(delta.front());
  const auto head_bytes = 1 + bases * sizeof(Digest256);
  if (bases == 0 || bases > kMostBases || delta.size() < head_bytes)
    return fail(Errc::kInvalid, "the delta of a block has no proper list of bases");
  Bytes known;
  for (std::size_t at = 1; at < head_bytes; at += sizeof(Digest256)) {
    auto base = key;
    std::ranges::copy(delta.substr(at, sizeof(Digest256)), base.hash.begin());
    auto bytes = read_any_twin(store, base);
    if (!bytes) return fail(Errc::kNotFound, "the base of a delta is not here: send the whole block");
    if (is_plain_reference(delta)) return bytes;
    known.append(*bytes);
  }
  auto bytes = decompress(delta.substr(head_bytes), kMaxBlockBytes, known);
  if (!bytes) return fail(Errc::kInvalid, "the delta of a block is malformed: " + bytes.error().text);
  return share(std::move(*bytes));
}

}  // namespace kinfs
