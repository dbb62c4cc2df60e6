#include "daemon/base/key_calls.h"

#include <nlohmann/json.hpp>

#include "daemon/base/numbers.h"
#include "storage/base/base64.h"

namespace kinfs::daemon {

std::vector<Bytes> KeysCall::encode_request(const Request& request) {
  std::vector<Bytes> out{request.volume.name, Bytes(crdt::name_of(request.volume.type)), request.prefix,
                         std::to_string(request.from.partition)};
  if (request.from.after) out.push_back(*request.from.after);
  return out;
}

Result<KeysCall::Request> KeysCall::decode_request(const std::vector<Bytes>& arguments) {
  const Error wrong{Errc::kInvalid, "keys takes a volume, its type, a prefix, a partition and perhaps a key"};
  if (arguments.size() != 4 && arguments.size() != 5) return tl::unexpected(wrong);
  const auto type = crdt::type_named(arguments[1]);
  const auto partition = parse_decimal(arguments[3]).value_or(-1);
  if (!is_volume_name(arguments[0]) || !type || partition < 0 || partition >= kPartitions) return tl::unexpected(wrong);
  Request out{{arguments[0], *type}, arguments[2], {static_cast<std::uint16_t>(partition)}};
  if (arguments.size() == 5) out.from.after = arguments[4];
  return out;
}

Bytes KeysCall::encode_response(const Response& response) {
  nlohmann::ordered_json page;
  if (response.next.after) page["after"] = to_base64(*response.next.after);
  auto& keys = page["keys"] = nlohmann::ordered_json::array();
  for (const auto& key : response.keys) keys.push_back(to_base64(key));
  if (!response.next.is_end()) page["partition"] = response.next.partition;
  return page.dump();
}

Result<KeysCall::Response> KeysCall::decode_response(ByteView bytes) {
  try {
    const auto decoded = [](const nlohmann::ordered_json& text) {
      return from_base64(text.get<std::string>()).value();
    };
    const auto page = nlohmann::ordered_json::parse(bytes);
    Response out{.next = {page.value("partition", std::uint16_t{kPartitions})}};
    for (const auto& key : page.at("keys")) out.keys.push_back(decoded(key));
    if (page.contains("after")) out.next.after = decoded(page.at("after"));
    return out;
  } catch (const std::exception& error) {
    return fail(Errc::kInternal, std::string("a host has sent a malformed list of keys: ") + error.what());
  }
}

}  // namespace kinfs::daemon
