#include "fs/files/lookup.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "fs/format/keys.h"
#include "fs/merge/lock_files.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kAwaitedNs = 3600'000'000'000;  // then a pointer without a body is shown, so that rm(1) works

template <class T>
Task<Unit> done_anyhow(Task<T> task) {
  (void)co_await task;
  co_return Unit{};
}

/// Whether an error says only that the hosts do not answer now.
bool may_pass(Errc code) { return code == Errc::kUnavailable || code == Errc::kTimeout || code == Errc::kBusy; }

/// The rows that may show a name: its own, and that of which it is a sibling.
std::vector<RowId> rows_of(const RowId& at) {
  std::vector<RowId> out{at};
  if (const auto sibling = parse_sibling_name(at.name)) out.push_back({at.directory, sibling->plain_name});
  return out;
}

/// Returns the version of `body` that has `name` beside the name `pointer`; null if there is none.
const Shown* find_linked(const RowState& body, std::string_view pointer, std::string_view name) {
  const auto& names = body.view.names;
  const auto it = std::ranges::find_if(names, [&](const Shown& one) { return linked_name(one, pointer) == name; });
  return it == names.end() ? nullptr : &*it;
}

/// Whether another mount than `own` has made the bytes of a version after its ancestor `opened`.
bool is_edited_by_others(const Facts& now, const EventId& opened, ClientId own) {
  const auto ancestor = std::ranges::find(now.recent, opened, &Save::event);
  const auto is_news = [&](const Save& save) { return save.event.client != own && ancestor->hlc < save.hlc; };
  return ancestor != now.recent.end() && std::ranges::any_of(now.content, is_news);
}

}  // namespace

Task<Result<Located>> Lookup::locate(DirectoryId directory, std::string name, Freshness fresh, std::uint32_t thread) {
  if (name.size() > kMaxNameBytes) {
    co_return fail(Errc::kNameTooLong, "a name may have 255 bytes; this one has " + std::to_string(name.size()));
  }
  Located out;
  out.at = RowId{directory, name};
  if (auto only_here = files_.named(out.at, name); only_here && only_here->created()) {
    out.row = only_here->base();
    out.file = std::move(only_here);
    co_return out;
  }
  auto row = co_await shared_.rows.row(out.at, fresh, thread);
  if (!row) co_return pass(std::move(row));
  out.row = *row;
  out.shown = out.row->view.find(name);
  if (out.shown == nullptr) {
    const auto parsed = parse_sibling_name(name);
    if (parsed) {
      RowId plain{directory, parsed->plain_name};
      auto other = co_await shared_.rows.row(plain, fresh, thread);
      if (!other) co_return pass(std::move(other));
      if (const auto* sibling = (*other)->view.find(name); sibling != nullptr && !sibling->plain) {
        out.at = plain;
        out.row = *other;
        out.shown = sibling;
      } else if (parsed->may_be_cut) {
        auto cut = co_await locate_cut(directory, name);
        if (!cut) co_return pass(std::move(cut));
        if (cut->shown != nullptr) out = std::move(*cut);
      }
    }
  }
  if (out.shown != nullptr) {
    out.file = files_.find_at(numbers_.node_for(out.at, *out.row, *out.shown), out.at);
  }
  co_return out;
}

/// Returns the name beside which `name` would stand if it were the sibling of a linked file.
Task<Result<Located>> Lookup::pointer_beside(DirectoryId directory, std::string name, Freshness fresh) {
  const auto sibling = parse_sibling_name(name);
  if (!sibling->may_be_cut) co_return co_await locate(directory, sibling->plain_name, fresh);
  Bytes from;
  do {
    auto page = co_await shared_.rows.scan(directory, from, Moment{});
    if (!page) co_return pass(std::move(page));
    for (const auto& [plain, row] : page->rows) {
      const auto* pointer = row->view.plain();
      if (pointer == nullptr || !pointer->entry.body) continue;
      const auto at = body_of(pointer->entry);
      const auto body = co_await shared_.rows.row(at, fresh);
      if (body && find_linked(**body, plain, name) != nullptr) co_return Located{{directory, plain}, row, pointer};
    }
    from = std::move(page->next);
  } while (!from.empty());
  co_return Located{};
}

