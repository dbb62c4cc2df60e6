#include "daemon/serve/http/message.h"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace kinfs::daemon {

const std::string* HttpRequest::header(std::string_view name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? nullptr : &found->second;
}

std::string origin_form_of(std::string_view target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (target.size() < scheme.size() || ::strncasecmp(target.data(), scheme.data(), scheme.size()) != 0) continue;
    const auto rest = target.substr(std::min(target.size(), target.find_first_of("/?", scheme.size())));
    return fmt::format("{}{}", rest.starts_with('/') ? "" : "/", rest);
  }
  return std::string(target);
}

Result<void> check_header_names(const HttpHeaders& headers) {
  for (const auto& [name, value] : headers) {
    bool is_good = !name.empty() &&
                   name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~") == std::string::npos;
    auto meant = name;
    std::ranges::replace(meant, '_', '-');
    for (const std::string_view guard : {"if-match", "if-none-match", "kinfs-context"})
      is_good &= name == guard || meant != guard;
    if (!is_good)
      return fail(Errc::kInvalid, fmt::format("the header '{}' is malformed; write NAME: VALUE on one line, with "
                                              "hyphens in the name and no space before the colon",
                                              name));
  }
  return {};
}

std::string_view take_until(std::string_view& text, char separator) {
  const auto front = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), front.size() + 1));
  return front;
}

Result<Bytes> percent_decoded(std::string_view encoded, std::string_view what) {
  Bytes out;
  for (std::size_t i = 0; i < encoded.size(); ++i) {
    if (encoded[i] != '%') {
      out += encoded[i];
      continue;
    }
    const auto byte = from_hex(encoded.substr(i + 1, 2));
    if (!byte || byte->empty())
      return fail(Errc::kInvalid, fmt::format("{} has a % without two hexadecimal digits; write % as %25", what));
    out += *byte;
    i += 2;
  }
  return out;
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
