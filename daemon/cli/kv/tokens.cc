#include "daemon/cli/kv/tokens.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "daemon/base/access_token.h"
#include "daemon/base/config.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/kv/writes.h"

namespace kinfs::daemon {
namespace {

struct ListedToken {
  std::string id;
  AccessToken token;
  Version made;
};

struct TokenTable {
  Session session;
  Status status;
  std::vector<ListedToken> valid;  // the oldest first
  bool is_partial = false;
};

Result<TokenTable> read_tokens(const std::string& socket) {
  auto session = Session::open(socket_path_of(socket));
  if (!session) return pass(std::move(session));
  auto status = session->status();
  if (!status) return pass(std::move(status));
  std::vector<ListedToken> valid;
  bool is_partial = false;
  for (auto from = token_row("");;) {
    auto page = session->call([&](auto& c) { return c.scan(from.volume, from.partition_key, from.sort_key, {}); });
    if (!page) return pass(std::move(page));
    for (const auto& [id, row] : page->rows) {
      auto token = access_in(row);
      const auto ends_it = [&token](const Status::Stolen& one) { return one.ends_tokens && one.id == token->issuer; };
      if (token && std::ranges::none_of(status->stolen, ends_it))
        valid.push_back({id, std::move(*token), row.versions.front()});
      from.sort_key = id + '\0';
    }
    is_partial |= page->degraded;
    if (page->complete) break;
  }
  std::ranges::sort(valid, {}, [](const ListedToken& one) { return one.made.hlc; });
  return TokenTable{std::move(*session), std::move(*status), std::move(valid), is_partial};
}

Json token_json(const std::string& id, const AccessToken& token) {
  return {{"id", id}, {"name", token.name}, {"volumes", token.volumes}, {"read_only", token.is_read_only}};
}

void note_hosts_away(const Status& status) {
  for (const auto& host : status.hosts) {
    if (!host.is_up()) complain(fmt::format("note: {} is away, and may accept the token until it is back", host.name));
  }
}

}  // namespace

int token_create(const std::string& socket, const TokenOptions& options) {
  if (const auto good = check_name(options.name, "a token's name"); !good && !options.name.empty())
    return wrong_usage(good.error().text);
  auto table = read_tokens(socket);
  if (!table) return give_up(table.error());
  for (const auto& name : options.volumes) {
    if (const auto volume = find_volume(table->session, name, Holds::kAnything); !volume)
      return give_up(volume.error());
  }
  const auto text = new_token_text(), seal_key = new_token_text();
  if (!text || !seal_key) return give_up((text ? seal_key : text).error());
  const auto id = *token_id_in(*text);
  const AccessToken token{options.name,          options.volumes,   options.read_only,
                          table->status.node.id, token_hash(*text), token_hash(*seal_key)};
  if (const auto done = put_value(table->session, token_row(id), encode_access(token)); !done)
    return give_up(done.error());
  if (options.json) {
    auto json = token_json(id, token);
    json["token"] = *text;
    print_json(json);
    return kExitDone;
  }
  complain(fmt::format("keep this token secret; it is not shown again. To end it: kinfs token revoke {}", id));
  if (!table->status.http) complain("note: this host serves no HTTP; http.listen in its configuration turns that on");
  fmt::print("{}\n", *text);
  return kExitDone;
}

int token_list(const std::string& socket, const TokenOptions& options) {
  const auto table = read_tokens(socket);
  if (!table) return give_up(table.error());
  if (table->is_partial) complain("note: this host is cut off, so the other hosts may have further tokens");
  constexpr auto kLine = "{:<12}  {:<20}  {:<10}  {:<10}  {:<12}  {}\n";
  if (!options.json) fmt::print(kLine, "ID", "NAME", "ACCESS", "CREATED", "ON", "VOLUMES");
  for (const auto& [id, token, made] : table->valid) {
    if (options.json) {
      auto json = token_json(id, token);
      json.update({{"created", iso_time(made.time_ns)}, {"host", made.host}});
      print_json(json);
    } else {
      fmt::print(kLine, printable(id), token.name.empty() ? "-" : printable(token.name),
                 token.is_read_only ? "read-only" : "read-write", iso_time(made.time_ns).substr(0, 10),
                 printable(made.host), printable(fmt::to_string(fmt::join(token.volumes, ","))));
    }
  }
  return kExitDone;
}

Result<void> revoke_tokens_of(const std::string& socket, const std::string& volume) {
  auto table = read_tokens(socket);
  if (!table) return pass(std::move(table));
  auto& tokens = table->valid;
  std::erase_if(tokens, [&](const ListedToken& one) { return std::ranges::count(one.token.volumes, volume) == 0; });
  for (const auto& one : tokens) {
    if (std::ranges::all_of(one.token.volumes, [&](const std::string& name) { return name == volume; })) continue;
    return fail(Errc::kRefused, fmt::format("the token {0} opens volume {1} and others; give its program a new token, "
                                            "and run `kinfs token revoke {0}` first",
                                            printable(one.id), volume));
  }
  for (const auto& one : tokens) {
    if (auto done = put_value(table->session, token_row(one.id), std::nullopt); !done) return pass(std::move(done));
    complain(fmt::format("token {} is revoked, since it opened only this volume", printable(one.id)));
  }
  return {};
}

int token_revoke(const std::string& socket, const TokenOptions& options) {
  auto table = read_tokens(socket);
  if (!table) return give_up(table.error());
  const auto word = token_id_in(options.name).value_or(options.name);
  auto& named = table->valid;
  const bool is_id = std::ranges::count(named, word, &ListedToken::id) != 0;
  std::erase_if(named, [&](const ListedToken& one) { return (is_id ? one.id : one.token.name) != word; });
  if (named.empty() && table->is_partial) {
    return give_up(
        {Errc::kUnavailable,
         fmt::format(
             "this host is cut off, and does not know the token {}. It may still be valid; revoke it on another host",
             printable(word))});
  }
  if (named.empty())
    return give_up(
        {Errc::kNotFound, fmt::format("there is no valid token {}; see `kinfs token list`", printable(word))});
  if (named.size() > 1)
    return give_up({Errc::kRefused, fmt::format("{} tokens are called {}; give an id from `kinfs token list`",
                                                named.size(), printable(word))});
  if (const auto done = put_value(table->session, token_row(named.front().id), std::nullopt); !done)
    return give_up(done.error());
  fmt::print("Token {} is revoked.\n", printable(named.front().id));
  note_hosts_away(table->status);
  return kExitDone;
}

}  // namespace kinfs::daemon
