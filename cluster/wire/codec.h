// Turns messages into bytes and back. Everything that comes from a socket is decoded here.
//
// A message is one protobuf header (wire.proto). A block has a second frame for its bytes, which the serializer never
// copies. Decoding checks every limit, so the results are well formed.
#pragma once

#include "cluster/core/message.h"

namespace kinfs::cluster {

/// Marks the headers that all releases read: pings, by which hosts learn each other's format, and the frames of
/// clients. All other headers have kFormatNumber in its place, so that even the first releases drop them.
inline constexpr std::uint32_t kProtocolVersion = 2;
/// Enough for a row that eight sides of a cut have each filled up to its limit.
inline constexpr std::size_t kMaxHeaderBytes = 8 * kMaxRowBytes;

inline constexpr std::size_t kMaxErrorTextBytes = 4096;
/// Memory for protobuf to build a header in. It is enough for all frequent messages.
inline constexpr std::size_t kArenaBytes = 8 << 10;

struct Encoded {
  Bytes header;
  SharedBytes payload;  // null when there is none
};

Encoded encode(const Message& message);
Encoded encode(const ClientFrame& frame);
// These fail with kCorrupt for anything malformed, and with kFormat for another version. A message of another format
// is no failure: see Message::format.
Result<Message> decode_message(ByteView header, SharedBytes payload);
Result<ClientFrame> decode_client_frame(ByteView header, SharedBytes payload);

}  // namespace kinfs::cluster
