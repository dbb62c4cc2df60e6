#include "daemon/cli/common/ejected.h"

#include <algorithm>
#include <filesystem>

#include "fs/format/tops.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

std::string eject_note_path(const std::string& data_dir, const std::string& volume) {
  return data_dir + "/ejected-" + volume;
}

Digest128 ejected_stamp(const CountedFile& file) { return short_sha256(file.path + '\0' + file.contents); }

}  // namespace

Result<void> note_ejected(const std::string& data_dir, const std::string& volume, const std::string& to,
                          const std::vector<CountedFile>& files) {
  EjectedFiles::Note note{to};
  std::ranges::transform(files, std::back_inserter(note.files), ejected_stamp);
  std::ranges::sort(note.files);
  return write_whole_file(eject_note_path(data_dir, volume), fs::pack(note), 0600);
}

const EjectedFiles::Note& EjectedFiles::note_of(const std::string& volume) {
  constexpr std::size_t kMostNoteBytes = std::size_t{1} << 30;
  const auto [found, is_new] = notes_.try_emplace(volume);
  if (!is_new) return found->second;
  auto note = read_whole_file(eject_note_path(data_dir_, volume), kMostNoteBytes).and_then(fs::unpack<Note>);
  // An import takes the plain files back, and leaves an empty mount point.
  std::error_code error;
  if (note && !std::filesystem::is_empty(note->to, error) && !error) found->second = std::move(*note);
  return found->second;
}

bool EjectedFiles::has(const CountedFile& file) {
  const auto& note = note_of(fs::split_volume(file.path).volume);
  if (!std::ranges::binary_search(note.files, ejected_stamp(file))) return false;
  folders_.insert(note.to);
  return true;
}

}  // namespace kinfs::daemon
