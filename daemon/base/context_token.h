// The context token that `kinfs get` prints for `kinfs put --context`: it records the versions that were shown.
//
// A token has the dots of these versions, the causal context of the row at that time, and a check of the key. A
// token of another key or with a typing error is refused, because it would supersede the wrong versions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/base/base64.h"
#include "storage/base/result.h"
#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs::daemon {

struct ContextToken {
  std::vector<Dot> shown;
  bool all = false;  // every live version was shown, so a put may supersede the whole context
  CausalContext context;
  std::optional<Digest128> seal = {};  // of a token that was given out over HTTP: see daemon/serve/http/contexts.h
  bool operator==(const ContextToken&) const = default;
};

std::string encode_token(const ContextToken& token, const RowKey& key);
/// Fails with kInvalid unless encode_token returned `word` for this key.
Result<ContextToken> decode_token(const std::string& word, const RowKey& key);

}  // namespace kinfs::daemon
