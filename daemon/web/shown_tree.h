// The folders that the page shows, and what the calls of the page share.
//
// Names may be any bytes, and JSON is UTF-8. So the page gets each path percent-encoded and relative to that folder,
// and puts it into a query as it is. A path in a further volume begins with "NAME:", which the page sends as "volume".
// Times go to the page as milliseconds since 1970.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/session.h"
#include "daemon/web/http_server.h"

namespace kinfs::daemon {

/// Longer lists are cut, and come with their full count.
inline constexpr std::size_t kMostListed = 1000;
/// A larger text can only be downloaded.
inline constexpr std::size_t kMostShownBytes = 1 << 20;

struct ShownTree {
  std::string top;  // absolute, and without symbolic links
  std::string volume = {};  // empty for the folder that `kinfs web` was started for
  bool has_all_shares = false;  // the page covers the other shares of the machine too

  bool contains(const std::string& whole) const { return (whole + "/").starts_with(top + "/"); }
  /// Returns the page's form of a path that the tree contains.
  std::string for_page(const std::string& whole) const;
  /// Returns the absolute form of the request's "path", which need not exist. Fails with kInvalid if it has dots for a
  /// name, or leads through a symbolic link.
  Result<std::string> live(const WebRequest& request) const;
  /// Does the same, and finds the path in the history.
  Result<PastPath> past(const WebRequest& request) const { return live(request).and_then(past_path); }
  /// Returns where "path" can be read: its "version", else its state in a "snapshot" or "at" a time, else the live
  /// file.
  Result<std::filesystem::path> source(const WebRequest& request) const;
};

/// Returns `first`, and if that is a whole mount, a mount of each other volume of its host that this user can read.
/// With `has_all_shares`, those of the other shares follow, as "SHARE" and "SHARE.VOLUME".
std::vector<ShownTree> with_other_volumes(const ShownTree& first);
/// Returns the socket of the tree's daemon.
std::string socket_of(const ShownTree& tree);

std::string percent_encoded(std::string_view bytes);
inline std::int64_t page_time(std::int64_t time_ns) { return time_ns / 1'000'000; }
inline std::int64_t page_time(const timespec& time) { return time.tv_sec * 1000 + page_time(time.tv_nsec); }

/// Runs a command of this program, and returns {message} with its output. Fails with that output as the text.
Result<Json> run_own_command(std::vector<std::string> arguments);

}  // namespace kinfs::daemon
