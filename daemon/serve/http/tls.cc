#include "daemon/serve/http/tls.h"

#include <fmt/format.h>
#include <gnutls/gnutls.h>

#include <utility>

#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostPemBytes = 1 << 20;

gnutls_datum_t datum_of(std::string& text) {
  return {reinterpret_cast<unsigned char*>(text.data()), static_cast<unsigned>(text.size())};
}

}  // namespace

Result<std::shared_ptr<const Certificate>> Certificate::read(const std::string& chain_path, const std::string& key_path,
                                                             const std::shared_ptr<const Certificate>& known) {
  auto chain = read_whole_file(chain_path, kMostPemBytes), key = read_whole_file(key_path, kMostPemBytes);
  if (!chain || !key) return pass(std::move(chain ? key : chain));
  if (known && known->chain_ == *chain && known->key_ == *key) return known;
  gnutls_certificate_credentials_t credentials = nullptr;
  if (gnutls_certificate_allocate_credentials(&credentials) < 0)
    return fail(Errc::kIo, "there is no memory for " + chain_path);
  const auto out = std::make_shared<Certificate>();
  out->credentials_.reset(credentials, gnutls_certificate_free_credentials);
  out->chain_ = std::move(*chain);
  out->key_ = std::move(*key);
  const auto chain_pem = datum_of(out->chain_), key_pem = datum_of(out->key_);
  if (gnutls_certificate_set_x509_key_mem(credentials, &chain_pem, &key_pem, GNUTLS_X509_FMT_PEM) >= 0) return out;
  return fail(Errc::kInvalid, fmt::format("{} and {} are not a certificate and its key, in PEM and without a password",
                                          chain_path, key_path));
}

void Certificate::use_for(void* session) const {
  // After a failure the session keeps the certificate with which the server began.
  (void)gnutls_credentials_set(static_cast<gnutls_session_t>(session), GNUTLS_CRD_CERTIFICATE, credentials_.get());
}

void send_encrypted(void* session, ByteView bytes) {
  (void)gnutls_record_send(static_cast<gnutls_session_t>(session), bytes.data(), bytes.size());
}

}  // namespace kinfs::daemon
