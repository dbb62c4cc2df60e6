#include "fs/merge/lock_files.h"

#include <algorithm>
#include <array>

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kMaxOwnerNoteBytes = 512;
constexpr auto kLockNames = std::to_array<std::string_view>(
    {"index.lock", "HEAD.lock", "config.lock", "packed-refs.lock", "shallow.lock", "lock", "wlock", "LOCK", ".lock",
     "lockfile", ".parentlock", "SingletonLock", "SingletonSocket", "SingletonCookie"});
constexpr auto kLockEndings = std::to_array<std::string_view>(
    {".kate-swp", ".lck", ".pid", ".kdbx.lock", ".db.lock", ".lrcat.lock", ".laccdb", ".LCK", "-shm"});

bool is_office_lock(std::string_view name) {
  return name.starts_with("~$") || (name.starts_with(".~lock.") && name.ends_with('#'));
}

/// Vim counts down from .swp.
bool is_vim_swap(std::string_view name) {
  return name.starts_with('.') && name.substr(0, name.size() - 1).ends_with(".sw") && name.back() >= 'g' &&
         name.back() <= 'p';
}

}  // namespace

bool is_editors_lock(std::string_view name) {
  return is_office_lock(name) || is_vim_swap(name) ||
         (name.starts_with('.') && (name.ends_with(".swx") || name.ends_with(".swpx")));
}

bool is_lock_name(std::string_view name) {
  const bool is_of_emacs = name.starts_with(".#") || (name.size() > 2 && name.starts_with('#') && name.ends_with('#'));
  return is_of_emacs || is_office_lock(name) || is_vim_swap(name) || std::ranges::count(kLockNames, name) != 0 ||
         std::ranges::any_of(kLockEndings, [&](std::string_view ending) { return name.ends_with(ending); });
}

const Shown* own_lock(const View& view, std::string_view name, std::string_view host) {
  if (view.names.size() < 2 || view.names.front().name != name || !is_lock_name(name)) return nullptr;
  const auto& plain = view.names.front().entry;
  // The kernel has checked the right to remove the plain name, which in a sticky directory depends on its owner.
  const auto own = std::ranges::find_if(view.names, [&](const Shown& one) {
    return one.version.host == host && !one.left && one.entry.type == plain.type && one.entry.uid == plain.uid;
  });
  return own == view.names.end() || plain.type == FileType::kDirectory ? nullptr : &*own;
}

bool is_owner_note(std::string_view name, const Entry& entry) {
  if (entry.unreadable || entry.body || entry.size > kMaxOwnerNoteBytes) return false;
  return entry.type == FileType::kSymlink ? name.starts_with(".#")
                                          : entry.type == FileType::kRegular && is_office_lock(name);
}

}  // namespace kinfs::fs
