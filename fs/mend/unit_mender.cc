#include "fs/mend/unit_mender.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "fs/format/keys.h"
#include "fs/mend/mender.h"
#include "fs/rows/folder_way.h"
#include "fs/rows/link_rows.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kUnitRowsAtOnce = 16;
constexpr std::size_t kMostNamesRead = 512;   // of a linked file
constexpr std::size_t kMostMembersRead = 16;  // for the anchor of one row
constexpr std::size_t kMostFoldersRead = 63;  // above one row

}  // namespace

/// Reads the rows around one row by their paths, and notes which ones it has read.
class UnitMender::Paths {
 public:
  Paths(UnitMender& mender, const RowId& at, std::set<RowId>* read) : mender_(mender), read_(*read) {
    const auto place_of = [&](const DirectoryId& id) { return last_of(mender.host_.names_of(id)); };
    const auto way = walk_up(at.directory, place_of, kMostFoldersRead);
    folders_[own_] = way.top;
    for (const auto& [id, name] : way.folders) folders_[own_ += '/' + name] = id;
    own_ += '/' + at.name;
  }
  const std::string& own() const { return own_; }

  std::optional<RowId> row_at(const std::string& path) {
    const auto slash = path.rfind('/');
    if (slash == std::string::npos) return RowId{folders_.at("."), "."};
    const auto folder = path.substr(0, slash), name = path.substr(slash + 1);
    if (const auto known = folders_.find(folder); known != folders_.end()) return RowId{known->second, name};
    const auto above = view_at(folder);
    if (above.plain() == nullptr || above.plain()->entry.type != FileType::kDirectory) return std::nullopt;
    return RowId{above.plain()->entry.directory_id, name};
  }

  View view_at(const std::string& path) {
    constexpr std::ptrdiff_t kMostSlashes = 128;  // a part of the path comes from a file
    const auto at = std::ranges::count(path, '/') > kMostSlashes ? std::nullopt : row_at(path);
    if (!at || at->name.empty() || at->name.size() > kMaxNameBytes) return {};
    read_.insert(*at);
    const auto row = mender_.stored(*at);
    const auto file = row_of_file(*at, row->view);
    if (file == *at || row->view.has_siblings()) return row->view;
    read_.insert(file);
    return mender_.stored(file)->view;
  }
  std::optional<FileUnit> unit() {
    return unit_of(own_, [this](const std::string& path) { return !view_at(path).names.empty(); });
  }

 private:
  UnitMender& mender_;
  std::string own_ = ".";
  std::map<std::string, DirectoryId> folders_;
  std::set<RowId>& read_;
};

bool UnitMender::may_concern(const RowId& at, const Row& row, std::size_t directories) {
  const auto live = static_cast<std::size_t>(std::ranges::count(row.versions, false, &Version::tombstone));
  const auto files = live - directories;
  const auto is_removal = [](const Version& one) { return one.tombstone && facts_of(one).is_removal; };
  return files > 1 || (files == 1 && !is_body(at) && std::ranges::any_of(row.versions, is_removal));
}

void UnitMender::saw(const RowId& at, const Row& row, const std::vector<DirectoryId>& directories) {
  if (may_concern(at, row, directories.size())) {
    look_at(at);
  } else {
    forget(at);
  }
  const auto tell_readers = [this](const RowId& read) {
    const auto readers = readers_.find(read);
    if (readers == readers_.end()) return;
    for (const auto& reader : readers->second) look_at(reader);
  };
  tell_readers(at);
  // The name of a directory may arrive after the rows in it. unit_of() has looked for this name in each directory.
  for (const auto& id : directories) tell_readers({id, "HEAD"});
}

/// Hosts take no turns: each must know all contested rows of a unit, and a program may be about to use them.
void UnitMender::look_at(const RowId& at) { schedule_.changed(at, env_.mono_ms(), 0); }

void UnitMender::forget(const RowId& at) {
  const auto known = contested_.extract(at);
  if (!known) return;
  const auto remove_from = [&](auto& index, const RowId& key) {
    index[key].erase(at);
    if (index[key].empty()) index.erase(key);
  };
  for (const auto& read : known.mapped().read) remove_from(readers_, read);
  remove_from(members_, known.mapped().unit);
}

void UnitMender::tick() {
  for (const auto& at : schedule_.take_due(env_.mono_ms(), kUnitRowsAtOnce)) {
    spawn(mend(at), [this, at](bool done) { schedule_.ended(at, done, env_.mono_ms()); });
  }
}

