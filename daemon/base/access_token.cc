#include "daemon/base/access_token.h"

#include <unistd.h>
#include <algorithm>
#include <nlohmann/json.hpp>

namespace kinfs::daemon {
namespace {

constexpr std::string_view kTokenStart = "kinfs_";
constexpr std::size_t kTokenIdBytes = 6, kTokenSecretBytes = 24;

}  // namespace

Result<std::string> new_token_text() {
  Bytes random(kTokenIdBytes + kTokenSecretBytes, '\0');
  if (::getentropy(random.data(), random.size()) != 0) return fail(Errc::kIo, "the system gives no random bytes");
  return std::string(kTokenStart) + to_hex(random).insert(2 * kTokenIdBytes, "_");
}

std::optional<std::string> token_id_in(std::string_view text) {
  if (!text.starts_with(kTokenStart)) return std::nullopt;
  text.remove_prefix(kTokenStart.size());
  if (text.size() != 2 * (kTokenIdBytes + kTokenSecretBytes) + 1) return std::nullopt;
  return from_hex(text.substr(0, 2 * kTokenIdBytes)) ? std::optional(std::string(text.substr(0, 2 * kTokenIdBytes)))
                                                     : std::nullopt;
}

std::string token_hash(std::string_view text) { return to_hex(bytes_view(sha256(text))); }

RowKey token_row(const std::string& id) {
  // No volume of a user has a space in its name.
  static const RowKey kAll = row_key_of({.name = "access tokens"}, "");
  return {kAll.volume, kAll.partition_key, id};
}

Bytes encode_access(const AccessToken& token) {
  return nlohmann::json{{"name", token.name},     {"volumes", token.volumes}, {"read_only", token.is_read_only},
                        {"issuer", token.issuer}, {"hash", token.hash},       {"seal_key", token.seal_key}}
      .dump();
}

std::optional<AccessToken> access_in(const Row& row) {
  if (row.versions.empty() || std::ranges::any_of(row.versions, &Version::tombstone)) return std::nullopt;
  try {
    const auto json = nlohmann::json::parse(row.versions.front().value);
    return AccessToken{json.at("name"),   json.at("volumes"), json.at("read_only"),
                       json.at("issuer"), json.at("hash"),    json.at("seal_key")};
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

}  // namespace kinfs::daemon
