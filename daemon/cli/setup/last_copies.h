// Finds the files that would go with a host's disk, for the commands that change hosts or disks.
#pragma once

#include <string>
#include <vector>

#include "daemon/base/copy_count.h"
#include "daemon/base/status.h"
#include "daemon/cli/common/ejected.h"

namespace kinfs::daemon {

/// Ends CountRequest::Intent::kGiveUp when it goes, so that other hosts can rely on this one after a refusal.
class GivingUp {
 public:
  explicit GivingUp(std::string socket) : socket_(std::move(socket)) {}
  GivingUp(const GivingUp&) = delete;
  ~GivingUp();

 private:
  std::string socket_;
};

/// Files as lines of a message.
struct FileList {
  static constexpr std::uint64_t kSome = 20, kAll = UINT64_MAX;
  std::uint64_t most = kSome;  // further files are only counted
  CopyAmount amount = {};
  std::string lines = {};
  void add(const std::string& words, std::uint64_t size);
  bool empty() const { return amount.files == 0; }
  /// Each line begins with a newline.
  std::string text() const;
};

struct LastCopies {
  CountReport report;
  FileList shared, local;  // that are at stake; the former with snapshots, and with one line for all keys
  FileList broken;         // that no host is known to have whole
  /// Returns a line for each place that an error has kept from the count, as FileList::text() does.
  std::string failures() const;
};
/// The files that `ejected` has are not at stake. Fails as count_copies() does.
Result<LastCopies> count_last_copies(const std::string& socket, const CountRequest& request, std::uint64_t most,
                                     EjectedFiles* ejected = nullptr);
/// Fails with kRefused unless the hosts that are to get the files at stake answer and have room. These files take at
/// most `stored_bytes`, although holes and snapshots make them look larger. Each has up to `copies` owners, of which
/// one with room is enough.
Result<void> check_room_for(const LastCopies& last, const std::string& host, std::uint64_t stored_bytes,
                            std::uint32_t copies);
/// Counts, and says what goes with `host`; nothing if no loss is known. `is_gone`: it is known to be no member any
/// more, so another host may have its name.
std::string loss_words(const std::string& socket, const std::string& host, bool is_gone = false);
/// Returns words such as "3 files (1.5 MiB) are lost", with the absent hosts that may have them, and their lines.
std::string lost_words(const FileList& files, const CountReport& report);

/// Says why the host may have changes that no count can find, such as removals; else returns nothing.
std::string unsent_words(const Status& status);

}  // namespace kinfs::daemon
