// Keeps the last *word* of each member: what that host has found when it looked at its own copies (watch.h).
//
// A host whose word has changed tells the members in reach that it has news, and these ask for the word. So a late
// message never replaces a newer word. Hosts also ask each other when they meet; at rest nothing is sent.
// The words lie in the table of the past, under 'c' 'w'.
//
// Threading: the thread of the host.
#pragma once

#include "daemon/base/copy_count.h"
#include "daemon/host/copies/holdings.h"
#include "daemon/host/peer_calls.h"

namespace kinfs::daemon {

struct CopyWord {
  static constexpr std::size_t kMostNamed = 1000;
  std::uint64_t run = 0;                              // differs after each start
  bool has_rows = false;                              // all that it should have
  bool has_blocks = false;                            // likewise, but for those of `missing`
  std::uint64_t lacked_files = 0, missing_files = 0;  // that another host has; that no host in its reach has
  std::vector<FilePart> missing;                      // the roots of some of the latter, ascending
  std::vector<Bytes> damaged;                         // ids of some files with damaged or late blocks, ascending
  std::vector<FilePart> lost;                         // those of `missing` for which all hosts have answered
  bool is_counting = false;  // it has not looked at all files yet, so its earlier lists still count
  bool has_failed = false;   // to count, so nobody waits for it
  bool operator==(const CopyWord&) const = default;
  static auto fields(auto& v) {
    return std::tie(v.run, v.has_rows, v.has_blocks, v.lacked_files, v.missing_files, v.missing, v.damaged, v.lost,
                    v.is_counting, v.has_failed);
  }
};

struct WordRequest {
  bool has_news = false;
  bool wants_sums = false;
  static auto fields(auto& v) { return std::tie(v.has_news, v.wants_sums); }
};
struct WordResponse {
  CopyWord word;
  bool is_leaving = false;  // see CountedHost for these two
  std::uint64_t unsent = 0;
  std::vector<std::uint64_t> sums;  // Holdings::sums()
  std::uint64_t free_bytes = 0;
  static auto fields(auto& v) { return std::tie(v.word, v.is_leaving, v.unsent, v.sums, v.free_bytes); }
};
struct WordCall : PackedCall<WordRequest, WordResponse> {
  static constexpr const char* kName = "copy-word";
};

/// Two roaming hosts tell each other no news, since their lines may be metered. So their words may be outdated.
inline bool shares_news_with(const cluster::Node& node, NodeId other) {
  return !node.roams(other) || !node.roams(node.self());
}

/// A host as a count sees it.
struct Witness {
  NodeId node{};
  CountedHost host;
  CopyWord word;
  Hlc heard;                        // this host's clock when it last heard that one
  Hlc horizon;                      // Node::horizon() at that time
  std::vector<std::uint64_t> sums;  // empty: not asked for
  bool answers() const { return host.state == CountedHost::State::kCounted; }
  /// A call to the host has failed.
  void failed() { host.state = CountedHost::State::kAway; }
  /// These are stored.
  static auto fields(auto& v) { return std::tie(v.node, v.word, v.heard.value, v.horizon.value); }
};

/// Returns the members with the words that CopyWords::save_to() has stored last; none if these cannot be read.
std::vector<Witness> stored_words(const Store& store);

class CopyWords {
 public:
  /// The node and the calls must outlive it.
  CopyWords(const cluster::Node& node, PeerCalls& calls, const Store& store);

  const CopyWord& own() const { return own_; }
  void say(CopyWord word);
  /// That member has news.
  void ask(NodeId node);
  /// Notices who has come or gone, and repeats the calls that have failed. Call it about once a second.
  void look(const std::vector<cluster::PeerView>& peers);
  /// The other members.
  const std::map<NodeId, Witness>& others() const { return others_; }
  /// Counts the changes of others(), but for those of Witness::heard and CopyWord::lacked_files.
  std::uint64_t changes() const { return changes_; }
  /// Whether a word is on its way here.
  bool is_asking() const;
  /// Writes the words if they have changed, or if this is the `last` call.
  void save_to(Store& store, bool last);

 private:
  struct Exchange {
    bool is_up = false, is_due = false, has_news = true, is_under_way = false;
    std::int64_t heard_ms = -1;
  };
  void exchange(NodeId node);
  void answered(NodeId node, std::optional<Result<WordResponse>> got);

  const cluster::Node& node_;
  PeerCalls& calls_;
  CopyWord own_;
  std::map<NodeId, Witness> others_;
  std::map<NodeId, Exchange> exchanges_;
  std::uint64_t changes_ = 1, saved_changes_ = 1;
};

}  // namespace kinfs::daemon
