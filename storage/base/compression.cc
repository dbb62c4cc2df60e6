// The only file that includes zstd.
#include "storage/base/compression.h"

#include <zstd.h>

#include <algorithm>
#include <bit>
#include <memory>

namespace kinfs {
namespace {

constexpr int kFastLevel = 1;  // faster than a LAN, and much faster on bytes that do not shrink
constexpr int kLeastWindowBits = 10;

using Compressor = std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)>;
using Decompressor = std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)>;

/// Judges large inputs by a sample. Bytes that shrink a little take zstd long, and the result would be thrown away.
bool may_shrink(ByteView bytes) {
  constexpr std::size_t kPieces = 8, kPieceBytes = 2 << 10, kLeastSampledBytes = 128 << 10;
  if (bytes.size() < kLeastSampledBytes) return true;
  Bytes sample;
  for (std::size_t i = 0; i < kPieces; ++i) sample.append(bytes.substr(bytes.size() / kPieces * i, kPieceBytes));
  return compress(sample).has_value();
}

}  // namespace

std::optional<Bytes> compress(ByteView bytes, ByteView known) {
  if (known.empty() && !may_shrink(bytes)) return std::nullopt;
  thread_local const Compressor context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  if (!context) return std::nullopt;
  ZSTD_CCtx_reset(context.get(), ZSTD_reset_session_and_parameters);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, kFastLevel);
  if (!known.empty()) {
    // The fast level alone would remember only the end of the known bytes.
    const auto window_bits = static_cast<int>(std::bit_width(known.size() + bytes.size()));
    ZSTD_CCtx_setParameter(context.get(), ZSTD_c_windowLog, std::max(window_bits, kLeastWindowBits));
    ZSTD_CCtx_setParameter(context.get(), ZSTD_c_enableLongDistanceMatching, 1);
    ZSTD_CCtx_refPrefix(context.get(), known.data(), known.size());
  }
  Bytes out(bytes.size() - bytes.size() / 8, '\0');
  const auto size = ZSTD_compress2(context.get(), out.data(), out.size(), bytes.data(), bytes.size());
  if (ZSTD_isError(size) != 0) return std::nullopt;
  return out.substr(0, size);  // a copy, which holds no more memory than it needs
}

Result<Bytes> decompress(ByteView packed, std::size_t most_bytes, ByteView known) {
  thread_local const Decompressor context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  if (!context) return fail(Errc::kBusy, "there is no memory to unpack compressed bytes");
  const auto size = ZSTD_getFrameContentSize(packed.data(), packed.size());  // the errors are the greatest numbers
  if (size > most_bytes) return corrupt("compressed bytes name no size, or one that is over the limit");
  ZSTD_DCtx_reset(context.get(), ZSTD_reset_session_and_parameters);
  ZSTD_DCtx_refPrefix(context.get(), known.data(), known.size());
  Bytes out(size, '\0');
  if (ZSTD_decompressDCtx(context.get(), out.data(), out.size(), packed.data(), packed.size()) != size)
    return corrupt("compressed bytes cannot be unpacked");
  return out;
}

}  // namespace kinfs
