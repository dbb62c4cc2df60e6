#include "fs/files/links.h"

#include <algorithm>

#include "fs/files/local_folders.h"
#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kPromiseMs = 500;
constexpr std::int64_t kOwedMs = 30LL * 24 * 3600 * 1000;  // about a hundred tries
constexpr std::int64_t kNewNs = 30'000'000'000;

bool may_pass(Errc code) {
  return code == Errc::kTimeout || code == Errc::kUnavailable || code == Errc::kBusy || code == Errc::kNoSpace;
}

/// The kernel has only checked that the caller may write to `directory`, which may be null, and tells only one of the
/// caller's groups. A directory to which only its group may write proves another one.
bool may_decide(const Entry& file, const DirectoryState* directory, const Caller& caller) {
  const bool is_of_team =
      directory != nullptr && directory->attributes.gid == file.gid && (directory->attributes.mode & 022) == 020;
  return caller.uid == 0 || caller.uid == file.uid ||
         (file.mode & (caller.gid == file.gid || is_of_team ? 020 : 02)) != 0;
}

}  // namespace

bool Links::is_temporary(const Inode& inode) const {
  const auto row = shared_.rows.known(inode.at);
  const auto* file = row && !row->view.has_siblings() ? row->view.plain() : nullptr;
  return file != nullptr && file->entry.file_id == inode.id && inode.name.starts_with("tmp") &&
         (file->entry.mode & 0222) == 0 && file->version.host == shared_.client.host() &&
         shared_.env.wall_ns() - file->entry.mtime_ns < kNewNs;
}

Task<Result<Found>> Links::link(std::uint64_t node, RowId to, Caller caller) {
  auto is_own = co_await is_own_file(shared_, to);
  if (const auto* source = shared_.inodes.find(node); is_own && !*is_own && source != nullptr)
    is_own = co_await is_own_file(shared_, source->at);
  if (!is_own) co_return pass(std::move(is_own));
  if (*is_own) co_return fail(Errc::kNotPermitted, "a file that each host has for itself cannot have hard links");
  if (shared_.promised.contains(node)) {
    auto kept = co_await keep_promises(shared_.promised.at(node).first);
    if (!kept) co_return pass(std::move(kept));
  }
  const auto* inode = shared_.inodes.find(node);
  if (inode == nullptr || !inode->bound || inode->at.directory != to.directory || inode->at == to ||
      !is_temporary(*inode)) {
    co_return co_await put_link(node, std::move(to), caller);
  }
  const RowId from = inode->at;
  const RenameFlags flags{.no_replace = true};
  auto moved = co_await renames_.rename(from, to, flags, caller);
  if (!moved) co_return pass(std::move(moved));
  if (auto* kept = shared_.inodes.find(node)) ++kept->lookups;  // until the promise ends
  shared_.promised[node] = {from, Moment{shared_.env.mono_ms() + kPromiseMs}};
  co_return co_await lookup_.lookup(to.directory, to.name, caller);
}

/// Gives a file with one name its body. Returns the pointer for `to`, whose link is put.
Task<Result<Entry>> Links::make_body(Inode inode, RowId to, Caller caller) {
  const auto new_id = [this] { return file_id(shared_.client.next_event()); };
  const RowId from{inode.at.directory, inode.name};
  for (auto id = inode.id;; id = new_id()) {
    const auto body = body_directory(id, {from.directory, from.name});
    const Renames::Linking linking{inode.node, pointer_to(body, inode.type, new_id()),
                                   pointer_to(body, inode.type, new_id()), to};
    auto moved = co_await renames_.move_to_body(from, linking, caller);
    if (!moved && moved.error().code == Errc::kExists) continue;
    if (!moved) co_return pass(std::move(moved));
    if (inode.is_kept_long) shared_.stale_names.push_back(shared_.name_of(inode));
    co_return linking.new_pointer;
  }
}

