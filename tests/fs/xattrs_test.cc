// Tests how extended attributes and ACLs merge. tests/e2e/complete_files.py compares the calls with a local disk.
#include "late_fixture.h"

namespace kinfs::fs::test {
namespace {

/// user::rw- user:7:rw- group::r-- mask::rw- other::---
Bytes some_acl() {
  return *from_hex(
      "02000000"
      "01000600ffffffff"
      "0200060007000000"
      "04000400ffffffff"
      "10000600ffffffff"
      "20000000ffffffff");
}

class Extended : public LateEdits {
 protected:
  void SetUp() override {
    MUST(a.mkdir("to"));
    MUST(a.write("f", "one,"));
    later();
  }
  Result<bool> set(Mount& host, const std::string& path, const std::string& name, std::optional<Bytes> value) {
    return cluster.wait(host.fs.setxattr(*host.node_of(path), {name, std::move(value)}, host.caller));
  }
  void all_show(const std::string& path, const Texts& wanted) {
    later();
    for (auto* host : {&a, &b, &c}) {
      Texts found;
      const auto node = *host->node_of(path);
      const auto names = cluster.wait(host->fs.listxattr(node));
      for (const auto& name : *names) found[name] = **cluster.wait(host->fs.getxattr(node, name));
      EXPECT_EQ(found, wanted);
    }
  }
};

TEST_F(Extended, ChangesOfDifferentAttributesMerge) {
  for (const auto* path : {"f", "to"}) {
    MUST(set(a, path, "user.gone", "1"));
    later();
    cut(c);
    MUST(set(c, path, "user.gone", std::nullopt));
    MUST(set(c, path, "user.both", "earlier"));
    MUST(set(c, path, "user.c", ""));
    later();
    MUST(set(a, path, "user.both", "later"));
    heal();
    all_show(path, {{"user.both", "later"}, {"user.c", ""}});
  }
}

TEST_F(Extended, TheyMergeWithEditsAndAMoveButACapabilityDoesNot) {
  cut(c);
  MUST(set(a, "f", "user.a", "1"));
  MUST(set(a, "f", kAccessAcl, some_acl()));
  MUST(set(a, "f", kCapability, "any"));
  for (int save = 1; save <= 500; ++save) MUST(c.write("f", std::to_string(save)));
  MUST(c.mv("f", "to/g"));
  heal();
  all_have({{"to/g", "500"}});
  all_show("to/g", {{"user.a", "1"}, {kAccessAcl, some_acl()}});
  EXPECT_EQ(b.stat("to/g")->mode, 0660U);
}

TEST_F(Extended, ALaterModeReplacesAnAcl) {
  cut(c);
  MUST(set(a, "f", kAccessAcl, some_acl()));
  later();
  MUST(cluster.wait(c.fs.setattr(*c.node_of("f"), {.mode = 0640}, 0, c.caller)));
  heal();
  all_show("f", {});
  EXPECT_EQ(b.stat("f")->mode, 0640U);
}

TEST_F(Extended, AnOpenFileKeepsTheAttributesOfOtherHosts) {
  const auto file = *a.open("f", kAppend);
  MUST(a.write_at(file, 0, "two,", true));
  MUST(set(a, "f", "user.a", "1"));
  MUST(set(b, "f", "user.b", "2"));
  later();
  MUST(a.close(file));
  all_show("f", {{"user.a", "1"}, {"user.b", "2"}});
}

TEST_F(Extended, BadCallsAreRefused) {
  MUST(set(a, "f", "user.1", Bytes(64 << 10, 'x')));
  EXPECT_EQ(set(a, "f", "user.2", Bytes(64 << 10, 'x')).error().code, Errc::kNoSpace);
  EXPECT_EQ(set(a, "f", "other.name", "").error().code, Errc::kUnsupported);
  EXPECT_EQ(set(a, "f", kAccessAcl, some_acl().substr(0, 20)).error().code, Errc::kInvalid);
}

}  // namespace
}  // namespace kinfs::fs::test
