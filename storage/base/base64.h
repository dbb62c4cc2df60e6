// RFC 4648, section 4 (with padding).
#pragma once

#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs {

std::string to_base64(ByteView bytes);
/// Fails with kInvalid for any text that to_base64 does not return. Only the unused bits of the last character may
/// differ.
Result<Bytes> from_base64(const std::string& text);

}  // namespace kinfs
