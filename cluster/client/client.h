// The interface to the store, for mounts, the command line and tests. fs/ sees nothing else of the ring.
//
// Semantics (Dynamo, DeCandia et al. 2007, section 4.5): get returns all concurrent versions and one causal context.
// put names the versions that it supersedes, so no version is overwritten unseen.
//
// Threading: calls are made, and their tasks resumed, inside the owner's strand (task.h). A call never hangs: at its
// deadline it ends with kTimeout (outcome unknown).
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "client/locks.h"
#include "client/task.h"
#include "storage/base/result.h"
#include "storage/disk/store.h"
#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs {

struct GetResult {
  Row row;              // empty: absent at R owners or, when this host is cut off, in its own replica
  PartitionStat stat;   // of the key's partition key; filled when the sort key is empty
  bool degraded = false;  // fewer than R owners answered
};

struct ScanResult {
  std::vector<std::pair<Bytes, Row>> rows;  // (sort key, row), ascending; rows with only tombstones included
  bool complete = true;  // false: ask again from the last sort key + '\0'
  PartitionStat stat;
  bool degraded = false;
};

/// A block as its writer has made it.
struct NewBlock {
  BlockKey key;
  SharedBytes bytes;
  /// Describes the block too (storage/model/block_patch.h), or is null. Hosts may send and keep it instead.
  SharedBytes patch = nullptr;
  Checksum checksum = {};  // of key.hash and the bytes, computed together with the hash
  const SharedBytes& payload() const { return patch ? patch : bytes; }
};

inline constexpr std::size_t kMaxBlocksOfCommit = 16;

/// One row of a put.
struct RowPut {
  Bytes sort_key;
  /// The state that the writer has seen, without the versions that it supersedes (see superseding()). Empty when it has
  /// seen none.
  Row base;
  /// New versions; normally one, none to discard only. Their dots are unset, but for those of a put ahead.
  std::vector<Version> add;
  /// For each of `add`, the sequence of this client's previous event on this row, if that is known to be in `base`; 0
  /// when there was none in this boot. Empty: the events vouch for none before them (CausalContext), which is always
  /// right. The Client fills it in.
  std::vector<std::uint64_t> previous;
  /// Blocks that `add` names and that are not put yet, with the root of their tree among them; at most
  /// kMaxBlocksOfCommit in one put.
  std::vector<NewBlock> blocks = {};
};

/// Numbers of concurrent versions of one row: from kManySiblings on users are warned, and no write may give a key more
/// than kMostSiblings. Repair may bring together more. Files are bounded by the size of their row alone.
inline constexpr std::size_t kManySiblings = 25;
inline constexpr std::size_t kMostSiblings = 100;

struct PutRowResult {
  CausalContext context;       // of the row at the coordinator after the put
  std::vector<Dot> live;       // dots of its live versions, ascending
  std::vector<Dot> added;      // dots given to RowPut::add, in its order; Dot{}: done before, and superseded since
  std::vector<Hlc> clocks = {};  // of the added versions, as stored: one that was retried for long gets a new clock
  Hlc gone = {};                 // Row::gone at the coordinator
  /// Whether a version that has got no dot may be a new one, under an event that a replayed machine has used twice.
  enum class Reuse : std::uint8_t { kNone, kPossible, kProved };
  Reuse reuse = Reuse::kNone;  // the Client fills it in
};

struct PutResult {
  std::vector<PutRowResult> rows;  // in the order of the request
  bool degraded = false;           // fewer than W owners confirmed; hints bring it to the others later
  /// Rows that have something which the writer of an exclusive put has not seen. If there are any, the put was refused,
  /// and `rows` is empty.
  std::vector<std::pair<Bytes, Row>> unseen = {};
  bool perhaps_put = false;  // it was refused, and some host may have its versions all the same
  bool wants_blocks_first = false;  // nothing was done (cluster/core/rows/commit.h); Client::put never returns this
  /// An earlier attempt of this request may have been done.
  bool was_repeated = false;
};

inline constexpr std::size_t kMaxBlocksOfSet = 512;
inline constexpr std::size_t kMaxTreesHeld = 1024;
/// The reason for a call of Client::hold_trees(). The numbers are sent.
enum class Hold : std::uint8_t {
  kForWork = 0,  // the client reads or copies the trees, and does not say when it is done
  kOpen = 1,     // programs have their files open; a tree may be a hole, and then only names its file
  kClosed = 2,   // ends this client's kOpen for the files of the trees, so a short disk need not wait for the time
};
inline constexpr const char* kUsesCommand = "note-uses";  // see Client::note_uses

struct PutOptions {
  bool sync = false;  // W owners fsync it before the answer
  /// Refuses the put if its writer has not seen all that the rows have. So one of two exclusive puts succeeds if their
  /// writers know nothing of each other. A put that reaches too few owners is done all the same, and is degraded.
  bool exclusive = false;
  std::uint32_t w = 0;  // owners that must confirm rows, or the put is degraded; 0: the cluster's W
};

struct BlockPart {
  SharedBytes bytes;
  bool is_range = false;  // false: `bytes` are the whole block
};

inline constexpr std::size_t kMaxChangedRows = 4096;  // of one answer

