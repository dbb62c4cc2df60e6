#include "cluster/net/lane_cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "cluster/net/pause_watch.h"

namespace kinfs::cluster {
namespace {

unsigned char* octets(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }

/// Returns the shortest time in which `kind` has sealed a frame; nullopt if it fails. Asking the processor would miss
/// what OpenSSL was built or told to leave out.
std::optional<std::chrono::nanoseconds> time_of(LaneCipher::Kind kind) {
  constexpr int kTries = 8;
  LaneCipher cipher(Bytes(LaneCipher::kSecretBytes, '\0'), LaneCipher::Direction::kFromDialler, kind);
  const Bytes payload(32 << 10, '\0');
  auto least = std::chrono::nanoseconds::max();
  Bytes out;
  for (int i = 0; i < kTries; ++i, out.clear()) {
    const auto began = std::chrono::steady_clock::now();
    if (!cipher.seal({}, {}, payload, out)) return std::nullopt;
    least = std::min<std::chrono::nanoseconds>(least, std::chrono::steady_clock::now() - began);
  }
  return least;
}

}  // namespace

std::optional<LaneCipher::Kind> LaneCipher::fastest() {
  static const auto aes = time_of(Kind::kAes), chacha = time_of(Kind::kChaCha);
  if (!chacha) return std::nullopt;
  return aes && *aes < *chacha * 3 / 2 ? Kind::kAes : Kind::kChaCha;
}

std::optional<Bytes> LaneCipher::make_key() {
  const auto fresh = fresh_random();  // a snapshot of the machine holds the state of OpenSSL's generator
  RAND_add(&fresh, sizeof fresh, 0);
  Bytes key(kSecretBytes, '\0');
  if (RAND_priv_bytes(octets(key.data()), kSecretBytes) != 1) return std::nullopt;
  return key;
}

LaneCipher::LaneCipher(Bytes key, Direction direction, Kind kind)
    : context_(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free), key_(std::move(key)), direction_(direction), kind_(kind) {}

bool LaneCipher::begin(ByteView lengths, bool encrypts) {
  if (!context_ || key_.size() != kSecretBytes) return false;
  Bytes nonce;
  append_be32(nonce, static_cast<std::uint32_t>(direction_));
  append_be64(nonce, frames_);
  const bool is_first = frames_++ == 0;  // the context keeps the cipher and the key
  const auto* cipher = kind_ == Kind::kAes ? EVP_aes_256_gcm() : EVP_chacha20_poly1305();
  return EVP_CipherInit_ex(context_.get(), is_first ? cipher : nullptr, nullptr,
                           is_first ? octets(key_.data()) : nullptr, octets(nonce.data()), encrypts ? 1 : 0) == 1 &&
         update(lengths, nullptr);
}

bool LaneCipher::update(ByteView in, char* out) {
  int length = 0;
  const auto* bytes = reinterpret_cast<const unsigned char*>(in.data());
  return in.empty() || EVP_CipherUpdate(context_.get(), octets(out), &length, bytes, static_cast<int>(in.size())) == 1;
}

bool LaneCipher::seal(ByteView lengths, ByteView header, ByteView payload, Bytes& out) {
  const auto at = out.size();
  out.resize(at + header.size() + payload.size() + kTagBytes);
  char* tag = &out[out.size() - kTagBytes];
  int length = 0;
  return begin(lengths, true) && update(header, &out[at]) && update(payload, &out[at + header.size()]) &&
         EVP_CipherFinal_ex(context_.get(), octets(tag), &length) == 1 &&
         EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag) == 1;
}

bool LaneCipher::open(ByteView lengths, Bytes& header, Bytes& payload, Bytes tag) {
  int length = 0;
  return tag.size() == kTagBytes && begin(lengths, false) && update(header, header.data()) &&
         update(payload, payload.data()) &&
         EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1 &&
         EVP_CipherFinal_ex(context_.get(), octets(tag.data()), &length) == 1;
}

}  // namespace kinfs::cluster
