#include "daemon/cli/export/tree_export.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>

#include "daemon/base/config.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/format/acl.h"
#include "fs/format/file_time.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/orphans.h"
#include "fs/format/tops.h"
#include "fs/past/snapshots.h"
#include "storage/disk/raw_files.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::string_view kIncompleteSuffix = ".kinfs-incomplete", kOutdatedSuffix = ".kinfs-outdated";
constexpr const char* kMayBeOutdated = "is exported, but a later change or its removal may be lost";

/// False for the rows that kinfs keeps for itself.
bool is_exported_name(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && name.find('/') == std::string_view::npos;
}

/// `path` may be longer than the kernel takes in one call.
bool link_exported(std::string_view path, const OpenPath& to, const std::string& name) {
  Descriptor above(AT_FDCWD);
  while (path.size() >= PATH_MAX) {
    const std::string part(path.substr(0, path.rfind('/', PATH_MAX - 1)));
    above = Descriptor(::openat(above.get(), part.c_str(), O_PATH | O_CLOEXEC));
    if (!above) return false;
    path.remove_prefix(part.size() + 1);
  }
  return ::linkat(above.get(), std::string(path).c_str(), to.fd(), name.c_str(), 0) == 0;
}

/// Returns STEM and `suffix`, with a number between them if `folder` has that name.
std::string unused_name(const OpenPath& folder, const std::string& stem, std::string_view suffix) {
  for (int number = 1;; ++number) {
    const auto end = (number == 1 ? "" : fmt::format(".{}", number)) + std::string(suffix);
    auto name = stem.substr(0, fs::kMaxNameBytes - end.size()) + end;
    if (!folder.status(name)) return name;
  }
}

/// Gives a version that the host of this store does not show a name of its own beside `others`, and says so.
fs::Shown named_by_host(fs::Shown version, const std::vector<fs::Shown>& others, const OpenPath& to) {
  const auto& own = version.entry.own_file;
  const auto plain = std::exchange(version.name, {});
  auto suffix = own ? ".kinfs-of-" + fs::host_label(own->host_name) : std::string(".kinfs-of-all");
  // A host and its successor have one name.
  for (; version.name.empty() || std::ranges::count(others, version.name, &fs::Shown::name) != 0; suffix += '_')
    version.name = unused_name(to, plain, suffix);
  version.plain = true;
  fmt::print("the {} {} is in {}\n", printable(plain), own ? "of " + printable(own->host_name) : "that hosts share",
             printable(to.path_of(version.name)));
  return version;
}

Result<void> write_exported(const OpenPath& file, ByteView bytes, std::uint64_t offset) {
  errno = ENOSPC;  // the reason for a short write
  if (::pwrite(file.fd(), bytes.data(), bytes.size(), static_cast<off_t>(offset)) == std::ssize(bytes)) return {};
  return failure_at("write", file.path());
}

Result<OpenPath> make_private_folder(const OpenPath& parent, const std::string& name) {
  if (::mkdirat(parent.fd(), name.c_str(), S_IRWXU) != 0) return failure_at("make", parent.path_of(name));
  return parent.open_folder(name);
}

}  // namespace

void TreeExport::note(const Result<void>& done) {
  if (done) return;
  complain(done.error().text);
  ++outcome_.problems;
}

void TreeExport::everything(const OpenPath& to, bool with_snapshots) {
  tree_ = StoredTree::live(sources_);
  note(folders(files(fs::root_directory(), to), to));
  other_volumes(to);
  const auto rest = survey();
  strays(rest, to);
  snapshots(rest.snapshots, to, with_snapshots);
  auto versions = rest.orphans;
  sources_.shared->files().scan(RawFamily::kPast, "j", [&](ByteView, ByteView, Trust) { ++versions; });
  if (versions != 0) fmt::print("left out: the history; its versions: {}\n", versions);
  if (rest.keys != 0) fmt::print("left out: the volumes of keys and values; their keys: {}\n", rest.keys);
  // Until now `to` was closed to other users, and had no default ACL that other volumes could inherit.
  tree_ = StoredTree::live(sources_);
  note(finish_folder(fs::root_directory(), to));
}