Task<Result<Located>> Lookup::resolve(DirectoryId directory, std::string name, Freshness fresh, std::uint32_t thread) {
  auto own = co_await locate(directory, name, fresh, thread);
  if (!own || (own->shown != nullptr ? !own->shown->entry.body : own->exists() || !parse_sibling_name(name)))
    co_return own;
  auto pointer = own;
  if (!own->exists()) pointer = co_await pointer_beside(directory, name, Freshness::kRecent);
  if (!pointer) co_return pointer;
  if (pointer->shown == nullptr || !pointer->shown->entry.body) co_return own;
  Located out{.at = body_of(pointer->shown->entry)};
  auto body = co_await shared_.rows.row(out.at, fresh, thread);
  if (!body) co_return pass(std::move(body));
  out.row = *body;
  if (out.row->view.has_link(pointer->shown->entry.file_id)) out.link = pointer->shown->entry.file_id;
  // One of the two rows is out of date.
  if (!out.link && fresh != Freshness::kNow) co_return co_await resolve(directory, name, Freshness::kNow, thread);
  out.shown = find_linked(*out.row, pointer->shown->name, name);
  if (out.shown == nullptr && (!own->exists() || shared_.env.wall_ns() - own->shown->version.time_ns > kAwaitedNs))
    co_return own;
  if (out.shown == nullptr) co_return fail(Errc::kUnavailable, name + " is a hard link to a file that has not arrived");
  // Another host may have linked a file that has a number here. It keeps that number.
  const auto node = node_id(out.shown->entry.file_id, nullptr);
  if (const auto* inode = shared_.inodes.find(node); inode != nullptr && inode->bound && !is_body(inode->at)) {
    (void)co_await shared_.rows.row(inode->at, Freshness::kNow);
    if (const auto open = files_.find(node)) co_await loader_.follow(open, /*has_lock=*/false);
  }
  out.file = files_.find_at(numbers_.node_for(out.at, *out.row, *out.shown), out.at);
  co_return out;
}

Task<Result<Located>> Lookup::locate_told(DirectoryId directory, std::string name, bool is_target) {
  auto out = co_await locate(directory, name, Freshness::kRecent);
  if (!out || out->shown == nullptr) co_return out;
  const auto* own = is_target ? nullptr : own_lock(out->row->view, name, shared_.client.host());
  const auto told = own != nullptr ? numbers_.node_for(out->at, *out->row, *own) : shared_.inodes.told(out->at, name);
  const auto* meant = told == 0 ? nullptr : numbers_.shown_of(*out->row, out->at, told);
  if (meant == nullptr || meant == out->shown) co_return out;
  const auto open = files_.find(told);
  // A save by removal would destroy such a sibling, and UnreadVersions keeps only what had the plain name.
  const auto* inode = own != nullptr || is_target || open || meant->plain ? nullptr : shared_.inodes.find(told);
  if (inode != nullptr && out->shown->plain &&
      is_edited_by_others(meant->facts, inode->sized, shared_.rows.own_client()))
    co_return out;
  out->shown = meant;
  out->file = open && open->attached() ? open : nullptr;
  co_return out;
}

/// Finds the row of a sibling whose name was cut. The name does not tell the row, so this searches the directory.
Task<Result<Located>> Lookup::locate_cut(DirectoryId directory, std::string name) {
  Located out;
  Bytes from;
  for (bool more = true; more;) {
    auto page = co_await shared_.rows.scan(directory, from, Moment{});
    if (!page) co_return pass(std::move(page));
    for (const auto& [plain, row] : page->rows) {
      const auto* shown = row->view.find(name);
      if (shown == nullptr || shown->plain) continue;
      out.at = RowId{directory, plain};
      out.row = row;
      out.shown = shown;
      co_return out;
    }
    more = !page->complete;
    from = std::move(page->next);
  }
  co_return out;
}

