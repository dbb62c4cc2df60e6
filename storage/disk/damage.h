// Handles a database of which a part cannot be read any more.
//
// RocksDB checks each block of its tables when it reads it. If the block is damaged, it reports the range as
// corrupt: kinfs serves no row of that range, and takes none for absent. But RocksDB cannot rewrite a range that it
// cannot read, and in the end it takes no writes at all. So the damage is noted in a file beside the database,
// DAMAGED. The daemon looks for this file, writes all readable data to a new database (RocksStore::salvage), and
// continues with that one.
//
// A damaged log is read up to the damage when the database is opened (rocks_options.h).
//
// The old database stays in db.damaged until the other hosts have supplied the lost rows. If it may hold rows that
// no other host has, it is kept for good, as db.damaged.1 and so on, and a person decides.
//
// Threading: any.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "storage/disk/store.h"

namespace kinfs {

/// Advice for a person whose database cannot be opened.
inline constexpr const char* kSalvageAdvice =
    "kinfsd --salvage makes a new database of all that can be read, and kinfs export writes plain files";

/// Notes damage in the data directory `path`. An earlier note stays.
void note_damage(const std::string& path, std::string_view what);
/// Returns the note; empty if there is none.
std::string noted_damage(const std::string& path);
void forget_damage(const std::string& path);

/// Returns the node's record after rows of these partitions were lost: the node vouches for no dot of earlier
/// starts, does not count missing rows as removed, and marks the partitions as incomplete. Blocks may be missing too.
NodeMeta after_damage(NodeMeta meta, const std::set<std::uint16_t>& partitions);

/// The table of the past has an entry with this key after the store has lost rows, references or entries of that table.
/// The history drops the entry once it has recorded the loss.
inline constexpr ByteView kLossKey = "!lost";

struct Salvaged {
  std::uint64_t entries = 0;           // entries that could be read
  std::set<std::uint16_t> partitions;  // partitions that may have lost rows
  bool only_here = false;              // the lost rows may include some that other hosts had yet to get
};

/// Replaces the database `db` of the data directory by `db.new`. The old one becomes `db.damaged`.
Result<void> replace_database(const std::string& path);
/// Completes replace_database() if a crash came between its two steps.
void finish_replacing(const std::string& path);
bool has_damaged_database(const std::string& path);
/// Removes db.damaged, once nobody needs it.
void drop_damaged_database(const std::string& path);
/// Moves db.damaged to a name that nothing removes, and returns that name. For a database with rows that no other
/// host has.
Result<std::string> keep_damaged_database(const std::string& path);
/// Returns the databases that keep_damaged_database() has kept, in the order of their numbers.
std::vector<std::string> kept_databases(const std::string& path);

/// Returns a clause with the way out for each damaged database, in use or kept. Such a database cannot be rewritten,
/// and may point to blocks that the readable index lacks, so unlisted bytes of the segments must stay.
std::vector<std::string> damage_left(const std::string& path);

/// Copies all logs of the database into db.damaged/logs, and notes that in LOG.cut. Call it before opening the
/// database without the rest of a damaged log. Returns false on failure.
bool keep_damaged_log(const std::string& path);
/// Removes these copies: the log was not the damaged part.
void forget_damaged_log(const std::string& path);
bool has_damaged_log(const std::string& path);
/// Whether a log was cut, and the node's record on disk does not say so yet.
bool has_cut_log(const std::string& path);
void forget_cut_log(const std::string& path);

/// Read and set the bit of a partition in NodeMeta::incomplete.
bool names_partition(const Bytes& bits, std::uint16_t partition);
void name_partition(Bytes& bits, std::uint16_t partition);

}  // namespace kinfs