/// A damaged row counts as absent; its repair is a save.
RowPtr UnitMender::stored(const RowId& at) {
  auto state = std::make_shared<RowState>();
  state->row = host_.store().get({volume_, partition_key(at.directory), sort_key(at.name)}).value_or(Row{});
  state->view = view_of(state->row, at.name);
  return state;
}

std::optional<Anchor> UnitMender::anchor_in(const FileUnit& unit, Paths& paths, const RowId& at, bool was_member) {
  auto& members = members_[contested_.at(at).unit = paths.row_at(unit.path).value_or(at)];
  members[at] = paths.own().substr(unit.path.size());
  std::vector<std::string> first;
  for (auto it = members.begin(); it != members.end() && first.size() < kMostMembersRead; ++it) {
    first.push_back(unit.path + it->second);
  }
  if (!was_member && std::ranges::count(first, paths.own()) != 0) {
    for (const auto& [other, path] : members) look_at(other);
  }
  // HEAD says which row is the anchor. If it followed that row, the two could change places without end.
  if (paths.own() == unit.path + "/HEAD") return std::nullopt;
  return find_anchor(unit, first, [&](const std::string& path) { return paths.view_at(path); });
}

/// A linked file belongs to the first unit in which it has a name.
UnitMender::Findings UnitMender::look_around(const RowId& at, const View& view) {
  const bool was_member = contested_.contains(at) && !contested_.at(at).unit.name.empty();
  forget(at);
  auto& read = contested_[at].read;
  Findings out;
  auto names = names_of(at, view);
  names.resize(std::min(names.size(), kMostNamesRead));
  for (const auto& name : names) {
    Paths paths(*this, name, &read);
    const auto unit = paths.unit();
    if (!unit) continue;
    if (view.has_siblings()) out.anchor = anchor_in(*unit, paths, at, was_member);
    const auto inside = unit->kind == FileUnit::Kind::kGit ? paths.own().substr(unit->path.size() + 1) : "";
    if (inside.starts_with("refs/")) out.ref = inside, out.packed = paths.view_at(unit->path + "/packed-refs");
    if (inside != "packed-refs") break;
    if (const auto heads = paths.row_at(unit->path + "/refs/heads/"))
      out.folders["refs/heads/"] = out.folders["refs/stash"] = heads->directory;
    if (const auto tags = paths.row_at(unit->path + "/refs/tags/")) out.folders["refs/tags/"] = tags->directory;
    break;
  }
  for (const auto& row : read) readers_[row].insert(at);
  return out;
}

std::optional<RowChange> UnitMender::change_for(const RowId& at, const RowPtr& row,
                                                const std::optional<Anchor>& anchor) {
  const auto marker = anchor ? marker_for_choice(*row, *anchor) : std::nullopt;
  if (!marker) return std::nullopt;
  const Step step{.later_than = std::max(anchor->clock, row->row.latest())};
  auto version = rows_.version(row, {}, nullptr, encode(*marker), true, step);
  // Two hosts that have different rows of a unit may disagree. They must not swap the name without end.
  const auto is_own = [&](const Version& one) { return only_keeps_names(one) && one.host == version.host; };
  if (std::ranges::count_if(row->row.versions, is_own) >= 2 * std::ssize(row->view.names)) return std::nullopt;
  return rows_.row_put(row, at.name, {}, std::move(version));
}

/// Returns false if the row is to be looked at again.
Task<bool> UnitMender::mend(RowId at) {
  const auto row = stored(at);
  if (!row->view.has_siblings() && unseen_removal(*row) == nullptr) {
    forget(at);
    co_return true;
  }
  const auto found = look_around(at, row->view);
  if (!host_.turn(partition_of(volume_, partition_key(at.directory)))) co_return true;
  Result<Unit> done = Unit{};
  // The put need not be exclusive: it names the versions that it means, and two equal markers say what one says.
  if (auto change = change_for(at, row, found.anchor)) {
    done = co_await rows_.put_row(at.directory, std::move(*change));
  } else if (!found.folders.empty()) {
    for (const auto& [prefix, folder] : found.folders) {
      if (done) done = co_await packed_refs_.keep_from_siblings(folder, prefix, row->view);
    }
  } else if (!found.ref.empty()) {
    done = co_await packed_refs_.keep_beside_edit(at, row, found.ref, found.packed);
  }
  co_return done.has_value();
}

}  // namespace kinfs::fs
