// Has a daemon count copies (daemon/base/copy_count.h), and puts the result into words.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "daemon/base/copy_count.h"

namespace kinfs::daemon {

/// Runs a whole count, and shows its progress. `each` gets the named files as they come; the result has none of them,
/// and all uncounted places. Fails as CountCall and Session::open() do.
Result<CountReport> count_copies(const std::string& socket, CountRequest request,
                                 const std::function<void(const CountedFile&)>& each);
/// Does the same through the mount, for the files below `folder` that this user can find by listing. With `names`, it
/// counts and names only the files of these rows in `folder`. Paths begin at `folder`. Shows no progress, and also
/// fails as call_mount_at() does.
Result<CountReport> count_own_view(const std::string& folder, const std::vector<std::string>& names,
                                   const std::function<void(const CountedFile&)>& each, bool only_lacked = false);
/// Returns a path of a count as the user sees it. `mounted`: see mounted_volumes().
std::string path_in_mount(const std::string& path, const std::map<std::string, std::string>& mounted);
/// Returns words such as "3 files (1.5 MiB)".
std::string amount_words(const CopyAmount& amount, std::string_view noun = "file");
/// Returns words such as "2 copies: desktop, server".
std::string copies_words(const CountedFile& file);

}  // namespace kinfs::daemon
