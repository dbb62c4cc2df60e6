#include "fs/files/listings.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "fs/format/keys.h"
#include "fs/merge/lock_files.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kDotCookie = 1;
constexpr std::uint64_t kDotDotCookie = 2;
constexpr std::uint64_t kOrdinalMask = (1ull << kCookieBits) - 1;
constexpr std::uint64_t kLastCookie = (1ull << 63) - 1;
constexpr std::size_t kDirentBytes = 24;       // fuse_dirent without the name
constexpr std::size_t kDirentPlusBytes = 152;  // fuse_direntplus without the name

std::size_t reply_bytes(const std::string& name, bool with_attributes) {
  return ((with_attributes ? kDirentPlusBytes : kDirentBytes) + name.size() + 7) / 8 * 8;
}

}  // namespace

Result<std::uint64_t> Listings::open(std::uint64_t node) {
  auto directory = shared_.directory_of(node);
  if (!directory) return pass(std::move(directory));
  Handle handle;
  handle.node = node;
  handle.directory = *directory;
  const auto number = next_handle_++;
  handles_.emplace(number, std::move(handle));
  return number;
}

bool Listings::is_unchanged(const DirectoryId& directory, Moment since) const {
  return shared_.rows.is_unchanged(directory, since) && shared_.promised.empty() &&
         files_.created_in(directory).empty();
}

Listings::KernelCopy Listings::kernel_copy(std::uint64_t number) {
  auto& handle = handles_.at(number);
  auto& listed = shared_.inodes.find(handle.node)->listed;
  const auto now = shared_.rows.fresh().now();
  const bool may_get_old_names = std::ranges::any_of(handles_, [&](const auto& entry) {
    const Handle& other = entry.second;
    return other.node == handle.node && other.shares_since && !is_unchanged(other.directory, *other.shares_since);
  });
  if (may_get_old_names || !is_unchanged(handle.directory, now)) {
    listed = {};
    return KernelCopy::kUnused;
  }
  handle.shares_since = now;
  const bool is_young = now.ms - listed.ms < shared_.rows.trust().kernel_may_keep_ms();
  if (is_young && is_unchanged(handle.directory, listed)) return KernelCopy::kKept;
  listed = {};
  handle.is_renewing = true;
  return KernelCopy::kRenewed;
}

void Listings::tick() {
  for (auto& [number, handle] : handles_) {
    if (!handle.shares_since || handle.is_dropped || is_unchanged(handle.directory, *handle.shares_since)) continue;
    handle.is_dropped = true;
    shared_.stale_pages.push_back(handle.node);
  }
}

/// Fills the handle's page with the names of `page` and of files that have no row yet, and numbers them.
void Listings::number_page(Handle& handle, const DirectoryPage& page, const Bodies& bodies, std::uint64_t from) {
  auto rows = page.rows;
  handle.next = page.next;
  handle.at_end = page.complete;
  if (!page.complete && !rows.empty()) {
    // The next page may have more names with the last hash: they are numbered together there.
    const auto last = name_hash(rows.back().first);
    const auto cut = std::find_if(rows.begin(), rows.end(), [&](const auto& r) { return name_hash(r.first) == last; });
    if (cut != rows.begin()) {
      rows.erase(cut, rows.end());
      handle.next.clear();
      append_be64(handle.next, last);
    }
  }
  handle.page.clear();
  handle.page_from = from;
  handle.page_to = handle.at_end || rows.empty() ? kLastCookie : name_hash(rows.back().first) | kOrdinalMask;
  std::vector<Name> names;
  for (const auto& [name, row] : rows) {
    const RowId at{handle.directory, name};
    const auto own = files_.named(at, name);
    for (const auto& shown : row->view.names) {
      if (shown.plain && own && own->created()) continue;
      const auto body = shown.entry.body && bodies.contains(*shown.entry.body) ? bodies.at(*shown.entry.body) : nullptr;
      names.push_back(Name{shown.name, name_hash(name), at, row, shown.name, 0, body});
      for (std::size_t i = 1; body && i < body->view.names.size(); ++i) {
        names.push_back(
            Name{linked_name(body->view.names[i], shown.name), name_hash(name), at, row, shown.name, 0, body, i});
      }
    }
  }
  const auto lowest = from & ~kOrdinalMask;
  for (const auto& file : files_.created_in(handle.directory)) {
    const auto hash = name_hash(file->at().name);
    if (hash < lowest || hash > handle.page_to) continue;
    names.push_back(Name{file->name(), hash, file->at(), nullptr, file->name(), file->node()});
  }
  // A link comes before its siblings. So `rm -r` takes only the name, and leaves the conflict to the other names.
  std::sort(names.begin(), names.end(), [](const Name& a, const Name& b) {
    // A lock file comes after its siblings, since one of them would take its name.
    if (a.cookie == b.cookie && a.at.name == b.at.name && a.index == b.index && is_lock_name(a.at.name)) {
      return std::pair(a.name == a.at.name, a.name) < std::pair(b.name == b.at.name, b.name);
    }
    return std::tie(a.cookie, a.at.name, a.index, a.name) < std::tie(b.cookie, b.at.name, b.index, b.name);
  });
  std::uint64_t hash = 0;
  std::uint64_t ordinal = 0;
  for (auto& name : names) {
    ordinal = name.cookie == hash ? ordinal + 1 : 0;
    hash = name.cookie;
    if (ordinal > kOrdinalMask) continue;
    name.cookie |= ordinal;
    handle.page.push_back(std::move(name));
  }
}

