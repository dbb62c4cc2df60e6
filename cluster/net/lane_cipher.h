// AES-256-GCM (NIST SP 800-38D) or ChaCha20-Poly1305 (RFC 8439) for the frames of one direction of a lane (lane.h).
// The adapter for OpenSSL.
//
// The nonce is the direction and the number of the frame, so a frame that is repeated, left out, or sent back does not
// open. A key must serve only one connection.
//
// Threading: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "storage/base/bytes.h"

struct evp_cipher_ctx_st;

namespace kinfs::cluster {

class LaneCipher {
 public:
  static constexpr std::size_t kSecretBytes = 32, kTagBytes = 16;
  enum class Direction : std::uint8_t { kFromDialler, kToDialler };
  enum class Kind : std::uint8_t { kAes, kChaCha };

  /// Returns kChaCha if that is clearly faster here, as on a processor without AES; nullopt if OpenSSL refuses it. The
  /// first call measures both for some milliseconds. Any thread may ask.
  static std::optional<Kind> fastest();
  /// Returns a random key; nullopt if the system has no randomness.
  static std::optional<Bytes> make_key();
  /// With a key of another size than kSecretBytes, all calls fail.
  LaneCipher(Bytes key, Direction direction, Kind kind);

  /// Appends both parts to `out`, encrypted, and then the tag. `lengths` is authenticated too. False: it failed.
  [[nodiscard]] bool seal(ByteView lengths, ByteView header, ByteView payload, Bytes& out);
  /// Decrypts both parts in place. Returns false, and leaves rubbish, unless they are the next frame.
  [[nodiscard]] bool open(ByteView lengths, Bytes& header, Bytes& payload, Bytes tag);

 private:
  bool begin(ByteView lengths, bool encrypts);
  bool update(ByteView in, char* out);

  std::unique_ptr<evp_cipher_ctx_st, void (*)(evp_cipher_ctx_st*)> context_;
  Bytes key_;
  Direction direction_;
  Kind kind_;
  std::uint64_t frames_ = 0;
};

}  // namespace kinfs::cluster