std::string TreeExport::name_by_trust(Trust trust, const OpenPath& to, const std::string& name) {
  if (trust == Trust::kDoubtful) note(stays(to.path_of(name), kMayBeOutdated));
  if (trust != Trust::kOutdated) return name;
  auto other = unused_name(to, name, kOutdatedSuffix);
  note(stays(to.path_of(other), "is an earlier version: the file was removed, or its last version is lost"));
  return other;
}

TreeExport::Folders TreeExport::files(const fs::DirectoryId& directory, const OpenPath& to) {
  seen_.insert(directory);
  Folders below;
  Remains::Names damaged;
  const auto self = sources_.shared->meta().value_or(NodeMeta{}).node;
  const bool is_whole = tree_->each_row(directory, [&](const std::string& name, const Row& row, Trust trust) {
    if (trust == Trust::kDamaged) damaged.try_emplace(name);
    if (!is_exported_name(name)) return;
    auto view = fs::view_with_own_files(row, name, {self});
    for (const bool is_taken = !view.names.empty(); auto& own : view.unseen) {
      if (own.entry.own_file || own.entry.own_host == fs::kAllHosts) {
        view.names.push_back(named_by_host(std::move(own), view.names, to));
        continue;
      }
      if (tree_->has_local_folders() && own.entry.own_host != self) {
        name_other_holders(own.entry.directory_id, to.path_of(own.name));
        continue;
      }
      if (is_taken && own.plain && trust != Trust::kOutdated) {
        own.name = fs::sibling_name(name, "this", "host");
        fmt::print("this host's own {} is in {}\n", printable(name), printable(to.path_of(own.name)));
      }
      view.names.push_back(std::move(own));
    }
    for (auto& shown : view.names) {
      const auto& entry = shown.entry;
      const bool is_folder = entry.type == fs::FileType::kDirectory && !entry.unreadable;
      if (is_folder && trust == Trust::kOutdated) continue;  // its files come under its later name, or as strays
      outcome_.siblings += shown.plain ? 0 : 1;
      shown.name = name_by_trust(trust, to, shown.name);
      if (is_folder && fs::is_local(entry.directory_id) && !tree_->has_local_folders()) {
        fmt::print("left out: {}, because no snapshot has local folders\n", printable(to.path_of(shown.name)));
      } else if (is_folder) {
        below.emplace_back(shown.name, entry.directory_id);
      } else {
        note(entry.body ? linked(shown, to) : file(entry, to, shown.name));
      }
    }
  });
  if (fs::is_local_top(directory)) name_other_holders(directory, to.path());
  if (is_whole) return below;
  note(stays(to.path(), "may lack files, because the database is damaged or incomplete"));
  auto lost = tree_->lost_names(directory);
  lost.merge(damaged);
  for (const auto& [name, id] : lost) {
    if (!is_exported_name(name)) continue;
    if (id) below.emplace_back(name, *id);
    if (!id) note(stays(to.path_of(name), "is left out: its record is damaged or lost"));
  }
  return below;
}

void TreeExport::name_other_holders(const fs::DirectoryId& top, const std::string& path) {
  const auto self = sources_.shared->meta().value_or(NodeMeta{}).node;
  const auto own = CanonicalWriter().u64(static_cast<std::uint64_t>(self)).out();
  for (const auto row = tree_->get(top, fs::kHoldersName).first; const auto& holder : row.versions) {
    if (holder.tombstone) continue;
    if (fs::decode_entry(holder.value).value_or(fs::Entry{}).content != own) {
      fmt::print("left out: what {} has in the local folder {}\n", printable(holder.host), printable(path));
    } else if (!sources_.local) {
      note(stays(path, "is left empty: the data directory lacks the store of local folders"));
    }
  }
}

Result<void> TreeExport::folders(Folders all, const OpenPath& to) {
  std::vector<std::pair<fs::DirectoryId, Folders>> way(1);  // down to `here`, each with the folders that are left in it
  way.back().second = std::move(all);
  std::optional<OpenPath> here;
  while (way.size() > 1 || !way.back().second.empty()) {
    const auto& folder = here ? *here : to;
    if (auto& left = way.back().second; !left.empty()) {
      const auto [name, id] = std::move(left.back());
      left.pop_back();
      if (seen_.contains(id)) {
        complain(printable(folder.path_of(name)) + " was being moved; its files are exported under its other name");
      } else if (auto made = make_private_folder(folder, name)) {
        here = std::move(*made);
        way.emplace_back(id, files(id, *here));
      } else {
        note(pass(std::move(made)));
      }
      continue;
    }
    auto above = folder.parent();  // its own mode may forbid this
    note(finish_folder(way.back().first, folder));
    if (!above) return pass(std::move(above));
    here = std::move(*above);
    way.pop_back();
  }
  return {};
}

