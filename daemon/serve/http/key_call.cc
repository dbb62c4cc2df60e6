#include "daemon/serve/http/key_call.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "daemon/base/numbers.h"
#include "daemon/base/values.h"

namespace kinfs::daemon {
namespace {

using crdt::Type;

bool has_plain_values(Type type) { return type == Type::kSiblings || type == Type::kLww; }

Result<Bytes> key_in(std::string_view encoded) {
  if (encoded.empty())
    return fail(Errc::kInvalid, "the key is missing: the path is /v1/VOLUME/KEY, or /v1/VOLUME for a list");
  auto key = percent_decoded(encoded, "the key");
  if (!key || key->size() <= kMostUrlKeyBytes) return key;
  return fail(Errc::kNameTooLong,
              fmt::format("the key has {} bytes; over HTTP a key has at most {}", key->size(), kMostUrlKeyBytes));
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

Result<void> read_conditions(const HttpRequest& request, KeyCall& call) {
  for (const bool is_match : {true, false}) {
    const auto* text = request.header(is_match ? "if-match" : "if-none-match");
    if (text == nullptr || (call.reads && text->empty())) continue;
    auto& tags = is_match ? call.if_match : call.if_none_match;
    tags = tags_in(*text, /*takes_weak=*/!is_match, call.row, call.seal_key);
    if (tags) continue;
    return fail(Errc::kInvalid, fmt::format("{} is no context of this key, nor * or a list of ETags in their quotes",
                                            is_match ? "If-Match" : "If-None-Match"));
  }
  return {};
}

/// Reads which values the change replaces, and on which condition.
Result<void> read_context(const HttpRequest& request, KeyCall& call) {
  using enum KeyChange::Condition;
  auto& change = call.change;
  const auto* context = request.header("kinfs-context");
  const auto &match = call.if_match, &none = call.if_none_match;
  if (!has_plain_values(call.type) && ((context != nullptr && *context != "*") || match || none))
    return fail(Errc::kInvalid, "counters and sets merge by themselves, and take no context and no condition");
  if (match && none) return fail(Errc::kInvalid, "a write takes If-Match or If-None-Match, but not both");
  // By RFC 9110 such a condition holds, so a typing error would overwrite the value.
  if (none && none->has_foreign)
    return fail(Errc::kInvalid, "If-None-Match of a write takes * without quotes, or whole ETags of this key");
  if (none) {
    change.condition = none->is_any ? kAbsent : kNoneOf;
    change.states = none->states;
  }
  if (match) {
    change.condition = match->is_any ? kPresent : kOneOf;
    change.states = match->states;
    if (change.states.size() == 1) change.shown = change.states.front();  // with its past
    if (!match->is_any || context == nullptr) return {};                  // it replaces the values that match
  }
  if (context != nullptr ? *context == "none" : change.verb == KeyChange::Verb::kPut) change.shown.emplace();
  if (context == nullptr || *context == "*" || *context == "none") return {};
  auto shown = shown_by(*context, call.row, call.seal_key);
  if (!shown) {
    return fail(Errc::kInvalid,
                "Kinfs-Context is no context of this key; send the whole Kinfs-Context of a response for the same key");
  }
  change.shown = std::move(*shown);
  return {};
}

bool matches(const TagList& tags, Type type, const Row& row) {
  return tags.is_any || (has_plain_values(type) && has_one_state_of(type, row, tags.states));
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

Result<Volume> open_volume(std::string_view name, bool reads, const AccessToken& token, const Volumes& volumes) {
  if (auto may = check_access(token, name, reads); !may) return pass(std::move(may));
  const auto volume = std::ranges::find(volumes, name, &Volume::name);
  if (volume != volumes.end() && volume->type <= Type::kSet) return *volume;
  return fail(Errc::kUnavailable, fmt::format("this host does not know the volume {} yet; try again", name));
}

OrRefusal<KeyCall> parse_key_call(const HttpRequest& request, const AccessToken& token, const Volumes& volumes,
                                  std::uint32_t most_hosts) {
  const auto refused = [](const auto& failed) { return tl::unexpected(refusal(failed.error())); };
  KeyCall call;
  call.reads = request.method == "GET" || request.method == "HEAD";
  auto path = request.path().substr(kKeysPath.size());
  const auto volume = open_volume(take_until(path, '/'), call.reads, token, volumes);
  if (!volume) return refused(volume);
  const auto key = key_in(path);
  if (!key) return refused(key);
  const auto op = read_query(request.query(), most_hosts, call.change.quorums);
  if (!op) return refused(op);
  call.type = volume->type;
  call.seal_key = token.seal_key;
  call.row = row_key_of(*volume, *key);
  if (!op->empty() && request.method != "POST")
    return tl::unexpected(refusal({Errc::kInvalid, "op goes only with POST"}));
  if (const auto read = read_conditions(request, call); !read)
    return tl::unexpected(refusal(400, "bad_context", read.error().text));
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
  // Conditions count only where the request would succeed without them (RFC 9110, section 13.2.1).
  if (out.status == 200 && call.if_match && !matches(*call.if_match, call.type, got.row))
    return refusal({Errc::kExists, "the key has no value that If-Match names; read it without that header"});
  if (has_plain_values(call.type)) add_context(out, call, {dots_of_values(call.type, got.row), got.row.context});
  // The body stays for its length, and is not sent.
  if (out.status == 200 && call.if_none_match && matches(*call.if_none_match, call.type, got.row)) out.status = 304;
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
