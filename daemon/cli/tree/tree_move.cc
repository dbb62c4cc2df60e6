#include "daemon/cli/tree/tree_move.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>

#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/tree_copy.h"
#include "daemon/cli/tree/writer_check.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

Result<void> remove_original(Result<bool> is_same, const OpenPath& from, const std::string& name, const OpenPath& to) {
  if (!is_same) return pass(std::move(is_same));
  if (!*is_same)
    return stays(from.path_of(name), "differs from " + printable(to.path_of(name)) + "; remove one of them");
  if (::unlinkat(from.fd(), name.c_str(), 0) != 0) return failure_at("remove", from.path_of(name));
  return {};
}

Result<void> remove_regular(const OpenPath& from, const std::string& name, const OpenPath& to) {
  auto original = from.open(name, O_RDONLY);
  auto copy = to.open(name, O_RDONLY);
  if (!original || !copy) return pass(std::move(original ? copy : original));
  auto before = original->status();
  auto is_same = is_safe_copy(*original, *copy);
  if (has_writer(*original)) return stays(original->path(), "is open for writing; end the program that has it");
  // While a file is open for writing, a mount keeps to its version, and unlink(2) leaves a newer one of another host.
  [[maybe_unused]] const auto keeps_version = from.open(name, O_WRONLY);
  auto after = from.status(name);
  if (!before || !after) return pass(std::move(before ? after : before));
  if (stamp_of(*before) != stamp_of(*after)) return stays(original->path(), "was changed meanwhile");
  return remove_original(std::move(is_same), from, name, to);
}

/// Copies everything first and removes afterwards, so that the new folder is complete as early as possible.
class TreeMove : public TreeCopy {
 public:
  explicit TreeMove(const OpenPath& top) : TreeCopy(top, Keep::kAll) {}

  Result<void> fill(const OpenPath& from, const OpenPath& to, bool /*sets_times*/) override {
    if (is_as_closed(from, to)) return TreeCopy::fill(from, to, /*sets_times=*/true);
    return stays(to.path(), "needs the owner, group, mode and ACL of " + printable(from.path()));
  }

  Result<void> remove_contents(const OpenPath& from, const OpenPath& to) {
    if (auto synced = sync_folder(to); !synced) return synced;
    const Writable writable(from);
    return each_name(from, to, [this](const CopyItem& item) { return remove(item); });
  }

 private:
  /// remove() reports a file that differs.
  Result<bool> meet(const CopyItem& item, const FileStatus& /*present*/) override {
    return item.st.st_nlink > 1 && has_same_content(item).value_or(false);
  }

  bool excuses(const OpenPath& /*from*/, const std::string& name, const Error& error) const override {
    return error.code == Errc::kNotFound && fs::parse_sibling_name(name);
  }

  Result<void> remove(const CopyItem& item) {
    const auto mode = item.st.st_mode;
    // The sibling of a linked file goes with its name. To remove it would discard it for the file's other names.
    if (item.st.st_nlink > 1 && S_ISREG(mode) && fs::parse_sibling_name(item.name)) return {};
    auto present = item.to.status(item.name);
    if (!present) return pass(std::move(present));
    if (S_ISREG(mode) && S_ISREG(present->st_mode)) return remove_regular(item.from, item.name, item.to);
    if (!S_ISDIR(mode) || !S_ISDIR(present->st_mode))
      return remove_original(has_same_content(item), item.from, item.name, item.to);
    if (auto done = descend(item, std::bind_front(&TreeMove::remove_contents, this)); !done) return done;
    if (::unlinkat(item.from.fd(), item.name.c_str(), AT_REMOVEDIR) == 0) return {};
    if (errno == ENOENT) return {};  // a folder that late files have brought back goes with the last of them
    return errno == ENOTEMPTY && failures() > 0 ? Result<void>() : failure_at("remove", item.source());
  }
};

}  // namespace

bool move_contents(const OpenPath& from, const OpenPath& to) {
  TreeMove move(to);
  move.note(move.fill(from, to, /*sets_times=*/true).and_then([&] { return move.remove_contents(from, to); }));
  move.keeping().print_notes();
  return move.failures() == 0;
}

}  // namespace kinfs::daemon
