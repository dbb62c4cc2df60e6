// Tells the daemon of a roaming host which large files programs use. The daemon cannot see that by itself: it hears
// nothing of a read that the kernel's cache answers, and knows no processes. No call waits for a report.
//
// Threading: inside the strand.
#pragma once

#include <map>
#include <vector>

#include "fs/files/open_files.h"
#include "fs/format/use_note.h"

namespace kinfs::fs {

class UseReporter {
 public:
  explicit UseReporter(Shared& shared) : shared_(shared) {}
  /// `keeps_pages`: the kernel may answer reads from what it has got earlier.
  void opened(std::uint64_t handle, const FilePtr& file, std::uint32_t thread, bool keeps_pages);
  void transferred(std::uint64_t handle, std::size_t bytes, bool is_write);
  void closed(std::uint64_t handle);
  /// Sends the notes so far. Files that stay open are noted each minute in which they are read or written.
  void tick();
  void send();

 private:
  struct Open {
    FilePtr file;
    std::uint32_t thread = 0, process = 0;
    std::int64_t since_ms = 0;  // the open, or the last note
    bool is_active = true, has_written = false;
  };
  void find_process(Open& open);
  void note(Open& open);

  Shared& shared_;
  std::map<std::uint64_t, Open> open_;  // by handle
  std::vector<UseNote> notes_;
};

}  // namespace kinfs::fs
