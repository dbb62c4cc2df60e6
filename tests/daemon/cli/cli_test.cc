// What a write of the command line supersedes, and the token that says so.
#include <gtest/gtest.h>

#include <random>

#include "daemon/base/context_token.h"
#include "daemon/base/exit_code.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/kv/kv.h"
#include "daemon/cli/kv/writes.h"
#include "daemon/cli/setup/host_config.h"

namespace kinfs::daemon {
namespace {

Version version(const std::string& value, std::uint64_t ms, const std::string& host, std::uint64_t sequence,
                bool tombstone = false) {
  Version v;
  v.event = {ClientId{sequence}, 1, sequence};
  v.hlc = Hlc::from_ms(static_cast<std::int64_t>(ms));
  v.host = host;
  v.value = value;
  v.tombstone = tombstone;
  return v;
}

Dot dot(std::uint64_t n) { return {NodeId{n}, 1}; }

std::vector<std::string> values(const Row& row) {
  std::vector<std::string> out;
  for (const auto& group : shown_versions(row)) out.push_back(group[0]->value);
  return out;
}

Row siblings() {
  Row row;
  add_version(row, version("old", 10, "host1", 1), dot(1));
  add_version(row, version("new", 20, "host2", 2), dot(2));
  return row;
}

TEST(Shown, TheLatestClockThenTheHost) {
  auto row = siblings();
  EXPECT_EQ(values(row), (std::vector<std::string>{"new", "old"}));
  add_version(row, version("tie", 20, "host3", 3), dot(3));
  EXPECT_EQ(values(row), (std::vector<std::string>{"tie", "new", "old"}));
}

TEST(Shown, LiveBeatsRemovedAndEqualBytesAreOne) {
  Row row;
  add_version(row, version("same", 10, "host1", 1), dot(1));
  add_version(row, version("", 30, "host2", 2, /*tombstone=*/true), dot(2));
  add_version(row, version("same", 20, "host3", 3), dot(3));
  EXPECT_EQ(values(row), (std::vector<std::string>{"same"}));
  // The one shown stands for both, and the marker holds nothing that could be lost.
  EXPECT_EQ(dots_to_supersede(row, false).size(), 3u);
}

Row base_under(const Row& row, const ContextToken& token) {
  return put_for(crdt::Type::kSiblings, {.got = {row}}, {.bytes = "mine", .shown = shown_by(token)})->base;
}

TEST(Supersede, OnlyWhatWasPrinted) {
  const auto row = siblings();
  EXPECT_EQ(dots_to_supersede(row, false), std::vector<Dot>{dot(2)});
  EXPECT_EQ(dots_to_supersede(row, true).size(), 2u);
}

TEST(Supersede, ATokenOfOneLeavesTheOthers) {
  const auto row = siblings();
  const ContextToken token{{dot(2)}, false, row.context};
  EXPECT_EQ(values(base_under(row, token)), std::vector<std::string>{"old"});
}

TEST(Supersede, ATokenOfAllLeavesWhatCameAfter) {
  auto row = siblings();
  const ContextToken token{{dot(1), dot(2)}, true, row.context};
  add_version(row, version("after", 30, "host3", 3), dot(3));
  EXPECT_EQ(values(base_under(row, token)), std::vector<std::string>{"after"});
}

TEST(Supersede, ATokenOfAllReachesReplicasThatAnsweredWithLess) {
  const auto row = siblings();
  const ContextToken token{{dot(1), dot(2)}, true, row.context};
  Row behind;
  add_version(behind, version("old", 10, "host1", 1), dot(1));
  auto base = base_under(behind, token);
  EXPECT_TRUE(values(base).empty());
  add_version(base, version("mine", 40, "host1", 4), dot(4));
  EXPECT_EQ(values(merge(base, row)), std::vector<std::string>{"mine"});
}

TEST(Supersede, ATokenOfOneNeverDropsTheOthersOnReplicasThatAnsweredWithLess) {
  const auto row = siblings();
  const ContextToken token{{dot(2)}, false, row.context};
  auto base = base_under(Row{}, token);
  add_version(base, version("mine", 40, "host1", 4), dot(4));
  EXPECT_EQ(values(merge(base, row)), (std::vector<std::string>{"mine", "new", "old"}));
}

TEST(Events, ComeBackFromTheirWords) {
  const EventId event{ClientId{0xfedcba9876543210}, 5ull << 32 | 1, 77};
  EXPECT_EQ(event_of(event_words(event)), event);
  for (const char* wrong : {"", "1", "1-2", "1-2-", "1-2-0", "1-2-3-4", "1-2-x", " 1-2-3", "1-2-ffffffffffffffff"}) {
    EXPECT_EQ(event_of(wrong), std::nullopt) << wrong;
  }
}

// --- The last writer wins: one whose clock was an hour ahead does so no longer than until somebody has seen it ---

constexpr std::int64_t kNoonMs = 1'700'000'000'000;
constexpr std::int64_t kMinuteMs = 60'000;

/// As `kinfs put` writes over what it was shown. `time_ms`: what the host takes it to be.
void put(Row& row, const Row& shown, const std::string& value, const std::string& host, std::int64_t time_ms) {
  static std::uint64_t events = 0;
  auto v = new_version({{ClientId{1}, 1, ++events}, 0, host, time_ms}, shown);
  v.value = value;
  Row base = superseding(shown, dots_to_supersede(shown, /*all=*/true));
  add_version(base, std::move(v), {NodeId{1}, events});
  row = merge(row, base);
}

std::string latest(const Row& row) { return crdt::winner(row)->value; }

TEST(LastWriter, AClockThatWasSetRightWinsNoMore) {
  Row row;
  put(row, {}, "ahead", "bad", kNoonMs + 60 * kMinuteMs);
  put(row, {}, "apart", "good", kNoonMs + kMinuteMs);
  EXPECT_EQ(latest(row), "ahead");  // nobody could know
  // Set right, it has seen all, and writes. Its clock does not go on from where it was.
  put(row, row, "right", "bad", kNoonMs + 2 * kMinuteMs);
  const Row seen = row;
  EXPECT_EQ(latest(row), "right");
  EXPECT_LT(row.versions.at(0).hlc, Hlc::from_ms(kNoonMs + 3 * kMinuteMs));
  // So of two writes apart, after that, the later one wins, whoever made it.
  put(row, seen, "earlier", "bad", kNoonMs + 3 * kMinuteMs);
  put(row, seen, "later", "good", kNoonMs + 4 * kMinuteMs);
  EXPECT_EQ(row.versions.size(), 2u);
  EXPECT_EQ(latest(row), "later");
}

TEST(LastWriter, WhoHasSeenItWinsAtOnceOverAClockYearsAhead) {
  Row row;
  put(row, {}, "ahead", "bad", 2 * kNoonMs);
  put(row, row, "after", "good", kNoonMs);
  EXPECT_EQ(latest(row), "after");
  // What is a little ahead is exceeded.
  put(row, {}, "near", "other", kNoonMs + kMinuteMs / 2);
  put(row, row, "last", "good", kNoonMs + 1);
  EXPECT_EQ(row.versions.at(0).hlc, (Hlc{Hlc::from_ms(kNoonMs + kMinuteMs / 2).value + 1}));
}

TEST(Token, ComesBack) {
  const RowKey key{kVolumeKv, "k", ""};
  const auto row = siblings();
  const ContextToken token{{dot(1), dot(2)}, true, row.context};
  const auto word = encode_token(token, key);
  const auto back = decode_token(word, key);
  ASSERT_TRUE(back) << back.error().text;
  EXPECT_EQ(*back, token);
}

TEST(Token, NumbersThatNobodyCanHaveComeToAreRefused) {
  const RowKey key{kVolumeKv, "k", ""};
  ContextToken token;
  token.context.add(Dot{NodeId{1}, kMaxSequenceNumber - 1});
  EXPECT_TRUE(decode_token(encode_token(token, key), key));
  ContextToken of_node, of_client;
  of_node.context.add(Dot{NodeId{1}, kMaxSequenceNumber});
  of_client.context.add(EventId{ClientId{1}, 1, ~std::uint64_t{0}});
  EXPECT_FALSE(decode_token(encode_token(of_node, key), key));
  EXPECT_FALSE(decode_token(encode_token(of_client, key), key));
}

TEST(Token, OfAnotherKeyOrDamaged) {
  const RowKey key{kVolumeKv, "k", ""};
  const auto word = encode_token({{dot(1)}, false, siblings().context}, key);
  EXPECT_NE(decode_token(word, {kVolumeKv, "l", ""}).error().text.find("another key"), std::string::npos);
  std::mt19937 random(1);
  for (int i = 0; i < 2000; ++i) {
    auto damaged = word;
    switch (i % 4) {
      case 0:
        damaged[random() % damaged.size()] ^= static_cast<char>(1 + random() % 127);
        break;
      case 1:
        damaged.resize(random() % damaged.size());
        break;
      case 2:
        damaged.insert(random() % damaged.size(), "AAAA");
        break;
      case 3:
        damaged = std::string(random() % 200, static_cast<char>(random()));
        break;
    }
    const auto decoded = decode_token(damaged, key);
    EXPECT_TRUE(!decoded || damaged == word) << damaged;
  }
}

TEST(Base64, AsInTheStandard) {
  // RFC 4648, section 10.
  const std::pair<const char*, const char*> vectors[] = {{"", ""},
                                                         {"f", "Zg=="},
                                                         {"fo", "Zm8="},
                                                         {"foo", "Zm9v"},
                                                         {"foob", "Zm9vYg=="},
                                                         {"fooba", "Zm9vYmE="},
                                                         {"foobar", "Zm9vYmFy"}};
  for (const auto& [plain, coded] : vectors) {
    EXPECT_EQ(to_base64(plain), coded);
    EXPECT_EQ(from_base64(coded).value(), plain);
  }
  for (const char* wrong : {"Z", "Zg=", "Zg===", "=", "====", "Z===", "Zm9v=AAA", "Zm 9", "Zg==Zg=="}) {
    EXPECT_FALSE(from_base64(wrong)) << wrong;
  }
  Bytes all;
  for (int i = 0; i < 256; ++i) all.push_back(static_cast<char>(i));
  EXPECT_EQ(from_base64(to_base64(all)).value(), all);
}

TEST(Printable, ATerminalGetsNoSurprises) {
  EXPECT_EQ(printable("report.txt"), "report.txt");
  EXPECT_EQ(printable("gr\xc3\xb6\xc3\x9f"), "gr\xc3\xb6\xc3\x9f");
  EXPECT_EQ(printable("\x1b[31m"), "\\x1b[31m");
  EXPECT_EQ(printable("\x7f\xc2\x9b\xe2\x80\x8f"), R"(\x7f\xc2\x9b\xe2\x80\x8f)");
  EXPECT_EQ(printable("\xe0\x80\x9b \xed\xa0\x80 \xf4\x90\x80\x80"), R"(\xe0\x80\x9b \xed\xa0\x80 \xf4\x90\x80\x80)");
  EXPECT_EQ(printable("\u00a0\u20ac\U0001f600"), "\u00a0\u20ac\U0001f600");
  EXPECT_EQ(printable_lines("a\tb\r\n"), "a\tb\\x0d\n");
  EXPECT_EQ(printable("a\nb"), "a\\x0ab");
  EXPECT_EQ(printable("\xff\xc3"), "\\xff\\xc3");
}

TEST(ExitCodes, AreFrozen) {
  EXPECT_EQ(kExitDone, 0);
  EXPECT_EQ(exit_code_of(Errc::kNotFound), 1);
  EXPECT_EQ(kExitUsage, 2);
  EXPECT_EQ(exit_code_of(Errc::kUnavailable), 3);
  EXPECT_EQ(exit_code_of(Errc::kTimeout), 3);
  EXPECT_EQ(exit_code_of(Errc::kRefused), 4);
  EXPECT_EQ(exit_code_of(Errc::kNoSpace), 4);
  EXPECT_EQ(exit_code_of(Errc::kFormat), 4);
  EXPECT_EQ(exit_code_of(Errc::kCorrupt), 5);
  EXPECT_EQ(exit_code_of(Errc::kInternal), 5);
}

// --- What kinfs init and kinfs join write ---

TEST(HostConfig, AddressesAsPeopleWriteThem) {
  const std::pair<const char*, const char*> cases[] = {{"alma", "tcp://alma:7946"},
                                                       {"alma:1", "tcp://alma:1"},
                                                       {"192.0.2.1", "tcp://192.0.2.1:7946"},
                                                       {"2001:db8::1", "tcp://[2001:db8::1]:7946"},
                                                       {"[2001:db8::1]", "tcp://[2001:db8::1]:7946"},
                                                       {"[2001:db8::1]:1", "tcp://[2001:db8::1]:1"},
                                                       {"tcp://alma:1", "tcp://alma:1"}};
  for (const auto& [word, full] : cases) EXPECT_EQ(full_address(word, 7946), full);
}

Config after(const std::optional<std::string>& before, const std::string& address) {
  Member other;
  other.name = "berta";
  other.address = "tcp://192.0.2.9:7946";
  other.public_key = Bytes(32, 'b');
  const auto text = config_text(before, "alma", {"c", 2, address, {other}});
  auto config = parse_config(text, "f", "host");
  EXPECT_TRUE(config) << config.error().text << "\n" << text;
  return config ? *config : Config();
}

TEST(HostConfig, AHostListensWhereItIsDialled) {
  const auto plain = after(std::nullopt, "tcp://192.0.2.1:7946");
  EXPECT_EQ(plain.name, "alma");
  EXPECT_EQ(plain.cluster_id, "c");
  EXPECT_EQ(plain.quorum.n, 2u);
  EXPECT_EQ(plain.address, "tcp://192.0.2.1:7946");
  ASSERT_EQ(plain.members.size(), 1u);
  EXPECT_EQ(plain.members[0].name, "berta");
  EXPECT_EQ(plain.listen, Config().listen);
  EXPECT_EQ(after(std::nullopt, "tcp://alma:7950").listen, "tcp://0.0.0.0:7950");
  EXPECT_EQ(after(std::nullopt, "tcp://[2001:db8::1]:7946").listen, "tcp://[::]:7946");
  EXPECT_EQ(after(std::nullopt, "tcp://[2001:db8::1]:7950").listen, "tcp://[::]:7950");
}

TEST(HostConfig, WhatAFileSaysStays) {
  const std::string elsewhere = "tcp://192.0.2.1:7950";
  for (const char* before : {"", "# nothing\n", "[log]\nlevel = \"warn\"", "[node]\n# listen = \"tcp://0.0.0.0:1\"\n",
                             "[log]\nlevel = \"warn\"\n  [node]  # this one\nname = \"alma\"\n"}) {
    EXPECT_EQ(after(before, elsewhere).listen, "tcp://0.0.0.0:7950") << before;
    EXPECT_EQ(after(before, "tcp://192.0.2.1:7946").listen, Config().listen) << before;
  }
  // A port that is handed on from elsewhere.
  EXPECT_EQ(after("[node]\n  listen = \"tcp://192.0.2.7:7946\"\n", elsewhere).listen, "tcp://192.0.2.7:7946");
  EXPECT_EQ(after("node.listen = \"tcp://0.0.0.0:7946\"\n", elsewhere).listen, "tcp://0.0.0.0:7946");
}

TEST(SizeLimit, IsToldBeyond64Hosts) {
  EXPECT_EQ(size_limit_words(64), "");
  EXPECT_NE(size_limit_words(65).find("goes to all 65"), std::string::npos);
}

}  // namespace
}  // namespace kinfs::daemon
