// Lanes: their frames over a pair of sockets, and their use between two transports.
#include <gtest/gtest.h>

#include "cluster/net/lane.h"
#include "test_node.h"

namespace kinfs::cluster {
namespace {

/// A lane whose bytes the test carries.
struct CarriedLane {
  CarriedLane(char key, bool has_dialled, LaneCipher::Kind kind = LaneCipher::Kind::kAes) {
    int fds[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    lane.emplace(Descriptor(fds[0]), Bytes(LaneCipher::kSecretBytes, key), kind, has_dialled);
    fd = fds[1];
    lane->flush();
    proof = take();
  }
  ~CarriedLane() { ::close(fd); }
  Bytes take() const {
    Bytes out(1000, '\0');
    out.resize(std::max<ssize_t>(::read(fd, out.data(), out.size()), 0));
    return out;
  }
  std::optional<Frame> give(const Bytes& bytes) {
    EXPECT_EQ(::write(fd, bytes.data(), bytes.size()), std::ssize(bytes));
    return lane->receive();
  }
  std::optional<Lane> lane;
  int fd = -1;
  Bytes proof;
};

void expect_only_the_next_frame_to_open(LaneCipher::Kind kind) {
  CarriedLane a('k', true, kind), b('k', false, kind);
  EXPECT_FALSE(a.lane->send("before", "the proof"));
  a.give(b.proof);
  ASSERT_TRUE(a.lane->send("header", "payload"));
  a.lane->flush();
  const auto frame = a.take();
  EXPECT_EQ(frame.find("header"), Bytes::npos);
  EXPECT_EQ(frame.find("payload"), Bytes::npos);
  std::optional<Frame> got;
  for (const char c : a.proof + frame) got = b.give(Bytes(1, c));
  ASSERT_TRUE(got);
  EXPECT_EQ(got->header + " " + *got->payload, "header payload");
  EXPECT_FALSE(b.give(frame));
  EXPECT_TRUE(b.lane->is_broken());
  for (std::size_t i = 0; i < frame.size(); ++i) {
    auto changed = frame;
    changed[i] ^= 1;
    EXPECT_FALSE(CarriedLane('k', false, kind).give(a.proof + changed)) << i;
  }
}

TEST(Lane, OnlyTheNextFrameOpens) { expect_only_the_next_frame_to_open(LaneCipher::Kind::kAes); }

TEST(Lane, OnlyTheNextFrameOpensWithChaCha) { expect_only_the_next_frame_to_open(LaneCipher::Kind::kChaCha); }

TEST(Lane, TheProofOfAnotherCipherBreaksIt) {
  CarriedLane b('k', false, LaneCipher::Kind::kChaCha);
  b.give(CarriedLane('k', true).proof);
  EXPECT_TRUE(b.lane->is_broken());
}

/// tests/net/CMakeLists.txt runs this and the lanes below once more, with the processor's AES hidden from OpenSSL.
TEST(Lane, AProcessorWithoutAesTakesChaCha) {
  if (std::getenv("OPENSSL_ia32cap") == nullptr) GTEST_SKIP();
  EXPECT_EQ(LaneCipher::fastest(), LaneCipher::Kind::kChaCha);
}

TEST(Lane, FramesThatLeaveTogetherComeOneByOne) {
  for (std::size_t piece = 1; piece < 500; piece += 7) {
    CarriedLane a('k', true), b('k', false);
    a.give(b.proof);
    for (const char c : Bytes("abcdefgh")) ASSERT_TRUE(a.lane->send(Bytes(1, c), Bytes(c - 'a', c)));
    a.lane->flush();
    Bytes headers;
    for (auto bytes = a.proof + a.take(); !bytes.empty(); bytes.erase(0, piece)) {
      for (auto got = b.give(bytes.substr(0, piece)); got; got = b.lane->receive(/*may_read=*/false))
        headers += got->header;
    }
    EXPECT_EQ(headers, "abcdefgh");
  }
}

TEST(Lane, AWrongProofBreaksIt) {
  for (const auto& proof : {CarriedLane('x', true).proof, CarriedLane('k', false).proof, Bytes("some text")}) {
    CarriedLane b('k', false);
    b.give(proof);
    EXPECT_TRUE(b.lane->is_broken());
  }
}

class TwoWithLanes : public testing::Test {
 protected:
  void send_block() { a.send(two.id(), ++id, WriteBlock{{kVolumeHome, "file"}, block}); }
  /// Keeps the line busy until blocks have taken a lane, and were answered.
  void use_lane() {
    const auto wanted = a.counters().sent_on_lanes + 32;
    const auto until_ms = EventLoop::mono_ms() + 40'000;
    const char* slack = std::getenv("KINFS_SLACK");  // an emulated machine sets it
    const auto most = std::chrono::seconds(10) * (slack != nullptr ? std::stoi(slack) : 1);
    while (a.counters().sent_on_lanes < wanted) {
      ASSERT_LT(EventLoop::mono_ms(), until_ms);
      const auto answers = a.count();
      for (int i = 0; i < 16; ++i) send_block();
      ASSERT_TRUE(a.wait_for(answers + 16, most));
    }
  }
  void expect_silence() {
    const auto before = b.counters().received;
    for (int i = 0; i < 3; ++i) send_block();
    EXPECT_FALSE(a.wait_for(a.count() + 1, std::chrono::milliseconds(300)));
    EXPECT_EQ(b.counters().received, before);
  }

