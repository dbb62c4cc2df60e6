// Two people settle one conflict apart.
#include <set>

#include "fs/settle/decision.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class Choices : public Hosts {
 protected:
  using Texts = std::multiset<std::string>;
  enum class Way : std::uint8_t { kRm, kRmAndMv, kMv, kResolve };
  /// Each of `hosts` saves a version of `name`. Afterwards `b` is cut off.
  void make_conflict(const std::string& name, const std::vector<Mount*>& hosts, int saves = 1) {
    MUST(a.write(name, "base"));
    later();
    for (auto* host : hosts) ASSERT_EQ(host->read(name), "base");
    for (auto* host : hosts) {
      for (int left = saves; left-- > 0;) MUST(host->write(name, host->client.host() + std::string(left, '.')));
      later();
    }
    cut(b);
  }
  static std::map<std::string, std::string> versions(Mount& host, const std::string& plain) {
    std::map<std::string, std::string> out;
    for (const auto& name : host.ls()) {
      if (name == plain || name.starts_with(plain + ".+")) out[host.read(name)] = name;
    }
    return out;
  }
  void resolve(Mount& host, const std::string& plain, const std::string& kept) {
    auto& shared = host.fs.shared();
    const RowId at{root_directory(), plain};
    const auto row = cluster.wait(shared.rows.row(at, Freshness::kNow)).value();
    Decider decider(host.client, host.env, shared.rows, shared.blocks);
    MUST(cluster.wait(decider.decide({at, row}, row->view.find(kept) - row->view.names.data(), std::nullopt)));
  }
  void keep(Mount& host, const std::string& plain, const std::string& text, Way way) {
    const auto all = versions(host, plain);
    const auto& kept = all.at(text);
    if (way == Way::kResolve) return resolve(host, plain, kept);
    for (const auto& [other, name] : all) {
      if (name == kept || (way == Way::kMv && kept != plain)) continue;
      MUST(host.rm(name));
    }
    if (way == Way::kRm || kept == plain) return;
    MUST(host.mv(kept, plain));
  }
  Texts texts(const std::string& plain) {
    heal();
    Texts out;
    for (const auto& [text, name] : versions(c, plain)) out.insert(text);
    return out;
  }
  /// Calls `test` with a new name for each pair of ways.
  static void for_all_ways(const std::function<void(const std::string&, Way, Way)>& test) {
    static int number = 0;
    for (const auto one : {Way::kRm, Way::kRmAndMv, Way::kMv, Way::kResolve}) {
      for (const auto other : {Way::kRm, Way::kRmAndMv, Way::kMv, Way::kResolve}) {
        SCOPED_TRACE(testing::Message() << "ways " << static_cast<int>(one) << " and " << static_cast<int>(other));
        test("f" + std::to_string(++number), one, other);
      }
    }
  }
};

TEST_F(Choices, EachKeepsWhatTheyChose) {
  for (const int saves : {1, 20}) {
    for_all_ways([&](const std::string& name, Way one, Way other) {
      make_conflict(name, {&a, &b}, saves);
      keep(a, name, "host1", one);
      keep(b, name, "host2", other);
      EXPECT_EQ(texts(name), (Texts{"host1", "host2"}));
    });
  }
}

TEST_F(Choices, EachKeepsWhatTheyChoseInAFileWithSeveralNames) {
  MUST(a.write("f", "first"));
  MUST(cluster.wait(a.fs.link(a.node_of("f").value(), kRootNode, "g", a.caller)));
  make_conflict("f", {&a, &b});
  keep(a, "f", "host1", Way::kMv);
  keep(b, "g", "host2", Way::kMv);
  for (const auto* name : {"f", "g"}) EXPECT_EQ(texts(name), (Texts{"host1", "host2"}));
}

TEST_F(Choices, EachKeepsWhatTheyChoseIfASiblingIsAHardLink) {
  for (const auto& kind : {std::pair(true, false), {false, true}, {true, true}}) {
    for_all_ways([&](const std::string& name, Way one, Way other) {
      if (one == Way::kResolve || other == Way::kResolve) return;  // the command uses the other ways for these
      cut(b);
      for (const auto& [host, is_link] : {std::pair(&a, kind.first), std::pair(&b, kind.second)}) {
        const auto first = is_link ? host->client.host() + name : name;
        MUST(host->write(first, host->client.host()));
        if (is_link) MUST(cluster.wait(host->fs.link(host->node_of(first).value(), kRootNode, name, host->caller)));
        later();
      }
      heal();
      cut(b);
      keep(a, name, "host1", one);
      keep(b, name, "host2", other);
      ASSERT_EQ(texts(name), (Texts{"host1", "host2"}));
      const auto all = versions(c, name);
      EXPECT_EQ(c.stat(all.at("host1"))->links, kind.first ? 2U : 1U);
      EXPECT_EQ(c.stat(all.at("host2"))->links, kind.second ? 2U : 1U);
    });
  }
}

