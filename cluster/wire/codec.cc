// Parses headers, and gives their bodies to the decoders, which check every bound. The other direction is in
// codec_encode.cc.
#include "cluster/wire/codec.h"

#include <fmt/format.h>
#include <google/protobuf/arena.h>

#include <optional>

#include "cluster/wire/hop.h"
#include "cluster/wire/node_decoder.h"
#include "storage/base/compression.h"

namespace kinfs::cluster {
namespace {

template <class Header>
Result<Header*> parse(google::protobuf::Arena& arena, ByteView bytes) {
  if (bytes.size() > kMaxHeaderBytes + kHopBytes) {
    return fail(Errc::kCorrupt,
                fmt::format("a header of {} bytes; at most {} are allowed", bytes.size(), kMaxHeaderBytes));
  }
  auto* header = google::protobuf::Arena::CreateMessage<Header>(&arena);
  const bool whole = header->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  // Asked first: what another version wrote need not parse.
  const auto version = header->protocol_version();
  if (version != kProtocolVersion && version != kFormatNumber && (whole || version != 0)) {
    return fail(Errc::kFormat, fmt::format("a message of format {}; this kinfs has {}: upgrade the older side", version,
                                           kFormatNumber));
  }
  if (!whole)
    return fail(Errc::kCorrupt, fmt::format("a header of {} bytes that is not in the format of kinfs", bytes.size()));
  return header;
}

template <class Header>
std::optional<std::uint32_t> declared_payload(const Header& header) {
  if (!header.has_payload_bytes()) return std::nullopt;
  return header.payload_bytes();
}

template <class Header>
Hop hop_of(const Header& header) {
  return {header.sender_boot(), static_cast<std::int64_t>(header.sent_us()), header.ttl_ms()};
}

/// Returns the header that `outer` holds, or else `outer`, and makes `payload` what it was before it was compressed.
Result<wire::NodeHeader*> unpack(google::protobuf::Arena& arena, wire::NodeHeader* outer, SharedBytes& payload) {
  const auto parse_inner = [&arena](const Bytes& bytes) { return parse<wire::NodeHeader>(arena, bytes); };
  auto header = outer->compressed().empty() ? Result<wire::NodeHeader*>(outer)
                                            : decompress(outer->compressed(), kMaxHeaderBytes).and_then(parse_inner);
  if (!header || !(*header)->payload_is_compressed()) return header;
  if (!payload || payload->size() != (*header)->payload_bytes())
    return fail(Errc::kCorrupt, "a compressed payload of another length than the header announces");
  auto bytes = decompress(*payload, kMaxBlockBytes);
  if (!bytes) return pass(std::move(bytes));
  (*header)->set_payload_bytes(static_cast<std::uint32_t>(bytes->size()));
  payload = share(std::move(*bytes));
  return header;
}

/// Memory of one decoding: on the stack as far as it goes.
struct Scratch {
  alignas(std::max_align_t) char block[kArenaBytes];
  google::protobuf::Arena arena{block, sizeof block};
};

}  // namespace

Result<Received<Message>> receive_message(ByteView bytes, SharedBytes payload) {
  Scratch scratch;
  const auto outer = parse<wire::NodeHeader>(scratch.arena, bytes);
  if (!outer) return tl::unexpected(outer.error());
  const auto header = unpack(scratch.arena, *outer, payload);
  if (!header) return tl::unexpected(header.error());
  auto& in = **header;
  decoding::NodeDecoder decoder(declared_payload(in), std::move(payload));
  Received<Message> out;
  out.hop = hop_of(**outer);
  auto& m = out.value;
  m.from = decoder.node(in.from());
  m.to = decoder.node(in.to());
  m.ttl_ms = out.hop.ttl_ms;
  m.format = in.format();
  if (m.format != kFormatNumber) return out;
  m.id = in.id();
  m.layout = {in.layout_number(), in.layout_hash()};
  m.is_compressed = *header != *outer || in.payload_is_compressed();  // a rate limit encodes it again for its size
  m.hlc = {in.hlc()};
  m.body = decoder.body(in);
  m.lacks_rows = in.lacks_rows();
  m.lane_word = in.lane_word();
  if (in.has_guards()) m.guards = decoder.guards(*in.mutable_guards());
  m.ban_sum = in.ban_sum();
  auto bans = decode_bans(in.bans());
  if (!bans) return pass(std::move(bans));
  m.bans = std::move(*bans);
  decoder.finish();
  if (decoder.error()) return tl::unexpected(*decoder.error());
  return out;
}

Result<Received<ClientFrame>> receive_client_frame(ByteView bytes, SharedBytes payload) {
  Scratch scratch;
  const auto header = parse<wire::ClientHeader>(scratch.arena, bytes);
  if (!header) return tl::unexpected(header.error());
  auto& in = **header;
  decoding::ClientDecoder decoder(declared_payload(in), std::move(payload));
  Received<ClientFrame> out;
  out.hop = hop_of(in);
  auto& frame = out.value;
  frame.id = in.id();
  frame.ttl_ms = in.ttl_ms();
  frame.hlc = {in.hlc()};
  frame.format = in.format();
  if (frame.format != kFormatNumber && in.body_case() != wire::ClientHeader::BODY_NOT_SET) {
    const auto words = fmt::format("kinfsd is of another release than this program; {}", kFinishUpgrade);
    if (in.has_answer()) frame.body = Answer{Error{Errc::kFormat, words}};
    return out;
  }
  switch (in.body_case()) {
    case wire::ClientHeader::kRequest:
      frame.body = decoder.request(*in.mutable_request());
      break;
    case wire::ClientHeader::kAnswer:
      frame.body = decoder.answer(*in.mutable_answer());
      break;
    case wire::ClientHeader::BODY_NOT_SET:
      return fail(Errc::kFormat,
                  "a frame that is neither a request nor an answer known to this version of kinfs: upgrade");
  }
  decoder.finish();
  if (decoder.error()) return tl::unexpected(*decoder.error());
  return out;
}

Result<Message> decode_message(ByteView header, SharedBytes payload) {
  auto received = receive_message(header, std::move(payload));
  if (!received) return pass(std::move(received));
  return std::move(received->value);
}

Result<ClientFrame> decode_client_frame(ByteView header, SharedBytes payload) {
  auto received = receive_client_frame(header, std::move(payload));
  if (!received) return pass(std::move(received));
  return std::move(received->value);
}

}  // namespace kinfs::cluster
