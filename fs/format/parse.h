// Reads protobuf messages. Private to fs/format.
#pragma once

#include <google/protobuf/message.h>

#include <limits>
#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::fs {

/// Whether a later release has set fields of `m` that this one does not know. Messages inside it are not looked at.
template <class Message>
bool has_unknown(const Message& m) {
  return !m.GetReflection()->GetUnknownFields(m).empty();
}

template <class Message>
Result<void> parse(Message& out, ByteView bytes, const char* what) {
  if (bytes.size() > static_cast<std::size_t>(std::numeric_limits<int>::max()) ||
      !out.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return corrupt(std::string(what) + " does not parse: its bytes were cut or changed");
  }
  return {};
}

}  // namespace kinfs::fs