Task<Result<Found>> Links::put_link(std::uint64_t node, RowId to, Caller caller) {
  auto there = co_await lookup_.locate(to.directory, to.name, Freshness::kRecent, caller.thread);
  if (!there) co_return pass(std::move(there));
  if (there->exists()) co_return fail(Errc::kExists, to.name + " exists");
  if (auto kept = check_keeps_cover(*there, Entry{}); !kept) co_return pass(std::move(kept));
  const auto* known = shared_.inodes.find(node);
  if (known == nullptr || !known->bound) co_return fail(Errc::kNotFound, "the file is no longer there");
  const Inode inode = *known;
  if (inode.directory() || (is_body(inode.at) && inode.name != kBodyName)) {
    co_return fail(Errc::kNotPermitted, "a directory, or the sibling of a linked file, cannot get another name");
  }
  Result<Entry> pointer = pointer_to(inode.at.directory, inode.type, file_id(shared_.client.next_event()));
  Result<Unit> added = Unit{};
  if (!is_body(inode.at)) {
    pointer = co_await make_body(inode, to, caller);
    if (!pointer) co_return pass(std::move(pointer));
  } else if (const auto body = shared_.rows.known(inode.at); body && body->view.link_count >= kMostLinks) {
    co_return fail(Errc::kTooLarge, "a file may have " + std::to_string(kMostLinks) + " names");
  } else {
    added = co_await add_link(shared_.rows, *pointer, to);
  }
  auto out = added.map([](Unit) { return Found{}; });
  if (added) out = co_await names_.put_name(to, *pointer, caller);
  // After any other error the pointer may be there.
  if (!added || (!out && (out.error().code == Errc::kExists || is_refusal(out.error().code)) &&
                 shared_.rows.undoer().owed().empty())) {
    shared_.unlinked.emplace_back(Unlinked{body_of(*pointer), pointer->file_id, {}, /*is_removal=*/false},
                                  std::nullopt);
  }
  co_await drop_unlinked();
  co_return out;
}

Result<void> Links::open_by_name(const OpenFile& file, const Caller& caller, bool reads) {
  auto* inode = shared_.inodes.find(file.node());
  if (inode == nullptr || !inode->reached_by || inode->reached_by->first != caller.thread) return {};
  const auto link = std::exchange(inode->reached_by, std::nullopt)->second;
  const auto body = shared_.rows.known(file.at());
  if (!body) return {};
  for (const auto& [dot, one] : body->view.links) {
    if (one.id != link) continue;
    const auto& [directory, name] = one.place;
    if (reads && file.shown()->plain)
      shared_.rows.history().opened({directory, name}, name, *file.shown(), caller, true);
    return {};
  }
  return fail(Errc::kNotFound, "the name leads to another file now");
}

/// Returns the name that the sibling of a linked file has in its body; any other name as it is.
Task<Result<RowId>> Links::own_name(RowId name, Caller caller) {
  if (!parse_sibling_name(name.name)) co_return name;
  auto file = co_await lookup_.resolve(name.directory, name.name, Freshness::kRecent);
  if (!file) co_return pass(std::move(file));
  if (!is_body(file->at) || file->shown->plain) co_return name;
  const auto& view = file->row->view;
  if (view.link_count > 1 && !may_decide(view.names.front().entry, shared_.rows.known(name.directory), caller)) {
    co_return fail(Errc::kAccess, "only a user who may write to a file with several names can resolve its conflict");
  }
  name = {file->at.directory, file->shown->name};
  co_return name;
}

/// If `name` is the last one of a linked file, its siblings become files of their own, under the names that they have.
Task<Result<Unit>> Links::set_siblings_free(RowId name) {
  const auto row = shared_.rows.known(name);  // the kernel has just looked a pointer up
  if (!row || row->view.plain() == nullptr || !row->view.plain()->entry.body) co_return Unit{};
  const auto file = co_await lookup_.resolve(name.directory, name.name, Freshness::kRecent);
  if (!file || !file->link || file->row->view.link_count > 1) co_return Unit{};
  for (const auto& sibling : file->row->view.names) {
    if (sibling.plain) continue;
    const RowId from{file->at.directory, sibling.name}, to{name.directory, linked_name(sibling, name.name)};
    const RenameFlags flags{.no_replace = true};
    const Caller nobody;
    auto moved = co_await renames_.rename(from, to, flags, nobody);
    if (!moved) co_return moved;
  }
  co_return Unit{};
}

Task<Result<Unit>> Links::unlink(RowId name, Caller caller) {
  if (!shared_.promised.empty()) {
    auto guard = co_await promising_.lock();
    const auto it = std::ranges::find_if(shared_.promised, [&](const auto& one) { return one.second.first == name; });
    if (it != shared_.promised.end()) {
      end_promise(it->first);
      co_return Unit{};
    }
    guard.release();
    auto kept = co_await keep_promises(name);
    if (!kept) co_return kept;
  }
  auto own = co_await own_name(name, caller);
  if (!own) co_return pass(std::move(own));
  auto done = co_await set_siblings_free(name);
  if (done) done = co_await names_.remove(own->directory, own->name, /*is_directory=*/false, caller);
  co_await drop_unlinked();
  co_return done;
}

