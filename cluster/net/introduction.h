// A daemon's introduction for its own clients: the other hosts, and the key pair that these hosts accept. With it a
// client can go on while its daemon is away. Every program that may use the daemon's socket may know it.
#pragma once

#include <string>
#include <vector>

#include "cluster/wire/key_pair.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::cluster {

struct OtherHost {
  std::string name;
  std::string address;  // tcp://HOST:PORT
  Bytes public_key;     // kKeyBytes
};

struct Introduction {
  KeyPair client_keys;
  std::vector<OtherHost> hosts;  // in the order in which to try them
  /// Whether the daemon reaches enough hosts to read the newest state, or will not reach more of them soon. A daemon
  /// that has just started would answer from its own disk alone, and could show an older state than another host has
  /// shown.
  bool ready = true;
  bool roams = false;  // then there are no hosts
  NodeId self{};
};

/// The AdminRequest that asks for an introduction.
inline constexpr const char* kIntroductionCommand = "others";
/// The AdminRequest that asks for Introduction::ready alone. It is the only AdminRequest that clients of other hosts
/// may send.
inline constexpr const char* kReadyCommand = "ready";

/// JSON: {public_key, secret_key, ready, roams, self, hosts[{name, address, public_key}]}, keys in hexadecimal.
std::string encode_introduction(const Introduction& introduction);
/// Fails with kCorrupt for anything else.
Result<Introduction> decode_introduction(std::string_view json);

/// JSON: {ready}.
std::string encode_ready(bool ready);
/// Returns true for anything else.
bool decode_ready(std::string_view json);

}  // namespace kinfs::cluster
