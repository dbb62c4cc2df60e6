#include "fs/format/program_files.h"

#include <gtest/gtest.h>

#include <map>

namespace kinfs::fs {
namespace {

TEST(ProgramFiles, EachNameHasItsRoles) {
  using enum ProgramFile::Role;
  const std::map<std::string, unsigned> names{{"", 0},
                                              {"##", 0},
                                              {"#a#", kLock},
                                              {".#a", kLock | kOwnerLink | kTemporary},
                                              {".a.swf", 0},
                                              {".swg", kLock | kLitter},
                                              {".a.swp", kLock | kLitter | kTemporary},
                                              {".a.swx", kLitter | kTemporary},
                                              {".~lock.a#", kLock | kOwnerFile | kLitter | kTemporary},
                                              {"~$a.docx", kLock | kOwnerFile | kLitter},
                                              {"Cargo.lock", kTemporary},
                                              {"a.tmp.1", kTemporary},
                                              {"a-shm", kLock | kTemporary},
                                              {"a-wal", 0}};
  for (const auto& [name, roles] : names) {
    for (const auto role : {kLock, kOwnerFile, kOwnerLink, kTemporary, kLitter})
      EXPECT_EQ(has_role(name, role), (roles & role) != 0) << name << " " << role;
  }
}

TEST(ProgramFiles, BackupsAndCopiesFollowTheNameOfTheirFile) {
  for (const auto* name : {"a~", "a.~1~", "a.bak", "a___jb_old___"}) EXPECT_TRUE(is_backup_name("a", name)) << name;
  for (const auto* name : {"a", "b~", "a.1.bak", "a.part"}) EXPECT_FALSE(is_backup_name("a", name)) << name;
  const auto plain = swap_names("a"), hidden = swap_names(".a");
  for (const auto* name : {".a.swg", ".a.swp", ".a.un~", ".a.kate-swp", "#a#", "a~"}) EXPECT_TRUE(plain.contains(name));
  for (const auto* name : {".a.swg", ".a.swp", "..a.swp", "..a.un~"}) EXPECT_TRUE(hidden.contains(name)) << name;
  EXPECT_EQ(plain.size(), 14U);
}

}  // namespace
}  // namespace kinfs::fs
