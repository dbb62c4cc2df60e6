// Requests and responses of HTTP, as plain values.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Names are in lower case. The values of a repeated header are joined by commas.
using HttpHeaders = std::map<std::string, std::string, std::less<>>;

struct HttpRequest {
  std::string method;
  std::string target;  // path and query, as sent
  HttpHeaders headers;
  Bytes body;

  /// Returns null if the request has no such header.
  const std::string* header(std::string_view name) const;
  std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
  std::string_view query() const { return std::string_view(target).substr(std::min(target.size(), path().size() + 1)); }
};

/// Returns path and query of a request's target, which may also be a whole URL (RFC 9112, section 3.2.2).
std::string origin_form_of(std::string_view target);
/// Fails with kInvalid for a name that is no token (RFC 9110, section 5.1): it may be a condition with a typing error.
Result<void> check_header_names(const HttpHeaders& headers);
/// Returns the text up to the first `separator`, and removes both from `text`.
std::string_view take_until(std::string_view& text, char separator);
/// Fails with kInvalid, and names `what` then.
Result<Bytes> percent_decoded(std::string_view encoded, std::string_view what);

/// Hears of each request that has got a response.
using HttpObserver = std::function<void(std::string_view method, unsigned status, std::int64_t took_us)>;

inline constexpr const char* kJsonType = "application/json";
inline constexpr const char* kPlainTextType = "text/plain; charset=utf-8";

struct HttpResponse {
  unsigned status = 200;
  Bytes body;
  const char* type = kJsonType;
  std::vector<std::pair<const char*, std::string>> headers;
};

/// A value, or the response that refuses the request.
template <class T>
using OrRefusal = tl::expected<T, HttpResponse>;

/// Returns a response with the body {error, message}. `error` is a word for programs.
HttpResponse refusal(unsigned status, const char* error, const std::string& message);
HttpResponse refusal(const Error& error);

}  // namespace kinfs::daemon