  const SharedBytes block = share(Bytes(kMaxBlockBytes, 'b'));
  const Identity one, two;
  TestNode a{one, {one.member, two.member}};
  TestNode b{two, {one.member, two.member}, [this](TestNode& node, const Message& m) {
               EXPECT_TRUE(*std::get<WriteBlock>(m.body).bytes == *block);
               node.transport->send({m.to, m.from, m.id, {}, 5000, {}, WriteBlockReply{}});
             }};
  std::uint64_t id = 0;
};

TEST_F(TwoWithLanes, ABannedHostIsNotHeard) {
  use_lane();
  b.thread.call([&] { b.transport->shut_out(one.id()); });
  expect_silence();
}

TEST_F(TwoWithLanes, ABannedHostIsSentNothing) {
  use_lane();
  a.thread.call([&] { a.transport->shut_out(two.id()); });
  expect_silence();
}

TEST_F(TwoWithLanes, ACutHolds) {
  use_lane();
  b.cut({one.id()});
  expect_silence();
}

TEST_F(TwoWithLanes, ARestartedPeerGetsANewLane) {
  use_lane();
  b.stop();
  EXPECT_FALSE(a.wait_for(a.count() + 1, std::chrono::milliseconds(300)));
  b.start();
  use_lane();
}

TEST(ANewLane, DoesNotPassTheMessagesThatWaitAtASlowReceiver) {
  const Identity one, two;
  std::vector<std::uint64_t> ids;
  TestNode a{one, {one.member, two.member}};
  TestNode b{two, {one.member, two.member}, [&ids](TestNode& node, const Message& m) {
               std::this_thread::sleep_for(std::chrono::milliseconds(2));  // tidy: allow sleep, a slow disk
               ids.push_back(m.id);
               node.transport->send({m.to, m.from, m.id, {}, 60'000, {}, WriteBlockReply{}});
             }};
  constexpr std::uint64_t kUnderWay = 100;
  std::uint64_t sent = 0;
  while (a.counters().sent_on_lanes < 32) {
    ASSERT_LT(sent, 20'000U);
    a.send(two.id(), ++sent, WriteBlock{{kVolumeHome, "file"}, share(Bytes(100, 'b'))}, 60'000);
    ASSERT_TRUE(sent < kUnderWay || a.wait_for(sent - kUnderWay));
  }
  ASSERT_TRUE(a.wait_for(sent, std::chrono::seconds(60)));
  EXPECT_TRUE(b.thread.call([&ids] { return std::ranges::is_sorted(ids); }));
}

}  // namespace
}  // namespace kinfs::cluster
