// Numbers, durations and invitation codes as people type and paste them, and the limits of the service.
#include <gtest/gtest.h>

#include <sstream>

#include "daemon/base/numbers.h"
#include "daemon/cli/setup/host_checks.h"
#include "daemon/cli/setup/pasted_code.h"

namespace kinfs::daemon {
namespace {

TEST(TypedNumbers, AreDecimal) {
  EXPECT_EQ(parse_decimal("010"), 10);
  EXPECT_EQ(parse_decimal("-09"), -9);
  EXPECT_EQ(parse_decimal("+5"), 5);
  EXPECT_EQ(parse_decimal("-9223372036854775808"), INT64_MIN);
  for (const char* wrong : {"", " ", "+", "+-1", "0x10", "1e3", "1.0", "1 ", "9223372036854775808"}) {
    EXPECT_FALSE(parse_decimal(wrong)) << wrong;
  }
}

TEST(TypedNumbers, AnAddressIsDecimalToo) {
  EXPECT_EQ(decimal_address("tcp://192.000.002.010:7946"), "tcp://192.0.2.10:7946");
  for (const char* other : {"tcp://010.example:7946", "tcp://[2001:0db8::1]:7946", "tcp://01.02.03.04.05:1", ""}) {
    EXPECT_EQ(decimal_address(other), other);
  }
  const auto config = parse_config("[node]\nlisten = \"tcp://127.0.0.010:7946\"\n", "kinfs.toml", "alma");
  EXPECT_EQ(config.value().listen, "tcp://127.0.0.10:7946");
}

TEST(TypedDurations, HaveUnits) {
  const std::pair<const char*, std::uint64_t> all[] = {{"1s", 1},       {"30m", 1800},      {"30min", 1800},
                                                       {"1h30m", 5400}, {"1H", 3600},       {"1w", 604800},
                                                       {"010s", 10},    {"2 Days", 172800}, {"1 h 5 sec", 3605}};
  for (const auto& [text, seconds] : all) EXPECT_EQ(parse_duration_s(text), seconds) << text;
  for (const char* wrong : {"", "30", "h", "1h30", "-1h", "1.5h", "5ms", "1month", "99999999999999999w"}) {
    EXPECT_FALSE(parse_duration_s(wrong)) << wrong;
  }
}

class PastedCode : public ::testing::Test {
 protected:
  std::string broken_by(const std::string& gap, std::size_t width) const {
    std::string out;
    for (std::size_t at = 0; at < code_.size(); at += width) out += code_.substr(at, width) + gap;
    return out;
  }

  // These bytes put hyphens into the code.
  const cluster::Invitation invitation_{
      "kinfs-0123", 3, 1, "alma", "tcp://192.0.2.1:7946", Bytes(32, '\xfb'), Bytes(32, 's'), "tcp://192.0.2.11:7946"};
  const std::string code_ = cluster::encode_invitation(invitation_);
};

TEST_F(PastedCode, IsFoundInWhatMailMakesOfIt) {
  for (const auto& text : {code_, code_ + ".", "\"" + code_ + "\".", "\u201c" + code_ + "\u201d", " `" + code_ + "`\n",
                           broken_by("\r\n", 72), broken_by("\n> ", 60), broken_by(" ", 1), broken_by("\u00a0", 4),
                           "For cluster kinfs-0123 run: kinfs join " + broken_by("\n", 50) + "Yours, Alma"}) {
    const auto found = find_invitation(text);
    ASSERT_TRUE(found) << text;
    EXPECT_EQ(*found, invitation_);
  }
}

TEST_F(PastedCode, WhatIsNotWholeIsRefused) {
  for (const auto& text : {code_.substr(0, 100) + ".", code_ + "A", code_.substr(0, 50) + " " + code_.substr(51)}) {
    EXPECT_NE(find_invitation(text).error().text.find("not whole"), std::string::npos) << text;
  }
  EXPECT_NE(find_invitation("secret").error().text.find("no invitation"), std::string::npos);
}

TEST_F(PastedCode, ReadingStopsAtItsEnd) {
  std::istringstream in(broken_by("\n", 70) + "next command\n");
  EXPECT_EQ(read_invitation(in, /*is_terminal=*/false).value(), invitation_);
  std::string rest;
  std::getline(in, rest);
  EXPECT_EQ(rest, "next command");
}

TEST_F(PastedCode, APieceMayLookLikeAnOption) {
  const auto hyphen = code_.find('-', 10);
  ASSERT_NE(hyphen, std::string::npos);
  std::vector<std::string> words = {"--socket",           "s", "join",     "--name", "kinfs-a", code_.substr(0, hyphen),
                                    code_.substr(hyphen), ".", "--roaming"};
  const auto joined = with_code_in_one_piece(words);
  ASSERT_EQ(joined.size(), 7u);
  EXPECT_EQ(joined[4], "kinfs-a");
  EXPECT_EQ(find_invitation(joined[5]).value(), invitation_);
  EXPECT_EQ(joined[6], "--roaming");
  words[2] = "put";
  EXPECT_EQ(with_code_in_one_piece(words), words);
}

TEST(ServiceLimits, IncludeTheChangesOfAnAdministrator) {
  const auto service = service_of(
      "User=files\nProtectHome=no\nProtectSystem=strict\nReadWritePaths=-/srv/a \"/srv/b c\"\n"
      "BindPaths=/mnt/disk:/srv/d:rbind\nLogsDirectory=kinfs\n");
  EXPECT_EQ(service.user, "files");
  EXPECT_FALSE(service.hides_homes);
  EXPECT_TRUE(service.is_read_only);
  EXPECT_EQ(service.writable, (std::vector<std::string>{"/srv/a", "/srv/b c", "/srv/d"}));
  EXPECT_EQ(service.own.back(), "/var/log/kinfs");
}

}  // namespace
}  // namespace kinfs::daemon
