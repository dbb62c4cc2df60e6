// Finds the copies of some versions, by asking hosts what their disks have (holdings.h).
//
// One question covers a span of 64 MiB. Only if a host has a part of a span are its blocks counted one by one, so a
// file whose halves lie on two hosts has one copy. A host is not asked where its sum equals the one here.
//
// Invariant: a copy is *found* only on a host that has answered. The last word of an absent host makes it *known*.
//
// Threading: the thread of the host.
#pragma once

#include <deque>

#include "daemon/host/copies/words.h"

namespace kinfs::daemon {

/// The parts of a host that count copies. They must outlive their users.
struct CopySources {
  cluster::Node& node;
  const DamageLog& store;
  const Holdings& holdings;
  PeerCalls& calls;
  cluster::PlantedBug bug;
};

/// Each number is that of the version's rarest part.
struct Copies {
  struct Share {
    bool has_some = false, lacks_some = false;
  };
  std::uint32_t found = UINT32_MAX, known = UINT32_MAX;
  std::uint32_t near = UINT32_MAX;  // known on near hosts
  bool is_at_stake = false;         // see CountedFile
  bool is_lacked_here = false;      // this host lacks a block that it owns
  bool is_cut = false;              // no witness has a node above several spans, so those were not looked at
  std::uint64_t missing_span = 0;   // of a part that was not found
  std::vector<Share> shares;        // by witness; of the blocks if there are any, else of the row
};

class Census {
 public:
  enum class Rows : std::uint8_t {
    kIgnored,
    kHere,  // the version was just read from this host's store
    kElsewhere,
  };
  /// The first witness is this host.
  Census(CopySources sources, std::vector<Witness> witnesses) : own_(sources), witnesses_(std::move(witnesses)) {}

  void add(const RowKey& row, const Version& version, Rows rows);
  bool is_done() const { return left_.empty(); }
  /// Does about `effort` lookups on each host, at most HoldingsCall::kMostWanted, in one round trip. A witness that
  /// fails counts as away from then on. Call nothing else until the step has ended.
  Task<Unit> step(std::size_t effort);
  /// Needs is_done(). Returns the copies in the order of add(), and begins anew.
  std::vector<Copies> take();
  const std::vector<Witness>& witnesses() const { return witnesses_; }

 private:
  struct Subject {
    RowKey row;
    Hlc clock;
    NodeId writer{};
    std::optional<FilePart> root;
    Copies copies;
  };
  struct Question {
    std::size_t subject = 0;
    Shard shard = 0;  // as for Holdings::sum()
    Wanted wanted;
    std::vector<Holding::Extent> extents = {};  // by witness
    Bytes node = {};
  };
  void add_part(std::size_t subject, FilePart part);
  void look_here(Question& question) const;
  Task<Unit> ask(std::size_t witness);
  bool has_by_word(const Witness& witness, const Question& question) const;
  void tally(const Question& question);
  void descend(Question& question);

  CopySources own_;
  std::vector<Witness> witnesses_;
  std::vector<Subject> subjects_;
  std::deque<Question> left_;
  std::vector<Question> round_;
};

}  // namespace kinfs::daemon
