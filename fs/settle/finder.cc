#include "fs/settle/finder.h"

#include <algorithm>
#include <deque>
#include <map>

#include "fs/format/audience.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/merge/units.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {
namespace {

/// Returns when the bytes were written, by the clock of their writer. A later chmod(2) or rename does not count.
std::int64_t time_of_edit(const Shown& shown) {
  const auto& facts = shown.facts;
  const auto changed_ns = shown.version.time_ns;
  const auto edit = facts.is_logged         ? facts.logged_by()
                    : facts.content.empty() ? facts.self
                                            : std::ranges::max(facts.content, {}, &Save::hlc);
  if (edit.event == facts.self.event) return changed_ns;
  // A hybrid clock may once have been ahead.
  const auto edit_ms = edit.hlc.physical_ms();
  return edit_ms <= changed_ns / 1'000'000 ? edit_ms * 1'000'000 : std::min(shown.entry.mtime_ns, changed_ns);
}

class Finder {
 public:
  Finder(SearchedRows& rows, const settle::Search& search) : rows_(rows), search_(search) {}
  settle::Findings run(const DirectoryId& top);

 private:
  struct Folder {
    DirectoryId id{};
    std::string name;  // of the first one: its path
    std::string only;
    const Folder* above = nullptr;
    std::size_t path_bytes = (above != nullptr ? above->path_bytes + 1 : 0) + name.size();
    DirectoryAttributes attributes;

    /// A stored path for each folder would take memory by the square of the depth.
    std::string path() const {
      std::string out(path_bytes, '/');
      for (const auto* one = this; one != nullptr; one = one->above)
        one->name.copy(&out[one->path_bytes - one->name.size()], one->name.size());
      return out;
    }
  };
  struct Names {
    View view;  // a hard link stands for its file, and brings the file's siblings
    bool is_mixed = false;
    bool may_merge = true;
    std::optional<DirectoryId> body;  // has all of the versions
  };

  void visit(Folder& folder);
  static bool merges_itself(const Folder& folder, const View& view);
  Names names_at(const RowId& at);
  /// `path` names something in `folder`, or in a folder above it.
  bool exists(const Folder* folder, const std::string& path);
  bool is_database(const Folder& folder, const std::string& name);
  void add(const Folder& folder, const std::string& name, const Names& names);
  static void describe(const Folder& folder, const std::string& name, const Names& names, settle::File* out);

