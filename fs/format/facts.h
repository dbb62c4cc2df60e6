// The facts of a version: which file it belongs to, which versions its writer had seen, and where the file is. The
// merge of two changes that did not know of each other is a function of these.
//
// The version vector counts *runs*, and not writers. A run is a chain of versions by one mount, each made from the one
// before. One counter for each mount would not do: a mount may edit two siblings of one file, and the later edit would
// then claim to have seen the earlier one. All bounds below err the other way: a forgotten run makes a sibling.
//
// Facts are stored as they are (Version::facts). For the oldest versions see lineage.h.
// Pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fs/format/entry.h"

namespace kinfs::fs {

inline constexpr std::size_t kMostRuns = 64;  // of a version vector; the oldest go

/// One version, as later ones name it.
struct Save {
  EventId event;
  std::uint64_t run = 0;  // the sequence of the first event of its run
  Hlc hlc;

  EventId first_of_run() const { return {event.client, event.boot, run}; }
  bool operator==(const Save&) const = default;
};

/// The attributes of a file that merge each on its own. The numbers are stored.
enum Attribute : std::uint8_t { kMode, kOwner, kGroup, kModified, kAccessed, kAttributes };
using AttributeValues = std::array<std::int64_t, kAttributes>;
AttributeValues attributes_of(const Entry& entry);
void set_attribute_values(const AttributeValues& values, Entry* entry);

struct Facts {
  enum class Origin : std::uint8_t {
    kNew = 1,        // the first version of its file
    kContinued = 2,  // made from recent.front()
    kRenewed = 3,    // a directory's name that a mender has put
  };
  Origin origin = Origin::kNew;
  Save self;
  /// Two versions are of one file if they have one of these in common. It is the event that made the file, and survives
  /// moves and all kinds of saves. A file from before facts has the events of its last lineage.
  std::vector<EventId> identity;
  std::vector<Save> seen;     // the version vector: the last ancestor in each run
  std::vector<Save> recent;   // the last kMaxLineage ancestors, the newest first: siblings get their names from these
  std::vector<Save> content;  // the version that made these bytes; several, if equal bytes have met
  std::array<std::optional<Save>, kAttributes> changed;  // the last change of each attribute; none: never
  std::vector<Save> undone;                              // were taken back or discarded, to keep these bytes
  Hlc placed;                                            // when the file came under its name; 0: it was made there
  std::optional<NamePlace> place;  // of a marker: where the file went; of a directory: from where it came

  /// Commits lie in the write-ahead log beside this database. They fit these bytes alone, so the version counts as an
  /// edit, and has the first claim to the name.
  bool is_logged = false;
  std::optional<Save> logged;  // the ancestor that told of these commits, if it is not this version
  bool is_blank = false;   // the file was made empty under this name, and never written to
  bool is_backup = false;  // an editor has set the file aside, or this marker says so: see is_backup_name()
  Hlc set_aside;           // when an ancestor was last set aside; 0: never
  /// The mount on which the program that wrote these bytes still has the file open. Watchers and the history use it.
  std::optional<ClientId> writer;
  /// A restore has put this version or marker. The history keeps the one before, so that the restore can be undone.
  bool is_restored = false;
  /// An import has put these bytes beside others. Only the times of modification tell which of them are newer.
  bool is_imported = false;
  /// A replayed machine had put these bytes under numbers that it has used twice (fs/merge/forks.h).
  bool is_renumbered = false;
  /// The writer of this run passes over none of its own versions. Without that, passes_over() proves no fork.
  bool has_strict_run = false;

  // Only markers have these.
  bool is_removal = false;                // the file was removed, and not moved; old data may not say which
  bool outlasts_name = false;             // the marker stays for late edits when another file takes the name
  std::optional<Hlc> went;                // set by menders: the file went at that time, before the marker was made
  std::optional<Digest256> last_content;  // of a directory that went: its content_digest()
  std::optional<DirectoryId> directory;   // its id; old data has only the digest
  std::vector<std::int64_t> rights;       // of a file that was set aside: its mode, owner and group

  /// The other end of the hard link that this version ends: in a body the name, and under a name the body.
  std::optional<NamePlace> unlinked;

  Hlc went_at() const { return went.value_or(self.hlc); }
  Save logged_by() const { return logged.value_or(self); }
  /// Whether this is the marker that a removed link leaves in its body.
  bool drops_link() const;
  /// Whether `save` is an ancestor.
  bool has_seen(const Save& save) const;
  /// Whether `recent` shows that the run of `save` has passed over it, whatever has_seen() says. Only a replayed
  /// machine continues one version twice in one run, so this proves a fork; see `has_strict_run`.
  bool passes_over(const Save& save) const;
  /// Whether `recent` has the event of `save` with another clock. That is a fork, or a retry that got a new clock.
  bool lists_other_clock(const Save& save) const;
  /// Whether the version was made from `save`, or in its place.
  bool descends_from(const Save& save) const;
  /// Whether the version was made from one that was undone to bring `other` back. Then it has not replaced `other`.
  bool is_from_undone(const Facts& other) const;
  bool is_same_file(const Facts& other) const;
  /// Adds `other` and its ancestors to the version vector.
  void see(const Facts& other);
  bool operator==(const Facts&) const = default;
};

/// Returns the facts of a version of any format. Facts that cannot be read are those of a new file, which replaces
/// nothing.
Facts facts_of(const Version& version);
/// Reads Version::facts. Fails with kCorrupt for bytes that encode() does not make.
Result<Facts> decode_facts(const Version& version);
/// The result is never empty.
Bytes encode(const Facts& facts);

/// Returns Facts::is_restored, and decodes hardly any other version for that.
bool is_restored(const Version& version);
/// Returns where the file of a marker went; nullopt for any other version.
std::optional<NamePlace> moved_to(const Version& marker);
/// Whether the version is a marker that removes nothing: see marker_to_keep_names().
inline bool only_keeps_names(const Version& version) { return version.tombstone && !version.tells_past(); }

}  // namespace kinfs::fs
