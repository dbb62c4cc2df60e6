// The error that a code on the wire stands for. Private to codec.cc.
#pragma once

#include <optional>

#include "cluster/wire/wire.pb.h"
#include "storage/base/result.h"

namespace kinfs::cluster {

/// Returns nullopt for a code that this release does not know.
inline std::optional<Errc> errc_of(int code) {
  switch (code) {
    case wire::FAILURE_NOT_FOUND:
      return Errc::kNotFound;
    case wire::FAILURE_EXISTS:
      return Errc::kExists;
    case wire::FAILURE_INVALID:
      return Errc::kInvalid;
    case wire::FAILURE_NAME_TOO_LONG:
      return Errc::kNameTooLong;
    case wire::FAILURE_TOO_LARGE:
      return Errc::kTooLarge;
    case wire::FAILURE_NOT_DIRECTORY:
      return Errc::kNotDirectory;
    case wire::FAILURE_IS_DIRECTORY:
      return Errc::kIsDirectory;
    case wire::FAILURE_NOT_EMPTY:
      return Errc::kNotEmpty;
    case wire::FAILURE_NOT_PERMITTED:
      return Errc::kNotPermitted;
    case wire::FAILURE_ACCESS:
      return Errc::kAccess;
    case wire::FAILURE_UNAVAILABLE:
      return Errc::kUnavailable;
    case wire::FAILURE_TIMEOUT:
      return Errc::kTimeout;
    case wire::FAILURE_BUSY:
      return Errc::kBusy;
    case wire::FAILURE_CANCELLED:
      return Errc::kCancelled;
    case wire::FAILURE_NO_SPACE:
      return Errc::kNoSpace;
    case wire::FAILURE_CORRUPT:
      return Errc::kCorrupt;
    case wire::FAILURE_FORMAT:
      return Errc::kFormat;
    case wire::FAILURE_REFUSED:
      return Errc::kRefused;
    case wire::FAILURE_UNSUPPORTED:
      return Errc::kUnsupported;
    case wire::FAILURE_IO:
      return Errc::kIo;
    case wire::FAILURE_INTERNAL:
      return Errc::kInternal;
    default:
      return std::nullopt;
  }
}

}  // namespace kinfs::cluster
