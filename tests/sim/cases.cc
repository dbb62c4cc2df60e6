#include "sim/cases.h"

#include <fmt/format.h>

#include <array>

namespace kinfs::sim {

bool check_cases(const std::multiset<Case>& reached, std::uint64_t runs) {
  struct Floor {
    Case of;
    const char* words;
    std::uint64_t once_in;  // so many runs; about a tenth of the usual rate
  };
  constexpr std::array<Floor, 15> kFloors{{
      {Case::kRotAtWork, "rotten blocks while programs work", 40},
      {Case::kNewDiskAtWork, "a new disk while programs work", 140},
      {Case::kNewDisk, "a new disk in the last phase", 30},
      {Case::kLeave, "a host that leaves", 70},
      {Case::kForget, "a forgotten version", 20},
      {Case::kSecretAndPowerCut, "a secret and a power cut", 70},
      {Case::kLostFile, "a lost file", 30},
      {Case::kSplitFile, "a file that only several hosts have together", 40},
      {Case::kAbsentHost, "a count without a host", 30},
      {Case::kFullToTheEnd, "a disk that stays full", 40},
      {Case::kChangeOfFullHost, "a change of a full member", 100},
      {Case::kPutAheadOnLaptop, "a put ahead on a laptop", 20},
      {Case::kPutAheadWithLease, "a put ahead under the write lease", 40},
      {Case::kSnapshotBesideWriter, "a snapshot beside a writer", 70},
      {Case::kLocksOfOnlineLaptop, "locks of a laptop that stayed online", 500},
  }};
  bool is_enough = true;
  for (const auto& [of, words, once_in] : kFloors) {
    fmt::print("{} runs had {}; {} are the least\n", reached.count(of), words, runs / once_in);
    is_enough &= reached.count(of) >= runs / once_in;
  }
  return is_enough;
}

}  // namespace kinfs::sim
