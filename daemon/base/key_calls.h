// The endpoints (daemon/host/endpoint.h) of the service for keys. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/base/packed_call.h"
#include "storage/model/key.h"
#include "storage/model/volumes.h"

namespace kinfs::daemon {

/// A place in the list of a volume's keys, which has the order of the ring.
struct KeyPosition {
  std::uint16_t partition = 0;
  std::optional<Bytes> after;  // nullopt: before the first key of the partition
  bool is_end() const { return partition >= kPartitions; }
  static auto fields(auto& v) { return std::tie(v.partition, v.after); }
};
struct KeysRequest {
  Volume volume;  // only its name and type count
  Bytes prefix;
  KeyPosition from;
  static auto fields(auto& v) { return std::tie(v.volume.name, v.volume.type, v.prefix, v.from); }
};
struct KeysResponse {
  std::vector<Bytes> keys;
  KeyPosition next;
  static auto fields(auto& v) { return std::tie(v.keys, v.next); }
};

/// Returns one page of keys.
struct KeysCall : PackedCall<KeysRequest, KeysResponse> {
  static constexpr const char* kName = "keys";
  /// Also fails with kInvalid for a volume or a partition that cannot exist.
  static Result<Request> decode_request(const std::vector<Bytes>& arguments);
};

/// Returns the URL at which programs reach the receiver; empty if it serves no HTTP now.
struct HttpUrlCall {
  static constexpr const char* kName = "http-url";
  struct Request {};
  using Response = std::string;
  static std::vector<Bytes> encode_request(const Request& /*request*/) { return {}; }
  static Result<Request> decode_request(const std::vector<Bytes>& /*arguments*/) { return Request{}; }
  static Bytes encode_response(const Response& response) { return response; }
  static Result<Response> decode_response(ByteView bytes) { return Response(bytes); }
};

}  // namespace kinfs::daemon
