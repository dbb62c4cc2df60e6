// A list of the directories that the kernel knows, in memory that outlives a process. If the process that serves a
// mount dies, the next one continues with this list (guardian.h): the kernel goes on using the same numbers, for
// example for the working directories of programs.
//
// A process that dies while it shortens the list may lose some of them. Their programs then get ESTALE.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <map>

#include "fs/files/inode_table.h"

namespace kinfs::fs {

class DirectoryLog {
 public:
  /// `file` is a memfd that the next process gets too. The caller closes it.
  explicit DirectoryLog(int file) : file_(file) { shorten(); }

  /// Returns the directories by node. Fills `locks`, if given, with the last note_locks() of each file.
  std::map<std::uint64_t, Place> read(std::map<std::uint64_t, Bytes>* locks = nullptr) const;
  /// Notes the locks on a file (fs/locks/kept_locks.h); empty: it has none any more.
  void note_locks(std::uint64_t node, const Bytes& locks);
  /// Notes that the kernel knows `node` as `place`, or, if `place` is null, that it has forgotten `node`.
  void note(std::uint64_t node, const Place* place);

 private:
  void shorten();
  void append(const Bytes& records);

  int file_;
  std::uint64_t size_ = 0;
  std::uint64_t shorten_at_ = 1 << 20;
};

}  // namespace kinfs::fs
