#include "parsers.h"

#include <sys/socket.h>

#include <cstdlib>
#include <sstream>

#include "cluster/net/frame_stream.h"
#include "cluster/net/introduction.h"
#include "cluster/wire/codec.h"
#include "daemon/base/config.h"
#include "daemon/base/context_token.h"
#include "daemon/base/numbers.h"
#include "daemon/cli/setup/pasted_code.h"
#include "daemon/serve/http/contexts.h"
#include "daemon/serve/http/key_call.h"
#include "fs/control/channel.h"
#include "fs/format/acl.h"
#include "fs/format/facts.h"
#include "fs/format/place.h"
#include "fs/git/index.h"
#include "fs/git/reflog.h"
#include "fs/locks/kept_locks.h"
#include "fs/merge/siblings.h"
#include "fs/past/control.h"
#include "fs/past/times.h"
#include "fs/settle/text.h"
#include "fs/watch/name_change.h"
#include "sim/mem_store.h"
#include "storage/base/base64.h"
#include "storage/base/compression.h"
#include "storage/base/descriptor.h"
#include "storage/base/printable.h"
#include "storage/disk/block_delta.h"
#include "storage/model/bans.h"
#include "storage/model/block_patch.h"
#include "storage/model/contact.h"

namespace kinfs::fuzz {
namespace {

const RowKey kRow{kVolumeHome, "key", ""};

void require(bool holds) {
  if (!holds) std::abort();
}

void read_twice(const Bytes& input, auto decode, auto encode) {
  if (const auto value = decode(input)) require(decode(encode(*value)) == *value);
}

void read_with(const Bytes& input, auto... decode) { ((void)decode(input), ...); }

void messages(const Bytes& input) {
  for (const auto& payload : {SharedBytes(), std::make_shared<const Bytes>(input)}) {
    if (const auto message = cluster::decode_message(input, payload)) {
      const auto again = cluster::encode(*message);
      require(cluster::decode_message(again.header, again.payload).has_value());
    }
    (void)cluster::decode_client_frame(input, payload);
  }
}

void frames(const Bytes& input) {
  int ends[2];
  require(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  const Descriptor reading(ends[0]), writing(ends[1]);
  require(::send(ends[1], input.data(), input.size(), 0) == std::ssize(input) && ::shutdown(ends[1], SHUT_WR) == 0);
  cluster::FrameReader reader(ends[0]);
  using enum cluster::FrameReader::Input;
  for (bool is_good = true; is_good && reader.fill().value_or(kEnd) != kEnd;) {
    auto frame = reader.next();
    while (frame && *frame) frame = reader.next();
    is_good = frame.has_value();
  }
  read_with(input, cluster::decode_introduction, cluster::decode_ready, fs::decode_feed_hello, fs::decode_name_changes);
}

void rows(const Bytes& input) {
  read_twice(input, decode_row, encode_row);
  const auto row = decode_row(input).value_or(Row{});
  (void)fs::view_of(row, "name");
  (void)fs::merge_attributes(row);
  (void)fs::merge_places(row);
  (void)daemon::access_in(row);
}

void records(const Bytes& input) {
  read_twice(input, decode_context, encode_context);
  read_twice(input, parse_block_key, block_key_bytes);
  read_with(input, parse_row_key, decode_meta, decode_layouts, decode_location, decode_stat, decode_volumes,
            decode_bans, stored_digest);
  (void)decode_contacts(input, 1);
  (void)decode_tree_ref(kVolumeHome, input);
  for (const auto type : {crdt::Type::kCounter, crdt::Type::kSet}) (void)crdt::decode(type, input);
  Bytes block(100, 'x');
  if (const auto patch = BlockPatch::parse(input)) patch->apply(block);
  (void)apply_delta(MemStore(), {}, input);
  (void)decompress(input, kMaxBlockBytes, block);
}

void entries(const Bytes& input) {
  const auto encode = [](const auto& value) { return fs::encode(value); };
  read_twice(input, fs::decode_entry, encode);
  read_twice(input, fs::decode_attributes, encode);
  read_with(input, fs::decode_marker, fs::decode_place, fs::decode_locks);
  (void)fs::decode_facts({.facts = input});
  if (const auto rights = fs::rights_of(input)) require((fs::keep_closed(*rights, {0640}).mode & 07) == 0);
}

void controls(const Bytes& input) {
  read_with(input, fs::unpack<fs::PastQuestion>, fs::unpack<std::vector<fs::PastVersion>>, fs::unpack<fs::Forgetting>);
  const auto serve = [](auto /*request*/) -> Task<Result<settle::Answer>> { co_return settle::Answer(); };
  fs::ControlChannel channel;
  for (const std::size_t size : {16'000}) {
    auto call = input;
    call.resize(size);
    const auto check = [size](const Result<Bytes>& answer) { require(!answer || answer->size() <= size); };
    spawn(channel.exchange(1, 0, call, serve), check);
  }
}

void config(const Bytes& input) { (void)daemon::parse_config(input, "kinfs.toml", "host"); }

void words(const Bytes& input) {
  read_twice(input, from_base64, [](const Bytes& bytes) { return to_base64(bytes); });
  read_with(input, from_hex, daemon::parse_address, daemon::parse_decimal, daemon::parse_duration_s, daemon::parse_rate,
            daemon::token_id_in, daemon::find_invitation, cluster::decode_invitation, fs::parse_sibling_name);
  (void)daemon::decode_token(input, kRow);
  (void)fs::parse_time(input, 1'800'000'000 * fs::kSecondNs);
}

void http(const Bytes& input) {
  daemon::HttpRequest request;
  std::istringstream in(input);
  in >> request.method >> request.target >> request.body;
  for (std::string name; in >> name;) std::getline(in >> std::ws, request.headers[name]);
  request.target.insert(0, daemon::kKeysPath);
  const daemon::AccessToken token{.volumes = {"kv", "counters", "sets"}, .seal_key = "seal"};
  auto call = daemon::parse_key_call(request, token, with_first_volumes({}), 3);
  if (call && !call->reads) (void)daemon::take_body(call->change, request.body);
  (void)daemon::shown_by(input, kRow, token.seal_key);
}

void texts(const Bytes& input) {
  for (const auto& shown : {printable(input), printable_lines(input)}) require(shown.find('\x1b') == Bytes::npos);
  const auto third = input.size() / 3;
  const fs::Text ours{"ours", input.substr(0, third)}, theirs{"theirs", input.substr(third, third)};
  (void)fs::merge_texts(input.substr(2 * third), ours, theirs);
  (void)fs::has_markers(input, ours, theirs);
  (void)fs::merge_stashes({{ours.bytes}, {theirs.bytes, input.substr(2 * third)}}, {fs::last_in_reflog(ours.bytes)});
  if (const auto index = fs::parse_git_index(input)) (void)fs::tracked_paths(*index, *index);
}

Row sample_row() {
  Row row;
  for (const std::uint64_t host : {1, 2, 3}) {
    Version version{.event = {ClientId{host}, 1, 1}, .hlc = Hlc{host}, .host = "host"};
    version.value = fs::encode(fs::Entry{.mode = 0644, .size = host, .content = Bytes(host, 'x')});
    version.facts = fs::encode(fs::Facts{.self = {version.event, 1}, .seen = {{{ClientId{1}, 1, 1}, 1}}});
    add_version(row, version, {NodeId{host}, 1});
  }
  return row;
}

}  // namespace

std::map<std::string, Parser> parsers() {
  const auto row = sample_row();
  const auto& version = row.versions.front();
  const cluster::Invitation invitation{"cluster", 3, 1, "host", "tcp://127.0.0.1:1", Bytes(32, 'p'), Bytes(32, 's')};
  cluster::Message message;
  message.body = cluster::ReadRowReply{.row = row};
  return {
      {"messages", {messages, {cluster::encode(message).header}}},
      {"frames", {frames, {cluster::encode_introduction({})}}},
      {"rows", {rows, {encode_row(row)}}},
      {"records",
       {records,
        {encode_context(row.context), encode_meta({}), encode_volumes(with_first_volumes({})),
         *make_patch({}, Bytes(99'999, 'x'), Bytes(99'999, 'x') + 'y')}}},
      {"entries", {entries, {version.value, version.facts, fs::encode(fs::DirectoryAttributes{})}}},
      {"controls", {controls, {fs::pack(fs::PastQuestion{}), fs::pack(std::vector{fs::PastVersion{"name", version}})}}},
      {"config", {config, {"[node]\nname = \"a\"\n[quorum]\nn = 3\n[cluster]\nreclaim_after_s = 5\n"}}},
      {"words",
       {words,
        {"2 hours ago", "yesterday 18:00", "2026-03-01T09:30:00.5+01:00", "@17", "a.+host-abcd.txt", "10M",
         cluster::encode_invitation(invitation), daemon::encode_token({{version.dot}, true, row.context}, kRow)}}},
      {"http",
       {http,
        {"PUT kv/a%20b?w=2 value if-match *", "POST counters/c?op=add 5",
         daemon::context_text(kRow, {{version.dot}, row.context}, "seal")}}},
      {"texts", {texts, {"1\n2\n3\n1\n2\n4\n1\n2\n5\n"}}},
  };
}

}  // namespace kinfs::fuzz
