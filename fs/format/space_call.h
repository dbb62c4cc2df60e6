// The call by which a mount asks its daemon for disk space. It is an endpoint of the daemon, which answers it in
// daemon/host/past/space_requests.h. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "fs/format/entry.h"
#include "fs/format/fields.h"

namespace kinfs::fs {

struct SpaceRequest {
  /// The numbers are sent.
  enum class Verb : std::uint8_t {
    kWrite = 1,      // `bytes` are to be written to a file that then has `file_bytes`; answered within about a second
    kOverwrite = 2,  // the file at `place`, of `file_bytes`, is to be overwritten
    kAllowOverwrites = 3,  // no host is to protect overwritten versions for `for_ns`, at most for a day
  };
  Verb verb = Verb::kWrite;
  std::uint64_t bytes = 0, file_bytes = 0;
  NamePlace place = {};
  std::int64_t for_ns = 0;
  static auto fields(auto& v) {
    return std::tie(v.verb, v.bytes, v.file_bytes, v.place.first, v.place.second, v.for_ns);
  }
};

struct SpaceResponse {
  /// The numbers are sent.
  enum class Space : std::uint8_t {
    kThere = 1,
    kComing = 2,  // ask again; the daemon stops making space if nobody does
    kNone = 3,
  };
  Space space = Space::kThere;
  std::uint64_t overwrite_bytes = UINT64_MAX;  // files of this size in all may be overwritten without a further call
  static auto fields(auto& v) { return std::tie(v.space, v.overwrite_bytes); }
};

struct SpaceCall {
  static constexpr const char* kName = "space";
  using Request = SpaceRequest;
  using Response = SpaceResponse;
  static std::vector<Bytes> encode_request(const Request& request) { return {pack(request)}; }
  static Result<Request> decode_request(const std::vector<Bytes>& arguments) {
    if (arguments.size() != 1) return fail(Errc::kInvalid, "space takes one request");
    return unpack<Request>(arguments.front());
  }
  static Bytes encode_response(const Response& response) { return pack(response); }
  static Result<Response> decode_response(ByteView bytes) { return unpack<Response>(bytes); }
};

}  // namespace kinfs::fs
