// The one number for all that kinfs stores and sends. It stands in the file FORMAT, in each message, and in the ioctl
// by which commands call a mount.
//
// Programs of different formats exchange nothing but that number, so each is away for the other. Data of an earlier
// format is decoded, and never written. A release that stores or sends a new field raises the number once.
#pragma once

#include <cstdint>

namespace kinfs {

inline constexpr std::uint32_t kFormatNumber = 7;
/// The oldest data directory that opens. Its rows have no digests.
inline constexpr std::uint32_t kOldestFormat = 2;

/// The way out for a host on which programs of two formats meet.
inline constexpr const char* kFinishUpgrade = "finish the upgrade of this host with `kinfs upgrade`";

}  // namespace kinfs
