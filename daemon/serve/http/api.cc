#include "daemon/serve/http/api.h"

#include <fmt/format.h>
#include <strings.h>
#include <nlohmann/json.hpp>

#include "daemon/serve/http/key_pages.h"
#include "daemon/serve/kv/key_list.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kOpenApi =
#include "openapi.inc"
    ;

bool asks_for_list(const HttpRequest& request) {
  const auto path = request.path();
  return (request.method == "GET" || request.method == "HEAD") && path.starts_with(kKeysPath) &&
         path.find('/', kKeysPath.size()) == std::string_view::npos;
}

}  // namespace

std::string http_url_of(const Config& config) {
  const auto& http = config.http;
  if (http.host.empty()) return {};
  if (!http.url.empty()) return http.url;
  auto host = http.host;
  if (host == "0.0.0.0" || host == "[::]") {
    const auto own = std::ranges::find(config.members, config.name, &MemberConfig::name);
    const auto address =
        parse_address(config.address.empty() && own != config.members.end() ? own->address : config.address);
    host = address ? address->first : config.name;
  }
  return fmt::format("{}://{}:{}", http.certificate.empty() ? "http" : "https", host, http.port);
}

void HttpApi::saved(const Batch& batch) {
  tokens_.saved(batch);
  if (batch.meta) volumes_ = with_first_volumes(batch.meta->volumes);
}

Task<Result<std::shared_ptr<const AccessToken>>> HttpApi::authenticate(const HttpRequest& request) {
  constexpr std::string_view kScheme = "Bearer ";
  const auto* header = request.header("authorization");
  if (header == nullptr || ::strncasecmp(header->c_str(), kScheme.data(), kScheme.size()) != 0) {
    co_return fail(Errc::kAccess, "send the header 'Authorization: Bearer TOKEN'; `kinfs token create` makes a token");
  }
  auto text = header->substr(header->rfind(' ') + 1);
  co_return co_await tokens_.check(std::move(text));
}

Task<OrRefusal<KeyCall>> HttpApi::key_call_in(const HttpRequest& request) {
  if (const auto path = request.path(); path == "/health" || path == "/layout" || path == "/openapi.yaml") {
    auto refused = refusal(405, "wrong_method", fmt::format("{} takes only GET, without a body", path));
    refused.headers.emplace_back("Allow", "GET, HEAD, OPTIONS");
    co_return tl::unexpected(std::move(refused));
  }
  if (!request.path().starts_with(kKeysPath)) {
    co_return tl::unexpected(refusal(
        404, "no_route", "there is no such route; keys are at /v1/VOLUME/KEY, and GET /openapi.yaml describes all"));
  }
  const auto token = co_await authenticate(request);
  if (!token) co_return tl::unexpected(refusal(token.error()));
  co_return parse_key_call(request, **token, volumes_, node_.roams(node_.self()) ? 1 : node_.quorum().n);
}

Task<std::optional<HttpResponse>> HttpApi::screen(const HttpRequest& request) {
  auto call = co_await key_call_in(request);
  co_return call ? std::nullopt : std::optional(std::move(call).error());
}

Task<HttpResponse> HttpApi::answer(HttpRequest& request) {
  // Load balancers check with any of these.
  if (request.method == "GET" || request.method == "HEAD" || request.method == "OPTIONS") {
    if (request.path() == "/health") co_return health(request.query());
    if (request.path() == "/openapi.yaml") co_return HttpResponse{200, kOpenApi, "application/yaml"};
    if (request.path() == "/layout") co_return co_await serve_layout(request);
  }
  if (asks_for_list(request)) co_return co_await serve_list(request);
  auto response = co_await serve_key(request);
  response.headers.emplace_back("Kinfs-Layout", layout_name());
  co_return response;
}

Task<HttpResponse> HttpApi::serve_key(HttpRequest& request) {
  auto call = co_await key_call_in(request);
  if (!call) co_return std::move(call).error();
  if (call->reads) co_return co_await serve_read(*call);
  if (const auto taken = take_body(call->change, std::move(request.body)); !taken) co_return refusal(taken.error());
  const auto written = co_await writer_.write(call->type, call->row, std::move(call->change));
  co_return written ? response_to_write(*call, *written) : refusal(written.error());
}

Task<HttpResponse> HttpApi::serve_read(const KeyCall& call) {
  const auto until_ms = cluster::awake_ms() + kQueueMs;
  const auto r = call.change.quorums.r;
  co_await reads_.acquire();
  Result<GetResult> got = too_late();
  if (in_time(until_ms)) got = co_await get_row(access_, call.row, r, /*wants_lease=*/r == 0);
  reads_.release();
  const auto bytes = got ? scan_weight({}, got->row) : 0;
  const auto turn = co_await pace_.turn(bytes, until_ms);
  if (!got || !turn) co_return refusal(got ? turn.error() : got.error());
  co_return pace_.charge([&] { return response_to_read(call, *got); });
}