Task<Result<Unit>> Links::rename(RowId from, RowId to, RenameFlags flags, Caller caller) {
  auto done = co_await keep_promises(from);
  if (done) done = co_await keep_promises(to);
  if (!done) co_return done;
  auto source = co_await own_name(from, caller);
  if (!source) co_return pass(std::move(source));
  auto target = co_await own_name(to, caller);
  if (!target) co_return pass(std::move(target));
  if (*source != from || *target != to) {
    const auto& other = *source != from ? to : from;
    auto file = co_await lookup_.resolve(other.directory, other.name, Freshness::kRecent);
    if (!file) co_return pass(std::move(file));
    // A sibling that takes a name of its file resolves the conflict for all names.
    if (*target == to && file->at.directory == source->directory) target = file->at;
    if (*source == from && is_body(file->at)) {
      co_return fail(Errc::kNotPermitted, "a hard link cannot replace the sibling of a linked file; remove that first");
    }
  }
  if (*target == to && !flags.exchange && !flags.no_replace) done = co_await set_siblings_free(to);
  if (done) done = co_await renames_.rename(*source, *target, flags, caller);
  co_await drop_unlinked();
  co_return done;
}

/// A version that the program cannot have seen stays, and a mender gives it the name back.
Task<Result<bool>> Links::drop(Unlinked gone, std::optional<Caller> saver, std::int64_t since_ms) {
  const RowId at = gone.body;
  const auto lock = co_await shared_.rows.lock(at);
  if (!shared_.rows.known(at)) (void)co_await shared_.rows.row(at, Freshness::kRecent);
  const auto file = files_.named(at, kBodyName);
  if (const auto body = shared_.rows.known(at); body && body->view.plain() != nullptr && !gone.seen) {
    const auto& now = *body->view.plain();
    const auto read = saver ? shared_.rows.history().seen_in_body(at, *body, now, *saver) : std::nullopt;
    gone.seen = file && file->stays_behind(now) ? *file->shown() : read ? read->shown : now;
  }
  const auto before = shared_.rows.known(at);
  auto was_last = co_await drop_link(shared_.rows, gone);
  if (const auto now_ms = shared_.env.mono_ms(); !was_last && now_ms - since_ms < kOwedMs) {
    owed_.emplace(Moment{now_ms + (now_ms - since_ms) / 4 + 1}, Owed{std::move(gone), since_ms});
  }
  if (!was_last || !*was_last) co_return was_last;
  shared_.inodes.unbind(shared_.inodes.told(at, kBodyName));
  const auto open = files_.named(at, kBodyName);
  if (open && saver && before && !before->view.links.empty()) {
    files_.orphan(open, names_of(at, before->view).front());
  } else if (open) {
    files_.detach(open);
  }
  co_return true;
}

/// The names are gone whatever happens here, so no program hears of an error.
Task<Unit> Links::drop_unlinked() {
  const auto all = std::exchange(shared_.unlinked, {});
  for (const auto& one : all) (void)co_await drop(one.first, one.second, shared_.env.mono_ms());
  co_return Unit{};
}

Task<Result<Unit>> Links::keep_promises(RowId name) {
  const auto is_meant = [&](const auto& one) {
    const auto& old = one.second.first;
    const auto* inode = shared_.inodes.find(one.first);
    return old.directory == name.directory &&
           (name.name.empty() || old == name || (inode != nullptr && inode->at == name));
  };
  while (std::ranges::any_of(shared_.promised, is_meant)) {
    const auto guard = co_await promising_.lock();
    const auto it = std::ranges::find_if(shared_.promised, is_meant);
    if (it == shared_.promised.end()) break;
    const auto node = it->first;
    const RowId old = it->second.first;
    const Caller nobody;
    auto linked = co_await put_link(node, old, nobody);
    if (!linked && may_pass(linked.error().code)) co_return pass(std::move(linked));
    if (linked) shared_.inodes.forget(linked->attr.node, 1);
    shared_.stale_names.push_back({shared_.inodes.node_of(old.directory), old.name});
    end_promise(node);
  }
  co_return Unit{};
}

void Links::end_promise(std::uint64_t node) {
  shared_.promised.erase(node);
  shared_.inodes.forget(node, 1);
}

Task<Unit> Links::settle(Moment until) {
  const auto promised = shared_.promised;
  for (const auto& one : promised) {
    if (one.second.second <= until) (void)co_await keep_promises(one.second.first);
  }
  for (auto left = owed_.size(); left > 0 && !owed_.empty() && owed_.begin()->first <= until; --left) {
    const auto one = std::move(owed_.extract(owed_.begin()).mapped());
    const auto done = co_await drop(one.gone, std::nullopt, one.since_ms);
    if (!done && done.error().code == Errc::kTimeout) break;  // no host answers
  }
  co_return Unit{};
}

void Links::tick() {
  if ((shared_.promised.empty() && owed_.empty()) || std::exchange(is_settling_, true)) return;
  spawn(settle(shared_.rows.fresh().now()), [this](Unit) { is_settling_ = false; });
}

}  // namespace kinfs::fs
