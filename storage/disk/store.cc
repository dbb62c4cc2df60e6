// The checks of a new block, and ranges and patches for a store that keeps only whole blocks.
#include "storage/disk/store.h"

#include <fmt/format.h>

#include "storage/model/page_sums.h"
#include "storage/model/record_codec.h"

namespace kinfs {

Result<SharedBytes> Reader::read_block(const BlockKey& key, BlockRange range) const {
  auto block = get_block(key);
  if (!block) return block;
  range = range.within((*block)->size());
  return range.length == (*block)->size() ? *block : share((*block)->substr(range.offset, range.length));
}

bool Reader::takes_patch(const BlockKey& key, ByteView patch, Checksum sum) const {
  const auto bytes = read_patched(*this, key, patch);
  return bytes && has_hash(*bytes, key.hash, sum);
}

SharedBytes read_patched(const Reader& store, const BlockKey& key, ByteView patch) {
  const auto parsed = BlockPatch::parse(patch);
  const auto base = parsed ? store.read_block(parsed->base_of(key), {}).value_or(nullptr) : nullptr;
  if (!base) return nullptr;
  Bytes bytes = *base;
  parsed->apply(bytes);
  return share(std::move(bytes));
}

Result<void> Store::check_block(const BlockKey& key, const SharedBytes& bytes, Checksum sum) {
  if (auto ok = check_block_key(key); !ok) return ok;
  if (bytes == nullptr || !has_hash(*bytes, key.hash, sum)) {
    return fail(Errc::kInvalid,
                fmt::format("the bytes given for block {} do not match its hash", to_hex(bytes_view(key.hash))));
  }
  if (bytes->size() > kMaxBlockBytes) {
    return fail(Errc::kTooLarge, fmt::format("a block of {} bytes is over {}", bytes->size(), kMaxBlockBytes));
  }
  return {};
}

Result<void> Store::put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum) {
  const auto parsed = BlockPatch::parse(*patch);
  if (!parsed) return fail(Errc::kInvalid, parsed.error().text);
  if (const auto known = get_block(key)) return put_block(key, *known, put_at);
  const auto base = get_block(parsed->base_of(key));
  if (!base) return fail(Errc::kNotFound, "the base of a patch cannot be read: " + base.error().text);
  Bytes bytes = **base;
  parsed->apply(bytes);
  return put_block(key, share(std::move(bytes)), put_at, sum);
}

Result<void> Store::put_either(const BlockKey& key, const SharedBytes& bytes, const SharedBytes& patch,
                               std::uint64_t put_at, Checksum sum) {
  if (patch) {
    auto done = put_patch(key, patch, put_at, sum);
    if (done || !bytes) return done;
  }
  return put_block(key, bytes, put_at, sum);
}

}  // namespace kinfs