Task<Result<Found>> Lookup::found(std::string name, Located located) {
  if (located.shown != nullptr && located.shown->entry.body) {
    auto body = co_await resolve(located.at.directory, name, Freshness::kRecent);
    if (!body) co_return pass(std::move(body));
    located = std::move(*body);
  }
  Found out;
  if (!located.exists()) {
    for (const auto& row : rows_of({located.at.directory, name})) shared_.inodes.told_absent(row, name);
    co_return out;
  }
  if (located.shown == nullptr) {
    out.attr = attributes_.of(*located.file);
    out.valid_ms = std::max<std::uint32_t>(FreshnessRules::kKernelMs, attributes_.valid_ms(located.row.get()));
    const auto& file = *located.file;
    const Place place{file.entry().type, file.entry().file_id, located.at, name, EventId{}};
    auto& inode = shared_.inodes.remember(file.node(), place);
    inode.attributes = told_of(out.attr);
    shared_.kernel_keeps(inode, out.valid_ms);
    co_return out;
  }
  if (is_body(located.at)) name = located.shown->name;
  std::optional<DirectoryState> state;
  if (located.shown->entry.type == FileType::kDirectory) {
    if (located.shown->entry.unreadable) {
      co_return fail(Errc::kFormat, name + " is damaged, and cannot be entered");
    }
    auto got = co_await shared_.rows.directory(located.shown->entry.directory_id, Freshness::kRecent);
    if (!got) co_return pass(std::move(got));
    state = std::move(*got);
  }
  const auto node = numbers_.node_for(located.at, *located.row, *located.shown);
  if (const auto open = files_.find(node)) co_await loader_.catch_up(open);
  const auto& entry = located.shown->entry;
  const Digest128 id = entry.type == FileType::kDirectory ? entry.directory_id : entry.file_id;
  if (const auto* inode = shared_.inodes.find(node);
      inode != nullptr && inode->bound && node != kRootNode && (inode->at != located.at || inode->name != name)) {
    // The kernel may still know the file under its former name.
    shared_.stale_names.push_back(shared_.name_of(*inode));
  }
  auto& inode = shared_.inodes.remember(node, Place{entry.type, id, located.at, name, located.shown->version.event});
  // No table knows the names of a linked file, so the kernel could not be told to drop them.
  out.valid_ms = is_body(located.at) || entry.body ? 0 : attributes_.valid_ms(located.row.get());
  if (shared_.second_tries.is_sighted(node)) out.valid_ms = 0;
  if (state) {
    // The kernel cannot be told to ask for this name again: it would unmount what is mounted below.
    out.valid_ms = std::min<std::uint32_t>(out.valid_ms, FreshnessRules::kKernelMs);
    out.attr = attributes_.of(node, *state);
    inode.named_ms = shared_.env.mono_ms();
  } else if (const auto open = files_.find(node)) {
    out.attr = attributes_.of(*open);
  } else {
    out.attr = attributes_.of(node, *located.row, *located.shown);
  }
  inode.attributes = told_of(out.attr);
  shared_.kernel_keeps(inode, out.valid_ms);
  co_return out;
}

/// Fetches a directory's own row and the row that names it in parallel, if both are old. Called before a lookup.
Task<Unit> Lookup::fetch_both(RowId at) {
  const auto row = shared_.rows.known(at);
  if (row && shared_.rows.is_recent(*row)) co_return Unit{};
  const auto id = shared_.inodes.directory_at(at);
  if (!id) co_return Unit{};
  const auto* own = shared_.rows.known(*id);
  if (own != nullptr && shared_.rows.is_recent(*own)) co_return Unit{};
  auto own_row = shared_.rows.directory(*id, Freshness::kRecent);
  auto name_row = shared_.rows.row(std::move(at), Freshness::kRecent);
  std::vector<Task<Unit>> both;
  both.push_back(done_anyhow(std::move(own_row)));
  both.push_back(done_anyhow(std::move(name_row)));
  co_await when_all(std::move(both));
  co_return Unit{};
}