  SearchedRows& rows_;
  const settle::Search& search_;
  std::deque<Folder> queue_;
  std::set<DirectoryId> seen_;  // a directory has two names while it is being moved
  std::map<RowId, bool> exists_;
  std::map<std::string, settle::Conflict> found_;
  std::map<DirectoryId, std::string> bodies_;  // their keys in found_
};

settle::Findings Finder::run(const DirectoryId& top) {
  queue_.push_back({top, search_.folder(), search_.only()});
  for (std::size_t visited = 0; visited < queue_.size();) visit(queue_[visited++]);
  settle::Findings out;
  for (auto& [key, conflict] : found_) *out.add_conflicts() = std::move(conflict);
  return out;
}

void Finder::visit(Folder& folder) {
  if (is_local(folder.id) || !seen_.insert(folder.id).second) return;
  const auto leads = rows_.leads(folder.id);
  if (leads.empty()) return;
  folder.attributes = attributes_of_folder(folder.id, rows_.row({folder.id, ""}));
  if (!Permission(search_.user(), folder.id, folder.attributes).allows(R_OK | X_OK)) return;
  const auto& only = folder.only;
  const auto plain = parse_sibling_name(only).value_or(ParsedSibling{only});
  for (const auto& name : leads) {
    const bool is_meant =
        only.empty() || name == only || name == plain.plain_name ||
        (database_of(name) == database_of(plain.plain_name) && is_database(folder, std::string(database_of(name))));
    if (!is_meant && !plain.may_be_cut) continue;
    const auto names = names_at({folder.id, name});
    if (!is_meant && names.view.find(only) == nullptr) continue;
    for (const auto& shown : names.view.names) {
      if (shown.entry.type != FileType::kDirectory || (!only.empty() && shown.name != only)) continue;
      queue_.push_back({shown.entry.directory_id, shown.name, "", &folder});
    }
    if (names.view.has_siblings()) add(folder, name, names);
  }
}

bool Finder::merges_itself(const Folder& folder, const View& view) {
  if (view.own_file) return false;  // daemons merge only shared files
  const auto could_merge = [&](const settle::User& user) {
    for (const auto* above = folder.above; above != nullptr; above = above->above) {
      if (!Permission(user, above->id, above->attributes).allows(X_OK)) return false;
    }
    const Permission own(user, folder.id, folder.attributes);
    return own.allows(R_OK | W_OK | X_OK) && own.check_decision(view, /*writes=*/true).has_value();
  };
  for (const auto* asked = &folder; asked != nullptr; asked = asked->above) {
    if (std::ranges::any_of(auto_merge_users(asked->attributes), could_merge)) return true;
  }
  return false;
}

Finder::Names Finder::names_at(const RowId& at) {
  Names out{view_with_own_files(rows_.row(at), at.name, rows_.reader)};
  auto& names = out.view.names;
  // A removed directory that is kept for local files has nothing to decide, and most hosts do not show it.
  std::erase_if(names, [](const Shown& one) { return !audience_of(one.version).empty(); });
  const bool has_own_siblings = out.view.has_siblings();
  for (std::size_t i = 0, own = names.size(); i < own; ++i) {
    out.is_mixed |= names[i].entry.type == FileType::kDirectory || (has_own_siblings && names[i].entry.body);
    out.may_merge &= names[i].entry.type != FileType::kDirectory;
    if (!names[i].entry.body) continue;
    const auto pointer = names[i];
    if (!has_own_siblings) out.body = pointer.entry.body;
    auto body = view_of(rows_.row({*pointer.entry.body, kBodyName}), kBodyName);
    out.may_merge &= i > 0 && is_lone_version(body);
    for (auto& shown : body.names) {
      if (!shown.plain && !pointer.plain) continue;
      auto& to = shown.plain ? names[i] : names.emplace_back();
      shown.name = linked_name(shown, pointer.name);
      shown.plain &= pointer.plain;
      to = std::move(shown);
    }
  }
  return out;
}

bool Finder::exists(const Folder* folder, const std::string& path) {
  const auto slash = path.rfind('/');
  while (folder != nullptr && folder->path_bytes != slash) folder = folder->above;
  if (folder == nullptr) return false;
  const RowId at{folder->id, path.substr(slash + 1)};
  const auto [known, is_new] = exists_.try_emplace(at, false);
  if (is_new) known->second = !view_with_own_files(rows_.row(at), at.name, rows_.reader).names.empty();
  return known->second;
}

bool Finder::is_database(const Folder& folder, const std::string& name) {
  const auto has = [&](const std::string& file, auto fits) {
    return std::ranges::any_of(names_at({folder.id, file}).view.names, fits, &Shown::entry);
  };
  return has(name, [](const Entry& file) { return may_be_database(file.type, file.size); }) &&
         std::ranges::any_of(kDatabaseEndings, [&](const char* ending) { return has(name + ending, may_be_log); });
}

void Finder::add(const Folder& folder, const std::string& name, const Names& names) {
  const auto path = folder.path() + "/" + name;
  auto unit = unit_of(path, std::bind_front(&Finder::exists, this, &folder));
  const bool is_named_as_unit = unit.has_value();
  if (unit && unit->kind == FileUnit::Kind::kDatabase && !is_database(folder, std::string(database_of(name))))
    unit.reset();
  // The directory of a repository may have siblings itself. That is another conflict than the one inside.
  const auto key = unit ? unit->path + "/" : path;
  if (names.body && bodies_.contains(*names.body)) {
    auto& listed = found_.at(bodies_.at(*names.body));
    if (listed.kind() != settle::Conflict::FILE) return;
    if (!unit) return listed.set_merges_itself(listed.merges_itself() || merges_itself(folder, names.view));
    found_.erase(bodies_.at(*names.body));
  }
  if (names.body) bodies_[*names.body] = key;
  auto& conflict = found_[key];
  conflict.set_path(unit ? unit->path : path);
  conflict.set_merges_itself(!is_named_as_unit && merges_itself(folder, names.view));
  describe(folder, name, names, conflict.add_files());
  if (!unit || conflict.files_size() > 1) return;
  const bool has_logs = unit->kind == FileUnit::Kind::kDatabase;
  conflict.set_kind(has_logs ? settle::Conflict::DATABASE : settle::Conflict::REPOSITORY);
  if (!has_logs) return;
  for (const auto* ending : kDatabaseEndings) {
    const auto log = std::string(database_of(name)) + ending;
    const auto beside = names_at({folder.id, log});
    if (!beside.view.names.empty() && !beside.view.has_siblings()) describe(folder, log, beside, conflict.add_logs());
  }
}

void Finder::describe(const Folder& folder, const std::string& name, const Names& names, settle::File* out) {
  out->set_folder(folder.path());
  out->set_directory(partition_key(folder.id));
  out->set_plain(name);
  out->set_is_mixed(names.is_mixed);
  out->set_may_merge(names.may_merge);
  const bool has_import = std::ranges::any_of(names.view.names, [](const Shown& one) { return one.facts.is_imported; });
  for (std::size_t i = 0; i < names.view.names.size(); ++i) {
    const auto& shown = names.view.names[i];
    auto* sibling = out->add_siblings();
    sibling->set_name(shown.name);
    sibling->set_host(shown.version.host);
    sibling->set_time_ns(has_import ? shown.entry.mtime_ns : time_of_edit(shown));
    sibling->set_type(static_cast<std::uint32_t>(shown.entry.type));
    sibling->set_size(shown.entry.size);
    sibling->set_event(event_bytes(shown));
    sibling->set_nearest(nearest_before(names.view, i));
  }
}

/// Returns the clock of the latest save in the version vector of `a` that `b` has seen too.
Hlc last_shared(const Facts& a, const Facts& b) {
  Hlc out;
  for (const auto& save : a.seen) {
    if (b.has_seen(save)) out = std::max(out, save.hlc);
  }
  return out;
}

}  // namespace

