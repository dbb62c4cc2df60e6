// Siblings: decides which names one row shows. Shared names depend on the row alone, so all hosts agree on them.
//
// `report.txt` shows the winning version; each other version is `report.+HOST-TAG.txt`. A name depends neither on
// the time nor on the host that reads it, except for the lock files of office programs.
//
// A host's own folders, own files and covers (Entry::own_host) are no siblings of the other versions. They are a layer
// of the row that only this host shows, in place of the shared one. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "fs/format/facts.h"
#include "storage/model/version.h"

namespace kinfs::fs {

inline constexpr std::size_t kMaxNameBytes = 255;

/// One name that a row shows, and the versions behind it. Several versions share a name if they have the same event
/// or equal bytes, or if they are the same directory, made twice. Databases with different logs do not.
struct Shown {
  std::string name;
  bool plain = false;         // the row's own name
  Entry entry;                // of `version`
  Version version;            // the version with the greatest clock among those behind this name
  Facts facts;                // of `version`, with all that the others behind this name have seen and changed
  Branch branch;              // the branch that the version continues
  bool left = false;          // the plain name was removed, and this version stayed under its sibling name
  bool keeps_number = false;  // the oldest branch of a file keeps the file's undiverged node id
  std::vector<Dot> dots;      // all versions behind this name; a write on top of it supersedes them
};

/// Whether `now` is still the file or directory of `before`, also if a mender has put its name anew. A directory that a
/// program has made again is another one, although it has the same id.
bool is_same_thing(const Shown& now, const Shown& before);

/// A marker that says where a file of this name went.
struct Trail {
  Dot dot;
  Facts facts;
  bool lists_siblings = false;
};

struct View {
  std::vector<Shown> names;      // the plain name first, if the row shows it; then the siblings by name
  std::vector<Dot> hidden;       // markers of removals, and versions that they have removed; see superseded_by_write
  std::vector<Trail> trails;     // among `hidden`, the latest first
  std::uint64_t generation = 0;  // the greatest directory generation in any version or marker
  std::vector<std::pair<Dot, Link>> links;  // of a linked file (fs/format/links.h), by place; not among `hidden`
  std::uint32_t link_count = 0;             // their places: two hosts may have made one name
  std::vector<Dot> unlinks;                 // among `hidden`: the markers of its names that were removed last
  std::int64_t linked_ns = 0;               // when a linked file last got or lost a name
  std::vector<Shown> unseen;                // the names of the other layers, which no write on this view supersedes
  NodeId layer = kAllHosts;
  std::optional<OwnFile> own_file;  // set in a layer of own files; each version that is put on the view gets it
  /// Returns the first shared name that the reader's own layer hides; null if there is none.
  const Shown* covered() const;
  /// Returns `names`, and then `unseen`.
  std::vector<Shown> names_of_all_hosts() &&;
  bool has_siblings() const { return names.size() > 1 || (names.size() == 1 && !names[0].plain); }
  const Shown* plain() const { return !names.empty() && names[0].plain ? &names[0] : nullptr; }
  const Shown* find(std::string_view name) const;
  bool has_link(const FileId& id) const;
  /// Returns the dots of all versions and markers of this layer: what a put supersedes when it replaces them all.
  std::vector<Dot> all_dots() const;
};

/// Returns the names that `row` shows. `plain_name` is the name in the row's key. A version whose value cannot be
/// decoded has a name too (Entry::unreadable). A marker that cannot be decoded stays, whatever is written.
/// `host` is the name of the `reader`; it also counts for is_owner_note() in lock_files.h.
/// The view is that of the layer of `reader`, if the row has one. Else it is that of the own files of an earlier host
/// with the same name, and else that of the shared layer.
View view_of(const Row& row, std::string_view plain_name, std::string_view host = {}, NodeId reader = kAllHosts);

struct ReadingHost {
  NodeId id = kAllHosts;
  std::string name = {};
};
/// Returns the view of the own files that `host` shows; the shared one if there are none.
View view_with_own_files(const Row& row, std::string_view plain_name, const ReadingHost& host);
/// Returns a view for each layer of own files, without `unseen`.
std::vector<View> views_of_own_files(const Row& row, std::string_view plain_name);

/// Puts `label` before the last extension (`.tar.*` as one; a leading dot begins no extension). The stem is cut so that
/// the name fits kMaxNameBytes.
std::string name_with_label(std::string_view name, std::string_view label);
/// Returns the name of a sibling in that way: `report.txt`, `host1`, `ab3d` -> `report.+host1-ab3d.txt`.
std::string sibling_name(std::string_view plain_name, std::string_view host, std::string_view tag);
/// Returns the name that `shown`, of the row of a linked file, has beside `name`, which points to that row.
std::string linked_name(const Shown& shown, std::string_view name);

/// Returns the plain name from which a sibling name was made; nullopt if `name` does not have the form of a sibling
/// name. If the stem may have been cut, `may_be_cut` is set: `plain_name` may then be incomplete, and the caller
/// searches the directory for it.
struct ParsedSibling {
  std::string plain_name;
  bool may_be_cut = false;
};
std::optional<ParsedSibling> parse_sibling_name(std::string_view name);

/// Returns the HOST of a sibling name: lower case, [a-z0-9] only, at most 12 characters; "host" if none is left.
std::string host_label(std::string_view host);

}  // namespace kinfs::fs
