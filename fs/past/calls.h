// The calls that mounts and daemons make to a history. Each is an endpoint of the daemon; all share one name, and the
// verb of the question tells them apart. PastQuestion::Verb says what each means. Pure functions.
#pragma once

#include "fs/past/mass_change.h"
#include "fs/past/records.h"
#include "fs/past/returns.h"

namespace kinfs::fs {

/// Any of the calls below. Its response stays encoded, so that a daemon can pass it on.
struct AnyPastCall {
  static constexpr const char* kName = kPastCommand;
  using Request = PastQuestion;
  using Response = Bytes;
  static std::vector<Bytes> encode_request(const Request& request) { return {pack(request)}; }
  static Result<Request> decode_request(const std::vector<Bytes>& arguments) {
    if (arguments.size() != 1) return fail(Errc::kInvalid, "past takes one question");
    return unpack<Request>(arguments.front());
  }
  static Bytes encode_response(const Response& response) { return response; }
  static Result<Response> decode_response(ByteView bytes) { return Bytes(bytes); }
};

template <PastQuestion::Verb verb, class Record>
struct PastCall : AnyPastCall {
  static constexpr auto kVerb = verb;
  using Response = Record;
  static std::vector<Bytes> encode_request(Request request) {
    request.verb = kVerb;
    return AnyPastCall::encode_request(request);
  }
  static Bytes encode_response(const Response& response) { return pack(response); }
  static Result<Response> decode_response(ByteView bytes) { return unpack<Response>(bytes); }
};

using PastHostsCall = PastCall<PastQuestion::Verb::kHosts, std::vector<std::string>>;
using PastListCall = PastCall<PastQuestion::Verb::kList, std::vector<PastVersion>>;
using PastReadCall = PastCall<PastQuestion::Verb::kRead, PastVersion>;
using PastStateCall = PastCall<PastQuestion::Verb::kState, HistoryState>;
using PastRoomCall = PastCall<PastQuestion::Verb::kRoom, PastRoom>;
using PastForgetCall = PastCall<PastQuestion::Verb::kForget, std::vector<std::string>>;
using PastNamesCall = PastCall<PastQuestion::Verb::kNames, std::vector<DirectoryName>>;
using PastReturnsCall = PastCall<PastQuestion::Verb::kReturns, Returns>;
using PastMassChangesCall = PastCall<PastQuestion::Verb::kMassChanges, std::vector<MassChange>>;
using PastDismissCall = PastCall<PastQuestion::Verb::kDismiss, std::vector<MassChange>>;
using PastRemovalsCall = PastCall<PastQuestion::Verb::kRemovals, std::vector<std::vector<DirectoryName>>>;

}  // namespace kinfs::fs
