// Decides which rows this host shows to no other one after a theft. Their hints have the target kWithheld.
//
// A row is withheld if it has a version of a stolen host that no gate has taken (rows/carrier.h), or if it *waits* for
// such a row, as a file does for the rights of its folder. The core knows no files, so its host gives the rule for
// that.
//
// Threading: none.
#pragma once

#include <optional>
#include <utility>

#include "cluster/core/node.h"

namespace kinfs::cluster {

class Core;

class Withholding {
 public:
  explicit Withholding(const Core& core) : core_(core) {}
  void set_rule(Node::WaitingRule rule) { rule_ = std::move(rule); }
  /// See Node::carries_stolen_rows(). Reads the journal once after a start with bans, and after each new ban.
  bool is_active() const;
  /// See Node::is_stolen().
  bool is_stolen(const RowKey& key) const;
  /// Whether that row, which is about to be sent, must wait.
  bool waits(const RowKey& key, const Row& row) const;
  /// See Node::would_wait().
  bool would_wait(const RowKey& key) const;
  /// Whether that row is shown to no other host.
  bool covers(const RowKey& key) const;
  /// Whether that holds for a row of `put`, now or afterwards. Only a client of this host (`is_own`) can have relied on
  /// a withheld row.
  bool covers(const PutRequest& put, bool is_own) const;

 private:
  bool is_in(NodeId list, const RowKey& key) const;

  const Core& core_;
  Node::WaitingRule rule_;
  mutable std::optional<RowKey> witness_;   // the stolen row that was last found in the journal
  mutable std::size_t clean_for_bans_ = 0;  // with so many bans it had none, and a carrier takes no new ones
};

}  // namespace kinfs::cluster
