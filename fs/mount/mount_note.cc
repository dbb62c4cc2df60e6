#include "fs/mount/mount_note.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <sstream>

#include "storage/base/whole_file.h"

namespace kinfs::fs {
namespace {

std::string mount_note_file(const std::string& device, uid_t user) {
  return user == 0 ? "/run/kinfs-mount." + device : fmt::format("/run/user/{}/kinfs-mount.{}", user, device);
}

std::optional<MountNote> mount_note_in(const std::string& file) {
  std::istringstream text(read_whole_file(file, PATH_MAX).value_or(""));
  MountNote note;
  if (text >> note.guardian >> note.server && text.ignore() && std::getline(text, note.socket, '\0')) return note;
  return std::nullopt;
}

}  // namespace

Result<void> write_mount_note(const std::string& device, const MountNote& note) {
  return write_whole_file(mount_note_file(device, ::geteuid()),
                          fmt::format("{} {} {}", note.guardian, note.server, note.socket), 0644);
}

std::optional<MountNote> read_mount_note(const Mounted& mount) {
  return mount_note_in(mount_note_file(mount.device, mount.user));
}

void remove_mount_note(const std::string& device) {
  const auto all = mount_table();
  const auto is_left = [&](const Mounted& m) { return m.device == device && m.type == kMountType; };
  if (std::any_of(all.begin(), all.end(), is_left)) return;
  const auto file = mount_note_file(device, ::geteuid());
  if (const auto note = mount_note_in(file); note && note->guardian == ::getpid()) ::unlink(file.c_str());
}

}  // namespace kinfs::fs
