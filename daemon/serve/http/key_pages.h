// Reads a request for /v1/VOLUME, and gathers one page of its keys; see kinfs-http(7). No I/O.
#pragma once

#include <string>
#include <vector>

#include "daemon/base/key_calls.h"
#include "daemon/serve/http/message.h"

namespace kinfs::daemon {

class KeyPage {
 public:
  /// Fails with kInvalid for a malformed `query`.
  static Result<KeyPage> begin(Volume volume, std::string_view query);

  bool wants_more() const;
  const KeysCall::Request& next_request() const { return next_; }
  /// Takes the response to that request.
  void take(KeysCall::Response answer);
  HttpResponse response() const;

 private:
  static constexpr std::size_t kMostKeys = 1000;
  Result<void> go_to(std::string_view position);
  void go_after(Bytes key);

  KeysCall::Request next_;
  std::size_t limit_ = kMostKeys;
  std::vector<Bytes> keys_;
  int answers_ = 0;
};

}  // namespace kinfs::daemon
