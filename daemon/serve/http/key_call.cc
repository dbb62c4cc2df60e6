#include "daemon/serve/http/key_call.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "daemon/base/numbers.h"
#include "daemon/base/values.h"
#include "daemon/serve/http/contexts.h"

namespace kinfs::daemon {
namespace {

using crdt::Type;

bool has_plain_values(Type type) { return type == Type::kSiblings || type == Type::kLww; }

/// Returns the text up to the first `separator`, and removes both from `text`.
std::string_view take_until(std::string_view& text, char separator) {
  const auto front = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), front.size() + 1));
  return front;
}

Result<Bytes> key_in(std::string_view encoded) {
  Bytes key;
  for (std::size_t i = 0; i < encoded.size(); ++i) {
    if (encoded[i] != '%') {
      key += encoded[i];
      continue;
    }
    const auto byte = from_hex(encoded.substr(i + 1, 2));
    if (!byte || byte->empty())
      return fail(Errc::kInvalid, "the key has a % without two hexadecimal digits; write % as %25");
    key += *byte;
    i += 2;
  }
  if (key.empty()) return fail(Errc::kInvalid, "the key is missing: the path is /v1/VOLUME/KEY");
  if (key.size() <= kMostUrlKeyBytes) return key;
  return fail(Errc::kNameTooLong,
              fmt::format("the key has {} bytes; over HTTP a key has at most {}", key.size(), kMostUrlKeyBytes));
}

/// Returns the value of `op`.
Result<std::string_view> read_query(std::string_view query, std::uint32_t most_hosts, Quorums& quorums) {
  std::string_view op;
  while (!query.empty()) {
    auto value = take_until(query, '&');
    const auto name = take_until(value, '=');
    if (name == "r" || name == "w") {
      const auto hosts = parse_decimal(value).value_or(0);
      if (hosts < 1 || hosts > most_hosts)
        return fail(Errc::kInvalid,
                    fmt::format("{} is '{}'; this host takes 1 to {}, the number of copies, or only 1 if it roams",
                                name, value, most_hosts));
      (name == "r" ? quorums.r : quorums.w) = static_cast<std::uint32_t>(hosts);
    } else if (name == "sync") {
      quorums.sync = value == "true" || value == "1";
      if (!quorums.sync && value != "false" && value != "0")
        return fail(Errc::kInvalid, fmt::format("sync is '{}'; it takes true or false", value));
    } else if (name == "op") {
      if (value != "add" && value != "insert" && value != "erase")
        return fail(Errc::kInvalid, fmt::format("op is '{}'; a counter takes add, and a set insert or erase", value));
      op = value;
    } else {
      return fail(Errc::kInvalid,
                  fmt::format("there is no parameter '{}', only r, w, sync and op; write a ? in a key as %3F", name));
    }
  }
  return op;
}

Result<void> check_access(const AccessToken& token, std::string_view volume, bool reads) {
  if (volume == "home") return fail(Errc::kNotPermitted, "volume home holds files, and no token opens it");
  if (std::ranges::count(token.volumes, volume) == 0) {
    return fail(Errc::kNotPermitted, fmt::format("this token does not open the volume '{}', only: {}", volume,
                                                 fmt::join(token.volumes, ", ")));
  }
  if (token.is_read_only && !reads)
    return fail(Errc::kNotPermitted, "this token is read-only; `kinfs token create` makes one that writes");
  return {};
}

/// Returns nullopt if a volume of that type takes no such write.
std::optional<KeyChange::Verb> verb_of(Type type, const std::string& method, std::string_view op) {
  using enum KeyChange::Verb;
  if (method == "DELETE") return kRemove;
  if (method == "PUT" && has_plain_values(type)) return kPut;
  if (method != "POST") return std::nullopt;
  if (type == Type::kCounter && (op.empty() || op == "add")) return kAdd;
  if (type == Type::kSet && op != "add") return op == "erase" ? kErase : kInsert;
  return std::nullopt;
}

HttpResponse wrong_method(const Volume& volume) {
  const auto* write = has_plain_values(volume.type)   ? "PUT"
                      : volume.type == Type::kCounter ? "POST with op=add"
                                                      : "POST with op=insert or op=erase";
  auto out = refusal(405, "wrong_method",
                     fmt::format("volume {} is of the type {}; it takes GET, DELETE and {}", volume.name,
                                 crdt::name_of(volume.type), write));
  out.headers.emplace_back("Allow",
                           has_plain_values(volume.type) ? "GET, HEAD, PUT, DELETE" : "GET, HEAD, POST, DELETE");
  return out;
}

/// Reads which values the change replaces, and on which condition.
Result<void> read_context(const HttpRequest& request, KeyCall& call) {
  using enum KeyChange::Condition;
  auto& change = call.change;
  const auto *context = request.header("kinfs-context"), *match = request.header("if-match"),
             *none = request.header("if-none-match");
  if (!has_plain_values(call.type) &&
      ((context != nullptr && *context != "*") || match != nullptr || none != nullptr)) {
    return fail(Errc::kInvalid, "counters and sets merge by themselves, and take no context and no condition");
  }
  if (none != nullptr && (*none != "*" || match != nullptr))
    return fail(Errc::kInvalid, "a write takes If-None-Match only with *, and without If-Match");
  if (none != nullptr) change.condition = kAbsent;
  if (match != nullptr) change.condition = *match == "*" ? kPresent : kUnchanged;
  if (change.condition == kUnchanged || context == nullptr) context = match;
  if (context != nullptr ? *context == "none" : change.verb == KeyChange::Verb::kPut) change.shown.emplace();
  if (context == nullptr || *context == "*" || *context == "none") return {};
  auto shown = shown_by(*context, call.row, call.seal_key);
  if (!shown) {
    return fail(Errc::kInvalid,
                fmt::format("{} is no context of this key; send the whole Kinfs-Context of a response for the same key",
                            context == match ? "If-Match" : "Kinfs-Context"));
  }
  change.shown = std::move(*shown);
  return {};
}

