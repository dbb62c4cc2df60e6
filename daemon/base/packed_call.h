// The encoders and decoders of an endpoint (daemon/host/endpoint.h) whose types list their fields (fs/format/fields.h).
#pragma once

#include <string>
#include <vector>

#include "fs/format/fields.h"

namespace kinfs::daemon {

template <class Question, class Answer>
struct PackedCall {
  using Request = Question;
  using Response = Answer;
  /// The wire limits the size of one argument, so a large request takes several.
  static std::vector<std::string> encode_request(const Request& request) {
    const auto bytes = fs::pack(request);
    std::vector<std::string> out;
    for (std::size_t at = 0; at < bytes.size(); at += kMaxKeyBytes) out.push_back(bytes.substr(at, kMaxKeyBytes));
    return out;
  }
  static Result<Request> decode_request(const std::vector<std::string>& arguments) {
    Bytes joined;
    for (const auto& part : arguments) joined += part;
    return decode<Request>(joined);
  }
  static Bytes encode_response(const Response& response) { return fs::pack(response); }
  static Result<Response> decode_response(ByteView bytes) { return decode<Response>(bytes); }

 private:
  template <class T>
  static Result<T> decode(ByteView bytes) {
    auto record = fs::unpack<T>(bytes);
    if (!record) return fail(Errc::kInvalid, "a call of kinfsd is malformed");
    return record;
  }
};

}  // namespace kinfs::daemon
