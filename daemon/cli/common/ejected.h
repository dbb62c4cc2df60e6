// Remembers which files of local folders `kinfs eject` has copied, so that `kinfs leave` need not stop for them.
//
// The data directory has one note for each volume. It names each file by its path and its contents, so a file that is
// changed, moved or made afterwards counts as not copied. A note holds while its plain folder exists and is not empty.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "daemon/base/copy_count.h"

namespace kinfs::daemon {

/// Replaces the note of `volume`: these files, as a count has named them, lie below the folder `to`. Fails with kIo.
Result<void> note_ejected(const std::string& data_dir, const std::string& volume, const std::string& to,
                          const std::vector<CountedFile>& files);

class EjectedFiles {
 public:
  explicit EjectedFiles(std::string data_dir) : data_dir_(std::move(data_dir)) {}
  /// Whether a plain folder has got this file of a local folder as it is now. A damaged note counts as none.
  bool has(const CountedFile& file);
  /// The plain folders of the files that has() has found.
  const std::set<std::string>& folders() const { return folders_; }

 private:
  struct Note {
    std::string to;
    std::vector<Digest128> files;  // ascending
    static auto fields(auto& v) { return std::tie(v.to, v.files); }
  };
  friend Result<void> note_ejected(const std::string& data_dir, const std::string& volume, const std::string& to,
                                   const std::vector<CountedFile>& files);
  const Note& note_of(const std::string& volume);

  std::string data_dir_;
  std::map<std::string, Note> notes_;  // by volume
  std::set<std::string> folders_;
};

}  // namespace kinfs::daemon
