// One thing that needs attention on a host.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kinfs::daemon {

struct Problem {
  /// The numbers are neither stored nor sent. A host lists its problems in this order.
  enum class Kind : std::uint8_t {
    // The subject is another host.
    kHostUnseen,
    kHostDown,
    kHostLacksChanges,
    kHostKeepsChanges,
    kHostFull,
    kHostIncomplete,
    kHostLacksCopies,
    kBanUnheard,
    kBanUnenforced,
    kFork,   // the subject may be this host too
    kClone,  // likewise
    kHostOutdated,
    // The subject is this host.
    kCannotTell,  // a part of the status is not known, so all may not be well
    kNoMember,
    kUnsentChanges,
    kWithheldChanges,
    kDiskFull,
    kFailedWrites,
    kDamagedDatabase,
    kKeptDatabase,
    kNoSpares,
    kForgottenBytes,
    kManyOverwrites,
    kPinTooLarge,
    kLocalStore,
    kDamagedData,
    kLostData,
    kDotClash,
    kIncomplete,
    // These four are of the whole cluster, and have no subject.
    kNoServer,
    kMembersChange,
    kSpaceKept,
    kWrongClock,
    // The subject is this host.
    kPaused,
    kHttp,
    kLocalPattern,
    kLacksCopies,
    kUnreachableFiles,
    kLostFiles,
    kBackupPassword,
    kBackupOverdue,  // the subject is the host that makes it
    // The subject is a path.
    kMount,
    kFilesOutside,
    kGonePin,
    kTrackedLocalFile,
    kOtherShare,  // the subject is its name
    kOther,       // stands for an unknown name; it stays last
  };

  Kind kind = Kind::kOther;
  std::string subject;
  std::string words;    // a clause for people, which stands by itself
  std::string way_out;  // what a person can do; empty only for kOther
  bool operator==(const Problem&) const = default;
};

/// Returns the name that JSON and scenarios use, such as "host_down".
std::string_view name_of(Problem::Kind kind);
/// Whether a host lists `a` first: problems of other hosts by their words, then the rest by their kind.
bool is_listed_before(const Problem& a, const Problem& b);

}  // namespace kinfs::daemon
