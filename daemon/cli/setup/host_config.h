// The text that kinfs init and kinfs join write into a configuration.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "daemon/base/config.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// The section [cluster] of a configuration.
struct ClusterPart {
  std::string cluster_id;
  std::uint32_t copies = 3;    // quorum.n
  std::string address;         // tcp://HOST:PORT of this host
  std::vector<Member> others;  // kinfsd asks them for the members while its data directory is empty
  bool has_ipv6 = false;       // the machine; a name may then stand for either kind of address
};

/// Returns HOST or HOST:PORT as tcp://HOST:PORT. HOST may be an IPv6 address without brackets. Checks nothing.
std::string full_address(const std::string& word, std::uint16_t port);

/// Returns the configuration `before` with `part` added. If `before` is nullopt (there is no file), returns a new
/// one that also sets node.name to `name`. Adds node.listen if `before` has none and the default would not accept
/// connections to this host's address.
std::string config_text(const std::optional<std::string>& before, const std::string& name, const ClusterPart& part);

/// Whether the configuration `text` sets node.KEY.
bool has_node_key(const std::string& text, const std::string& key);
/// Returns `text` with node.KEY set to the string `value`. All other lines stay.
std::string with_node_key(const std::string& text, const std::string& key, const std::string& value);
/// Returns `text` with another value on the line that sets cluster.address, if there is such a line.
std::string with_cluster_address(const std::string& text, const std::string& address);
/// Returns `text` with `members` in place of its sections [[cluster.member]].
std::string with_members(const std::string& text, const std::vector<Member>& members);

}  // namespace kinfs::daemon