TEST_F(Choices, TheVersionThatNobodyChoseGoes) {
  for (const auto& [first, second] : {std::pair{"host1", "host2"}, {"host3", "host1"}, {"host2", "host3"}}) {
    for_all_ways([&, first = first, second = second](const std::string& name, Way one, Way other) {
      make_conflict(name, {&a, &b, &c});
      keep(a, name, first, one);
      keep(b, name, second, other);
      EXPECT_EQ(texts(name), (Texts{first, second}));
    });
  }
}

TEST_F(Choices, TheSameChoiceAndAnEditMakeNoNewConflict) {
  for (const std::string text : {"host1", "host2"}) {
    for_all_ways([&](const std::string& name, Way one, Way other) {
      make_conflict(name, {&a, &b});
      keep(a, name, text, one);
      keep(b, name, text, other);
      MUST(b.write(versions(b, name).at(text), "edited"));
      EXPECT_EQ(texts(name), Texts{"edited"});
    });
  }
}

TEST_F(Choices, AnEditOfAnotherChoiceDoesNotReplaceThisOne) {
  for_all_ways([&](const std::string& name, Way one, Way other) {
    make_conflict(name, {&a, &b});
    keep(a, name, "host1", one);
    keep(b, name, "host2", other);
    MUST(b.write(versions(b, name).at("host2"), "edited"));
    EXPECT_EQ(texts(name), (Texts{"edited", "host1"}));
  });
}

TEST_F(Choices, ALaptopGoesOnWithTheChosenVersion) {
  for (const std::string text : {"host1", "host2"}) {
    const auto name = "f" + text;
    make_conflict(name, {&a, &b});
    keep(a, name, text, Way::kRm);
    MUST(b.write(versions(b, name).at(text), "edited"));
    EXPECT_EQ(texts(name), Texts{"edited"});
  }
}

TEST_F(Choices, AVersionThatIsMovedAwayKeepsBoth) {
  for (const std::string text : {"host1", "host2"}) {
    const auto name = "f" + text;
    const std::string other = text == "host1" ? "host2" : "host1";
    make_conflict(name, {&a, &b});
    MUST(a.mv(versions(a, name).at(text), "kept-" + text));
    keep(b, name, text, Way::kMv);
    EXPECT_EQ(texts(name).count(other), 1);
    EXPECT_EQ(c.read("kept-" + text), text);
  }
}

TEST_F(Choices, ThePlainNameComesBackBesideItsSibling) {
  make_conflict("f", {&a, &b});
  MUST(a.mv("f", "away"));
  MUST(a.mv("away", "f"));
  EXPECT_EQ(texts("f"), (Texts{"host1", "host2"}));
}

TEST_F(Choices, TheBytesThatStayAreCopiedToThePlainNameAndSavedAgain) {
  make_conflict("f", {&a, &b, &c});
  heal();
  ASSERT_TRUE(c.stat("f"));
  MUST(c.rm("f"));
  later();
  for (const auto& [text, name] : versions(c, "f")) {
    for (int saves = 0; saves < 20; ++saves) MUST(c.write("f", text));
    later();
    everywhere("f", text);
    MUST(c.mv("f", "kept " + text));
  }
}

TEST_F(Choices, TheVersionThatStaysKeepsItsNameAndTime) {
  make_conflict("f", {&a, &b, &c});
  heal();
  const auto names = a.ls();
  const auto before = a.stat(names[2]).value();
  MUST(a.stat(names[0]));
  MUST(a.rm(names[0]));
  agree({names[1], names[2]});
  MUST(a.rm(names[1]));
  agree({names[2]});
  const auto after = a.stat(names[2]).value();
  EXPECT_EQ(std::tie(after.node, after.mtime_ns), std::tie(before.node, before.mtime_ns));
  MUST(a.rm(names[2]));
  agree({});
}

}  // namespace
}  // namespace kinfs::fs::test
