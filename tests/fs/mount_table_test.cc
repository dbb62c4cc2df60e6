// Tests the reading of mountinfo and fstab.
#include "fs/mount/mount_table.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace kinfs::fs {
namespace {

TEST(MountTable, ALineOfTheKernelIsUnescaped) {
  const auto mount = mount_in_line(R"(36 25 0:300 / /my\040files/a\134b\012 rw,nosuid shared:1 - fuse.kinfs none )"
                                   "rw,user_id=4000000000,group_id=7")
                         .value_or(Mounted{});
  EXPECT_TRUE(is_kinfs(mount));
  EXPECT_EQ(mount.device, "0:300");
  EXPECT_EQ(mount.directory, "/my files/a\\b\n");
  EXPECT_EQ(mount.source, "none");
  EXPECT_EQ(mount.user, 4'000'000'000U);
}

TEST(MountTable, ADirectoryKeepsItsWholeName) {
  const auto directory_in = [](const char* line) { return mount_in_line(line).value_or(Mounted{}).directory; };
  EXPECT_EQ(directory_in(R"(36 25 0:3 / /a\040(deleted) rw - tmpfs tmpfs rw)"), "/a (deleted)");
  EXPECT_EQ(directory_in("36 25 0:3 /gone//deleted /a rw - tmpfs tmpfs rw"), "/a");
  EXPECT_EQ(directory_in("36 25 0:3 / /#a rw - tmpfs  rw"), "/#a");
  EXPECT_EQ(directory_in("36 25 8:1 / /dev/root rw - ext4 /dev/root rw"), "/dev/root");
}

TEST(MountTable, NoSourceIsLookedUp) {
  const auto source_in = [](const char* line) { return mount_in_line(line).value_or(Mounted{}).source; };
  EXPECT_EQ(std::filesystem::path(source_in("36 25 8:1 / / rw - ext4 /dev/root rw")).lexically_normal(), "/dev/root");
  EXPECT_EQ(source_in("LABEL=gone /data ext4 defaults 0 2"), "LABEL=gone");
}

TEST(MountTable, ABadLineOfFstabHidesNoOther) {
  const auto file = ::testing::TempDir() + "kinfs-fstab-" + std::to_string(::getpid());
  std::ofstream(file) << "1 2\n"
                         "home /a\\040b kinfs socket=/one,noauto,socket=/two 0 0\n"
                         "  # home /comment kinfs defaults 0 0\n"
                         "\n"
                         "home /no-type\n"
                         "home /no-number kinfs defaults x y\n"
                         "home /c kinfs nofail # a remark\n"
                         "work\t/d\tkinfs";
  const auto lines = mounts_in(file);
  std::filesystem::remove(file);
  ASSERT_EQ(lines.size(), 3U);
  EXPECT_EQ(lines[0].directory, "/a b");
  EXPECT_EQ(lines[0].option("socket"), "/two");
  EXPECT_EQ(lines[0].option("noauto"), "");
  EXPECT_EQ(lines[0].option("auto"), std::nullopt);
  EXPECT_EQ(lines[1].options, "nofail");
  EXPECT_EQ(lines[2].source, "work");
  EXPECT_EQ(lines[2].option("socket"), std::nullopt);
  EXPECT_TRUE(mounts_in(file).empty());
}

TEST(MountTable, TheKernelsTableNamesOnlyMountPoints) {
  EXPECT_EQ(mounted_at("/proc").value_or(Mounted{}).type, "proc");
  EXPECT_FALSE(mounted_at("/proc/self"));
  EXPECT_TRUE(mount_table("0").empty());
}

}  // namespace
}  // namespace kinfs::fs
