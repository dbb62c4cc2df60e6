// Carries out file system calls, without a kernel: names, files and directories of one volume as one mount sees
// them. fs/mount/fuse_ops.cc translates requests into these calls; tests make them on a fake ring.
//
// This class has the calls and the handles of open files. The other files of this folder have a part of the work each:
//   lookup, attributes, listings      what is there
//   name_changes, renames, links      making, removing and moving names
//   open_files, file_loader, writers  which files are open, and which version each stands on
//   publisher, block_holder           how what was written reaches the ring, and stays there
//   closer                            tells other hosts that a writer has closed its file
//   use_reporter                      tells a roaming host which files programs use
//   inode_table, node_numbers         inode numbers
//   file_handles                      files that an NFS server asks for by their numbers
//   follower                          changes that others make
//   own_files                         files that each host has for itself
//   unread_versions                   versions that a save by removal would destroy
//   room_check                        lets writes wait for disk space, or refuses them
//   change_gate                       holds changes back while an instant is taken
//   forwarding_client                 the base of clients that change some calls of another one
//   reviver                           the puts of a restore
//
// Invariants:
//  - a call that changes names is put before it is answered, except create(): a new file, and contents and attributes
//    of an open one, are put at flush, at the latest 4 s after the first change;
//  - a call that waits for a program holds no lock of a row; several of these locks are taken in ascending order of
//    RowId;
//  - if too few hosts answer, a call fails with kUnavailable; it never reports that a name is absent.
//
// Threading: everything inside the strand; a call gives the strand back only where it waits for the ring. Arguments
// are taken by value, as calls outlive their callers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/client.h"
#include "fs/files/attributes.h"
#include "fs/files/block_holder.h"
#include "fs/files/calls.h"
#include "fs/files/change_gate.h"
#include "fs/files/file_handles.h"
#include "fs/files/file_loader.h"
#include "fs/files/follower.h"
#include "fs/files/links.h"
#include "fs/files/listings.h"
#include "fs/files/local_folders.h"
#include "fs/files/local_rename.h"
#include "fs/files/locks.h"
#include "fs/files/lookup.h"
#include "fs/files/moved_in.h"
#include "fs/files/name_changes.h"
#include "fs/files/node_numbers.h"
#include "fs/files/open_files.h"
#include "fs/files/path_check.h"
#include "fs/files/publisher.h"
#include "fs/files/renames.h"
#include "fs/files/reviver.h"
#include "fs/files/room_check.h"
#include "fs/files/shared.h"
#include "fs/files/use_reporter.h"
#include "fs/rows/row_sync.h"

namespace kinfs::fs {

class Filesystem {
 public:
  Filesystem(Client& client, Env& env, VolumeId volume);
  ~Filesystem();
  Filesystem(const Filesystem&) = delete;  // its parts refer to each other
  Filesystem& operator=(const Filesystem&) = delete;
  /// Owner of the top directory until someone sets one: without it, a user who mounts could not write there.
  void own_top(std::uint32_t uid, std::uint32_t gid) { attributes_.own_top(uid, gid); }
  /// Every change is on disk at W when its call returns: with `names` those of names, with `data` those of files too.
  void sync_all(bool names, bool data);
  BlockHolder& holder() { return holder_; }
  /// See RoomCheck::ask_by().
  void ask_for_space_by(RoomCheck::AskForSpace ask) { room_.ask_by(std::move(ask)); }
  /// Continues a mount whose process has died. The kernel still knows `directories`, by node, and the handles of that
  /// process. No handle of this one has a number up to `last_handle`.
  void resume(const std::map<std::uint64_t, Place>& directories, std::uint64_t last_handle);
  /// A planted bug, for the simulator: files go on to newer versions although programs may write to them.
  void forget_writers() { forgets_writers_ = true; }
  /// Says whether a caller is root or a member of a group. Without it, only Caller::gid counts.
  using GroupCheck = std::function<bool(const Caller& caller, std::uint32_t gid)>;
  void check_groups(GroupCheck check) { acts_for_group_ = std::move(check); }
  /// See Follower::tell.
  void tell(KernelCache* kernel) { follower_.tell(kernel); }
  /// See InodeTable::watch_directories.
  void watch_directories(std::function<void(std::uint64_t, const Place*)> changed) {
    shared_.inodes.watch_directories(std::move(changed));
  }

