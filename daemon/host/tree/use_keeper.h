// Keeps the files that are in use on a roaming host that does not get all blocks: tells the node not to evict them, and
// fetches their new versions. The files *in use* are the first of this order that fit nine tenths of the room, beside
// the pinned ones. Within each step the latest use comes first:
//
//  1. files written in the last 30 days, up to a third of that room;
//  2. files read or written in the last 30 days;
//  3. files that were imported, or written in a pass (use_log.h), in that time;
//  4. files that a pass has read, and all older uses.
//
// A use belongs to the name, since editors save by rename. It also goes along with a file that is moved or linked.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/tree/tree_fetcher.h"
#include "daemon/host/tree/use_log.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {

/// The user's choice for a file on this host. If the names of a linked file differ, the first choice here counts.
enum class FileChoice : std::uint8_t {
  kPinned,
  kNone,
  kOnDemand,  // its whole volume is evicted: it is here only while it is in use
  kEvicted,   // it stays after a person has read it, and is never fetched unasked
  kUnknown,   // no name leads to it yet
};

struct LargeFile {
  BlockTree tree;
  std::uint64_t size = 0, stored_bytes = 0;  // with and without holes
  bool operator==(const LargeFile&) const = default;
};
std::vector<LargeFile> large_files_in(const fs::View& view);

class UseKeeper : public Service {
 public:
  struct Chosen {
    FileChoice choice = FileChoice::kNone;
    std::int64_t at = 0;  // by now(); an eviction ends the uses before it
  };
  struct Hooks {
    std::function<Chosen(const RowKey&, const fs::View&)> chosen;
    /// A program is done with the file of this row, or its use has ended.
    std::function<void(const RowKey&)> may_be_unused;
  };
  UseKeeper(NodeAccess& access, cluster::Node& node, Store& store, fs::Env& env, cluster::PlantedBug bug);
  void set_hooks(Hooks hooks) { hooks_ = std::move(hooks); }
  /// Call it when Hooks::chosen may give other answers.
  void choices_changed();
  /// Whether the files of this row have a use that counts under their choice.
  bool is_used(const RowKey& key);
  std::int64_t now() const { return log_.now(); }

  std::vector<Command> commands() override;
  void saved(const Batch& batch) override;
  void tick() override;
  std::int64_t tick_ms() const override { return 10; }
  bool idle() const override;
  void report(Status& status) const override;
  void close() override { save(); }

 private:
  struct Known {
    std::vector<LargeFile> files;
    FileChoice choice = FileChoice::kNone;
  };
  struct Ranked {
    fs::RowTag row;
    LastUse use;
  };
  bool roams() const { return node_.roams(node_.self()); }
  Result<Bytes> take_notes(const Arguments& arguments);
  std::optional<std::pair<RowKey, Row>> row_of(const fs::RowTag& tag) const;
  std::optional<RowKey> row_for(const fs::UseNote& note) const;
  void look_at(const fs::RowTag& tag);
  void pass_on(const fs::RowTag& from, const fs::RowTag& to);
  LastUse use_of(const fs::RowTag& tag) const;
  std::vector<Ranked> ranking() const;
  void prune();
  void plan(const cluster::RoomView& room);
  void fetch(const std::vector<LargeFile>& files);
  void make_due();
  void save();

  cluster::Node& node_;
  Store& store_;
  fs::Env& env_;
  const cluster::PlantedBug bug_;
  UseLog log_;
  TreeFetcher fetcher_;
  Hooks hooks_;
  std::map<fs::RowTag, Known> known_;
  std::map<Bytes, fs::RowTag> row_of_file_;
  std::set<fs::RowTag> to_look_at_;
  std::set<BlockTree> whole_;                 // in use, and here
  std::optional<cluster::RoomView> planned_;  // the room of the last plan; nullopt: the host gets all blocks
  std::optional<std::int64_t> due_since_ms_;  // a plan
  std::int64_t planned_ms_ = 0, next_plan_ms_ = 0, next_save_ms_ = 0;
  std::size_t files_ = 0, failed_ = 0;
  RetryBackoff retry_;
};

}  // namespace kinfs::daemon
