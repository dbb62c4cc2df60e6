// Checks bearer tokens (daemon/base/access_token.h). A token is read by quorum, and then trusted for a second, or until
// this host stores a change of it.
//
// Threading: the loop's thread.
#pragma once

#include <map>
#include <memory>

#include "daemon/base/access_token.h"
#include "daemon/serve/kv/node_calls.h"

namespace kinfs::daemon {

class TokenCheck {
 public:
  explicit TokenCheck(NodeAccess& access) : access_(access) {}
  /// Fails with kAccess if the token is not valid, and with another error if this host cannot tell.
  Task<Result<std::shared_ptr<const AccessToken>>> check(std::string text);
  /// The store has taken `batch`.
  void saved(const Batch& batch);

 private:
  struct Known {
    std::shared_ptr<const AccessToken> token;
    std::int64_t read_ms = 0;
  };
  Task<Result<Unit>> read(std::string id);

  NodeAccess& access_;
  std::map<std::string, Known> known_;  // by id
};

}  // namespace kinfs::daemon
