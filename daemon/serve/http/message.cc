#include "daemon/serve/http/message.h"

#include <nlohmann/json.hpp>

namespace kinfs::daemon {

const std::string* HttpRequest::header(std::string_view name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? nullptr : &found->second;
}

HttpResponse refusal(unsigned status, const char* error, const std::string& message) {
  const nlohmann::json body{{"error", error}, {"message", message}};
  HttpResponse out{status, body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"};
  if (status != 504) out.headers.emplace_back("Kinfs-Refused", "true");
  if (status == 401) out.headers.emplace_back("WWW-Authenticate", "Bearer realm=\"kinfs\"");
  if (status == 503) out.headers.emplace_back("Retry-After", "1");
  return out;
}

HttpResponse refusal(const Error& error) {
  switch (error.code) {
    case Errc::kInvalid:
      return refusal(400, "bad_request", error.text);
    case Errc::kAccess:
      return refusal(401, "bad_token", error.text);
    case Errc::kNotPermitted:
      return refusal(403, "forbidden", error.text);
    case Errc::kNotFound:
      return refusal(404, "no_key", error.text);
    case Errc::kExists:
      return refusal(412, "changed", error.text);
    case Errc::kTooLarge:
      return refusal(413, "too_large", error.text);
    case Errc::kNameTooLong:
      return refusal(414, "too_large", error.text);
    case Errc::kUnavailable:
    case Errc::kBusy:
    case Errc::kCancelled:
    case Errc::kRefused:
      return refusal(503, "unavailable", error.text);
    case Errc::kTimeout:
      return refusal(504, "unconfirmed", error.text);
    case Errc::kNoSpace:
      return refusal(507, "no_space", error.text);
    case Errc::kNotDirectory:
    case Errc::kIsDirectory:
    case Errc::kNotEmpty:
    case Errc::kCorrupt:
    case Errc::kFormat:
    case Errc::kUnsupported:
    case Errc::kIo:
    case Errc::kInternal:
      break;
  }
  return refusal(500, "internal", error.text);
}

}  // namespace kinfs::daemon