/// Returns the rows of the linked files of `page`, as far as they can be had.
Task<Listings::Bodies> Listings::fetch_bodies(const DirectoryPage* page) {
  constexpr std::size_t kAtOnce = 64;
  Bodies out;
  for (const auto& [name, row] : page->rows) {
    for (const auto& shown : row->view.names) {
      if (shown.entry.body) out.emplace(*shown.entry.body, nullptr);
    }
  }
  for (auto next = out.begin(); next != out.end();) {
    std::vector<Task<Result<RowPtr>>> gets;
    for (auto it = next; it != out.end() && gets.size() < kAtOnce; ++it) {
      gets.push_back(shared_.rows.row({it->first, kBodyName}, Freshness::kRecent));
    }
    const auto rows = co_await when_all(std::move(gets));
    for (const auto& row : rows) {
      if (row && !(*row)->view.names.empty()) next->second = *row;
      ++next;
    }
  }
  co_return out;
}

Task<Result<Unit>> Listings::fill_page(std::uint64_t number, std::uint64_t cookie) {
  auto it = handles_.find(number);
  if (it == handles_.end()) co_return fail(Errc::kIo, kNoHandle);
  const DirectoryId directory = it->second.directory;
  Bytes from;
  Moment began;  // Moment{}: this handle has not seen the whole pass, so absent names stay unknown
  if (cookie <= kDotDotCookie) {
    began = shared_.rows.fresh().now();
  } else if (cookie == it->second.page_to && !it->second.next.empty()) {
    from = it->second.next;
    began = it->second.began;
  } else {
    append_be64(from, cookie & ~kOrdinalMask);
  }
  std::vector<RowId> created;
  for (const auto& file : files_.created_in(directory)) created.push_back(file->at());
  auto page = co_await shared_.rows.list(directory, from, began);
  if (!page) co_return pass(std::move(page));
  co_await add_published(std::move(created), std::move(from), &*page);
  const auto bodies = co_await fetch_bodies(&*page);
  it = handles_.find(number);
  if (it == handles_.end()) co_return fail(Errc::kIo, kNoHandle);
  auto& handle = it->second;
  if (auto* inode = shared_.inodes.find(handle.node); inode != nullptr && handle.shares_since) {
    const bool is_plain = bodies.empty() && is_unchanged(directory, *handle.shares_since);
    if (!is_plain) handle.shares_since = Moment{};
    if (std::exchange(handle.is_renewing, false) || !is_plain) inode->listed = *handle.shares_since;
  }
  handle.began = began;
  number_page(handle, *page, bodies, cookie <= kDotDotCookie ? 0 : cookie);
  co_return Unit{};
}

/// Adds files that had no row when `page` was requested, but got one before it came: the page may lack them. `from`
/// is where the page begins.
Task<Unit> Listings::add_published(std::vector<RowId> created, Bytes from, DirectoryPage* page) {
  for (const auto& at : created) {
    const auto own = files_.named(at, at.name);
    if (own && own->created()) continue;  // it still has no row
    const auto key = sort_key(at.name);
    if (key < from || (!page->complete && (page->rows.empty() || key > sort_key(page->rows.back().first)))) continue;
    auto row = co_await shared_.rows.row(at, Freshness::kRecent);
    if (!row || (*row)->view.names.empty()) continue;
    const auto place = std::lower_bound(page->rows.begin(), page->rows.end(), key,
                                        [](const auto& there, const Bytes& k) { return sort_key(there.first) < k; });
    if (place == page->rows.end() || place->first != at.name) page->rows.emplace(place, at.name, *row);
  }
  co_return Unit{};
}

Task<Result<Found>> Listings::listed(DirectoryId directory, Name pending) {
  Located located;
  located.at = pending.at;
  located.row = pending.row;
  if (pending.row) {
    // The page may be old when the program asks for more. Show what this mount has changed since.
    if (auto now = shared_.rows.known(pending.at)) located.row = std::move(now);
    located.shown = located.row->view.find(pending.name);
  } else if (const auto open = files_.find(pending.only_here); open && open->created()) {
    located.file = open;
  }
  if (!located.exists()) {  // put, or made anew, since the page was read
    auto now = co_await lookup_.resolve(directory, pending.name, Freshness::kRecent);
    if (!now) co_return pass(std::move(now));
    located = std::move(*now);
  }
  if (!located.exists()) co_return fail(Errc::kNotFound, pending.name + " is no longer there");
  co_return co_await lookup_.found(pending.name, std::move(located));
}

