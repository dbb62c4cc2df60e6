// The cases that runs of mixed_workload.h must reach, or their checkers would prove nothing.
#pragma once

#include <cstdint>
#include <set>

namespace kinfs::sim {

enum class Case : std::uint8_t {
  kRotAtWork,
  kNewDiskAtWork,
  kNewDisk,
  kLeave,
  kForget,
  kSecretAndPowerCut,
  kLostFile,
  kSplitFile,
  kAbsentHost,
  kFullToTheEnd,
  kChangeOfFullHost,
  kPutAheadOnLaptop,
  kPutAheadWithLease,
  kSnapshotBesideWriter,
  kLocksOfOnlineLaptop,
};

/// Prints how many of the `runs` have reached each case. Returns false if a case was too rare.
bool check_cases(const std::multiset<Case>& reached, std::uint64_t runs);

}  // namespace kinfs::sim
