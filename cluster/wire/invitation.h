// Invitation codes: `kinfs invite` prints one, and `kinfs join` takes it.
//
// A code names the host that invites, and holds a key for the guest. That host knows the invitation by this key, with
// which a guest may ask to be admitted, and nothing else. Any host with the code can join, once, until it expires. So
// it must be kept secret like a password.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::cluster {

struct Invitation {
  std::string cluster_id;
  std::uint32_t copies = 3;     // quorum.n
  std::uint64_t expires_s = 0;  // since 1970, by the clock of the host that invites
  std::string host;             // its name
  std::string address;          // tcp://HOST:PORT
  Bytes public_key;             // 32 bytes, of that host
  Bytes secret_key;             // 32 bytes, of the guest
  // The address that the host has today, if `address` is none of its own; else empty. Either the host has moved, or a
  // router forwards `address` to it. The host cannot tell which, so the guest tries both.
  std::string own_address = {};
  // If not empty, the host that invites dials the guest at this address, because it cannot be reached itself.
  std::string dials = {};
  // The name that the cluster has on the machine that invites; empty for its default share.
  std::string share = {};
  bool operator==(const Invitation&) const = default;
};

/// One word of letters, digits, '-' and '_'.
std::string encode_invitation(const Invitation& invitation);
/// Fails with kInvalid for a word that encode_invitation did not make.
Result<Invitation> decode_invitation(const std::string& word);

}  // namespace kinfs::cluster