/// Whether this mount knows of no change of the name since its page was read.
bool Listings::is_as_paged(const Name& name) const {
  if (!name.row) {
    const auto open = files_.find(name.only_here);
    return open && open->created() && open->at() == name.at;
  }
  const auto is_same = [this](const RowId& at, const RowPtr& paged) {
    const auto now = shared_.rows.known(at);
    return !now || now == paged || now->row == paged->row;
  };
  return is_same(name.at, name.row) &&
         (!name.body || is_same(body_of(name.row->view.find(name.shown)->entry), name.body));
}

/// Returns one entry of a listing; nullopt if the name is gone meanwhile.
Task<std::optional<Listed>> Listings::describe(DirectoryId directory, Name name, bool with_attributes) {
  Listed out{name.name, name.cookie, 0, FileType::kRegular, std::nullopt};
  if (with_attributes) {
    auto found = co_await listed(directory, name);
    if (found ? found->attr.node == 0 : found.error().code == Errc::kNotFound) co_return std::nullopt;
    if (found) out.found = std::move(*found);
  } else if (!is_as_paged(name)) {
    // The old version may have lost its number, and would be listed with one that stat(2) has never shown.
    if (const auto now = co_await lookup_.resolve(directory, name.name, Freshness::kRecent)) {
      if (!now->exists()) co_return std::nullopt;
      out.node = now->shown != nullptr ? numbers_.node_for(now->at, *now->row, *now->shown) : now->file->node();
      out.type = now->type();
      co_return out;
    }
  }
  // If a directory's own row cannot be fetched, its name is listed all the same. A program that looks at the
  // directory gets the error.
  if (out.found) {
    out.node = out.found->attr.node;
    out.type = out.found->attr.type;
  } else if (name.row) {
    const auto* shown = name.row->view.find(name.shown);
    out.node = name.body ? numbers_.node_for(body_of(shown->entry), *name.body, name.body->view.names[name.index])
                         : numbers_.node_for(name.at, *name.row, *shown);
    out.type = shown->entry.type;
  } else {
    out.node = name.only_here;
  }
  co_return out;
}

Task<Result<std::vector<Listed>>> Listings::read(std::uint64_t number, std::uint64_t cookie, std::size_t size,
                                                 bool with_attributes) {
  std::vector<Listed> out;
  std::vector<Name> names;
  std::size_t used = 0;
  const auto room_for = [&](const std::string& name) {
    const auto bytes = reply_bytes(name, with_attributes);
    if (used + bytes > size) return false;
    used += bytes;
    return true;
  };
  auto it = handles_.find(number);
  if (it == handles_.end()) co_return fail(Errc::kIo, kNoHandle);
  const DirectoryId directory = it->second.directory;
  const auto node = it->second.node;
  if (cookie == 0 && room_for(".")) {
    out.push_back(Listed{".", kDotCookie, node, FileType::kDirectory, std::nullopt});
    it->second.page_to = it->second.page_from = 0;  // from the start: fetch all pages anew
    cookie = kDotCookie;
  }
  if (cookie == kDotCookie && room_for("..")) {
    out.push_back(Listed{"..", kDotDotCookie, shared_.inodes.parent_of(directory), FileType::kDirectory, std::nullopt});
    cookie = kDotDotCookie;
  }
  if (cookie < kDotDotCookie) co_return out;
  while (names.empty()) {
    it = handles_.find(number);
    if (it == handles_.end()) co_return fail(Errc::kIo, kNoHandle);
    if (it->second.page_from > cookie || it->second.page_to <= cookie) {
      if (it->second.page_to == kLastCookie && cookie == kLastCookie) break;
      auto filled = co_await fill_page(number, cookie);
      if (!filled && out.empty()) co_return pass(std::move(filled));
      if (!filled) co_return out;  // the next call returns the error
      continue;
    }
    for (const auto& name : it->second.page) {
      if (name.cookie <= cookie) continue;
      if (!room_for(name.name)) break;
      names.push_back(name);
    }
    if (!names.empty() || it->second.at_end) break;
    cookie = it->second.page_to;  // nothing but removed names, or no room
    if (used + reply_bytes(std::string(kMaxNameBytes, 'x'), with_attributes) > size && !out.empty()) break;
  }
  if (with_attributes) co_await fetch_directories(names);
  for (auto& name : names) {
    auto one = co_await describe(directory, name, with_attributes);
    if (one) out.push_back(std::move(*one));
  }
  if (it = handles_.find(number); it != handles_.end()) it->second.is_dropped = false;
  // All these names are gone meanwhile. An empty reply would mean the end of the directory.
  if (out.empty() && !names.empty()) co_return co_await read(number, names.back().cookie, size, with_attributes);
  co_return out;
}

/// Fetches the own rows of the directories among `names`, in parallel. Errors are ignored.
Task<Unit> Listings::fetch_directories(std::vector<Name> names) {
  std::vector<Task<Result<DirectoryState>>> tasks;
  for (const auto& name : names) {
    if (!name.row) continue;
    const auto* shown = name.row->view.find(name.shown);
    if (shown->entry.type == FileType::kDirectory) {
      tasks.push_back(shared_.rows.directory(shown->entry.directory_id, Freshness::kRecent));
    }
  }
  co_await when_all(std::move(tasks));
  co_return Unit{};
}

}  // namespace kinfs::fs
