// A roaming host as a *carrier*: takes the journal of another roaming host into its own (journal.h).
//
// Both then bring the entries to the near hosts, and to further carriers. To take one twice changes nothing. Entries
// arrive in the sender's order and are appended, so a write stands behind all that its writer had seen.
//
// A row that does not change here gets no entry: it has one already, or the near hosts have it. For that, hosts that
// compare their copies give each other no row of a journal (Backlog::holds_back). This also ends the echo between two
// carriers. Blocks do travel by comparing, so one that is here already may still need its entry.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/core/rows/journal.h"
#include "cluster/core/rows/replica.h"

namespace kinfs::cluster {

class Carrier : Uses<Run, const Ring, OwnDisk, Backlog, Effects> {
 public:
  /// `lacks_room`: see Room::lacks_room().
  Carrier(Uses shared, Replica& replica, Journal& journal, std::function<bool()> lacks_room)
      : Uses(shared), replica_(replica), journal_(journal), lacks_room_(std::move(lacks_room)) {}
  /// These answer once the entries are on disk. They refuse unless this node roams, and has all rows.
  void take(const Message& message, HandOver part);
  void take(const Message& message, WriteBlock write);
  /// Also refuses if the blocks are not here, and there is no room for them.
  void take(const Message& message, const SyncBlocks& offer);
  /// Tells of such a refusal since `since_ms`. The later changes of that journal cannot come either.
  void add_to(CatchUp& state, std::int64_t since_ms) const;

 private:
  bool refuses(const Message& message);

  Replica& replica_;
  Journal& journal_;
  const std::function<bool()> lacks_room_;
  std::optional<std::int64_t> refused_ms_;  // the last offer that found no room
};

/// Takes the writes out of a part of a journal that would bring a new version of a stolen host here, and returns their
/// indexes. The sender may have met the thief before it heard of the theft. Fails with kBusy if there are such
/// writes, and the sender had not heard of it even then: others of the part may have to wait for them (withholding.h).
Result<std::vector<std::uint32_t>> withhold_stolen(const Run& run, const Ring& ring, const OwnDisk& disk,
                                                   const Message& message, std::vector<RowsOfKey>& writes);

}  // namespace kinfs::cluster
