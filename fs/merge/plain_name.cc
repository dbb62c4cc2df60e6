#include "fs/merge/plain_name.h"

#include <algorithm>

namespace kinfs::fs {

Hlc rank_for(Claim claim, Hlc rival) {
  switch (claim) {
    case Claim::kWinsWithForks:
      return Hlc::from_ms(rival.physical_ms() + 2);  // leaves the ranks of a whole millisecond between the two
    case Claim::kWins:
      return Hlc{rival.value + 1};
    case Claim::kForks:
      return Hlc{std::max<std::uint64_t>(rival.value, 1) - 1};
    case Claim::kLoses:
      return Hlc{1};
    case Claim::kLosesToAll:
      break;
  }
  return Hlc{};
}

Hlc highest_rank(const View& view) {
  Hlc out;
  for (const auto& shown : view.names) out = std::max(out, shown.branch.hlc);
  return out;
}

}  // namespace kinfs::fs
