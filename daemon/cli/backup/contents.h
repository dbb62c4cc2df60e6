// What a backup must know beside the files to fill a new server: volumes, rules and accounts. Each backup has it as
// one more file, so the fields are a stored format (fs/format/fields.h).
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "daemon/cli/common/session.h"
#include "fs/mount/people.h"

namespace kinfs::daemon {

/// The name of that file. No volume can have it.
inline constexpr const char* kContentsFile = "@contents";
/// This folder lies beside it, and has the hidden files (fs/past/hidden_files.h) of each volume.
inline constexpr const char* kHiddenFolder = "@hidden";
/// restic reads all paths of a backup below a folder of this name, and lists them with it.
inline constexpr const char* kInstantFolder = "@instant";

struct BackupContents {
  /// A folder that has rules, or is the top of a local one.
  struct Folder {
    std::string path;   // below the top of the volume; empty or with a slash in front
    std::string about;  // a settle::Folder
    static auto fields(auto& v) { return std::tie(v.path, v.about); }
  };
  struct Volume {
    std::string name;
    std::string path;                         // in the backup
    std::vector<Folder> folders = {};         // each before those below it
    std::vector<std::string> own_files = {};  // the paths of those that the host had for itself
    static auto fields(auto& v) { return std::tie(v.name, v.path, v.folders, v.own_files); }
  };
  std::vector<Volume> volumes;
  bool has_names = false;  // some volume is not empty
  std::string accounts;    // of the host, as fs::People::text() writes them
  std::vector<std::string> other_shares;
  std::string host_key;
  std::string share;     // as people type it; empty: unknown
  std::string data_dir;  // of the host; empty: the usual one, or unknown
  static constexpr int kFirstFields = 5;
  static auto fields(auto& v) {
    return std::tie(v.volumes, v.has_names, v.accounts, v.other_shares, v.host_key, v.share, v.data_dir);
  }

  /// `volumes` have their names and paths, and are mounted at these paths below `root`. Passes over the folders that
  /// this user may not read, since restic names these. Fails with kUnavailable if any other rules cannot be read.
  static Result<BackupContents> of(std::vector<Volume> volumes, const std::string& root, const Status& status);
  /// The file is one line: a JSON array with the packed record in hexadecimal. So it passes through restic's output.
  std::string file_text() const;
  /// Fails with kCorrupt.
  static Result<BackupContents> from_json(const Json& line);
  /// Returns the accounts of the host, by whose numbers the backup has its owners.
  fs::Accounts former_accounts() const;
  /// Returns a line for each account whose number stands for somebody else on this machine.
  std::vector<std::string> clashes() const;
};

/// Sets rules for exactly the local folders and the own files of `volume`, in its mount `top`. Call it before the files
/// come. All that was the own of the host that made the backup becomes that of this one.
Result<void> prepare_volume(const BackupContents::Volume& volume, const std::string& top);
/// Sets all other rules. Call it last, or they would take in folders and files that were shared.
Result<void> finish_volume(const BackupContents::Volume& volume, const std::string& top);

}  // namespace kinfs::daemon
