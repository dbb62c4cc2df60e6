// The configuration of one daemon: /etc/kinfs/kinfs.toml.
//
// Every key has a default, so an empty file makes a cluster of one host. An unknown key is an error: if it were
// ignored, a mistyped setting would silently have no effect. All errors of a file are reported together, each with
// its line and, for a mistyped name, the likely right one.
//
//   key                          type       default                     meaning
//   ---------------------------  ---------  --------------------------  ---------------------------------------------
//   node.name                    string     the host name               this host's name in the cluster, and in
//                                                                       versions that it writes; 1 to 64 characters
//                                                                       of a-z A-Z 0-9 . _ -
//   node.listen                  string     tcp://0.0.0.0:7946          address at which this daemon listens
//   node.data_dir                string     /var/lib/kinfs              rows and blocks; made if absent
//   node.scratch_disk            boolean    false                       each boot may format the disk of data_dir
//   node.socket                  string     /run/kinfs/kinfsd.sock      Unix socket (0660) for mounts and kinfs
//   node.key_file                string     /etc/kinfs/node.key         key pair of this host; mode 0600
//   node.former_id               string     none                        data_dir may be that host's; by kinfs new-key
//   node.room_mib                integer    what the disk can spare     for large files, while this host roams
//   node.fetch_when_metered      boolean    false                       fetch them unasked on a metered line too
//   node.discovery               boolean    true                        looks for missing members in the LAN, by UDP
//   cluster.id                   string     kinfs                       daemons of different ids refuse each other's
//                                                                       data directories; 1 to 64 characters
//   cluster.by_invitation        boolean    false                       hosts join by kinfs join. data_dir then has the
//                                                                       list of members; when it is empty, kinfsd
//                                                                       asks the members listed here for it
//   cluster.address              string     (required by invitation)    tcp://HOST:PORT at which others dial this host;
//                                                                       only for clusters by invitation
//   cluster.seeds                strings    all members                 names of members that gossip never forgets
//   cluster.cut                  strings    none                        names of members with which all traffic is
//                                                                       dropped from the start; for `kinfs lab`
//   cluster.reclaim_after_s      integer    300                         seconds for which unused blocks are kept; the
//                                                                       same on all hosts
//   cluster.admins               string     group                       who may invite and remove hosts: all who can
//                                                                       use the socket; "owner": root and kinfsd's user
//   cluster.member (repeated)               this host alone             the members; each daemon lists all of them,
//                                                                       itself included
//   cluster.member.name          string     (required)                  node.name of that host
//   cluster.member.address       string     (required)                  tcp://HOST:PORT at which others dial it
//   cluster.member.public_key    string     (required)                  64 hexadecimal digits, as kinfsd --make-key
//                                                                       prints them
//   cluster.member.roaming       boolean    false                       whether it roams; counts when the hosts found
//                                                                       a cluster by invitation together
//   quorum.n                     integer    3                           replicas of each row; at most the members
//   quorum.r                     integer    majority of n               replicas that answer a read; r + w > n
//   quorum.w                     integer    majority of n               replicas that confirm a write
//   log.level                    string     info                        trace, debug, info, warn, error
//   log.file                     string     (standard error)            appended to
//   metrics.listen               string     none                        HOST:PORT at which Prometheus gets metrics
//   http.listen                  string     none                        HOST:PORT at which programs get and put keys
//   http.certificate             string     none                        PEM file with the chain; turns TLS on
//   http.private_key             string     none                        PEM file with the certificate's key
//   http.insecure                boolean    false                       allows any address without TLS
//   http.url                     string     from listen                 at which libkinfs reaches this host
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/core/node.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

inline constexpr const char* kDefaultConfigFile = "/etc/kinfs/kinfs.toml";
inline constexpr const char* kDefaultSocket = "/run/kinfs/kinfsd.sock";
/// After the path of the configuration, this names a file that exists while a command sets the host up.
inline constexpr const char* kUnfinishedSuffix = ".unfinished";
/// After the paths of the configuration and the key, this names their successors while `kinfs new-key` is unfinished.
inline constexpr const char* kNewKeySuffix = ".new-key";

struct MemberConfig {
  std::string name;
  std::string address;
  Bytes public_key;  // 32 bytes
  bool roaming = false;
  bool operator==(const MemberConfig&) const = default;
};

struct HttpConfig {
  std::string host;  // empty: off
  std::uint16_t port = 0;
  std::string certificate;  // empty: no TLS
  std::string private_key;
  std::string url;  // without a final slash; empty: made from the host's address
};

struct Config {
  std::string name;
  std::string listen = "tcp://0.0.0.0:7946";
  std::string data_dir = "/var/lib/kinfs";
  std::string socket = kDefaultSocket;
  std::string key_file = "/etc/kinfs/node.key";
  NodeId former_id{};
  std::optional<std::uint64_t> room_mib;
  bool discovery = true;
  bool scratch_disk = false;
  bool fetch_when_metered = false;
  std::string cluster_id = "kinfs";
  std::vector<std::string> seeds;
  std::vector<std::string> cut;
  std::uint32_t reclaim_after_s = 300;
  bool by_invitation = false;
  bool only_owner_admits = false;
  std::string address;                // of this host; set when hosts join by invitation
  std::vector<MemberConfig> members;  // empty: this host alone
  cluster::Quorum quorum;             // at most the members; by invitation r and w are 0: majorities
  std::string log_level = "info";
  std::string log_file;  // empty: standard error
  std::string metrics_listen;  // HOST:PORT; empty: off
  HttpConfig http;
  std::string file;  // that load_config() has read
};

/// Parses `text`. `file` appears in error messages only; `host_name` is the default of node.name. Fails with
/// kInvalid, with one line of text for each error.
Result<Config> parse_config(std::string_view text, const std::string& file, const std::string& host_name);
/// Fails with kNotFound when there is no such file, and with kIo when it cannot be read.
Result<Config> load_config(const std::string& file);
/// The configuration without a file.
Config default_config();
/// This machine's name up to the first dot.
std::string own_host_name();
/// Splits tcp://HOST:PORT. Fails with kInvalid for any other form.
Result<std::pair<std::string, std::uint16_t>> parse_address(const std::string& address);
/// Fails with kInvalid unless `address` is a tcp://HOST:PORT that another host can dial.
Result<void> check_dialled(const std::string& address);
/// Fails with kInvalid when a connection to `address` cannot arrive at `listen`, because one is IPv4 and the other
/// IPv6. Does not look up host names.
Result<void> check_family(const std::string& listen, const std::string& address);
/// Fails with kInvalid unless `name` is a valid host name. `of` says in the error what the name is for.
Result<void> check_name(const std::string& name, std::string_view of = "a host's name");

/// Returns `text` quoted as a TOML string.
std::string toml_string(const std::string& text);

/// Returns the name in `known` that is most like `word`; empty when none is similar.
std::string nearest_name(std::string_view word, const std::vector<std::string>& known);

}  // namespace kinfs::daemon
