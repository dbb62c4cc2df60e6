// The part of Filesystem that makes a file and opens it.
#include "fs/files/filesystem.h"
#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr int kMostCreateTries = 100;  // each follows a removal by another program

/// Whether `caller` may open the file. False for a caller whose groups decide that.
bool is_surely_allowed(const Entry& entry, const OpenFlags& flags, const Caller& caller) {
  if (caller.uid == 0) return true;
  const std::uint32_t wanted = (flags.read ? 0400u : 0u) | (flags.write || flags.truncate ? 0200u : 0u);
  return caller.uid == entry.uid && (entry.mode & wanted) == wanted;
}

}  // namespace

/// Opens a file that the kernel has not looked up.
Task<Result<Created>> Filesystem::open_found(Found there, OpenFlags flags, Caller caller) {
  Created out;
  out.found = there;
  auto opened = co_await open_file(there.attr.node, flags, caller);
  if (!opened) {
    forget(there.attr.node, 1);
    co_return pass(std::move(opened));
  }
  out.opened = *opened;
  out.found.attr = attributes_.of(*handles_.at(opened->handle).file);
  co_return out;
}

Task<Result<Created>> Filesystem::open_existing(std::string name, Located located, OpenFlags flags, Caller caller,
                                                OpenCheck may_open) {
  if (flags.exclusive) co_return fail(Errc::kExists, name + " exists");
  if (located.type() == FileType::kDirectory) co_return fail(Errc::kIsDirectory, name + " is a directory");
  // The kernel found no such name, so it has checked no permission. It does when it looks again.
  const auto& other = located.file ? located.file->entry() : located.shown->entry;
  const bool is_allowed = is_surely_allowed(other, flags, caller);
  if (other.type != FileType::kRegular || (!is_allowed && !may_open))
    co_return fail(Errc::kNotFound, name + " has been made meanwhile");
  if (!is_allowed && !may_open(other)) co_return fail(Errc::kAccess, name + " belongs to another user");
  auto there = co_await lookup_.found(name, std::move(located));
  if (!there) co_return pass(std::move(there));
  co_return co_await open_found(*there, flags, caller);
}

Task<Result<Created>> Filesystem::open_new(Located located, Entry entry, OpenFlags flags, Caller caller) {
  const RowId at = located.at;
  if (auto kept = check_keeps_cover(located, entry); !kept) co_return pass(std::move(kept));
  if (auto room = publisher_.check_backlog(); !room) co_return pass(std::move(room));
  entry.mtime_ns = shared_.env.wall_ns();
  entry.file_id = file_id(shared_.client.next_event(), at.directory);
  const auto file = files_.add(numbers_.number_for_new(at, entry.file_id), at);
  file->create(located.row, std::move(entry));
  Located here;
  here.at = at;
  here.row = file->base();
  here.file = file;
  std::optional<Use> use(file);  // keeps the file until its handle exists
  auto there = co_await lookup_.found(at.name, std::move(here));
  use.reset();
  if (!there) co_return pass(std::move(there));
  Created out;
  out.found = *there;
  flags.has_made = true;
  out.opened = open_handle(file, flags, caller);
  handles_.at(out.opened.handle).changes = true;
  changed(out.opened.handle);
  if (!syncs_names_) co_return out;
  auto synced = co_await publisher_.publish(file, syncs_data_);
  if (synced) co_return out;
  release(out.opened.handle);
  forget(out.found.attr.node, 1);
  co_return pass(std::move(synced));
}

/// Puts the name at once if another host must not make it too. Any other new file is put when it is closed, and so are
/// those with which a program fills a directory that it has just made: to put each twice would take half as long again.
/// The only mount of a roaming host decides alone.
Task<Result<Created>> Filesystem::try_create(std::uint64_t parent, std::string name, Entry entry, OpenFlags flags,
                                             Caller caller, OpenCheck may_open) {
  auto directory = shared_.directory_of(parent);
  if (!directory) co_return pass(std::move(directory));
  const DirectoryId in = *directory;
  const RowId at{in, name};
  if (auto kept = co_await unread_.keep(at, caller); !kept) co_return pass(std::move(kept));
  if ((flags.exclusive || flags.append) && !shared_.rows.follows() && !shared_.rows.is_filling(in, caller.thread)) {
    auto made = co_await names_.make(parent, name, entry, caller, /*is_open=*/flags.write);
    if (made) {
      note_made(parent, made->attr, caller);
      flags.has_made = true;
      if (const auto row = shared_.rows.known(RowId{in, name})) {
        row->looked_up_by = caller.thread;
        row->looked_up_us = shared_.env.mono_us();
      }
      co_return co_await open_found(*made, flags, caller);
    }
    if (flags.exclusive || made.error().code != Errc::kExists) co_return pass(std::move(made));
  }
  auto given = co_await names_.give_rights(in, caller, &entry);
  if (!given) co_return pass(std::move(given));
  auto located = co_await lookup_.resolve(in, name, Freshness::kAtOpen, caller.thread);
  // Another call may have made the file during that wait.
  if (const auto own = files_.named(RowId{in, name}, name); own && own->created() && located && !located->exists())
    located = co_await lookup_.resolve(in, name, Freshness::kRecent, caller.thread);
  if (!located) co_return pass(std::move(located));
  if (located->exists()) co_return co_await open_existing(name, std::move(*located), flags, caller, may_open);
  auto made = co_await open_new(std::move(*located), std::move(entry), flags, caller);
  if (made) note_made(parent, made->found.attr, caller);
  co_return made;
}

void Filesystem::note_made(std::uint64_t parent, const Attr& attr, const Caller& caller) {
  const auto directory = shared_.directory_of(parent);
  if (const auto* folder = directory ? shared_.rows.known(*directory) : nullptr)
    moved_in_.made(attr, folder->attributes, caller);
}

Task<Result<Created>> Filesystem::create(std::uint64_t parent, std::string name, std::uint32_t mode, OpenFlags flags,
                                         Caller caller, OpenCheck may_open) {
  const auto admitted = co_await gate_.enter();
  Entry entry;
  entry.mode = mode;
  const bool is_second_try = shared_.second_tries.has(caller.thread, name);
  if (!is_second_try) may_open = nullptr;
  for (int tries = 1;; ++tries) {
    auto done = co_await try_create(parent, name, entry, flags, caller, may_open);
    if (done || done.error().code != Errc::kNotFound) co_return done;
    shared_.second_tries.begin(caller.thread, name);
    if (!is_second_try || tries == kMostCreateTries) co_return done;
  }
}

}  // namespace kinfs::fs
