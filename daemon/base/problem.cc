#include "daemon/base/problem.h"

namespace kinfs::daemon {

std::string_view name_of(Problem::Kind kind) {
  using enum Problem::Kind;
  // clang-format off
  switch (kind) {
    case kHostUnseen: return "host_unseen";
    case kHostDown: return "host_down";
    case kHostLacksChanges: return "host_lacks_changes";
    case kHostKeepsChanges: return "host_keeps_changes";
    case kHostFull: return "host_full";
    case kHostIncomplete: return "host_incomplete";
    case kHostLacksCopies: return "host_lacks_copies";
    case kBanUnheard: return "ban_unheard";
    case kBanUnenforced: return "ban_unenforced";
    case kFork: return "fork";
    case kClone: return "clone";
    case kHostOutdated: return "host_outdated";
    case kCannotTell: return "cannot_tell";
    case kNoMember: return "no_member";
    case kUnsentChanges: return "unsent_changes";
    case kWithheldChanges: return "withheld_changes";
    case kDiskFull: return "disk_full";
    case kFailedWrites: return "failed_writes";
    case kDamagedDatabase: return "damaged_database";
    case kKeptDatabase: return "kept_database";
    case kNoSpares: return "no_spares";
    case kForgottenBytes: return "forgotten_bytes";
    case kManyOverwrites: return "many_overwrites";
    case kPinTooLarge: return "pin_too_large";
    case kLocalStore: return "local_store";
    case kDamagedData: return "damaged_data";
    case kLostData: return "lost_data";
    case kDotClash: return "dot_clash";
    case kIncomplete: return "incomplete";
    case kNoServer: return "no_server";
    case kMembersChange: return "members_change";
    case kSpaceKept: return "space_kept";
    case kWrongClock: return "wrong_clock";
    case kPaused: return "paused";
    case kHttp: return "http";
    case kLocalPattern: return "local_pattern";
    case kLacksCopies: return "lacks_copies";
    case kUnreachableFiles: return "unreachable_files";
    case kLostFiles: return "lost_files";
    case kBackupPassword: return "backup_password";
    case kBackupOverdue: return "backup_overdue";
    case kMount: return "mount";
    case kFilesOutside: return "files_outside";
    case kGonePin: return "gone_pin";
    case kTrackedLocalFile: return "tracked_local_file";
    case kOtherShare: return "other_share";
    case kOther: break;
  }
  // clang-format on
  return "other";
}

bool is_listed_before(const Problem& a, const Problem& b) {
  const auto is_of_peer = [](const Problem& one) { return one.kind < Problem::Kind::kCannotTell; };
  return is_of_peer(a) && is_of_peer(b) ? a.words < b.words : a.kind < b.kind;
}

}  // namespace kinfs::daemon
