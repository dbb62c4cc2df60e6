// Reads and writes protobuf messages. Private to fs/format.
#pragma once

#include <google/protobuf/message.h>

#include <limits>
#include <string>

#include "fs/format/entry.h"
#include "fs/format/format.pb.h"
#include "storage/base/bytes.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::fs {

template <class Message>
Result<void> parse(Message& out, ByteView bytes, const char* what) {
  if (bytes.size() > static_cast<std::size_t>(std::numeric_limits<int>::max()) ||
      !out.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return corrupt(std::string(what) + " does not parse: its bytes were cut or changed");
  }
  return {};
}

inline void write_place(const NamePlace& in, format::NamePlace& out) {
  out.set_directory(Bytes(bytes_view(in.first)));
  out.set_name(in.second);
}

/// Returns nullopt unless `in` is a whole place.
inline std::optional<NamePlace> read_place(const format::NamePlace& in) {
  if (in.directory().size() != sizeof(DirectoryId) || in.name().empty()) return std::nullopt;
  NamePlace out{{}, in.name()};
  std::copy(in.directory().begin(), in.directory().end(), out.first.begin());
  return out;
}

inline void write_event(const EventId& in, format::Event& out) {
  out.set_client(static_cast<std::uint64_t>(in.client));
  out.set_boot(in.boot);
  out.set_sequence(in.sequence);
}

inline EventId read_event(const format::Event& in) { return {ClientId{in.client()}, in.boot(), in.sequence()}; }

}  // namespace kinfs::fs
