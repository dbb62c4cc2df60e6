// The certificate of an HTTPS server: the adapter for GnuTLS, whose sessions libmicrohttpd makes.
//
// Threading: read() on any thread; the rest on the loop's.
#pragma once

#include <memory>
#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

struct gnutls_certificate_credentials_st;

namespace kinfs::daemon {

class Certificate {
 public:
  /// Reads two PEM files. Returns `known` if they are unchanged; it may be null. Fails if a file cannot be read, or
  /// the key is not that of the certificate, as between the two steps of a renewal.
  static Result<std::shared_ptr<const Certificate>> read(const std::string& chain_path, const std::string& key_path,
                                                         const std::shared_ptr<const Certificate>& known);

  const std::string& chain() const { return chain_; }
  const std::string& key() const { return key_; }
  /// Lets a gnutls_session_t show this certificate. Call it before the handshake, and keep this object until the
  /// connection has closed.
  void use_for(void* session) const;

 private:
  std::string chain_, key_;
  std::shared_ptr<gnutls_certificate_credentials_st> credentials_;
};

/// Sends `bytes` on a gnutls_session_t, as far as that does not block.
void send_encrypted(void* session, ByteView bytes);

}  // namespace kinfs::daemon
