#include "client/library/calls.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "storage/base/base64.h"

namespace kinfs::kv {
namespace {

using nlohmann::json;

Call write_call(const char* method, const std::string& key, std::string body, const Options& options) {
  auto call = read_call(key, options);
  call.method = method;
  call.body = std::move(body);
  if (options.w != 0) call.query += "&w=" + std::to_string(options.w);
  if (!options.sync) call.query += "&sync=false";
  return call;
}

Call with_context(Call call, const Context& context, const Options& options) {
  if (options.if_unchanged) {
    call.header = context.text.empty() ? "If-None-Match: *" : "If-Match: " + context.text;
    call.goes_once = true;  // the second attempt would take the first for a change
  } else {
    call.header = "Kinfs-Context: " + (context.text.empty() ? "none" : context.text);
    call.goes_once = context.text == "*";
  }
  return call;
}

std::string decoded(const json& text) { return from_base64(text.get<std::string>()).value(); }

// These throw if the reply is of another kind.

void read_into(Written& out, Reply& reply) { out.context = {std::move(reply.context)}; }

void read_into(Got& out, Reply& reply) {
  out.context = {std::move(reply.context)};
  if (reply.status == 404) return;
  if (!reply.is_json) return out.values.push_back(std::move(reply.body));
  const auto body = json::parse(reply.body);
  for (const auto& sibling : body.at("siblings")) out.values.push_back(decoded(sibling.at("value")));
}

void read_into(Count& out, Reply& reply) { out.value = json::parse(reply.is_json ? reply.body : "").at("value"); }

void read_into(Members& out, Reply& reply) {
  const auto body = json::parse(reply.is_json ? reply.body : "");
  for (const auto& member : body.at("members_base64")) out.values.push_back(decoded(member));
}

}  // namespace

std::string Call::target() const {
  std::string out;
  for (const char& c : key) {
    const bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-';
    out += is_plain ? std::string(1, c) : '%' + to_hex({&c, 1});
  }
  return query.empty() ? out : out + '?' + query.substr(1);
}

Call read_call(const std::string& key, const Options& options) {
  return {.key = key, .query = options.r != 0 ? "&r=" + std::to_string(options.r) : ""};
}

Call put_call(const std::string& key, std::string value, const Context& context, const Options& options) {
  return with_context(write_call("PUT", key, std::move(value), options), context, options);
}

Call remove_call(const std::string& key, const Context& context, const Options& options) {
  return with_context(write_call("DELETE", key, "", options), context, options);
}

Call change_call(const std::string& key, const std::string& op, std::string body, const Options& options) {
  auto call = write_call("POST", key, std::move(body), options);
  call.query += "&op=" + op;
  call.goes_once = true;
  return options.if_unchanged ? with_context(std::move(call), {}, options) : call;  // the host refuses that
}

bool is_header_text(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

Error error_in(const Reply& reply) {
  if (reply.status == 0) return {Errc::kUnavailable, reply.body};
  const auto body = json::parse(reply.body, nullptr, /*allow_exceptions=*/false);
  const bool has_words = body.contains("message") && body["message"].is_string();
  Error out{Errc::kInvalid, has_words ? body["message"].get<std::string>()
                                      : "the answer has the HTTP status " + std::to_string(reply.status)};
  if (reply.status == 401 || reply.status == 403) out.code = Errc::kDenied;
  if (reply.status == 412) out.code = Errc::kChanged;
  if (reply.status == 413 || reply.status == 414 || reply.status == 431) out.code = Errc::kTooLarge;
  if (reply.status == 408 || reply.status >= 500) out.code = Errc::kUnavailable;
  return out;
}

template <class T>
Result<T> result_in(Reply reply) {
  const bool is_absent = reply.status == 404 && !reply.context.empty();
  if ((reply.status < 200 || reply.status > 300) && !is_absent) return tl::unexpected(error_in(reply));
  T out;
  out.is_degraded = reply.is_degraded;
  try {
    read_into(out, reply);
  } catch (const std::exception&) {
    return tl::unexpected(
        Error{Errc::kInvalid, "this call does not fit the type of the volume; see `kinfs volume list`"});
  }
  return out;
}

template Result<Got> result_in(Reply);
template Result<Written> result_in(Reply);
template Result<Count> result_in(Reply);
template Result<Members> result_in(Reply);

}  // namespace kinfs::kv
