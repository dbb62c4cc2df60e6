#include "fs/rows/folder_way.h"

#include <gtest/gtest.h>

#include <map>

namespace kinfs::fs {
namespace {

TEST(FolderWay, EndsAtATopAnUnknownFolderALoopOrItsDepth) {
  const DirectoryId outer{1}, inner{2};
  std::map<DirectoryId, NamePlace> places{{inner, {outer, "inner"}}};
  const auto path = [&](std::size_t most) {
    const auto place_of = [&](const DirectoryId& id) {
      return places.contains(id) ? std::optional(places.at(id)) : std::nullopt;
    };
    const auto way = walk_up(inner, place_of, most);
    return way.path(way.is_whole() ? "" : kUnknownFolders);
  };
  EXPECT_EQ(path(kDeepestFolder), ".../inner");
  places[outer] = {inner, "outer"};
  EXPECT_EQ(path(SIZE_MAX), ".../outer/inner");
  places[outer] = {top_of("photos"), "outer"};
  EXPECT_EQ(path(2), "/outer/inner");
  EXPECT_EQ(path(1), ".../inner");
}

}  // namespace
}  // namespace kinfs::fs
