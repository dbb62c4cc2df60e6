// Tests the first line of `kinfs status`, and what the text around it says.
#include "daemon/cli/common/verdict.h"

#include <gtest/gtest.h>

#include "daemon/cli/desktop/troubles.h"
#include "daemon/cli/state/status_text.h"

namespace kinfs::daemon {
namespace {

class VerdictTest : public testing::Test {
 protected:
  using Kind = Problem::Kind;
  using Tone = Verdict::Tone;
  static constexpr std::size_t kLaptop = 0, kServer = 1;

  void be(std::size_t self) {
    s.hosts = {{.name = "laptop", .state = Status::Host::State::kUp, .roaming = true},
               {.name = "server", .state = Status::Host::State::kUp}};
    s.hosts[self].is_self = true;
    s.node = {s.hosts[self].name, "", s.hosts[self].roaming};
    s.quorum.n = 1;
  }
  void miss(std::size_t host) {
    s.hosts[host].state = Status::Host::State::kDown;
    s.hosts[host].last_seen = "2025-01-31T12:00:00Z";
    s.hosts[host].last_seen_age_s = 259'200;
  }
  std::string headline() const { return verdict_on(s).headline; }
  std::string printed(bool verbose) const {
    testing::internal::CaptureStdout();
    print_status(stdout, s, verbose);
    return testing::internal::GetCapturedStdout();
  }

  Status s;
};

TEST_F(VerdictTest, OneServerIsSafeOnlyWithALaptopThatHasAllFiles) {
  be(kServer);
  EXPECT_EQ(headline(), "Your files are on server, and no other host is known to have all of them.");
  s.hosts[kLaptop].has_all_files = true;
  EXPECT_EQ(headline(), "All files are safe: they are on server and on laptop.");
  miss(kLaptop);
  EXPECT_EQ(headline(),
            "Your files are on server. laptop has them too, but no changes since it went away (last seen 3 days ago).");
  EXPECT_EQ(verdict_on(s).tone, Tone::kCalm);
  s.hosts.erase(s.hosts.begin());
  EXPECT_EQ(headline(), "Your files have only one copy, on server.");
  s.backups.push_back({.host = "server", .last_good = "2025-01-31T12:00:00Z", .age_s = 600});
  EXPECT_EQ(headline(), "Your files are on server, and in a backup that is 10 min old.");
}

TEST_F(VerdictTest, ALaptopWithoutAllFilesIsNoSecondCopy) {
  be(kLaptop);
  EXPECT_EQ(verdict_on(s).tone, Tone::kGood);
  s.own_copy.short_of_room = true;
  EXPECT_EQ(headline(), "Your work has reached server. Large files that laptop does not keep may have only one copy.");
}

TEST_F(VerdictTest, UnsentFilesAndTheMissingServerAreNamed) {
  be(kLaptop);
  miss(kServer);
  EXPECT_EQ(headline(),
            "Your work is safe: all changes have reached server. server is out of reach (last seen 3 days ago).");
  s.only_here = 70;
  s.unsent = {.files = 3, .paths = {"/m/a\nb", "/m/c"}};
  s.add_own(Kind::kUnsentChanges, "has changes", "connect it");
  EXPECT_TRUE(printed(false).starts_with(
      "Your work is not safe yet: 3 files on laptop have not reached server. server is out of reach (last seen 3 days "
      "ago).\n  /m/a\\x0ab\n  /m/c\n  and 1 more\n\nThis needs attention:\n- laptop has changes\n  What to do: connect "
      "it\n"))
      << printed(false);
}

TEST_F(VerdictTest, WorkThatHasWaitedForTwoDaysBringsANotice) {
  be(kLaptop);
  miss(kServer);
  s.alone_since = s.hosts[kServer].last_seen;
  s.add_own(Kind::kUnsentChanges, "has changes", "connect it");
  s.unsent.age_s = 172'799;
  EXPECT_TRUE(unsent_work(s, "/m").empty());
  ++s.unsent.age_s;
  EXPECT_EQ(unsent_work(s, "/m").at(0).words, "laptop has changes (for 2 days); connect it");
  s.problems = {{Kind::kHostLacksChanges, "server", "server lacks changes", "wait"}};
  EXPECT_EQ(unsent_work(s, "/m").at(0).words, "server lacks changes (last seen 3 days ago); wait");
}

TEST_F(VerdictTest, EachProblemTakesTheGoodNewsAwayAndShowsItsWayOut) {
  be(kLaptop);
  for (int kind = 0; kind <= static_cast<int>(Kind::kOther); ++kind) {
    s.problems = {{static_cast<Kind>(kind), "server", "some words", "a way out"}};
    EXPECT_NE(verdict_on(s).tone, Tone::kGood) << kind;
    EXPECT_NE(printed(false).find("- some words\n  What to do: a way out\n"), std::string::npos) << kind;
  }
  EXPECT_EQ(headline(), "Your work may not be safe: some words.");
  s.problems.push_back({Kind::kLostFiles, "laptop", "files have lost parts", "restore them"});
  EXPECT_EQ(headline(), "Some of your work is lost: files have lost parts (and 1 more problem).");
}

TEST_F(VerdictTest, AFirstCopyAsksForNoAttentionUnlessItIsStuck) {
  be(kServer);
  s.tasks.push_back({.waits_for = {"laptop"}});
  s.problems = {{Kind::kHostIncomplete, "laptop", "laptop is incomplete", "wait"},
                {Kind::kMembersChange, "", "the members are changing", "wait"}};
  EXPECT_EQ(headline(), "Your files will have all their copies when kinfs has finished copying to laptop.");
  EXPECT_EQ(printed(false).find("attention"), std::string::npos);
  s.tasks[0].obstacle = Status::Task::Obstacle{"laptop", "no space"};
  EXPECT_EQ(verdict_on(s).tone, Tone::kWarn);
}

TEST_F(VerdictTest, AnAbsentLaptopGetsNotesAndNoAdviceToRemoveIt) {
  be(kServer);
  miss(kLaptop);
  s.space.kept.push_back({"laptop", 1000});
  s.not_compared_with = {"laptop"};
  EXPECT_NE(printed(false).find("\nlaptop            away, last seen 3 days ago\n"), std::string::npos);
  EXPECT_NE(printed(false).find("server has not met laptop"), std::string::npos);
  EXPECT_EQ(printed(false).find("under-replicated"), std::string::npos);
  s.tasks.push_back({.down = {{"laptop", ""}}});
  EXPECT_NE(printed(true).find("laptop is away, and the change ends"), std::string::npos);
  EXPECT_EQ(printed(true).find("gone for good"), std::string::npos);
}

}  // namespace
}  // namespace kinfs::daemon
