#include "daemon/base/withheld_calls.h"

#include <sstream>

#include "storage/model/record_codec.h"

namespace kinfs::daemon {

std::optional<RowKey> row_key_in_hex(const std::string& word) {
  const auto key = parse_row_key(from_hex(word).value_or(""));
  return key ? std::optional(*key) : std::nullopt;
}

std::vector<std::string> WithheldCall::encode_request(Request after) { return {std::to_string(after)}; }

Result<WithheldCall::Request> WithheldCall::decode_request(const std::vector<std::string>& arguments) {
  if (Request after = 0; arguments.size() == 1 && std::istringstream(arguments.front()) >> after) return after;
  return fail(Errc::kInvalid, "withheld takes one number");
}

Bytes WithheldCall::encode_response(const Response& page) {
  auto out = std::to_string(page.next);
  for (const auto& [row, path] : page.changes) out += " " + to_hex(row_key_bytes(row)) + " " + path + '\0';
  return out;
}

Result<WithheldCall::Response> WithheldCall::decode_response(ByteView bytes) {
  const auto malformed = fail(Errc::kInternal, "the daemon's list of withheld changes cannot be read");
  std::istringstream words{std::string(bytes)};
  Response out;
  if (!(words >> out.next)) return malformed;
  for (std::string word, path; words >> word;) {
    const auto row = row_key_in_hex(word);
    if (!row || !std::getline(words.ignore(), path, '\0')) return malformed;
    out.changes.push_back({*row, path});
  }
  return out;
}

}  // namespace kinfs::daemon
