#include "daemon/cli/files/restore.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <array>
#include <chrono>
#include <map>

#include <linux/limits.h>
#include <set>
#include <sstream>
#include "daemon/base/exit_code.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/files/file_copy.h"
#include "fs/past/fields.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

using Path = std::filesystem::path;

std::int64_t ns_of(const timespec& time) { return time.tv_sec * fs::kSecondNs + time.tv_nsec; }
auto rights_in(const FileStatus& st) { return std::tuple(st.st_mode, st.st_uid, st.st_gid); }
bool is_present(const Path& path) { return ::faccessat(AT_FDCWD, path.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) == 0; }

/// Below .kinfs/removed/, the ctime of a name is the time of its removal. Folders that still exist have 0.
void find_removals(const OpenPath& parent, const std::string& name, std::map<std::string, std::int64_t>* out) {
  const auto st = parent.status(name);
  if (st && ns_of(st->st_ctim) != 0) (*out)[parent.path_of(name)] = ns_of(st->st_ctim);
  if (!st || !S_ISDIR(st->st_mode)) return;
  const auto folder = parent.open_folder(name);
  const auto names = folder.and_then([](const OpenPath& open) { return open.names(); });
  if (!names) return void((*out)[parent.path_of(name)] = fs::kNeverNs);  // the restore reports the error
  for (const auto& child : *names) find_removals(*folder, child, out);
}

/// Returns the paths of the last removal, and of the folders that lead to them.
std::set<std::string> last_removal(const OpenPath& parent, const std::string& name) {
  std::map<std::string, std::int64_t> all;
  find_removals(parent, name, &all);
  std::vector<std::int64_t> times;
  for (const auto& [path, time_ns] : all) {
    if (time_ns != fs::kNeverNs) times.push_back(time_ns);
  }
  const auto began_ns = times.empty() ? 0 : fs::last_removal_began(std::move(times));
  std::set<std::string> out;
  for (const auto& [path, time_ns] : all) {
    for (Path above = path; time_ns >= began_ns && out.insert(above).second;) above = above.parent_path();
  }
  return out;
}

