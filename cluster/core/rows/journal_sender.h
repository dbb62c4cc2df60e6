// Sends the journal of a roaming host (journal.h) to the near hosts, or to one other roaming host, in its order.
//
// All of it goes to one host, the *gate*. That is the near host that reaches most others, which passes it on
// (relay.h). An entry leaves the journal when the gate and the owners that it reaches have it on their disks.
// The entries of small blocks leave with those of the next rows, or after kGatherMs, which saves a write for each.
//
// A roaming gate is a carrier (carrier.h). Entries stay in the journal when it has them. It may have many of the blocks
// already, so each is offered before it is sent.
//
// If a gate refuses something, the next near host becomes the gate. If all refuse, it is tried again, and keeps its
// place. Only what can never be taken, such as a row whose copies are damaged, lets others pass.
//
// A full host (upkeep/room.h) is the gate only if all near hosts in reach are full. The blocks then wait here.
// Superseded ones are spared meanwhile, so that the removal of a file that does not fit arrives, and makes room.
//
// A batch waits for the end of a save (save_watch.h). While more rows are written, they gather for kGatherMs: many
// files are written several times in a row, and go once. After a full batch, the next one waits for neither.
//
// A row goes after the blocks that were put before it. A *removal* is a put that leaves no version, or that takes
// most blocks from a row (shrunk_rows.h). It also waits for later blocks that are slow to go: the removed data may live
// on in a row that has changed again, and stands behind these blocks now.
//
// A row stands where it changed last, and the rights of a folder change with its time. So a guard (withholding.h) is
// also sent *ahead* of its entry, before the first row that it guards. No row passes a guard.
// The rights that such a row gives, in turn, wait for all rows below it (opening_queue.h).
//
// A file that is written without a pause always stands behind a new block. So the rows that wait are *remembered* as
// they are, all together, and go in that state when the blocks of that moment have gone. The receiver gets what it
// would have got if nothing had been written since.
//
// A large file must not hold up all else: after kMostHoldMs, puts with few unsent blocks or none go first, each after
// its own blocks (passing_files.h). Removals never do, or the near hosts would have neither the old data nor its new
// form, as after `gzip`. Nor do the files of repositories and databases: a branch of git must follow its pack.
// A file whose lock is to be given up goes ahead at once, together with its logs.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/network/window.h"
#include "cluster/core/rows/hint_cursor.h"
#include "cluster/core/rows/left_entries.h"
#include "cluster/core/rows/opening_queue.h"
#include "cluster/core/rows/passing_files.h"
#include "cluster/core/rows/save_watch.h"
#include "cluster/core/rows/shrunk_rows.h"

namespace kinfs::cluster {

/// The facts about the entries of a journal that all of its senders share.
struct JournalNotes {
  SparedBlocks& spared;
  LeftEntries& left;
  ShrunkRows& shrunk;
  /// Whether that carrier has taken the block with that number.
  std::function<bool(NodeId, std::uint64_t)> has_carried;
};

class JournalSender : public Uses<Run, const Ring, const OwnDisk, Backlog, Effects, Network> {
 public:
  /// `carrier`: the receiver; nullopt: the near hosts.
  JournalSender(Uses shared, const SaveWatch& saves, JournalNotes& notes, std::optional<NodeId> carrier)
      : Uses(shared), saves_(saves), notes_(notes), carrier_(carrier), patience_ms_(run_.config.request_timeout_ms) {}
  void tick();
  /// Whether nothing is under way, and nothing can be sent.
  bool idle() const;
  /// Whether the receiver has answered for all entries.
  bool has_sent_all() const;
  bool has_sent_block(std::uint64_t sequence) const { return block_cursor_.is_done(sequence); }
  /// Sends the row of a locked file and those of its logs, which follow it in `rows`, as soon as it can.
  void hurry(const std::vector<RowKey>& rows);
  /// Whether the gate may still lack the state that this row had at the last hurry().
  bool is_hurried(const RowKey& row) const { return hurried_.contains(row); }
  /// Returns the time for which rows have been waiting for blocks.
  std::int64_t held_for_ms() const { return held_since_ms_ == 0 ? 0 : run_.now.mono_ms - held_since_ms_; }
  /// Returns the gate if blocks have been waiting for it for some time.
  std::optional<NodeId> slow_gate() const;
  /// Entries have returned to places that this sender may have passed (withholding.h, left_entries.h).
  void rewind();
  void rewind_blocks() { block_cursor_ = {}; }
  /// The last refusal, unless something was taken since.
  const std::optional<Obstacle>& obstacle() const { return obstacle_; }