/// The rows of volume home that others have changed on this host (cluster/core/leases/change_feed.h).
struct Changes {
  std::uint64_t number = 0;  // of the last change; 0: the client cannot follow now, and must ask for each row
  bool everything = false;   // any row may have changed
  std::vector<std::pair<Bytes, Bytes>> rows = {};  // (partition key, sort key)
  /// For so long after the question, no write completes before the client has confirmed it by its next question. None:
  /// the client needs no lease, because it is the only mount of a roaming host.
  std::optional<std::uint32_t> lease_ms = {};
};

class Client {
 public:
  virtual ~Client() = default;

  virtual Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) = 0;
  /// Returns one page of the rows with sort key >= `from`.
  virtual Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) = 0;
  /// Puts rows of one partition key. Each replica applies all of them or none. Unless the call fails, their blocks
  /// are synced then, also if an exclusive put is refused.
  virtual Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                      PutOptions options) = 0;
  /// Whether put_ahead() is likely to work now.
  virtual bool may_put_ahead() { return false; }
  /// Answers a put at once, and has it carried out later, before all further puts of this client. It outlasts the end
  /// of this process and of the daemon. `known` are the present states of the rows, which the caller follows
  /// (changes()). Takes `rows` away, unless it returns nullopt: then nothing was done, and the caller must use put().
  virtual std::optional<PutResult> put_ahead(VolumeId /*volume*/, const Bytes& /*partition_key*/,
                                             std::vector<RowPut>& /*rows*/, const std::vector<const Row*>& /*known*/) {
    return std::nullopt;
  }
  /// Ends when all earlier puts ahead have come as far as put() would have brought them.
  virtual Task<Result<Unit>> flush() { co_return Unit{}; }
  /// Ends when W owners have the block (or as many as can be reached).
  virtual Task<Result<Unit>> put_block(BlockKey key, SharedBytes bytes, PutOptions options) = 0;
  /// The same, and hosts may save work by the patch and the checksum.
  virtual Task<Result<Unit>> put_new_block(NewBlock block, PutOptions options) {
    co_return co_await put_block(std::move(block.key), std::move(block.bytes), options);
  }
  /// Puts all of these at once, with sync. Returns the first error.
  Task<Result<Unit>> put_synced(std::vector<NewBlock> blocks) {
    std::vector<Task<Result<Unit>>> puts;
    puts.reserve(blocks.size());
    for (auto& block : blocks) puts.push_back(put_new_block(std::move(block), {.sync = true}));
    const auto results = co_await when_all(std::move(puts));
    for (const auto& result : results) {
      if (!result) co_return result;
    }
    co_return Unit{};
  }
  /// Returns whether each of these blocks, at most kMaxBlocksOfSet, is fsynced at W owners now. If not, the caller must
  /// put them again with sync. Sends no block.
  virtual Task<Result<bool>> sync_blocks(BlockSet blocks) = 0;
  virtual Task<Result<SharedBytes>> get_block(BlockKey key) = 0;
  /// Returns the bytes that the block has in `range`, or else all of it.
  virtual Task<Result<BlockPart>> get_range(BlockKey key, BlockRange /*range*/) {
    auto whole = co_await get_block(std::move(key));
    if (!whole) co_return pass(std::move(whole));
    co_return BlockPart{std::move(*whole)};
  }
  /// Keeps the blocks of these trees, at most kMaxTreesHeld, even if no version names them any more. Returns for how
  /// many milliseconds; 0: for ever.
  virtual Task<Result<std::uint32_t>> hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) = 0;
  virtual Task<Result<StoreUsage>> usage() = 0;
  /// Gives the own daemon an encoded list of notes (fs/format/use_note.h). Does not wait, and may lose them.
  virtual void note_uses(const Bytes& /*notes*/) {}
  /// Returns the changes after number `after`, without those of this client. May wait some seconds if there are none.
  /// The first call passes 0. A call without `wants_lease` gives the client's lease back.
  virtual Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) = 0;
  /// Whether this host roams, as far as the client knows.
  virtual bool roams() const { return false; }
  /// Returns the id of the client's own host, also while another one answers; NodeId{} if its daemon has not told it.
  virtual NodeId host_id() const { return {}; }
  /// Returns a number that grows before another host's daemon answers a call.
  virtual std::uint64_t detours() const { return 0; }
  /// Returns a number that grows before a new connection answers a call. The disk behind it may be another one.
  /// It also grows with each block that only another host takes, since no connection ends with that disk.
  virtual std::uint64_t connections() const { return 0; }
  /// Takes, tests, renews or releases locks on a file (locks.h). `partition_key` is that of the file's row. It is not
  /// sent: a client that keeps some directories on its own host answers kNotShared for them.
  virtual Task<Result<LockResult>> lock(Bytes partition_key, LockCall call) = 0;

  /// A new event of this client; never the same twice.
  virtual EventId next_event() = 0;
  /// Greater than every clock this client has made or seen in any answer. If the wall clock is set back by an hour,
  /// it begins anew, as after a restart.
  virtual Hlc next_hlc() = 0;
  /// The writer's name in new versions.
  virtual const std::string& host() const = 0;
};

}  // namespace kinfs