std::map<std::string, Bytes> xattrs_in(const OpenPath& file) {
  Bytes buffer(XATTR_SIZE_MAX, '\0');
  const auto first = [&](ssize_t size) {
    return buffer.substr(0, static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  };
  std::istringstream list(first(::flistxattr(file.fd(), buffer.data(), buffer.size())));
  std::map<std::string, Bytes> out;
  for (std::string name; std::getline(list, name, '\0');)
    out[name] = first(::fgetxattr(file.fd(), name.c_str(), buffer.data(), buffer.size()));
  return out;
}

/// One name in an open folder.
struct Spot {
  const OpenPath& folder;
  const std::string& name;
  std::string path() const { return folder.path_of(name); }
};

bool is_unchanged(const Spot& from, const FileStatus& old, const Spot& to, const FileStatus& now) {
  if (rights_in(old) != rights_in(now) || old.st_size != now.st_size || ns_of(old.st_mtim) != ns_of(now.st_mtim))
    return false;
  if (S_ISLNK(old.st_mode)) return link_target(from.folder, from.name) == link_target(to.folder, to.name);
  if (!S_ISREG(old.st_mode)) return old.st_rdev == now.st_rdev;
  const auto one = from.folder.open(from.name, O_RDONLY), other = to.folder.open(to.name, O_RDONLY);
  return one && other && xattrs_in(*one) == xattrs_in(*other) && is_safe_copy(*one, *other).value_or(false);
}

struct Restorer {
  const OpenPath& top;
  std::optional<std::set<std::string>> only;  // paths in the history
  std::optional<std::uint64_t> room;          // that the history has left for replaced files; nullopt: replace none
  std::map<ino_t, std::string> linked;        // the first name of each linked file, below `top`
  std::size_t restored = 0, replaced = 0, newer = 0, failed = 0;

  void bring(const Spot& from, const Spot& to) {
    if (only && !only->contains(from.path())) return;
    const auto done = from.folder.status(from.name).and_then([&](const FileStatus& st) {
      return S_ISDIR(st.st_mode) ? bring_folder(from, st, to) : bring_file(from, st, to);
    });
    if (!done) complain(done.error().text);
    failed += !done;
  }
  Result<void> bring_file(const Spot& from, const FileStatus& st, const Spot& to);
  Result<void> bring_folder(const Spot& from, const FileStatus& st, const Spot& to);
};

Result<void> Restorer::bring_file(const Spot& from, const FileStatus& st, const Spot& to) {
  const auto now = to.folder.status(to.name);
  if (!now || !is_unchanged(from, st, to, *now)) {
    if (now && (!room || S_ISDIR(now->st_mode)))
      return stays(to.path(), "exists; move it away, or choose another place with --to");
    const auto bytes = now ? static_cast<std::uint64_t>(now->st_blocks) * 512 : 0;
    if (now && bytes >= *room) return stays(to.path(), "stays, because the history could not keep it; use --to");
    const auto first = linked.find(st.st_ino);
    const bool is_linked = first != linked.end() && link_below(top, first->second, to.folder, unfinished_name());
    auto made = is_linked ? Result<void>() : copy_unfinished(from.folder, from.name, st, to.folder, Owner::kMayChange);
    if (auto done = finish_copy(std::move(made), to.folder, to.name, now.has_value()); !done) return done;
    ++restored;
    if (now) ++replaced, *room -= bytes;
  }
  if (st.st_nlink > 1) linked.emplace(st.st_ino, to.path().substr(top.path_of("").size()));
  return {};
}

/// Waits for other restores in the folder, which use the same name for unfinished copies.
void begin_in(const OpenPath& folder) {
  ::flock(folder.fd(), LOCK_EX);
  remove_unfinished(folder);
}

Result<void> Restorer::bring_folder(const Spot& from, const FileStatus& st, const Spot& to) {
  const auto old = from.folder.open_folder(from.name);
  auto names = old.and_then([](const OpenPath& open) { return open.names(); });
  if (!names) return pass(std::move(names));
  const auto before = to.folder.status(to.name);
  if (!before) {
    if (auto made = make_folder_like(*old, to.folder, to.name, Owner::kMayChange); !made) return made;
    ++restored;
  }
  auto now = to.folder.open_folder(to.name);
  if (!now) return pass(std::move(now));
  if (before && room && (rights_in(*before) != rights_in(st) || xattrs_in(*old) != xattrs_in(*now))) {
    const auto done = copy_attributes(*old, *now);
    if (!done) complain(done.error().text);
    ++(done ? restored : failed);
  }
  const Writable writable(*now);
  begin_in(*now);
  for (const auto& name : before&& room ? now->names().value_or(*names) : *names)
    newer += !std::ranges::binary_search(*names, name);
  for (const auto& name : *names) bring({*old, name}, {*now, name});
  if (!before || room) ::futimens(now->fd(), std::array{st.st_atim, st.st_mtim}.data());
  return ::fsync(now->fd()) == 0 ? Result<void>() : failure_at("sync", now->path());
}

/// Opens the folder `live`. If it is gone too, makes it like `past`.
Result<OpenPath> folder_again(const Path& past, const Path& live) {
  if (is_present(live)) return OpenPath::folder(live);
  auto old = OpenPath::folder(past);
  if (!old) return old;
  auto parent = folder_again(past.parent_path(), live.parent_path());
  if (!parent) return parent;
  return make_folder_like(*old, *parent, live.filename(), Owner::kMayChange).and_then([&] {
    return parent->open_folder(live.filename());
  });
}

/// Returns the version that the file had at that time under an earlier name; empty if there is none.
Path under_earlier_name(const PastPath& path, std::int64_t time_ns) {
  const auto names = OpenPath::folder(path.in("versions")).and_then([](const OpenPath& open) { return open.names(); });
  Path out;
  for (const auto& name : names.value_or(std::vector<std::string>())) {  // the oldest first
    const auto copy = path.in("versions") / name;
    Bytes value(1024, '\0');
    if (::lgetxattr(copy.c_str(), fs::kVersionXattr, value.data(), value.size()) <= 0) continue;
    const auto note = fs::unpack<fs::VersionNote>(value);
    if (!note || note->came_ns > time_ns) continue;
    const bool goes_on =
        note->fate == fs::Fate::kReplaced || (note->fate == fs::Fate::kMoved && note->name != path.below.filename());
    out = time_ns < note->went_ns || goes_on ? copy : Path();
  }
  return out;
}

Error nothing_to_restore(const RestoreOptions& options) {
  const auto word = pasteable(options.path);
  if (!options.at.empty())
    return {Errc::kNotFound,
            fmt::format("the history has no {0} of that time; `kinfs log {0}` shows what it has", word)};
  if (!is_present(options.path))
    return {Errc::kNotFound, word + " is not in the history; `kinfs history` shows how far that reaches"};
  return {
      Errc::kNotFound,
      fmt::format("nothing was removed at {0}. For an earlier state, add --at with a time from `kinfs log {0}`", word)};
}

/// Replaced files must not push out the versions that are still to be restored.
std::uint64_t spare_room(const fs::HistoryState& state) {
  return state.limits.days == 0 ? 0 : state.block_limit_bytes - std::min(state.block_limit_bytes, state.recent_bytes);
}

Path target_of(const PastPath& path, const std::string& to, bool is_folder) {
  if (to.empty()) return path.live();
  std::error_code ignored;
  auto out = std::filesystem::weakly_canonical(std::filesystem::absolute(to, ignored), ignored);
  if (!is_folder && std::filesystem::is_directory(out, ignored)) out /= path.below.filename();
  return out.has_filename() ? out : out.parent_path();
}

int report_restore(const Restorer& done, const std::string& target, std::int64_t began_ns) {
  const auto word = pasteable(target);
  if (done.restored > 0)
    fmt::print("Restored {}{}.\n", done.restored == 1 ? "" : fmt::format("{} files and folders at ", done.restored),
               word);
  if (done.restored + done.failed == 0) fmt::print("{} is in that state already.\n", word);
  if (done.newer > 0) fmt::print("Names that were made later stay as they are: {}.\n", done.newer);
  if (done.replaced > 0) fmt::print("To undo this, run: kinfs restore --at {} {}\n", fs::exact_time(began_ns), word);
  return done.failed == 0 ? kExitDone : kExitRefused;
}

}  // namespace