 private:
  struct SentBlock {
    BlockHint hint;
    OpenCalls call;  // empty: the carrier lacks the block that it was offered, which waits to be sent
    std::size_t bytes_on_line = 0;
  };
  /// The entries of one put.
  struct Put {
    RowsOfKey write;
    std::vector<Hint> hints;
    bool has_blocks = false;
    bool is_removal = false;
    std::vector<Hint> waiting = {};  // further entries, which are not sent (withholding.h)
  };
  /// The rows of one message.
  struct Part {
    std::vector<RowsOfKey> writes;
    std::vector<Hint> hints, waiting;
    std::size_t bytes = 0;
    std::map<RowKey, std::size_t> ahead;  // indexes of hints
    bool is_cut = false;                  // it takes no more
    std::uint64_t front = 1;              // all entries before this number were sent, or are in it
    void add(Put put);
  };
  /// The waiting rows of one moment, with the guards that they had then.
  struct Remembered {
    Part part;
    std::set<RowKey> unopened;
    std::set<BlockKey> awaited;  // the blocks of that moment that the receiver has not confirmed yet
  };
  struct Hurried {
    RowKey file;           // the row itself, or the one whose log it is
    bool is_sent = false;  // the message under way has it
  };
  /// These return the entries that are still to be sent, as Reader::hints does.
  Result<std::vector<Hint>> unsent_rows(std::uint64_t after, std::size_t limit) const;
  Result<std::vector<BlockHint>> unsent_blocks(std::uint64_t after, std::size_t limit) const;
  bool is_confirmed(std::uint64_t block) const;
  bool is_under_way(const BlockHint& block) const;
  std::vector<NodeId> receivers() const;
  std::optional<NodeId> choose_gate() const;
  bool lacks_room(NodeId gate) const;
  /// Whether the line to the gate takes another block now.
  bool has_free_line();
  void send_blocks();
  void set_blocks_aside();
  void offer_block(const BlockHint& hint);
  void send_block(const BlockHint& hint);
  void send_rows();
  /// Adds `put` to `part`, after its guards.
  void take(Put put, Part& part);
  /// Adds `put` to `part`, without the openings that must wait.
  void add_to(Part& part, Put put);
  /// Adds the rows whose openings have waited for those of `part`, or of earlier ones.
  void take_openings(std::size_t limit, Part& part);
  /// Reads the put that begins at `page[at]`, and moves `at` past it.
  Put read_put(const std::vector<Hint>& page, std::size_t& at) const;
  /// Adds the puts of `page` to `part`, up to the first one that waits for `blocks`, the first blocks of the journal.
  /// Returns the number of that put; 0 if none waits.
  std::uint64_t take_in_order(const std::vector<Hint>& page, const std::vector<BlockHint>& blocks, Part& part);
  /// Remembers the puts of `page` from the number `held` on, if they fit into one part. No entry may follow `page`.
  void remember(const std::vector<Hint>& page, std::uint64_t held);
  /// Makes `part` the remembered one once its blocks have gone. Returns whether it has done so.
  bool take_remembered(Part& part);
  /// The remembered part no longer stands for the entries of the rows that `sent` has.
  void hand_entries_to(const Part& sent);
  /// Adds puts from the number `held` on that may pass others. Looks at `limit` entries.
  void take_passing(std::uint64_t held, std::size_t limit, Part& part);
  /// Adds `put` to `part` if it may pass now, or to passing_ if its blocks may. Adds its lookups to `looks`.
  void let_pass(Put put, std::size_t most_blocks, Part& part, std::size_t& looks);
  /// Adds the hurried rows of each file together, ahead of their entries, once their blocks have gone.
  void take_hurried(Part& part);
  /// Whether the put waits for blocks that do not stand before it: spared ones, or those that are left to another host.
  /// `awaits_journal`: the blocks in the journal count too.
  bool lacks_blocks(const Put& put, bool awaits_journal);
  bool is_full(const Part& part) const;
  CallTerms terms() const;
  bool keeps_entries() const { return carrier_ && !run_.bug(PlantedBug::kTrustCarrier); }
  /// `writes`: the index of each hint's write in the message.
  void rows_answered(const std::vector<Hint>& hints, const std::vector<std::uint32_t>& writes,
                     const Response<WriteRowsReply>& got);
  /// Takes the block off the window. `took_ms` is nullopt if the block has not arrived.
  void leave_line(std::uint64_t block, std::optional<std::int64_t> took_ms);
  void block_answered(const BlockHint& hint, std::size_t bytes, const Outcome& got);
  void delivered();
  /// Entries whose drop the disk refuses are sent again.
  void save_drops();
  /// Chooses when and where the journal goes on. Returns whether all gates have refused.
  bool not_delivered(const Outcome& got);

