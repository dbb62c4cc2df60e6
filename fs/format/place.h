// Where a directory is, and whether it is there: the value of row (directory id, place_key()).
//
// A name in the parent only points to the directory. Hosts that are cut off from each other may move it to two places,
// move it into itself, or remove it while others put files there. This row then decides for all of them, and the mender
// (fs/mend/mender.h) corrects the names.
//
// A directory has no such row until it is moved or removed, or another one is moved below it. The sort key of the row
// is too short for a name.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "fs/format/entry.h"

namespace kinfs::fs {

inline constexpr std::size_t kMostMoves = 16;  // that are remembered

/// A directory came under a name.
struct Move {
  Hlc clock;  // 0: it was there when its first move was noted
  DirectoryId parent{};
  std::string name;  // of the row; the row may show it under a sibling's name
  auto operator<=>(const Move&) const = default;
};

struct DirectoryPlace {
  std::vector<Move> moves;      // ascending, at most kMostMoves: the first place, and the last moves
  std::vector<Hlc> void_moves;  // the clocks of moves that would make a loop; ascending
  /// The last word on whether the directory is there. The greater one of two counts.
  struct Life {
    Hlc changed;               // when a program made or removed the directory last
    std::uint32_t mended = 0;  // how often the mender has turned `removed` around since
    bool removed = false;
    auto operator<=>(const Life&) const = default;
  } life;

  /// Returns the latest move that counts; null if none is known.
  const Move* now() const;
  /// Whether the directory is at that name, as far as this says.
  bool is_at(const DirectoryId& parent, std::string_view name) const;
  /// Adds a move. The first one comes with the name at which the directory was found.
  void add(Move move);
  bool operator==(const DirectoryPlace&) const = default;
};

/// Life::changed of a directory whose maker has lost the race for the name. No program has removed it, and the next
/// mkdir(2) of that name may give it the name after all.
inline constexpr Hlc kNeverNamed{1};

/// The sort key: before those of all names, after that of the directory's own row.
Bytes place_key();

Bytes encode(const DirectoryPlace& place);
/// Fails with kCorrupt for bytes that encode() does not make.
Result<DirectoryPlace> decode_place(ByteView bytes);

/// Returns what all versions of the row say together: the moves of all, and the greatest of the rest. Versions that
/// cannot be read are left out.
DirectoryPlace merge_places(const Row& row);

}  // namespace kinfs::fs
