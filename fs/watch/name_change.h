// Says what the change of a row means to a program that watches names, and turns that into packets (feed.proto).
// Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

inline constexpr const char* kFeedEnding = ".feed";  // after the path of the daemon's socket
inline constexpr std::size_t kChangesOfPacket = 64;
inline constexpr std::size_t kMaxPacketBytes = 64 << 10;

struct NameChange {
  enum class Kind : std::uint8_t { kMade = 1, kWritten = 2, kAttributes = 3, kRemoved = 4, kMoved = 5 };
  Kind kind = Kind::kMade;
  RowId at;                                  // the empty name stands for the directory itself
  std::string name;                          // that of the row, or of a sibling
  std::optional<DirectoryId> leads_to = {};  // set for the name of a directory
  std::optional<RowId> to = {};              // where it went: of kMoved, and of a kRemoved that is half of a move
  bool is_open = false;                      // the program that writes the file has not closed it
  bool operator==(const NameChange&) const = default;
};

/// Returns the changes of names when row `at` goes from `before` to `after`. None of them is kMoved.
std::vector<NameChange> changes_of(const RowId& at, const Row& before, const Row& after, const ReadingHost& host = {});
/// Returns the client whose programs have caused all of these changes, and whose kernel has therefore told of them.
/// Returns nullopt if there is no such client. No program causes a new sibling.
std::optional<ClientId> author_of(const Row& before, const Row& after);
/// Joins the two halves of each move, if they are close to each other.
std::vector<NameChange> join_moves(std::vector<NameChange> changes);

/// A mount asks for the changes by others than `client`, from `since_ms` (CLOCK_BOOTTIME) on.
struct FeedHello {
  ClientId client{};
  std::int64_t since_ms = 0;
};
Bytes encode(const FeedHello& hello);
std::optional<FeedHello> decode_feed_hello(ByteView packet);
/// Takes at most kChangesOfPacket.
Bytes encode(const std::vector<NameChange>& changes);
/// Leaves out what is malformed, so each name in the result is one component of a path.
std::vector<NameChange> decode_name_changes(ByteView packet);

}  // namespace kinfs::fs
