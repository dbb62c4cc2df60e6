#include "fs/files/filesystem.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "fs/format/keys.h"

namespace kinfs::fs {

namespace {

constexpr std::int64_t kFollowMs = 120'000;
constexpr std::int64_t kBriefOpenMs = 100;
constexpr std::int64_t kBlindMs = 1'000;  // from open(2) to an ftruncate(2) that stands for O_TRUNC

}  // namespace

Filesystem::Filesystem(Client& client, Env& env, VolumeId volume) : shared_(client, env, volume) {}

Filesystem::~Filesystem() = default;

void Filesystem::shrink_caches() {
  std::vector<Digest256> unsynced;
  for (const auto& [node, file] : files_.all()) {
    if (!file->content()) continue;
    const auto of_file = file->content()->unsynced_blocks();
    unsynced.insert(unsynced.end(), of_file.begin(), of_file.end());
  }
  shared_.blocks.keep_only(unsynced);
  shared_.rows.shrink_cache();
}

void Filesystem::sync_all(bool names, bool data) {
  syncs_names_ = names || data;
  syncs_data_ = data;
  shared_.rows.sync_always(syncs_names_);
}

void Filesystem::resume(const std::map<std::uint64_t, Place>& directories, std::uint64_t last_handle) {
  // How often the kernel has looked them up is unknown. One that stays too long costs only its memory.
  constexpr std::uint64_t kMany = 1ull << 40;
  for (const auto& [node, place] : directories) shared_.inodes.remember(node, place).lookups = kMany;
  next_handle_ = last_handle + 1;
  listings_.begin_after(last_handle);
  follower_.resumed();
  shared_.rows.history().resume(shared_.client.host());
}

Task<Result<Found>> Filesystem::lookup(std::uint64_t parent, std::string name, Caller caller) {
  follower_.use();
  if (name == ".") co_return co_await by_handle_.find(parent);
  if (name == "..") co_return co_await by_handle_.find_parent(parent);
  auto directory = shared_.directory_of(parent);
  if (!directory) co_return pass(std::move(directory));
  if (!shared_.promised.empty()) {
    const RowId at{*directory, name};
    auto kept = co_await links_.keep_promises(at);
    if (!kept && kept.error().code != Errc::kNoSpace) co_return pass(std::move(kept));
  }
  co_return co_await lookup_.lookup(*directory, std::move(name), caller);
}

void Filesystem::forget(std::uint64_t node, std::uint64_t lookups) {
  if (const auto* inode = shared_.inodes.find(node); inode != nullptr && inode->lookups <= lookups)
    by_handle_.forgetting(*inode);
  shared_.inodes.forget(node, lookups);
}

void Filesystem::told(const Attr& attr) {
  auto* inode = shared_.inodes.find(attr.node);
  if (inode == nullptr) return;
  inode->sized = attr.version;
  inode->attributes = told_of(attr);
  if (const auto before = std::exchange(inode->rights, attr.rights); before != 0 && before != attr.rights)
    inode->rights_changed_ms = shared_.env.mono_ms();
  shared_.kernel_keeps(*inode, attr.valid_ms);
}

Task<Result<Attr>> Filesystem::getattr(std::uint64_t node, std::uint32_t thread) {
  follower_.use();
  if (const auto open = files_.find(node)) {
    co_await loader_.catch_up(open);
    if (is_body(open->at())) (void)co_await shared_.rows.row(open->at(), Freshness::kRecent);  // for st_nlink
  }
  if (const auto open = files_.find(node)) co_return attributes_.of(*open);
  auto inode = shared_.inode_of(node);
  if (!inode) co_return pass(std::move(inode));
  if ((*inode)->directory()) co_return co_await attributes_.of_directory((*inode)->id, node);
  const RowId at = (*inode)->at;
  auto row = co_await shared_.rows.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  if (const auto open = files_.find(node)) co_return attributes_.of(*open);
  const auto* shown = numbers_.shown_of(**row, at, node);
  if (const auto* sighting = shown == nullptr ? shared_.last_sighting(node, thread) : nullptr) co_return sighting->attr;
  if (shown == nullptr) co_return fail(Errc::kNotFound, "the file is no longer there");
  if ((*row)->view.has_siblings()) follower_.doubt_name(node, shown->name);
  co_return attributes_.of(node, **row, *shown);
}

Task<Result<StoreUsage>> Filesystem::statfs() { co_return co_await shared_.client.usage(); }

void Filesystem::tick() {
  gate_.tick(shared_.env.mono_ms());
  shared_.rows.tick();
  shared_.second_tries.tick();
  locks_.tick();
  publisher_.tick();
  holder_.tick();
  links_.tick();
  unread_.tick();
  follower_.tick();
  listings_.tick();
  uses_.tick();
  // Markers of removals are forgotten after some minutes.
  const auto now_ms = shared_.env.mono_ms();
  if (now_ms < next_follow_ms_) return;
  next_follow_ms_ = now_ms + kFollowMs;
  std::vector<FilePtr> files;
  for (const auto& [node, file] : files_.all()) {
    if (!file->writers().empty()) files.push_back(file);
  }
  for (const auto& file : files) spawn(loader_.follow(file, /*has_lock=*/false), [](Unit&&) {});
}

Result<FilePtr> Filesystem::file_of_handle(std::uint64_t handle) {
  const auto it = handles_.find(handle);
  if (it == handles_.end()) return fail(Errc::kIo, kNoHandle);
  return it->second.file;
}

std::optional<Error> Filesystem::take_loss(std::uint64_t handle) {
  const auto it = handles_.find(handle);
  if (it == handles_.end()) return std::nullopt;
  auto& [number, mine] = *it;
  const bool has_lost = mine.has_lost();
  mine.losses = mine.file->draft().losses().size();
  return has_lost ? mine.file->draft().lost() : std::nullopt;
}

/// Notes that the file was changed through `handle`.
void Filesystem::changed(std::uint64_t handle) {
  const auto it = handles_.find(handle);
  if (it == handles_.end()) return;
  if (!it->second.has_lost())
    it->second.losses = it->second.file->draft().losses().size();  // others have lost something
  it->second.last = it->second.file->draft().changes();
}

Opened Filesystem::open_handle(const FilePtr& file, const OpenFlags& flags, const Caller& caller) {
  shared_.second_tries.end(caller.thread);
  Opened out;
  out.handle = next_handle_++;
  handles_.emplace(out.handle, Handle{flags.write, file, flags.truncate, EventId{}, file->draft().losses().size()});
  if (flags.truncate) changed(out.handle);
  file->open(out.handle, flags, /*is_writer=*/flags.write && !forgets_writers_);
  handles_[out.handle].has_emptied = flags.truncate;
  handles_[out.handle].opener = caller;
  handles_[out.handle].opened_ms = file->used_ms();
  if (!flags.read) handles_[out.handle].blind_until_ms = file->used_ms() + kBlindMs;
  if (auto* inode = shared_.inodes.find(file->node()); inode != nullptr && file->shown()) {
    const auto event = file->shown()->version.event;
    out.keep_cache = inode->cached == event;
    out.other_size = inode->sized != event;
    inode->sized = event;
    // The kernel drops its pages of another version only after this reply. Until then, each open must tell it to.
    if (!out.keep_cache) inode->cached = EventId{};
    handles_[out.handle].opened = event;
  }
  uses_.opened(out.handle, file, caller.thread, out.keep_cache);
  return out;
}

/// Notes that the kernel has used `handle`, and so has dropped the pages of other versions.
void Filesystem::handle_used(std::uint64_t handle, const OpenFile& file) {
  auto* inode = shared_.inodes.find(file.node());
  if (inode == nullptr || inode->cached != EventId{} || !file.shown()) return;
  const auto event = file.shown()->version.event;
  if (handles_[handle].opened == event) inode->cached = event;
}

/// Whether the process of `caller` keeps another version of the file open and locked. LibreOffice does so with its
/// document, and reads whatever has the name just before a save, for a backup that its user does not see.
bool Filesystem::edits_other_version(const OpenFile& file, const Caller& caller) {
  return std::ranges::any_of(editors_, [&](const auto& one) {
    const auto& [own, process] = one.second;
    return own->at() == file.at() && own.get() != &file && locks_.has_any(own->node()) &&
           file.name() == file.at().name && shared_.env.process_of(caller.thread) == process;
  });
}

Task<Result<Opened>> Filesystem::open(std::uint64_t node, OpenFlags flags, Caller caller) {
  return flags.truncate ? gate_.admit(open_file(node, flags, caller)) : open_file(node, flags, caller);
}

Task<Result<Opened>> Filesystem::open_file(std::uint64_t node, OpenFlags flags, Caller caller) {
  follower_.use();
  const auto* inode = shared_.inodes.find(node);
  if (inode != nullptr && inode->bound && inode->name == inode->at.name && unread_.opens(inode->at, flags, caller)) {
    if (auto kept = co_await unread_.keep(inode->at, caller); !kept) co_return pass(std::move(kept));
  }
  const bool known = files_.find(node) != nullptr;
  auto loaded = co_await loader_.load(node, Freshness::kAtOpen, caller.thread);
  const auto sighting_after = [&](const auto& result) {
    return !result && result.error().code == Errc::kNotFound ? shared_.last_sighting(node, caller.thread) : nullptr;
  };
  if (const auto* sighting = sighting_after(loaded)) loaded = loader_.load_sighted(*sighting);
  if (!loaded) co_return pass(std::move(loaded));
  const FilePtr file = *loaded;
  auto use = std::make_unique<Use>(file);
  Result<Unit> good = Unit{};
  if (file->entry().type != FileType::kRegular) good = fail(Errc::kInvalid, file->name() + " is no regular file");
  if (good && known) good = co_await loader_.refresh(file, Freshness::kAtOpen, caller.thread);
  if (good && file->entry().own_file) good = co_await hide_shared_logs(shared_, file->at(), file->entry());
  const bool is_copy = good && !flags.write && edits_other_version(*file, caller);
  if (is_copy) shared_.rows.history().claim_name(file->at(), file->name(), caller);
  // Some editors save without O_TRUNC. So an open for writing counts as a read only once the kernel asks for bytes.
  const bool awaits_read = good && flags.write && !flags.truncate && (flags.read || !flags.append) &&
                           file->size() > 0 && loader_.has_read_older(*file, caller);
  const bool reads = flags.read && !flags.truncate && !is_copy;
  if (good) good = links_.open_by_name(*file, caller, reads && !awaits_read).map([] { return Unit{}; });
  if (sighting_after(good) != nullptr) good = Unit{};
  // A truncation must not bring back a lock file that is known to be gone. The save of a document is an edit.
  if (good && file->size() == 0 && shared_.second_tries.sighting(caller.thread, node) != nullptr)
    co_await loader_.follow(file, /*has_lock=*/false);
  if (good && reads && !awaits_read) loader_.remember_read(*file, caller);
  if (good && flags.truncate) good = co_await truncate(file, 0, 0, caller);
  if (!good) {
    use.reset();
    files_.drop_if_idle(file);
    co_return pass(std::move(good));
  }
  auto opened = open_handle(file, flags, caller);
  handles_.at(opened.handle).awaits_read = awaits_read;
  opened.keep_cache &= !awaits_read;
  if (const auto process = reads && flags.write ? shared_.env.process_of(caller.thread) : std::nullopt)
    editors_[opened.handle] = {file, *process};
  use.reset();
  co_return opened;
}

Task<Result<Bytes>> Filesystem::read(std::uint64_t handle, std::uint64_t offset, std::size_t size) {
  auto file = file_of_handle(handle);
  if (!file) co_return pass(std::move(file));
  (*file)->note_read();
  uses_.transferred(handle, size, /*is_write=*/false);
  handle_used(handle, **file);
  if (auto& own = handles_.at(handle); std::exchange(own.awaits_read, false)) loader_.remember_read(**file, own.opener);
  const auto content = (*file)->content();
  co_return co_await content->read(offset, size);
}

/// Whether the handle has emptied a file that had content, and nothing of that is put yet.
bool Filesystem::is_replacing(const Handle& handle) {
  const auto& file = *handle.file;
  return handle.has_emptied && file.draft().state() == Draft::State::kChanged && !file.is_being_written() &&
         file.shown() && file.shown()->version.event == handle.opened && file.shown()->entry.size > 0;
}

bool Filesystem::checks_overwrite(const OpenFile& file) const {
  return file.shown() && file.attached() && !file.being_changed() &&
         room_.checks_overwrite_of(file.at(), file.shown()->entry);
}

Task<Result<std::size_t>> Filesystem::write(std::uint64_t handle, std::uint64_t offset, Bytes data, bool append,
                                            Caller caller) {
  auto found = file_of_handle(handle);
  if (!found) co_return pass(std::move(found));
  const FilePtr file = *found;
  const Use use(file);
  // The kernel has put the bytes into its pages already.
  const auto refuse = [&](const Error& why) {
    shared_.drop_pages(file->node());
    return tl::unexpected<Error>(why);
  };
  if (auto room = publisher_.check_backlog(); !room) co_return refuse(room.error());
  // The pages of a shared map come without a caller. Their bytes are written already, so they wait for room in memory.
  Result<Unit> room = Unit{};
  if (caller.thread != 0) {
    // A database locks its file, and changes only parts of it.
    if (!append && offset < file->size() && checks_overwrite(*file) && !locks_.has_any(file->node())) {
      const auto allowed = co_await room_.admit_overwrite(file->at(), file->shown()->entry);
      if (!allowed) co_return refuse(allowed.error());
    }
    room = co_await room_.admit(file, (append ? file->size() : offset) + data.size(), data.size());
  }
  const auto admitted = co_await gate_.enter();  // not earlier, since an instant cannot wait for disk space
  if (!room && is_replacing(handles_.at(handle))) file->drop_changes(room.error());
  if (!room) co_return refuse(room.error());
  if (handles_.at(handle).has_lost()) co_return refuse(*file->draft().lost());  // it would write beside the hole
  handles_.at(handle).has_written = true;
  co_await loader_.follow(file, /*has_lock=*/false);
  handle_used(handle, *file);
  auto written = co_await write_in_memory(file, handle, offset, std::move(data), append, caller);
  if (!written) co_return refuse(written.error());
  uses_.transferred(handle, *written, /*is_write=*/true);
  changed(handle);
  if (!syncs_data_) co_return written;
  auto synced = co_await publisher_.publish(file, true);
  if (!synced) co_return pass(std::move(synced));
  co_return written;
}

Task<Result<std::size_t>> Filesystem::write_in_memory(FilePtr file, std::uint64_t handle, std::uint64_t offset,
                                                      Bytes data, bool append, Caller caller) {
  const Writing writing(file);
  const auto size = data.size();
  auto guard = co_await file->lock_content();
  auto how = append ? OpenFile::Write::kAppend : OpenFile::Write::kInPlace;
  if (!append && locks_.guards_part(file->node(), offset, size)) how = OpenFile::Write::kPatch;
  auto done = co_await file->write(handle, offset, std::move(data), how);
  if (!done) co_return pass(std::move(done));
  clear_set_id(*file, caller);
  guard.release();
  if (shared_.written_bytes > kMaxWrittenBytes) co_await publisher_.limit_written();
  co_return size;
}

Task<Result<Unit>> Filesystem::truncate(FilePtr file, std::uint64_t size, std::uint64_t handle, Caller caller) {
  if (auto room = publisher_.check_backlog(); !room) co_return pass(std::move(room));
  const Use use(file);
  if (size < file->size() / 2 && checks_overwrite(*file)) {
    auto allowed = co_await room_.admit_overwrite(file->at(), file->shown()->entry);
    if (!allowed) co_return allowed;
  }
  const bool replaces = size == 0 && !file->is_locked_whole();
  // A save that waits for its retry may stand on a version that this program has not seen, and must go first.
  const bool has_waiting_save = replaces && file->unpublished() && !file->writers().is_writing();
  auto seen = has_waiting_save ? loader_.other_read(*file, caller) : std::nullopt;
  if (seen) {
    if (auto earlier = co_await publisher_.publish(file, false); !earlier) co_return earlier;
    // Without a base, the next put looks for that version (OpenFile::regain_base).
    std::erase_if(seen->dots, [&](const Dot& dot) { return !file->base() || file->base()->row.find(dot) == nullptr; });
    if (!file->being_changed()) file->go_back_to(*seen);
  }
  const bool is_unread = replaces && !seen && !file->being_changed() && !loader_.rebase(*file, caller);
  if (file->is_locked_whole()) file->note_seen(handle);
  const auto through = handles_.find(handle);
  // A save may also write over the old text, and then cut off the rest.
  const bool ends_save = through != handles_.end() && through->second.awaits_read && through->second.has_written;
  if (ends_save && !file->draft().offered() && file->locked().empty()) loader_.rebase(*file, caller);
  const bool is_blind = through == handles_.end() || shared_.env.mono_ms() < through->second.blind_until_ms;
  const Writing writing(file);
  const auto guard = co_await file->lock_content();
  auto done = co_await file->truncate(handle, size, is_unread && is_blind);
  if (done) clear_set_id(*file, caller);
  co_return done;
}

/// As in Linux, a member of the file's group keeps a set-group-id bit while the group may not execute the file.
std::uint32_t Filesystem::mode_after(const Entry& entry, const Caller& caller) const {
  if (!caller.clears_set_id || (entry.mode & 06000) == 0) return entry.mode;
  const bool keeps_group = (entry.mode & 02010) == 02000 && acts_for_group_(caller, entry.gid);
  return entry.mode & (keeps_group ? ~04000U : ~06000U);
}

void Filesystem::clear_set_id(OpenFile& file, const Caller& caller) {
  const auto mode = mode_after(file.entry(), caller);
  if (mode == file.entry().mode) return;
  file.change_attributes({.mode = mode});
  follower_.drop_attributes(file.node());
}

Task<Result<Unit>> Filesystem::allocate(std::uint64_t handle, Allocation range, Caller caller) {
  const auto admitted = co_await gate_.enter();
  auto found = file_of_handle(handle);
  if (!found) co_return pass(std::move(found));
  const FilePtr file = *found;
  const Use use(file);
  co_await loader_.follow(file, /*has_lock=*/false);
  Result<Unit> done = Unit{};
  if (range.zeroes && range.from < file->size()) {
    const Writing writing(file);
    const auto guard = co_await file->lock_content();
    done = co_await file->punch(handle, range.from, range.to);
    clear_set_id(*file, caller);
  }
  if (done && !range.keeps_size && range.to > file->size()) done = co_await truncate(file, range.to, handle, caller);
  if (done) clear_set_id(*file, caller);
  changed(handle);
  if (done && syncs_data_) done = co_await publisher_.publish(file, true);
  co_return done;
}

Task<Result<std::optional<std::uint64_t>>> Filesystem::seek(std::uint64_t handle, std::uint64_t from, bool data) {
  auto file = file_of_handle(handle);
  if (!file) co_return pass(std::move(file));
  const auto guard = co_await (*file)->lock_content();
  const auto content = (*file)->content();
  if (from >= content->size()) co_return std::nullopt;
  auto at = co_await content->seek(from, data);
  if (!at) co_return pass(std::move(at));
  co_return data&&* at == content->size() ? std::nullopt : std::optional(*at);
}

Task<Result<Unit>> Filesystem::change_file(FilePtr file, Change change, std::uint64_t handle, Caller caller) {
  if (const auto mode = mode_after(file->entry(), caller); mode != file->entry().mode) {
    change.mode = change.mode.value_or(mode);
  }
  if (!change.size && file->attached() && !file->being_changed() && file->writers().keep_base()) {
    auto is_done = co_await publisher_.change_newer(file, change);
    if (!is_done) co_return pass(std::move(is_done));
    if (*is_done) co_return Unit{};
  }
  const bool was_clean = !file->being_changed();
  if (change.size) {
    if (file->entry().type != FileType::kRegular) co_return fail(Errc::kInvalid, file->name() + " is no regular file");
    auto done = co_await truncate(file, *change.size, handle, caller);
    if (!done) co_return done;
  }
  file->change_attributes(change);
  changed(handle);
  // If the file has other unpublished changes, this one is put with them. Otherwise it is put at once.
  if ((was_clean && handle == 0) || syncs_data_) co_return co_await publisher_.publish(file, syncs_data_);
  co_return Unit{};
}

Task<Result<Attr>> Filesystem::setattr(std::uint64_t node, Change change, std::uint64_t handle, Caller caller) {
  const auto admitted = co_await gate_.enter();
  change = moved_in_.adjusted(node, std::move(change), caller, shared_.env.mono_ms());
  if (auto* inode = shared_.inodes.find(node); inode != nullptr && inode->directory()) {
    co_return co_await attributes_.change_directory(DirectoryId(inode->id), node, change);
  }
  const bool known = files_.find(node) != nullptr;
  auto loaded = co_await loader_.load(node, Freshness::kOwnPut, caller.thread);
  if (!loaded) co_return pass(std::move(loaded));
  const FilePtr file = *loaded;
  auto use = std::make_unique<Use>(file);
  Result<Unit> done = Unit{};
  if (known && handle == 0) done = co_await loader_.refresh(file, Freshness::kOwnPut, caller.thread);
  if (known && handle != 0) co_await loader_.follow(file, /*has_lock=*/false);
  loader_.drop_other_pages(*file);
  const bool was_clean = !file->being_changed();
  if (done) done = co_await change_file(file, change, handle, caller);
  const auto attr = attributes_.of(*file);
  use.reset();
  if (!done && !file->is_used() && was_clean && !file->is_publishing()) {
    files_.drop(file);  // the caller gets the error, so no retry is needed
  } else {
    files_.drop_if_idle(file);
  }
  if (!done) co_return pass(std::move(done));
  co_return attr;
}

Task<Result<Attr>> Filesystem::drop_set_id(std::uint64_t node, Caller caller,
                                           std::function<bool(std::uint32_t uid)> acts_for) {
  auto attr = co_await getattr(node);
  if (!attr) co_return attr;
  Entry rights;
  rights.mode = attr->mode;
  rights.gid = attr->gid;
  const Change none;
  if (acts_for(attr->uid)) co_return co_await setattr(node, none, 0, caller);
  const auto open = files_.find(node);
  if (attr->type == FileType::kDirectory || mode_after(rights, caller) == rights.mode ||
      (open && !open->writers().empty()))
    co_return attr;
  co_return fail(Errc::kNotPermitted, "only the owner may take the set-id bits from a file without writing to it");
}

Task<Result<std::string>> Filesystem::readlink(std::uint64_t node) {
  auto loaded = co_await loader_.load(node, Freshness::kRecent, 0);
  if (!loaded) co_return pass(std::move(loaded));
  const FilePtr file = *loaded;
  files_.drop_if_idle(file);
  if (file->entry().type != FileType::kSymlink) co_return fail(Errc::kInvalid, file->name() + " is no symbolic link");
  co_return file->entry().content;
}

/// The kernel says only afterwards whether a close was that of the last descriptor, and telling that takes another put.
/// A thread that opens, writes and closes at once is spared this. A shell closes its first descriptor before anything
/// is written, and a child that has inherited one closes it as another thread.
bool Filesystem::is_last_close(const Handle& handle, std::uint32_t thread) const {
  return handle.has_written && !handle.was_flushed && (thread == 0 || thread == handle.opener.thread) &&
         shared_.env.mono_ms() - handle.opened_ms < kBriefOpenMs;
}

Task<Result<Unit>> Filesystem::flush(std::uint64_t handle, std::uint32_t thread) {
  auto found = file_of_handle(handle);
  if (!found) co_return pass(std::move(found));
  // A program that only reads does not wait for the changes of others.
  if (handles_.at(handle).only_reads()) co_return Unit{};
  const FilePtr file = *found;
  if (is_last_close(handles_.at(handle), thread)) file->note_last_close(handle);
  handles_.at(handle).was_flushed = true;
  if (auto lost = take_loss(handle)) co_return tl::unexpected<Error>(*lost);
  if (!file->unpublished()) {
    if (auto deferred = file->take_deferred()) co_return tl::unexpected<Error>(*deferred);
    co_return Unit{};
  }
  const Use use(file);
  // A shell closes a copy of the descriptor of its lock file before flock(1) runs.
  auto done = co_await coherence_.claim_name(file, /*for_lock=*/false);
  if (done && file->unpublished()) done = co_await publisher_.publish(file, false);
  if (auto lost = take_loss(handle)) co_return tl::unexpected<Error>(*lost);
  co_return done;
}

Task<Result<Unit>> Filesystem::fsync(std::uint64_t handle) {
  auto found = file_of_handle(handle);
  if (!found) co_return pass(std::move(found));
  const FilePtr file = *found;
  const Use use(file);
  auto done = co_await publisher_.publish(file, true);
  if (done && file->attached()) done = co_await row_sync_.sync_ways_to(file->at());
  if (auto lost = take_loss(handle)) co_return tl::unexpected<Error>(*lost);
  co_return done;
}

Task<Result<Unit>> Filesystem::fsync_directory(std::uint64_t node) {
  auto directory = shared_.directory_of(node);
  if (!directory) co_return pass(std::move(directory));
  const RowId all{*directory, ""};
  auto kept = co_await links_.keep_promises(all);
  if (!kept) co_return kept;
  // New files that no program has closed yet have no row.
  std::vector<Task<Result<Unit>>> tasks;
  for (const auto& file : files_.created_in(*directory)) tasks.push_back(publisher_.publish(file, false));
  auto results = co_await when_all(std::move(tasks));
  for (auto& result : results) {
    if (!result) co_return pass(std::move(result));
  }
  auto done = co_await row_sync_.sync(*directory);
  if (done) done = co_await row_sync_.sync_way(*directory);
  co_return done;
}

void Filesystem::release(std::uint64_t handle) {
  const auto it = handles_.find(handle);
  if (it == handles_.end()) return;
  const FilePtr file = it->second.file;
  const bool only_read = it->second.only_reads();
  uses_.closed(handle);
  file->release(handle);
  handles_.erase(it);
  editors_.erase(handle);
  if (!only_read) closer_.look_at(*file);
  if (file->unpublished() && !file->is_publishing() && (!only_read || !file->is_used())) {
    publisher_.publish_later(file);
  } else {
    files_.drop_if_idle(file);
  }
}

Task<Result<Found>> Filesystem::mkdir(std::uint64_t parent, std::string name, std::uint32_t mode, Caller caller) {
  const auto admitted = co_await gate_.enter();
  Entry entry;
  entry.type = FileType::kDirectory;
  entry.mode = mode;
  auto made = co_await names_.make(parent, std::move(name), std::move(entry), caller);
  if (made) note_made(parent, made->attr, caller);
  co_return made;
}

Task<Result<Found>> Filesystem::mknod(std::uint64_t parent, std::string name, FileType type, std::uint32_t mode,
                                      Caller caller, std::uint64_t device) {
  const auto admitted = co_await gate_.enter();
  Entry entry;
  if (type == FileType::kCharacterDevice || type == FileType::kBlockDevice) {
    entry.device = device;
  }
  entry.type = type;
  entry.mode = mode;
  co_return co_await names_.make(parent, std::move(name), std::move(entry), caller);
}

Task<Result<Found>> Filesystem::symlink(std::uint64_t parent, std::string name, std::string target, Caller caller) {
  const auto admitted = co_await gate_.enter();
  if (target.size() > kInlineBytes) co_return fail(Errc::kNameTooLong, "the target of a symbolic link is too long");
  Entry entry;
  entry.type = FileType::kSymlink;
  entry.mode = 0777;
  entry.size = target.size();
  entry.content = std::move(target);
  co_return co_await names_.make(parent, std::move(name), std::move(entry), caller);
}

Task<Result<Found>> Filesystem::link(std::uint64_t node, std::uint64_t parent, std::string name, Caller caller) {
  const auto admitted = co_await gate_.enter();
  auto directory = shared_.directory_of(parent);
  if (!directory) co_return pass(std::move(directory));
  RowId to{*directory, std::move(name)};
  const auto* inode = shared_.inodes.find(node);
  const auto source = inode != nullptr ? std::optional(inode->at) : std::nullopt;
  if (auto kept = co_await unread_.keep(to, caller, source); !kept) co_return pass(std::move(kept));
  co_return co_await links_.link(node, std::move(to), caller);
}

Task<Result<Unit>> Filesystem::unlink(std::uint64_t parent, std::string name, Caller caller) {
  const auto admitted = co_await gate_.enter();
  auto directory = shared_.directory_of(parent);
  if (!directory) co_return pass(std::move(directory));
  const RowId at{*directory, std::move(name)};
  auto done = co_await links_.unlink(at, caller);
  if (done) (void)co_await unread_.keep_late_edit(at, caller);  // after an error, the history has it
  co_return done;
}

Task<Result<Unit>> Filesystem::rmdir(std::uint64_t parent, std::string name) {
  const auto admitted = co_await gate_.enter();
  auto directory = shared_.directory_of(parent);
  if (!directory) co_return pass(std::move(directory));
  co_return co_await names_.remove(*directory, std::move(name), /*is_directory=*/true);
}

Task<Result<Unit>> Filesystem::rename(std::uint64_t from, std::string name, std::uint64_t to, std::string new_name,
                                      RenameFlags flags, Caller caller) {
  const auto admitted = co_await gate_.enter();
  auto from_directory = shared_.directory_of(from);
  if (!from_directory) co_return pass(std::move(from_directory));
  auto to_directory = shared_.directory_of(to);
  if (!to_directory) co_return pass(std::move(to_directory));
  RowId source{*from_directory, std::move(name)}, target{*to_directory, std::move(new_name)};
  if (!flags.exchange && shared_.inodes.directory_at(source)) {
    auto is_done = co_await local_rename_.rename(source, target, !flags.no_replace, caller);
    if (!is_done) co_return pass(std::move(is_done));
    if (*is_done) co_return Unit{};
  }
  Result<Unit> done = Unit{};
  const auto row = flags.exchange || flags.no_replace ? nullptr : shared_.rows.known(target);
  if (const auto* old = row ? row->view.plain() : nullptr;
      old != nullptr && room_.checks_overwrite_of(target, old->entry))
    done = co_await room_.admit_overwrite(target, old->entry);
  if (done && !flags.exchange) done = co_await unread_.keep(target, caller, source);
  if (done) done = co_await links_.rename(source, target, flags, caller);
  if (done && flags.exchange) {  // it ends one file and begins the next at once
    (void)co_await unread_.keep(source, caller);
    (void)co_await unread_.keep(target, caller);
  }
  co_return done;
}

Task<Result<std::vector<Listed>>> Filesystem::readdir(std::uint64_t handle, std::uint64_t cookie, std::size_t size,
                                                      bool with_attributes) {
  const RowId all{listings_.directory_of(handle), ""};
  auto kept = co_await links_.keep_promises(all);
  if (!kept && kept.error().code != Errc::kNoSpace) co_return pass(std::move(kept));
  co_return co_await listings_.read(handle, cookie, size, with_attributes);
}

Task<Result<Unit>> Filesystem::publish_all() {
  uses_.send();
  const Moment any_time{std::numeric_limits<std::int64_t>::max()};
  co_await links_.settle(any_time);
  co_return co_await publisher_.publish_all();
}

Task<ChangeGate::Pause> Filesystem::pause() {
  (void)co_await publish_all();  // leaves less to do while programs wait
  const auto out = gate_.close(shared_.env.mono_ms());
  co_await gate_.await_calls();
  spawn(publish_all(), [admitted = gate_.pass()](const Result<Unit>&) {});
  co_await gate_.await_calls();
  co_return out;
}

}  // namespace kinfs::fs