Task<HttpResponse> HttpApi::serve_list(const HttpRequest& request) {
  const auto until_ms = cluster::awake_ms() + kQueueMs;
  const auto token = co_await authenticate(request);
  if (!token) co_return refusal(token.error());
  auto volume = open_volume(request.path().substr(kKeysPath.size()), /*reads=*/true, **token, volumes_);
  if (!volume) co_return refusal(volume.error());
  auto page = KeyPage::begin(std::move(*volume), request.query());
  if (!page) co_return refusal(page.error());
  while (page->wants_more()) {
    const auto turn = co_await pace_.turn(kMaxValueBytes, until_ms);  // lists give way to files, as large values do
    if (!turn) co_return refusal(turn.error());
    auto answer = pace_.charge([&] { return list_own_keys(access_, page->next_request()); });
    if (!answer) answer = co_await list_keys(access_, peers_, page->next_request());
    if (!answer) co_return refusal({Errc::kUnavailable, answer.error().text});
    page->take(std::move(*answer));
  }
  co_return pace_.charge([&] { return page->response(); });
}

HttpResponse HttpApi::health(std::string_view query) const {
  if (!query.empty() && query != "quorum=true" && query != "quorum=false")
    return refusal({Errc::kInvalid, "/health takes only quorum=true"});
  if (!node_.knows_members() || !node_.layouts().is_member(node_.self())) {
    return refusal({Errc::kUnavailable, "this host is not a member of its cluster now; see `kinfs status`"});
  }
  int balance = 1;  // near hosts in reach, less those that are not
  for (const auto& peer : node_.peers()) {
    if (peer.member.node != node_.self() && !node_.roams(peer.member.node)) balance += peer.suspected ? -1 : 1;
  }
  const bool has_quorum = balance > 0 && !node_.roams(node_.self());
  if (!has_quorum && query == "quorum=true")
    return refusal({Errc::kUnavailable, "this host roams, or reaches too few others"});
  return {200, nlohmann::json{{"status", "ok"}, {"quorum", has_quorum}}.dump() + "\n"};
}

std::string HttpApi::layout_name() const { return fmt::format("{}-{:x}", node_.layout().number, node_.layout().hash); }

Task<Unit> HttpApi::learn_url(NodeId host, std::map<NodeId, std::string>& urls) {
  constexpr std::uint32_t kUrlMs = 500;
  auto url = co_await ask_peer<HttpUrlCall>(peers_, node_, host, {}, kUrlMs);
  if (url) urls[host] = std::move(*url);
  co_return Unit{};
}

Task<HttpResponse> HttpApi::serve_layout(const HttpRequest& request) {
  const auto token = co_await authenticate(request);
  if (!token) co_return refusal(token.error());
  if (auto state = health({}); state.status != 200) co_return state;
  // No URL is kept for the next request: its host may have withdrawn it by then.
  std::map<NodeId, std::string> urls{{node_.self(), url_}};
  std::vector<Task<Unit>> questions;
  for (const auto& peer : node_.peers()) {
    const auto host = peer.member.node;
    if (host != node_.self() && !peer.suspected && !node_.roams(host)) questions.push_back(learn_url(host, urls));
  }
  co_await when_all(std::move(questions));
  auto hosts = nlohmann::json::array(), owners = nlohmann::json::array(), volumes = nlohmann::json::object();
  std::map<NodeId, std::size_t> numbers;
  for (std::uint16_t partition = 0; partition < kPartitions; ++partition) {
    auto& of_partition = owners.emplace_back(nlohmann::json::array());
    for (const auto owner : node_.owners(partition)) {
      const auto [number, is_new] = numbers.try_emplace(owner, hosts.size());
      of_partition.push_back(number->second);
      if (!is_new) continue;
      if (node_.is_banned(owner)) urls[owner].clear();
      const bool is_silent = !urls.contains(owner);
      hosts.push_back({{"name", node_.name_of(owner)}, {"url", urls[owner]}, {"silent", is_silent}});
    }
  }
  for (const auto& volume : volumes_) {
    if (std::ranges::count((*token)->volumes, volume.name) == 0 || volumes.contains(volume.name)) continue;
    const auto row = row_key_of(volume, "");
    volumes[volume.name] = {{"number", static_cast<std::uint32_t>(row.volume)},
                            {"prefix", to_hex(row.partition_key)},
                            {"type", crdt::name_of(volume.type)}};
  }
  const nlohmann::json body{{"layout", layout_name()}, {"hosts", hosts}, {"volumes", volumes}, {"owners", owners}};
  co_return HttpResponse{200, body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"};
}

}  // namespace kinfs::daemon
