// A mount puts a file twice, and another host changes the file in between. The second put must keep that change.
#include "late_fixture.h"

namespace kinfs::fs::test {
namespace {

class ChangeRaces : public LateEdits {
 protected:
  void SetUp() override {
    MUST(a.mkdir("to"));
    MUST(a.write("f", "one,"));
    later();
  }
  void change(Mount& host, const std::string& path, const Change& attributes) {
    MUST(cluster.wait(host.fs.setattr(host.node_of(path).value(), attributes, 0, host.caller)));
  }
  /// Host a moves `f` to `to/f`. It takes its first try back, because host b touches `f`. Host c has seen that try, and
  /// does `on_c`, which arrives right before the second try.
  void move_in_two_tries(const std::function<void()>& on_c) {
    bool is_repeated = false;
    before_put(2, [&] {  // the new name is put, and the removal of the old one is next
      cut(c);
      on_c();
      change(b, "f", {.mtime_ns = 1});
      before_put(2, [&] {  // the undo is put
        is_repeated = true;
        cluster.heal();
      });
    });
    MUST(a.mv("f", "to/f"));
    ASSERT_TRUE(is_repeated);
  }
};

TEST_F(ChangeRaces, ARepeatedMoveKeepsAnEditOfItsFirstTry) {
  ASSERT_NO_FATAL_FAILURE(move_in_two_tries([&] { append(c, "to/f", "two,"); }));
  all_have({{"to/f", "one,two,"}});
}

TEST_F(ChangeRaces, ARepeatedMoveKeepsAChmodOfItsFirstTry) {
  ASSERT_NO_FATAL_FAILURE(move_in_two_tries([&] { change(c, "to/f", {.mode = 0600}); }));
  all_have({{"to/f", "one,"}});
  EXPECT_EQ(b.stat("to/f").value().mode, 0600U);
}

TEST_F(ChangeRaces, ASecondSaveKeepsAChmodThatTheFirstHadNotSeen) {
  const auto file = a.open("f", {.write = true}).value();
  MUST(a.write_at(file, 4, "two,"));
  cluster.before_any_put = [&] { change(b, "f", {.mode = 0600}); };
  MUST(cluster.wait(a.fs.fsync(file.handle)));
  MUST(a.write_at(file, 8, "three,"));
  MUST(cluster.wait(a.fs.fsync(file.handle)));
  later();
  EXPECT_EQ(c.stat("f").value().mode, 0600U);
  MUST(a.close(file));
  all_have({{"f", "one,two,three,"}});
  EXPECT_EQ(c.stat("f").value().mode, 0600U);
}

}  // namespace
}  // namespace kinfs::fs::test
