// The endpoints (daemon/host/endpoint.h) of the service for keys. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/base/result.h"
#include "storage/model/key.h"
#include "storage/model/volumes.h"

namespace kinfs::daemon {

/// A place in the list of a volume's keys, which has the order of the ring.
struct KeyPosition {
  std::uint16_t partition = 0;
  std::optional<Bytes> after;  // nullopt: before the first key of the partition
  bool is_end() const { return partition >= kPartitions; }
};

/// Returns one page of keys. On the wire, with the keys of the response in base64:
///
///   keys VOLUME TYPE PREFIX PARTITION [AFTER]   {keys[], partition, after}
///
/// `partition` is absent on the last page.
struct KeysCall {
  static constexpr const char* kName = "keys";
  struct Request {
    Volume volume;  // only its name and type count
    Bytes prefix;
    KeyPosition from;
  };
  struct Response {
    std::vector<Bytes> keys;
    KeyPosition next;
  };
  static std::vector<Bytes> encode_request(const Request& request);
  static Result<Request> decode_request(const std::vector<Bytes>& arguments);
  static Bytes encode_response(const Response& response);
  static Result<Response> decode_response(ByteView bytes);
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
