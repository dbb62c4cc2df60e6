// The map of a running mount, which follows the accounts of this machine and `kinfs people`.
//
// A program may give a file to an account right after adduser(8) has made it. So a request looks at the files of
// accounts itself, once in a millisecond, and does not wait for the next tick.
//
// Threading: any thread.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>
#include <string>
#include <vector>

#include "fs/mount/id_map.h"

namespace kinfs::fs {

class LiveIds {
 public:
  /// `options` has the pairs, also the kept ones. Call refresh() before the first now(). Unless
  /// `accounts_file` is empty, the accounts that it binds (People::text()) take the place of this machine's.
  LiveIds(std::string socket, IdMap options, std::string accounts_file);

  /// Reads all files that have changed. Fails as kept_people() does, or if the file of accounts is bad, and then keeps
  /// the present map.
  Result<void> refresh();
  /// The result lives as long as this object. With `looks_at_once`, it has all accounts that were made before the call.
  const IdMap& now(bool looks_at_once = false);
  /// Returns whether the map has changed since the last call. The kernel must then drop all owners that it knows.
  bool take_change() { return has_changed_.exchange(false); }

 private:
  void read_accounts(bool has_other_people);

  const std::string socket_, accounts_file_;
  const IdMap options_;
  const std::vector<std::string> people_files_;
  std::mutex mutex_;
  std::string people_stamp_ = "unread", accounts_stamp_;
  std::optional<People> people_;
  std::optional<Accounts> other_accounts_;  // of `accounts_file_`, which is read once
  std::deque<IdMap> maps_{options_};  // callers keep references, so the earlier ones stay
  std::atomic<const IdMap*> present_{&maps_.back()};
  std::atomic<std::int64_t> next_look_us_{0};  // never, while the host goes by numbers
  std::atomic<bool> has_changed_{false};
};

}  // namespace kinfs::fs
