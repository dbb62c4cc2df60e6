// Reads a request for /v1/VOLUME/KEY, and makes the responses to it; see kinfs-http(7). Pure functions.
#pragma once

#include "daemon/base/access_token.h"
#include "daemon/serve/http/contexts.h"
#include "daemon/serve/http/message.h"
#include "daemon/serve/kv/key_writer.h"

namespace kinfs::daemon {

inline constexpr std::string_view kKeysPath = "/v1/";
/// Proxies refuse much longer URLs.
inline constexpr std::size_t kMostUrlKeyBytes = 4096;

struct KeyCall {
  crdt::Type type = crdt::Type::kSiblings;
  RowKey row;
  Bytes seal_key;
  bool reads = false;
  KeyChange change;  // of a read, only the quorums count
  std::optional<TagList> if_match, if_none_match;
};

/// Returns the volume of that name, if `token` opens it.
Result<Volume> open_volume(std::string_view name, bool reads, const AccessToken& token, const Volumes& volumes);

/// Refuses what `token` does not allow, and all that is malformed. Does not look at the body. `most_hosts`: the
/// greatest R and W that this host can reach.
OrRefusal<KeyCall> parse_key_call(const HttpRequest& request, const AccessToken& token, const Volumes& volumes,
                                  std::uint32_t most_hosts);
/// Completes a change. Fails with kInvalid.
Result<void> take_body(KeyChange& change, Bytes body);

HttpResponse response_to_read(const KeyCall& call, const GetResult& got);
HttpResponse response_to_write(const KeyCall& call, const KeyWritten& written);

}  // namespace kinfs::daemon
