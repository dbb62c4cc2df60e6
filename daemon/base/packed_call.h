// The encoders and decoders of an endpoint (daemon/host/endpoint.h) whose types list their fields (fs/past/fields.h).
#pragma once

#include <string>
#include <vector>

#include "fs/past/fields.h"

namespace kinfs::daemon {

template <class Question, class Answer>
struct PackedCall {
  using Request = Question;
  using Response = Answer;
  static std::vector<std::string> encode_request(const Request& request) { return {fs::pack(request)}; }
  static Result<Request> decode_request(const std::vector<std::string>& arguments) {
    return decode<Request>(arguments.empty() ? ByteView() : ByteView(arguments.front()));
  }
  static Bytes encode_response(const Response& response) { return fs::pack(response); }
  static Result<Response> decode_response(ByteView bytes) { return decode<Response>(bytes); }

 private:
  template <class T>
  static Result<T> decode(ByteView bytes) {
    auto record = fs::unpack<T>(bytes);
    if (!record) return fail(Errc::kInvalid, "a call of kinfsd is malformed; if kinfs was upgraded, restart kinfsd");
    return record;
  }
};

}  // namespace kinfs::daemon