Result<void> TreeExport::finish_folder(const fs::DirectoryId& id, const OpenPath& to) {
  const auto [row, trust] = tree_->get(id, "");
  if (trust == Trust::kDamaged || (row.versions.empty() && !fs::is_top(id)))
    return stays(to.path(), "may lack files: the data directory has no readable record of this folder");
  if (trust != Trust::kSound) return stays(to.path(), "stays closed to other users: its last mode may be lost");
  const auto own = fs::merge_attributes(row);
  const auto last = tree_->stat(id);
  const bool has_owner = !fs::is_top(id) || own.owner_set != Hlc{};
  give_attributes({.type = fs::FileType::kDirectory,
                   .mode = own.mode,
                   .uid = has_owner ? own.uid : sources_.ids.users().stored(::geteuid()),
                   .gid = has_owner ? own.gid : sources_.ids.groups().stored(::getegid()),
                   .mtime_ns = own.mtime_set >= last.last_hlc ? own.mtime_ns : last.last_time_ns,
                   .atime_ns = own.atime_ns,
                   .acl = own.acl,
                   .xattrs = own.xattrs},
                  to, ".");
  return {};
}

Result<void> TreeExport::linked(const fs::Shown& pointer, const OpenPath& to) {
  const auto& body = *pointer.entry.body;
  const auto [row, trust] = tree_->get(body, fs::kBodyName);
  const auto view = fs::view_of(row, fs::kBodyName);
  if (view.names.empty()) return stays(to.path_of(pointer.name), "is left out: the data directory has only its name");
  for (const auto& shown : view.names) {
    if (!shown.plain && !pointer.plain) continue;
    outcome_.siblings += shown.plain ? 0 : 1;
    const auto name = name_by_trust(trust, to, fs::linked_name(shown, pointer.name));
    auto& first = first_paths_[{body, shown.name}];
    if (!first.empty() && link_exported(first, to, name)) {
      outcome_.whole.add(1, 0);
      continue;
    }
    if (!first.empty()) note(failure_at("make a hard link, and will make a copy, at", to.path_of(name)));
    const auto done = file(shown.entry, to, name);
    if (done) first = to.path_of(name);
    note(done);
  }
  return {};
}

Result<void> TreeExport::file(const fs::Entry& entry, const OpenPath& to, const std::string& name) {
  using Type = fs::FileType;
  if (entry.unreadable) return stays(to.path_of(name), "is left out: it is damaged");
  if (entry.type == Type::kRegular) {
    if (auto written = regular(entry, to, name); !written) return written;
  } else if (entry.type == Type::kSymlink) {
    if (::symlinkat(entry.content.c_str(), to.fd(), name.c_str()) != 0) return failure_at("make", to.path_of(name));
  } else {
    const mode_t kind = entry.type == Type::kFifo          ? S_IFIFO
                        : entry.type == Type::kSocket      ? S_IFSOCK
                        : entry.type == Type::kBlockDevice ? S_IFBLK
                                                           : S_IFCHR;
    if (::mknodat(to.fd(), name.c_str(), kind, entry.device) != 0) return failure_at("make", to.path_of(name));
  }
  give_attributes(entry, to, name);
  outcome_.whole.add(1, entry.content.size());
  return {};
}