settle::Findings find_conflicts(SearchedRows& rows, const settle::Search& search) {
  const auto top = directory_of(search.directory());
  return top ? Finder(rows, search).run(*top) : settle::Findings();
}

bool is_contested(const Row& row, std::string_view name) {
  // A single version is a sibling only beside the marker that has left it.
  const auto counts = [](const Version& version) { return !version.tombstone || !version.value.empty(); };
  if (std::ranges::count_if(row.versions, counts) <= 1) return false;
  const auto view = view_of(row, name);
  return view.has_siblings() ||
         std::ranges::any_of(view.unseen, [](const Shown& one) { return one.entry.own_file && !one.plain; });
}

std::vector<DirectoryId> subdirectories_in(const Row& row) {
  std::vector<DirectoryId> out;
  for (const auto& version : row.versions) {
    if (version.tombstone || !may_be_directory(version.value)) continue;
    const auto entry = decode_entry(version.value);
    if (entry && entry->type == FileType::kDirectory) out.push_back(entry->directory_id);
  }
  return out;
}

Bytes event_bytes(const Shown& shown) {
  const auto& event = shown.version.event;
  return CanonicalWriter().u64(static_cast<std::uint64_t>(event.client)).u64(event.boot).u64(event.sequence).out();
}

std::size_t nearest_before(const View& view, std::size_t i) {
  const auto shared_with = [&](std::size_t other) {
    const auto &a = view.names[i].facts, &b = view.names[other].facts;
    return std::max(last_shared(a, b), last_shared(b, a));
  };
  std::size_t nearest = 0;
  for (std::size_t other = 1; other < i; ++other) {
    if (shared_with(nearest) < shared_with(other)) nearest = other;
  }
  return nearest;
}

}  // namespace kinfs::fs
