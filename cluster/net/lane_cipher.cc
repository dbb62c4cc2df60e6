#include "cluster/net/lane_cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <utility>

#include "cluster/net/pause_watch.h"

namespace kinfs::cluster {
namespace {
unsigned char* octets(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }
}  // namespace

std::optional<Bytes> LaneCipher::make_key() {
  const auto fresh = fresh_random();  // a snapshot of the machine holds the state of OpenSSL's generator
  RAND_add(&fresh, sizeof fresh, 0);
  Bytes key(kSecretBytes, '\0');
  if (RAND_priv_bytes(octets(key.data()), kSecretBytes) != 1) return std::nullopt;
  return key;
}

LaneCipher::LaneCipher(Bytes key, Direction direction)
    : context_(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free), key_(std::move(key)), direction_(direction) {}

bool LaneCipher::begin(ByteView lengths, bool encrypts) {
  if (!context_ || key_.size() != kSecretBytes) return false;
  Bytes nonce;
  append_be32(nonce, static_cast<std::uint32_t>(direction_));
  append_be64(nonce, frames_);
  const bool is_first = frames_++ == 0;  // the context keeps the cipher and the key
  return EVP_CipherInit_ex(context_.get(), is_first ? EVP_aes_256_gcm() : nullptr, nullptr,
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