Result<void> TreeExport::regular(const fs::Entry& entry, const OpenPath& to, const std::string& name) {
  const auto partial = unused_name(to, name, kIncompleteSuffix);
  auto out = to.open(partial, O_WRONLY | O_CREAT | O_EXCL);
  if (!out) return pass(std::move(out));
  if (auto written = write_exported(*out, entry.content, 0); !written) return written;
  const auto root = fs::tree_of(entry);
  auto missing = root ? blocks(entry, {root->level, 0, root->root}, *out) : Result<std::uint64_t>(0);
  if (!missing) return pass(std::move(missing));
  if (::ftruncate(out->fd(), static_cast<off_t>(entry.size)) != 0) return failure_at("write", out->path());
  if (*missing != 0) {
    ++outcome_.incomplete_files;
    if (*missing < entry.size) {
      return stays(out->path(), fmt::format("has zeros in place of {} that are damaged or not in the data directory",
                                            bytes_words(*missing)));
    }
    ::unlinkat(to.fd(), partial.c_str(), 0);
    return stays(to.path_of(name), "is left out: its contents are damaged or not in the data directory");
  }
  // Not all file systems know RENAME_NOREPLACE, and some take two names that differ in case for one.
  if (to.status(name)) return stays(out->path(), "is complete, but another file has its name");
  if (::renameat(to.fd(), partial.c_str(), to.fd(), name.c_str()) != 0) return failure_at("make", to.path_of(name));
  return {};
}

Result<std::uint64_t> TreeExport::blocks(const fs::Entry& entry, const cluster::Subtree& part, const OpenPath& to) {
  const auto covered = part.level == 0 ? fs::kBlockBytes : cluster::spans_below(part.level) * kSpanBytes;
  const auto offset = part.index * covered;
  if (offset >= entry.size) return 0;
  const BlockKey key{kVolumeHome, Bytes(bytes_view(entry.file_id)), cluster::span_of(part.level, part.index),
                     part.hash};
  auto bytes = sources_.store_of(entry.file_id).get_block(key);
  for (const auto& other : sources_.others) {
    if (!bytes) bytes = other->get_block(key);
  }
  const auto size = std::min<std::uint64_t>(covered, entry.size - offset);
  if (!bytes) return size;
  if (part.level == 0) {
    if (auto written = write_exported(to, *bytes, offset); !written) return pass(std::move(written));
    outcome_.whole.add(0, size);
  }
  std::uint64_t missing = 0;
  for (const auto& below : cluster::children(part, *bytes)) {
    auto more = blocks(entry, below, to);
    if (!more) return more;
    missing += *more;
  }
  return missing;
}

void TreeExport::give_attributes(const fs::Entry& entry, const OpenPath& to, const std::string& name) {
  const auto check = [&](int result, const std::string& verb) {
    if (result != 0) note(failure_at(verb.c_str(), to.path_of(name)));
  };
  const std::array times{fs::file_time(entry.atime_ns != 0 ? entry.atime_ns : entry.mtime_ns),
                         fs::file_time(entry.mtime_ns)};
  check(::utimensat(to.fd(), name.c_str(), times.data(), AT_SYMLINK_NOFOLLOW), "set the time of");
  // The owner comes before the rest, because chown(2) clears capabilities and set-ID bits.
  auto mode = entry.mode;
  const auto& ids = sources_.ids;
  if (::fchownat(to.fd(), name.c_str(), ids.users().shown(entry.uid), ids.groups().shown(entry.gid),
                 AT_SYMLINK_NOFOLLOW) != 0) {
    ++outcome_.other_owners;
    mode &= ~(S_ISUID | S_ISGID) & (~S_IRWXG | (mode & S_IRWXO) << 3);  // another group gets no more than all users
  }
  const auto path = fmt::format("/proc/self/fd/{}/{}", to.fd(), name);
  const auto set = [&](const std::string& key, const Bytes& value) {
    const auto verb = fmt::format("set the attribute {} of", printable(key));
    check(::lsetxattr(path.c_str(), key.c_str(), value.data(), value.size(), 0), verb);
  };
  for (const auto& [key, xattr] : entry.xattrs) {
    if (xattr.value) set(key, fs::is_acl(key) ? ids.shown_acl(*xattr.value) : *xattr.value);
  }
  if (!entry.acl.empty()) set(fs::kAccessAcl, ids.shown_acl(fs::acl_of({mode, entry.acl})));
  if (entry.type != fs::FileType::kSymlink) check(::fchmodat(to.fd(), name.c_str(), mode, 0), "set the mode of");
}

void TreeExport::other_volumes(const OpenPath& to) {
  std::vector<std::string> volumes;
  // strays() finds the files of a volume whose row is damaged.
  (void)sources_.shared->each_row(row_key_prefix(kVolumeHome, fs::kTopsPartition),
                                  [&](const RowKey& key, const Row&, Trust trust) {
                                    if (trust != Trust::kDamaged && check_name(key.sort_key))
                                      volumes.push_back(key.sort_key);
                                  });
  for (const auto& volume : volumes) {
    const auto name = unused_name(to, "kinfs-volume-" + volume, "");
    note(folders({{name, fs::top_of(volume)}}, to));
    fmt::print("volume {} is in {}\n", volume, printable(to.path_of(name)));
  }
}

