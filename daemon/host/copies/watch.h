// Keeps the list of the files that lack copies, as far as this host answers for them. It is empty on a sound host.
//
// The watch goes from the references (cluster/core/upkeep/tree_refs.h) down to the blocks that this host owns. It asks
// other hosts about a file only if one of these is missing. That finds each lost file, since a block that is nowhere is
// missing at its owners. Other hosts learn of the file from the owners' words (words.h), and then count it themselves.
//
// A *pass* looks at the files that have changed. It looks at all files after a start without a checkpoint, and when the
// host owns other partitions than before. A roaming host owns none, so it looks only at suspected files.
//
// Threading: the thread of the host.
#pragma once

#include "cluster/core/disk/changed_files.h"
#include "daemon/host/checkpoint.h"
#include "daemon/host/copies/census.h"
#include "daemon/host/copies/file_paths.h"

namespace kinfs::daemon {

class CopyWatch {
 public:
  enum class Verdict : std::uint8_t {
    kLacked,       // this host lacks a block that it owns, and another one has it
    kUndecided,    // no name leads to the file
    kUnreachable,  // only a host that is away may have the block
    kLost,         // each host has said that it lacks the block
  };
  struct Finding {
    RowKey row;
    RowFile file;
    Verdict verdict = Verdict::kLacked;
    bool is_told = false;      // only the word of another host has led to it
    bool is_outdated = false;  // the file has changed here since
    std::uint64_t span = 0;
    std::int64_t since_ms = 0;  // of the file, whichever version it had
    std::uint64_t pass = 0;
    bool is_missing() const { return verdict >= Verdict::kUnreachable; }
  };
  using Findings = std::map<Bytes, Finding>;  // by tree_ref_key()

  /// All parts must outlive the watch. `last`: from the checkpoint, if there is one.
  CopyWatch(CopySources sources, const RowIndex& index, const CopyWords& words, fs::Env& env, const WatchState& last);

  /// The file has a new version here, or fewer blocks.
  void changed(const Bytes& file_id);
  /// The file has more blocks here, or fewer versions.
  void may_be_mended(const Bytes& file_id);
  /// Has the file looked at without delay.
  void suspect(const Bytes& file_id);
  /// Notices new owners, words and failed reads. Call it about once a second.
  void look();
  /// Does a short step of a pass, if one is due. `hurries`: it does not wait for more changes.
  void work(bool hurries);
  bool idle() const { return !pass_ && !is_urgent_; }
  /// Whether all changes so far have been looked at.
  bool is_current() const { return !pass_ && due_.empty(); }
  /// Whether a pass has ended since the start, and since the last change of owners.
  bool has_counted() const { return has_counted_; }
  /// Whether the last pass could not read the references. It is tried again, but may fail for ever.
  bool has_failed() const { return has_failed_; }
  /// Whether it looks into a suspicion or at all files, so that the findings may change in a moment.
  bool is_in_doubt() const;
  /// Has at most kMostFindings of lacked files, and as many of others.
  const Findings& findings() const { return findings_; }
  static constexpr std::size_t kMostFindings = 10'000;
  bool has_more_findings() const { return has_more_; }
  WatchState state() const;

 private:
  /// The hosts that a census asks. Roaming hosts come last, since their lines may be metered.
  enum class Circle : std::uint8_t { kSelf, kNear, kAll };
  struct Pass {
    cluster::ChangedFiles files;
    bool is_urgent = false;
    std::uint64_t duty = 0;
    Bytes after = {};
    bool is_last_page = false, has_more = false, has_failed = false;
    std::int64_t steps = 0;
    Circle circle = Circle::kSelf;
    Findings page = {};
    std::unique_ptr<Census> census = nullptr;  // of `page`
  };
  void add_due(const Bytes& prefix);
  void add_findings_to(cluster::ChangedFiles& files) const;
  bool has_seen_trouble(const Bytes& file_id) const;
  void look_at_duty();
  void look_at_words();
  void read_page();
  void begin_census(Circle circle);
  void end_census();
  Verdict verdict_on_missing(const Bytes& key, const Finding& found, FilePaths& paths) const;
  void keep(const Bytes& key, Finding found);
  void end_pass();

  CopySources own_;
  const RowIndex& index_;
  const CopyWords& words_;
  fs::Env& env_;
  Findings findings_;
  cluster::ChangedFiles due_;  // by tree_ref_prefix()
  std::unique_ptr<Pass> pass_;
  std::uint64_t passes_ = 0;
  std::int64_t due_ms_ = 0, rests_until_ms_ = 0, retry_ms_ = 0, backoff_ms_ = 0;
  bool is_urgent_ = true, is_stepping_ = false, has_counted_ = false, has_failed_ = false, has_more_ = false;

  std::optional<std::pair<LayoutId, bool>> layout_;  // the head, and whether it is changing
  std::uint64_t duty_;                               // see WatchState
  bool roams_ = false;
  std::uint64_t words_seen_ = 0;
  std::set<FilePart> told_;     // the roots that other hosts miss
  std::set<Bytes> unreadable_;  // the ids in Node::lost_parts()
};

}  // namespace kinfs::daemon
