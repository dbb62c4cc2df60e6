// Tests that the calls between daemons have their released bytes, and that malformed ones end as errors.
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

TEST_F(EndpointTest, KeysHaveTheirReleasedForm) {
  const Bytes page = R"({"after":"Yf8=","keys":["YWM=","Yf8="],"partition":8})", last = R"({"keys":[]})";
  const auto response = call<KeysCall>({{"kv"}, "a", {7, "ab"}}, page).value();
  EXPECT_EQ(sent.command, "keys");
  EXPECT_EQ(sent.arguments, (Arguments{"kv", "siblings", "a", "7", "ab"}));
  EXPECT_EQ(KeysCall::encode_request(KeysCall::decode_request(sent.arguments).value()), sent.arguments);
  EXPECT_EQ(response.keys, (std::vector<Bytes>{"ac", "a\xff"}));
  EXPECT_EQ(KeysCall::encode_response(response), page);
  EXPECT_TRUE(KeysCall::decode_response(last).value().next.is_end());
  EXPECT_EQ(KeysCall::encode_response({.next = {kPartitions}}), last);
}

TEST_F(EndpointTest, ACallToAHistoryCarriesItsVerb) {
  EXPECT_TRUE(call<fs::PastForgetCall>({}, ""));
  EXPECT_EQ(sent.command, "past");
  EXPECT_EQ(read_be64(sent.arguments.at(0)), 6U);
  EXPECT_EQ(fs::PastForgetCall::encode_response({}), "");
}

TEST_F(EndpointTest, AMalformedResponseIsAnError) {
  for (const auto* page : {"", "[]", "{}", R"({"keys":[1]})", R"({"keys":["?"]})", R"({"keys":[],"partition":""})"})
    EXPECT_FALSE(call<KeysCall>({}, page)) << page;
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
  EXPECT_EQ(answer({"kv", "lww", "a", "1023"}).value(), R"({"keys":["YQ=="],"partition":1023})");
  EXPECT_FALSE(answer({"kv", "lww", "a", "1024"}));
  EXPECT_FALSE(answer({}));
}

}  // namespace
}  // namespace kinfs::daemon