  // --- names ---
  /// Whether the kernel may know `node`. It looks a path up anew if the answer is no.
  bool knows(std::uint64_t node) const { return shared_.inodes.find(node) != nullptr; }
  /// The names "." and ".." need no `parent` that the kernel knows; see FileHandles.
  Task<Result<Found>> lookup(std::uint64_t parent, std::string name, Caller caller);
  void forget(std::uint64_t node, std::uint64_t lookups);
  /// Notes that the kernel has `attr`. Call it once the answer is out, before anything else.
  void told(const Attr& attr);
  Task<Result<Found>> mkdir(std::uint64_t parent, std::string name, std::uint32_t mode, Caller caller);
  /// Makes a regular file, a fifo, a socket or a device file.
  Task<Result<Found>> mknod(std::uint64_t parent, std::string name, FileType type, std::uint32_t mode, Caller caller,
                            std::uint64_t device = 0);
  Task<Result<Found>> symlink(std::uint64_t parent, std::string name, std::string target, Caller caller);
  /// See Links for these four.
  Task<Result<Found>> link(std::uint64_t node, std::uint64_t parent, std::string name, Caller caller);
  Task<Result<Unit>> unlink(std::uint64_t parent, std::string name, Caller caller = {});
  Task<Result<Unit>> rmdir(std::uint64_t parent, std::string name);
  Task<Result<Unit>> rename(std::uint64_t from, std::string name, std::uint64_t to, std::string new_name,
                            RenameFlags flags, Caller caller);
  /// Makes a file and opens it, or opens the one that has the name by now. This mount sees a new file at once, other
  /// mounts once it is published. Fails with kNotFound when the kernel must check whether `caller` may open the file.
  /// In the kernel's second try, `may_open` decides that instead, and a refusal is kAccess.
  using OpenCheck = std::function<bool(const Entry& file)>;
  Task<Result<Created>> create(std::uint64_t parent, std::string name, std::uint32_t mode, OpenFlags flags,
                               Caller caller, OpenCheck may_open = {});

  // --- files ---
  /// For `thread`, here and in getxattr(), see SecondTries.
  Task<Result<Attr>> getattr(std::uint64_t node, std::uint32_t thread = 0);
  /// `handle` is 0 if the change does not come through one.
  Task<Result<Attr>> setattr(std::uint64_t node, Change change, std::uint64_t handle, Caller caller);
  /// A setattr that sets nothing. The kernel sends it without checking any right: for a chown(2) that names nobody, and
  /// before a write or fallocate(2) to a set-id file. So it changes the file only if the caller `acts_for` its owner.
  /// For others, a write that follows takes the bits itself; if none can follow, this fails with kNotPermitted.
  Task<Result<Attr>> drop_set_id(std::uint64_t node, Caller caller, std::function<bool(std::uint32_t uid)> acts_for);
  Task<Result<std::string>> readlink(std::uint64_t node);
  /// See PathCheck::before_open. Only a kernel needs it.
  Task<Result<Unit>> check_path(std::uint64_t node, Caller caller) { return path_check_.before_open(node, caller); }
  Task<Result<Opened>> open(std::uint64_t node, OpenFlags flags, Caller caller);
  Task<Result<Bytes>> read(std::uint64_t handle, std::uint64_t offset, std::size_t size);
  /// With `append`, writes at the end and ignores `offset`. Returns the number of bytes written: always all.
  Task<Result<std::size_t>> write(std::uint64_t handle, std::uint64_t offset, Bytes data, bool append,
                                  Caller caller = {});
  /// fallocate(2). It reserves no space.
  Task<Result<Unit>> allocate(std::uint64_t handle, Allocation range, Caller caller);
  /// SEEK_DATA, or else SEEK_HOLE. Returns nullopt if there is none from `from` on.
  Task<Result<std::optional<std::uint64_t>>> seek(std::uint64_t handle, std::uint64_t from, bool data);
  /// close(2) of one descriptor of the handle, by `thread`.
  Task<Result<Unit>> flush(std::uint64_t handle, std::uint32_t thread = 0);
  Task<Result<Unit>> fsync(std::uint64_t handle);
  /// Returns once the current rows of the directory are on disk at W.
  Task<Result<Unit>> fsync_directory(std::uint64_t node);
  /// Closes a handle. Publishing continues in the background.
  void release(std::uint64_t handle);
  Locks& locks() { return locks_; }

