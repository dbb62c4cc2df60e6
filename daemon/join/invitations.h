// The invitations that this host has issued, in data_dir/invitations.json (0600): their public keys, when they
// expire, and which host used each. The secret keys are not kept.
//
// One invitation admits one host. The file names that host before it is admitted, so that no other host can use the
// invitation, not even after a crash in between. The same host may use it again, since the answer may have been
// lost. A used or expired invitation is kept for kKeepS more, so that a host that tries it learns why it is
// refused.
//
// A code may lie on any host, in a mail or in the history of a shell. So an invitation holds only until this host hears
// of the next theft. Each notes how many hosts were stolen when it was issued: a theft withdraws it without a write
// that could fail.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/wire/key_pair.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::daemon {

class Invitations {
 public:
  /// Reads the file, if there is one. Fails with kCorrupt when it cannot be parsed.
  static Result<Invitations> open(std::string file);

  /// Makes an invitation and returns its keys; it is on disk when this returns. Fails with kBusy when there are
  /// kMostOpen already.
  Result<cluster::KeyPair> issue(std::uint64_t now_s, std::uint64_t expires_s);
  /// The public keys of all invitations. The transport accepts connections made with them.
  std::set<Bytes> keys() const;
  /// Sets the number of stolen hosts, which withdraws the invitations that were issued while there were fewer.
  void set_bans(std::size_t count) { bans_ = count; }
  struct Open {
    std::string id;
    std::uint64_t issued_s = 0;  // 0: an older release has issued it
    std::uint64_t expires_s = 0;
  };
  /// Returns the invitations by which a host can still join, the oldest first.
  std::vector<Open> list(std::uint64_t now_s) const;
  /// Withdraws the invitation of list() with that id, or all of them for "all", and returns how many these are. They
  /// are on disk when this returns. Fails with kNotFound for any other id.
  Result<std::size_t> withdraw(const std::string& id, std::uint64_t now_s);
  /// Returns the id under which list() shows the invitation with that key. The id is no secret.
  static std::string id_of_key(ByteView public_key);
  /// Reserves the invitation with the id `guest` for `host`; the reservation is on disk when this returns. Returns
  /// nullopt, or the reason why `host` cannot use it. Call ended() after each success.
  std::optional<Error> begin(NodeId guest, NodeId host, std::uint64_t now_s);
  enum class End {
    kTakenIn,
    kRefused,  // frees the invitation, unless an earlier attempt may have admitted the host
    kAgain,    // not admitted yet, and the host asks again: the invitation stays reserved
    kUnknown,  // perhaps admitted: the invitation stays reserved
  };
  /// Ends an attempt that begin() allowed. Fails when the file cannot be written; the invitation then stays
  /// reserved.
  Result<void> ended(NodeId guest, NodeId host, End end);

  static constexpr std::size_t kMostOpen = 200;
  static constexpr std::uint64_t kKeepS = 30ull * 24 * 3600;

 private:
  struct Entry {
    Bytes public_key;
    NodeId guest{};
    std::uint64_t expires_s = 0;
    NodeId used_by{};
    std::uint64_t issued_s = 0;
    std::size_t bans = 0;  // when it was issued
    bool is_withdrawn = false;
    // Not on disk:
    std::uint32_t under_way = 0;  // attempts of that host
    bool is_open = false;         // one of them may have admitted the host
  };
  explicit Invitations(std::string file) : file_(std::move(file)) {}
  Entry* find(NodeId guest);
  bool admits(const Entry& entry, std::uint64_t now_s) const;
  Result<void> save() const;

  std::string file_;
  std::vector<Entry> entries_;
  std::size_t bans_ = 0;
};

}  // namespace kinfs::daemon
