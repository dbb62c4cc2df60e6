// Tests that the calls between daemons arrive whole, and that malformed ones end as errors.
#include "daemon/host/endpoint.h"

#include <gtest/gtest.h>

#include "daemon/base/key_calls.h"
#include "daemon/host/peer_calls.h"
#include "fs/past/calls.h"

namespace kinfs::daemon {
namespace {

class EndpointTest : public testing::Test {
 protected:
  template <Endpoint E>
  Result<typename E::Response> call(const typename E::Request& request, const Bytes& response) {
    std::optional<Result<typename E::Response>> out;
    calls.call<E>(NodeId{2}, request, 1000, [&](const auto& result) { out = result; });
    EXPECT_TRUE(calls.answered(NodeId{2}, ++last_id, cluster::AdminAnswer{response}));
    return out.value();
  }

  cluster::AdminRequest sent;
  std::uint64_t last_id = 0;
  PeerCalls calls{0, [] { return 0; }, [this](auto, auto, auto, const auto& request) { sent = request; }};
};

TEST_F(EndpointTest, KeysAndPositionsArriveWhole) {
  const std::vector<Bytes> keys{"ac", "a\xff"};
  const KeysRequest asked{.volume = {.name = "kv"}, .prefix = "a", .from = {.partition = 7, .after = "ab"}};
  const KeysResponse page{.keys = keys, .next = {.partition = 8, .after = Bytes()}};
  const auto response = call<KeysCall>(asked, KeysCall::encode_response(page)).value();
  EXPECT_EQ(sent.command, "keys");
  const auto request = KeysCall::decode_request(sent.arguments).value();
  EXPECT_EQ(request.volume, asked.volume);
  EXPECT_EQ(request.prefix, "a");
  EXPECT_EQ(request.from.partition, 7);
  EXPECT_TRUE(request.from.after == "ab");
  EXPECT_EQ(response.keys, keys);
  EXPECT_EQ(response.next.partition, 8);
  EXPECT_TRUE(response.next.after == "");
  const auto last = KeysCall::decode_response(KeysCall::encode_response({.next = {.partition = kPartitions}})).value();
  EXPECT_TRUE(last.next.is_end());
  EXPECT_FALSE(last.next.after.has_value());
}

TEST_F(EndpointTest, ACallToAHistoryCarriesItsVerb) {
  EXPECT_TRUE(call<fs::PastForgetCall>({}, ""));
  EXPECT_EQ(sent.command, "past");
  EXPECT_EQ(read_be64(sent.arguments.at(0)), 6U);
  EXPECT_EQ(fs::PastForgetCall::encode_response({}), "");
}

TEST_F(EndpointTest, AMalformedResponseIsAnError) {
  const auto page = KeysCall::encode_response({.keys = std::vector<Bytes>(1, "a"), .next = {.after = "a"}});
  for (std::size_t size = 0; size < page.size(); ++size) EXPECT_FALSE(call<KeysCall>({}, page.substr(0, size))) << size;
  EXPECT_FALSE(call<fs::PastReadCall>({}, "short"));
}

TEST_F(EndpointTest, AMalformedRequestDoesNotReachTheHandler) {
  const auto row = command_for<KeysCall>([](const Call&, const auto& request, const auto& respond) {
    respond(KeysCall::Response{{request.prefix}, request.from});
  });
  const auto answer = [&](const Arguments& arguments) {
    Result<Bytes> out;
    row.handler({arguments}, [&](const cluster::Answer& given) { out = to_result(given); });
    return out;
  };
  const auto asking = [](const char* name, crdt::Type type, std::uint16_t partition) {
    return KeysCall::encode_request(
        {.volume = {.name = name, .type = type}, .prefix = "a", .from = {.partition = partition}});
  };
  const auto page = KeysCall::decode_response(answer(asking("kv", crdt::Type::kLww, 1023)).value()).value();
  EXPECT_EQ(page.keys, std::vector<Bytes>(1, "a"));
  EXPECT_FALSE(answer(asking("kv", crdt::Type::kLww, 1024)));
  EXPECT_FALSE(answer(asking("home", crdt::Type::kLww, 0)));
  EXPECT_FALSE(answer(asking("kv", crdt::Type{6}, 0)));
  EXPECT_FALSE(answer({}));
}

}  // namespace
}  // namespace kinfs::daemon
