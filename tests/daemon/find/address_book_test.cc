// Tests what hosts believe of each other's addresses.
#include "daemon/find/address_book.h"

#include <gtest/gtest.h>

#include "daemon/find/beacon.h"

namespace kinfs::daemon {
namespace {

constexpr NodeId kMover{1}, kWitness{2};
std::string lan_address(int host) { return "tcp://192.0.2." + std::to_string(host % 250 + 1) + ":7946"; }

TEST(AddressBook, AYearOfMovesWithAClockThatRunsBackEndsAtTheLastAddress) {
  AddressBook mover, other;
  std::vector<AddressEntry> words;
  for (int day = 0; day < 365; ++day) {
    EXPECT_TRUE(mover.tell(kMover, {lan_address(day)}, 1000 - day));
    EXPECT_FALSE(mover.tell(kMover, {lan_address(day)}, 2000));
    EXPECT_TRUE(other.see(kMover, lan_address(day), 1000 - day));
    words.push_back(mover.entry(kMover));
  }
  for (std::size_t i = 0; i < words.size(); ++i) other.merge(words[i * 7 % words.size()], kWitness);
  EXPECT_EQ(other.addresses(kMover),
            (std::vector{lan_address(364), lan_address(364), lan_address(363), lan_address(362)}));
}

TEST(AddressBook, AMembersOwnWordBeatsAnyTurn) {
  AddressBook book;
  book.merge({kMover, {UINT64_MAX, {lan_address(1)}}, {}}, kWitness);
  EXPECT_TRUE(book.merge({kMover, {1, {lan_address(2)}}, {}}, kMover));
  EXPECT_EQ(book.addresses(kMover), std::vector{lan_address(2)});
}

TEST(AddressBook, OnlyAFewNumericAddressesOfOtherMachinesAreKept) {
  AddressBook book;
  for (const char* bad : {"", "ipc:///tmp/x", "tcp://name:1", "tcp://127.0.0.1:1", "tcp://[::1]:1", "tcp://0.0.0.0:1",
                          "tcp://169.254.0.1:1", "tcp://[fe80::1%eth0]:1", "tcp://192.0.2.1:0"}) {
    EXPECT_FALSE(book.see(kMover, bad, 1));
    book.merge({kMover, {1, {bad}}, {}}, kMover);
    EXPECT_TRUE(book.addresses(kMover).empty()) << bad;
  }
  const AddressList many{2, std::vector(500, lan_address(1))};
  book.merge({kMover, many, many}, kMover);
  EXPECT_EQ(book.addresses(kMover).size(), AddressBook::kMostTold + AddressBook::kMostSeen);
}

TEST(Announcement, FitsOnlyItsSecretAndOnlyIfWhole) {
  const auto whole = make_announcement("secret");
  EXPECT_TRUE(is_announcement_of(whole, "secret"));
  EXPECT_FALSE(is_announcement_of(whole, "another"));
  for (std::size_t i = 0; i < whole.size(); ++i) {
    auto changed = whole;
    changed[i] ^= 1;
    EXPECT_FALSE(is_announcement_of(changed, "secret"));
    EXPECT_FALSE(is_announcement_of(whole.substr(0, i), "secret"));
  }
}

}  // namespace
}  // namespace kinfs::daemon