TreeExport::Rest TreeExport::survey() {
  Rest out;
  const auto visit = [&](const RowKey& key, const Row& row, Trust trust) {
    if (!row.is_live() || trust == Trust::kOutdated) return;
    out.keys += key.volume != kVolumeHome ? 1 : 0;
    if (key.volume != kVolumeHome) return;
    out.orphans += fs::orphaned_name(key) ? 1 : 0;
    if (key.partition_key.starts_with(fs::kSnapshotPrefix) && fs::record_in_snapshot(key.sort_key, row))
      out.snapshots.insert(key.partition_key);
    const auto id = fs::directory_of(key.partition_key);
    const auto name = fs::name_of(key.sort_key);
    if (!id || seen_.contains(*id) || !is_exported_name(name)) return;
    for (const auto& shown : fs::view_of(row, name).names_of_all_hosts()) {
      if (shown.entry.own_host != fs::kAllHosts && !shown.entry.own_file) continue;
      if (!shown.entry.unreadable) out.folders.insert(*id);
      out.named.insert(shown.entry.directory_id);
    }
  };
  bool is_whole = true;
  for (const auto* store : {sources_.shared.get(), sources_.local.get()}) {
    if (store == nullptr) continue;
    for (std::uint16_t p = 0; p < kPartitions; ++p) is_whole &= store->each_row(partition_prefix(p), visit);
    note(store->files().failure());
  }
  if (!is_whole) note(corrupt("parts of the database cannot be read"));
  return out;
}

void TreeExport::strays(const Rest& rest, const OpenPath& to) {
  if (rest.folders.empty()) return;
  const auto home = make_private_folder(to, unused_name(to, "kinfs-found", ""));
  if (!home) return note(tl::unexpected(home.error()));
  note(stays(home->path(), "holds folders whose names are not known"));
  for (const bool takes_loops : {false, true}) {
    for (const auto& id : rest.folders) {
      if (!seen_.contains(id) && (takes_loops || !rest.named.contains(id)))
        note(folders({{to_hex(bytes_view(id)), id}}, *home));
    }
  }
}

void TreeExport::snapshots(std::set<Bytes> unlisted, const OpenPath& to, bool writes) {
  std::vector<fs::Snapshot> all;
  std::set<Bytes> listed, damaged;  // pools with such heads
  const auto heads = row_key_prefix(kVolumeHome, fs::kSnapshotsPartition);
  sources_.shared->each_row(heads, [&](const RowKey& key, const Row& row, Trust trust) {
    (trust == Trust::kDamaged ? damaged : listed).insert(fs::pool_of(key.sort_key));
    if (auto one = fs::snapshot_in(row)) all.push_back(std::move(*one));
  });
  std::erase_if(unlisted, [&](const Bytes& pool) { return listed.contains(pool) && !damaged.contains(pool); });
  for (const auto& key : unlisted)
    all.push_back({.name = "unnamed", .way = {{{fs::root_directory(), ""}}}, .key = key});
  std::ranges::stable_sort(all, {}, &fs::Snapshot::time_ns);
  if (!writes || all.empty()) {
    for (const auto& one : all) fmt::print("left out: snapshot {}; --snapshots writes it\n", printable(one.name));
    return;
  }
  // The folder stays closed: a file may have been made private since a snapshot took it.
  const auto home = make_private_folder(to, unused_name(to, "kinfs-snapshots", ""));
  if (!home) return note(tl::unexpected(home.error()));
  for (const auto& one : all) {
    const auto name = unused_name(*home, is_exported_name(one.name) ? one.name : "unnamed", "");
    tree_ = StoredTree::of_snapshot(sources_, one);
    seen_.clear();
    first_paths_.clear();
    note(folders({{name, one.way.back().place.first}}, *home));
    fmt::print("snapshot {} is in {}\n", printable(one.name), printable(home->path_of(name)));
    if (!one.is_whole) note(stays(home->path_of(name), "may lack files: the snapshot is not known to be finished"));
  }
}

}  // namespace kinfs::daemon