void add_context(HttpResponse& response, const KeyCall& call, const ShownValues& shown) {
  // With many siblings, both would not fit into the buffer of a proxy.
  if (response.status < 300) response.headers.emplace_back("ETag", entity_tag(call.row, shown));
  response.headers.emplace_back("Kinfs-Context", context_text(call.row, shown, call.seal_key));
}

HttpResponse json_response(unsigned status, const nlohmann::json& body) {
  return {status, body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"};
}

HttpResponse response_with_values(Type type, const Row& row) {
  const auto values = values_in(type, row);
  if (values.empty()) return refusal({Errc::kNotFound, "there is no such key"});
  if (values.size() == 1) return {200, values[0][0]->value, "application/octet-stream"};
  auto siblings = nlohmann::json::array();
  for (const auto& equal : values) {
    siblings.push_back(
        {{"value", to_base64(equal[0]->value)}, {"host", equal[0]->host}, {"time", iso_time(equal[0]->time_ns)}});
  }
  return json_response(300, {{"siblings", std::move(siblings)}});
}

HttpResponse response_with_merged(Type type, const Row& row) {
  const auto state = crdt::merged(type, row);
  if (!state) return refusal(state.error());
  if (type == Type::kCounter) {
    const auto value = crdt::value(*state);
    return value ? json_response(200, {{"value", *value}}) : refusal(value.error());
  }
  const auto members = crdt::elements(*state);
  if (!members) return refusal(members.error());
  auto encoded = nlohmann::json::array();
  for (const auto& member : *members) encoded.push_back(to_base64(member));
  return json_response(200, {{"members", *members}, {"members_base64", std::move(encoded)}});
}

}  // namespace

OrRefusal<KeyCall> parse_key_call(const HttpRequest& request, const AccessToken& token, const Volumes& volumes,
                                  std::uint32_t most_hosts) {
  const auto refused = [](const auto& failed) { return tl::unexpected(refusal(failed.error())); };
  KeyCall call;
  call.reads = request.method == "GET" || request.method == "HEAD";
  auto path = request.path().substr(kKeysPath.size());
  const auto name = take_until(path, '/');
  if (const auto may = check_access(token, name, call.reads); !may) return refused(may);
  const auto key = key_in(path);
  if (!key) return refused(key);
  const auto op = read_query(request.query(), most_hosts, call.change.quorums);
  if (!op) return refused(op);
  const auto volume = std::ranges::find(volumes, name, &Volume::name);
  if (volume == volumes.end() || volume->type > Type::kSet) {
    return tl::unexpected(
        refusal({Errc::kUnavailable, fmt::format("this host does not know the volume {} yet; try again", name)}));
  }
  call.type = volume->type;
  call.seal_key = token.seal_key;
  call.row = row_key_of(*volume, *key);
  if (!op->empty() && request.method != "POST")
    return tl::unexpected(refusal({Errc::kInvalid, "op goes only with POST"}));
  if (call.reads) return call;
  if (request.header("content-range") != nullptr || request.header("content-encoding") != nullptr) {
    return tl::unexpected(refusal(
        {Errc::kInvalid, "a value is stored whole and as it is; leave out Content-Range and Content-Encoding"}));
  }
  const auto verb = verb_of(call.type, request.method, *op);
  if (!verb) return tl::unexpected(wrong_method(*volume));
  call.change.verb = *verb;
  if (const auto read = read_context(request, call); !read)
    return tl::unexpected(refusal(400, "bad_context", read.error().text));
  return call;
}

Result<void> take_body(KeyChange& change, Bytes body) {
  if (change.verb == KeyChange::Verb::kRemove && !body.empty()) {
    return fail(Errc::kInvalid,
                "DELETE removes a whole key, and takes no body; POST with op=erase removes a member of a set");
  }
  if (change.verb != KeyChange::Verb::kAdd) {
    change.bytes = std::move(body);
    return {};
  }
  const auto amount = parse_decimal(ByteView(body).substr(0, body.find_last_not_of("\r\n") + 1));
  if (!amount)
    return fail(Errc::kInvalid, "the body must be the amount to add: a decimal number of 64 bits, such as 1 or -5");
  change.amount = *amount;
  return {};
}

HttpResponse response_to_read(const KeyCall& call, const GetResult& got) {
  if (const auto r = call.change.quorums.r; got.degraded && r > 1) {
    return refusal(
        {Errc::kUnavailable, fmt::format("fewer than r={} hosts have answered; try later, or without r", r)});
  }
  auto out =
      has_plain_values(call.type) ? response_with_values(call.type, got.row) : response_with_merged(call.type, got.row);
  if (has_plain_values(call.type)) add_context(out, call, {dots_of_values(call.type, got.row), got.row.context});
  if (got.degraded) out.headers.emplace_back("Kinfs-Degraded", "true");
  out.headers.emplace_back("Cache-Control", "no-store");
  return out;
}

HttpResponse response_to_write(const KeyCall& call, const KeyWritten& written) {
  HttpResponse out{204};
  if (has_plain_values(call.type)) add_context(out, call, written.shown);
  if (written.is_degraded) out.headers.emplace_back("Kinfs-Degraded", "true");
  return out;
}

}  // namespace kinfs::daemon
