#include "fs/rows/name_index.h"

#include <gtest/gtest.h>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

TEST(NameIndex, AListingSkipsARemovedFileUntilItsNameIsUsedAgain) {
  NameIndex index;
  const RowId kept{{}, "kept"}, removed{{}, "removed"};
  index.begin({}, {});
  index.add(kept);
  index.add(removed);
  index.hide(removed);
  EXPECT_EQ(index.listed({}), nullptr);
  index.covered({}, {}, "", "");
  EXPECT_EQ(*index.listed({}), NameIndex::Keys{sort_key("kept")});
  EXPECT_EQ(index.whole({})->size(), 2U);  // a new file must supersede the marker
  index.add(removed);
  EXPECT_EQ(*index.listed({}), *index.whole({}));
}

}  // namespace
}  // namespace kinfs::fs
