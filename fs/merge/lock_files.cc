#include "fs/merge/lock_files.h"

#include <algorithm>

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kMaxOwnerNoteBytes = 512;

}  // namespace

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
  if (entry.type == FileType::kSymlink) return has_role(name, ProgramFile::kOwnerLink);
  return entry.type == FileType::kRegular && has_role(name, ProgramFile::kOwnerFile);
}

}  // namespace kinfs::fs
