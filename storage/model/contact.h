// A node's record of the other members, by which it keeps blocks for those that are away
// (cluster/core/upkeep/contacts.h). Times are of the node's age (NodeMeta::age_ms).
#pragma once

#include <cstdint>
#include <limits>
#include <map>

#include "storage/model/version.h"

namespace kinfs {

struct Contact {
  static constexpr std::uint64_t kPresent = std::numeric_limits<std::uint64_t>::max();

  std::uint64_t listed_at = 0;  // when the last complete inventory of the member's needs began
  /// The number of the member's last departure (ContactBook::departures), or kPresent.
  std::uint64_t left = 0;
  Hlc listed_clock, left_clock;  // the member's own clock at these two moments
  /// The first and the last time of blocks that the member has sent, and whose version may be still to come; 0: none.
  std::uint64_t sent_from = 0, sent_until = 0;
  bool operator==(const Contact&) const = default;
};

struct ContactBook {
  std::uint64_t departures = 0;       // grows with each departure of any member
  bool is_kept = false;               // else `members` is empty, and blocks are erased only while all members answer
  std::map<NodeId, Contact> members;  // without those that the node has never met, or leaves to another member
  bool operator==(const ContactBook&) const = default;
};

/// The book is stored apart from the node's record. `boot` is that of the
/// record (NodeMeta::boot).
Bytes encode_contacts(const ContactBook& book, std::uint64_t boot);
/// Returns a book that is not kept if the bytes cannot be read, or are of another `boot`, as in old data.
ContactBook decode_contacts(ByteView bytes, std::uint64_t boot);

}  // namespace kinfs