  const SaveWatch& saves_;
  JournalNotes& notes_;
  const std::optional<NodeId> carrier_;
  mutable HintCursor row_cursor_, block_cursor_;
  std::optional<NodeId> gate_;
  std::set<NodeId> refused_by_;  // that have refused the first of what waits
  std::optional<Obstacle> obstacle_;
  OpenCalls rows_;
  OpeningQueue openings_{{run_, disk_, backlog_}};
  std::optional<Remembered> remembered_;
  std::int64_t remembered_ms_ = 0;
  std::set<RowKey> unopened_;                  // the rows of the last message that lack their openings
  std::map<RowKey, Row> sent_guards_;          // under way or taken in that state
  std::map<std::uint64_t, SentBlock> blocks_;  // by the numbers of their entries
  Batch drops_;  // of small blocks that the gate has; they are saved with those of rows, or by drop_by_ms_
  std::int64_t drop_by_ms_ = 0;
  Window window_{Window::kForBlocks};
  std::int64_t block_sent_ms_ = 0;  // the last one
  std::int64_t block_took_ms_ = 0;  // the last one that has arrived
  PassingFiles passing_;
  std::map<RowKey, Hurried> hurried_;
  std::size_t last_row_bytes_ = 0;   // of the last batch
  bool was_full_ = false;            // the last batch
  std::uint64_t passing_after_ = 0;  // no row up to this one may pass others
  std::uint64_t blocks_after_ = 0;   // blocks up to this one are under way, or were refused
  std::uint64_t rows_after_ = 0;     // rows up to this one were refused, one by one
  std::size_t most_rows_ = 0;        // of the next batch; 0: as many as usual
  std::int64_t held_since_ms_ = 0;   // since when rows wait for blocks; 0: none do
  std::int64_t next_ms_ = 0;
  std::int64_t next_rows_ms_ = 0;
  std::int64_t next_offer_ms_ = 0;              // to a carrier that has refused a block, and is still short of room
  std::optional<std::int64_t> waits_since_ms_;  // for SaveWatch
  std::uint64_t doubled_in_ = 0;                // the round in which patience_ms_ was last doubled
  std::int64_t patience_ms_;  // with a message; doubled each time one is late, since it may be lost, or take long
};

}  // namespace kinfs::cluster