/// Whether the kernel knows the file under another name: then somebody has moved it, one way or the other.
bool Lookup::is_known_elsewhere(const Located& located) const {
  const auto* inode = shared_.inodes.find(numbers_.node_for(located.at, *located.row, *located.shown));
  return inode != nullptr && inode->bound && inode->node != kRootNode && inode->at != located.at;
}

Task<Result<Found>> Lookup::ask(DirectoryId directory, std::string name, Caller caller) {
  const auto began_us = shared_.env.mono_us();
  const RowId at{directory, name};
  co_await fetch_both(at);
  const bool is_second_try = shared_.second_tries.has(caller.thread, name);
  auto located = co_await resolve(directory, name, is_second_try ? Freshness::kNow : Freshness::kRecent, caller.thread);
  // Close-to-open also holds for new files, so an absent name is fetched anew each time. The create that often
  // follows uses this answer. So do programs that ask several times in a row, as git does for each object.
  const auto has_just_asked = [&](const RowState& row) {
    if (shared_.rows.is_current(row)) return true;
    return caller.thread != 0 && row.looked_up_by == caller.thread &&
           shared_.rows.fresh().is_still_absent(row.looked_up_us);
  };
  if (located && !located->exists() && located->row->asked_us < began_us && !has_just_asked(*located->row)) {
    located = co_await resolve(directory, name, Freshness::kNow, caller.thread);
  }
  if (located && located->shown != nullptr && located->row->asked_us < began_us && is_known_elsewhere(*located)) {
    located = co_await resolve(directory, name, Freshness::kNow, caller.thread);
  }
  if (!located) co_return pass(std::move(located));
  if (located->row && located->row->asked_us >= began_us) {
    located->row->looked_up_by = caller.thread;
    located->row->looked_up_us = shared_.env.mono_us();
  }
  const auto link = located->link;
  // The pointer is newer or older than the body, so these bytes and rights may never have been under this name.
  if (is_body(located->at) && !link && caller.uid != 0 && caller.uid != located->shown->entry.uid)
    co_return fail(Errc::kUnavailable, name + " is a hard link whose last change has not arrived");
  auto out = co_await found(name, *located);
  if (is_second_try && out && located->exists() && located->type() != FileType::kDirectory) {
    out->valid_ms = out->attr.valid_ms = 0;  // the next system call must look for itself
    const auto shown = located->shown != nullptr ? std::optional(*located->shown) : std::nullopt;
    shared_.second_tries.found(
        caller.thread, {out->attr, located->at, located->row, shown, shown ? shown->entry : located->file->entry()});
  }
  if (auto* inode = out && link ? shared_.inodes.find(out->attr.node) : nullptr)
    inode->reached_by = {caller.thread, *link};
  co_return out;
}

std::optional<Found> Lookup::remembered(const RowId& at) {
  const Inode* inode = nullptr;
  for (const auto& row : rows_of(at)) {
    if (inode == nullptr) inode = shared_.inodes.last_told(row, at.name);
  }
  if (inode == nullptr) return std::nullopt;
  const auto node = inode->node;
  shared_.inodes.remember(node, static_cast<const Place&>(*inode));
  Found out;
  const auto open = files_.find(node);
  const auto* state = inode->directory() ? shared_.rows.known(DirectoryId(inode->id)) : nullptr;
  if (open) {
    out.attr = attributes_.of(*open);
  } else if (state != nullptr) {
    out.attr = attributes_.of(node, *state);
  } else {
    const auto& [mode, uid, gid, size, mtime_ns] = inode->attributes;
    out.attr = {.node = node, .type = inode->type, .mode = mode, .uid = uid, .gid = gid, .size = size};
    out.attr.mtime_ns = out.attr.ctime_ns = out.attr.atime_ns = mtime_ns;
  }
  out.attr.valid_ms = 0;
  return out;
}

Task<Result<Found>> Lookup::lookup(DirectoryId directory, std::string name, Caller caller) {
  const RowId at{directory, name};
  auto found = co_await ask(directory, std::move(name), caller);
  if (found || !may_pass(found.error().code)) co_return found;
  if (auto kept = remembered(at)) co_return *kept;
  co_return found;
}

}  // namespace kinfs::fs