  // --- extended attributes, with the ACLs (xattr_calls.cc) ---
  /// Returns nullopt if there is no such attribute.
  Task<Result<std::optional<Bytes>>> getxattr(std::uint64_t node, std::string name, std::uint32_t thread = 0);
  Task<Result<std::vector<std::string>>> listxattr(std::uint64_t node);
  /// Returns false if the attribute must be there, and is not. Fails with kExists if it must be new; with kNoSpace; and
  /// with kUnsupported for an unknown name space.
  Task<Result<bool>> setxattr(std::uint64_t node, XattrChange change, Caller caller);

  // --- directories ---
  Result<std::uint64_t> opendir(std::uint64_t node) {
    follower_.use();
    return listings_.open(node);
  }
  Listings::KernelCopy kernel_listing(std::uint64_t handle) { return listings_.kernel_copy(handle); }
  /// See Listings::read.
  Task<Result<std::vector<Listed>>> readdir(std::uint64_t handle, std::uint64_t cookie, std::size_t size,
                                            bool with_attributes);
  void releasedir(std::uint64_t handle) { listings_.close(handle); }
  LocalFolders& local_folders() { return local_folders_; }

  // --- the whole ---
  /// These two are for the requests of commands (fs/control/service.h).
  Shared& shared() { return shared_; }
  Reviver& reviver() { return reviver_; }
  Task<Result<StoreUsage>> statfs();
  /// Publishes old changes and drops stale state. Call it several times a second.
  void tick();
  /// Forgets the blocks and most of the rows that can be fetched again.
  void shrink_caches();
  /// See Publisher::publish_all.
  Task<Result<Unit>> publish_all();
  /// Makes the calls that change anything wait, lets those under way end, and publishes all files. The rows then are a
  /// state that the programs have passed through, until end_pause() gets the result. The times of ChangeGate bound
  /// that: a file that cannot be published in time stays as a power cut would leave it.
  Task<ChangeGate::Pause> pause();
  void end_pause(ChangeGate::Pause pause) { gate_.open(pause); }
  /// Bytes of all files that are written and not sent; about kMaxWrittenBytes at most.
  std::size_t written_bytes() const { return shared_.written_bytes; }
  /// Names of files that have unpublished changes, for the log.
  std::vector<std::string> unpublished() const { return publisher_.unpublished(); }
  /// See Publisher::take_given_up.
  std::vector<std::string> take_given_up() { return publisher_.take_given_up(); }
  /// Returns the nodes whose pages the kernel must drop, collected since the last call.
  std::vector<std::uint64_t> take_stale() { return std::exchange(shared_.stale_pages, {}); }
  /// Returns the names that the kernel must look up anew before the program hears of the write, collected since the
  /// last call.
  std::vector<StaleName> take_stale_names() { return std::exchange(shared_.stale_names, {}); }

 private:
  friend class Stage;  // shows the replayer nodes that no name leads to any more
  /// open(), for a caller that has passed the gate.
  Task<Result<Opened>> open_file(std::uint64_t node, OpenFlags flags, Caller caller);
  // create_calls.cc
  Task<Result<Created>> open_found(Found there, OpenFlags flags, Caller caller);
  Task<Result<Created>> open_existing(std::string name, Located located, OpenFlags flags, Caller caller,
                                      OpenCheck may_open);
  Task<Result<Created>> open_new(Located located, Entry entry, OpenFlags flags, Caller caller);
  Task<Result<Created>> try_create(std::uint64_t parent, std::string name, Entry entry, OpenFlags flags, Caller caller,
                                   OpenCheck may_open);