int restore(const RestoreOptions& options) {
  const auto now_ns = std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
  const auto time_ns = fs::parse_time(options.at, now_ns);
  if (!options.at.empty() && (!time_ns || *time_ns > now_ns)) {
    complain(pasteable(options.at) +
             " is no time in the past; write it as '2 hours ago', 'yesterday 18:00' or '2026-03-01 09:30'");
    return kExitUsage;
  }
  const auto path = past_path(options.path);
  const auto answer = path.and_then([&](const PastPath& found) {
    return ask_past(found.mount / fs::kPastFolder, {.since_ns = time_ns.value_or(0)});
  });
  if (!answer) return give_up(answer.error());
  auto source = path->in(time_ns ? "at/" + fs::exact_time(*time_ns) : "removed");
  const auto past_parent =
      time_ns && !is_present(source.parent_path()) ? path->in("removed").parent_path() : source.parent_path();
  if (time_ns && !is_present(source) && errno == ENOENT) source = under_earlier_name(*path, *time_ns);
  const std::string old_name = source.filename();
  const auto from = OpenPath::folder(source.parent_path());
  const auto st = from.and_then([&](const OpenPath& open) { return open.status(old_name); });
  if (!st) return give_up(st.error().code == Errc::kNotFound ? nothing_to_restore(options) : st.error());
  auto only = time_ns ? std::nullopt : std::optional(last_removal(*from, old_name));
  if (only && only->empty()) return give_up(nothing_to_restore(options));

  const auto target = target_of(*path, options.to, S_ISDIR(st->st_mode));
  const auto to =
      options.to.empty() ? folder_again(past_parent, target.parent_path()) : OpenPath::folder(target.parent_path());
  if (!to) return give_up(to.error());
  begin_in(*to);
  Restorer restorer{*to, std::move(only)};
  if (time_ns && options.to.empty()) restorer.room = spare_room(answer->state);
  restorer.bring({*from, old_name}, {*to, target.filename().string()});
  if (::fsync(to->fd()) != 0) return give_up(failure_at("sync", to->path()).value());
  return report_restore(restorer, target, now_ns);
}

}  // namespace kinfs::daemon