  struct Handle {
    bool write = false;
    FilePtr file;
    bool changes = false;    // the handle has changed the file, though not open for writing
    EventId opened{};        // the version at the open
    std::size_t losses = 0;  // of Draft::losses, how many are settled with the program
    std::uint64_t last = 0;  // Draft::changes after the last change through the handle
    /// Until then, the program cannot have read the file, and means to replace whatever it is by a truncation.
    std::int64_t blind_until_ms = 0;
    Caller opener = {};
    std::int64_t opened_ms = 0;
    bool has_emptied = false, has_written = false, was_flushed = false;
    bool awaits_read = false;  // ReadHistory is to hear of the first one
    bool only_reads() const { return !write && !changes; }
    bool has_lost() const { return losses < file->draft().losses().size() && last > file->draft().losses()[losses]; }
  };
  Result<FilePtr> file_of_handle(std::uint64_t handle);
  void changed(std::uint64_t handle);
  static bool is_replacing(const Handle& handle);
  /// Whether a change that replaces the content of `file` must pass RoomCheck::admit_overwrite().
  bool checks_overwrite(const OpenFile& file) const;
  /// Returns the error of changes that were given up, if the program of `handle` made some and was not told yet.
  std::optional<Error> take_loss(std::uint64_t handle);
  struct Extended;
  Task<Result<Extended>> extended(std::uint64_t node, std::uint32_t thread = 0);
  std::uint32_t mode_after(const Entry& entry, const Caller& caller) const;
  void clear_set_id(OpenFile& file, const Caller& caller);
  Opened open_handle(const FilePtr& file, const OpenFlags& flags, const Caller& caller);
  bool edits_other_version(const OpenFile& file, const Caller& caller);
  bool is_last_close(const Handle& handle, std::uint32_t thread) const;
  void handle_used(std::uint64_t handle, const OpenFile& file);
  /// `handle` is 0 if the truncation does not come through one.
  Task<Result<Unit>> truncate(FilePtr file, std::uint64_t size, std::uint64_t handle, Caller caller);
  Task<Result<std::size_t>> write_in_memory(FilePtr file, std::uint64_t handle, std::uint64_t offset, Bytes data,
                                            bool append, Caller caller);
  void note_made(std::uint64_t parent, const Attr& attr, const Caller& caller);
  Task<Result<Unit>> change_file(FilePtr file, Change change, std::uint64_t handle, Caller caller);

  ChangeGate gate_;
  Shared shared_;
  RowSync row_sync_{shared_.rows};
  OpenFiles files_{shared_};
  NodeNumbers numbers_{shared_, files_};
  FileLoader loader_{shared_, files_, numbers_};
  BlockHolder holder_{shared_, files_};
  Closer closer_{shared_, files_};
  UseReporter uses_{shared_};
  Publisher publisher_{shared_, files_, loader_, holder_, closer_};
  Attributes attributes_{shared_, loader_};
  Lookup lookup_{shared_, files_, numbers_, loader_, attributes_};
  FileHandles by_handle_{shared_, files_, numbers_, lookup_, attributes_};
  UnreadVersions unread_{shared_, files_};
  RoomCheck room_{shared_};
  MovedIn moved_in_;
  NameChanges names_{shared_, files_, numbers_, publisher_, lookup_, attributes_, unread_};
  Renames renames_{shared_, files_, numbers_, holder_, publisher_, lookup_, names_, attributes_, unread_};
  Links links_{shared_, files_, lookup_, names_, renames_};
  Listings listings_{shared_, files_, numbers_, lookup_};
  LocalFolders local_folders_{shared_, lookup_, attributes_};
  Follower follower_{shared_, files_, numbers_};
  PathCheck path_check_{shared_, attributes_, follower_};
  const Reviver::Parts parts_{files_, lookup_, names_, links_, attributes_, holder_, follower_};
  Reviver reviver_{shared_, parts_};
  LocalRename local_rename_{shared_, reviver_, parts_};
  std::unordered_map<std::uint64_t, Handle> handles_;
  std::unordered_map<std::uint64_t, std::pair<FilePtr, ProcessId>> editors_;  // by handle, if that reads and writes
  Coherence coherence_{shared_, files_, numbers_, loader_, publisher_};
  Locks locks_{shared_, coherence_, [this](std::uint64_t handle) { return file_of_handle(handle); }};
  GroupCheck acts_for_group_ = [](const Caller& caller, std::uint32_t gid) {
    return caller.uid == 0 || caller.gid == gid;
  };
  std::uint64_t next_handle_ = 1;
  std::int64_t next_follow_ms_ = 0;                // see FileLoader::follow
  bool syncs_names_ = false, syncs_data_ = false;  // see sync_all()
  bool forgets_writers_ = false;
};

}  // namespace kinfs::fs
