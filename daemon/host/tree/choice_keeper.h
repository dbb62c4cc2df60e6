// Takes the users' choices of files for this host, and carries out the evictions among them:
//
//   pin PATH, unpin PATH, evict PATH   PATH is as fs::split_volume() takes it; status has the choices in own_copy
//   choices                            see fs::kChoicesCommand
//
// Other hosts know no paths of blocks. So a host with an evicted path says that it is short of room, and gets no block
// unasked. This service then fetches the files outside of the evicted paths while there is room, and asks the node to
// evict the unused ones inside. It walks all folders after a start or a new choice, and then follows the changes.
//
// Threading: the thread of the node.
#pragma once

#include <deque>

#include "daemon/host/tree/folder_choices.h"
#include "daemon/host/tree/pin_keeper.h"

namespace kinfs::daemon {

class Host;

class ChoiceKeeper : public Service {
 public:
  /// Adds a PinKeeper to the host too, which must have all services. The lists must outlive the host.
  ChoiceKeeper(Host& host, fs::Env& env, Pins& pins, Pins& evictions);
  std::vector<Command> commands() override;
  void saved(const Batch& batch) override;
  void block_saved(const BlockKey& key) override;
  void tick() override;
  std::int64_t tick_ms() const override { return 10; }
  bool idle() const override;
  void report(Status& status) const override;

 private:
  struct Page {
    fs::DirectoryId folder;
    Bytes from;
    std::int64_t since_ms = 0;  // of the change that calls for it
  };
  bool is_on() const { return !choices_.evicted().empty() && node_.roams(node_.self()); }
  bool can_work() const;
  Bytes all_choices() const;
  Result<void> pin(const std::string& path);
  Result<void> evict(const std::string& path);
  void choices_changed();
  void walk_all();
  void walk_later(const fs::DirectoryId& folder, std::int64_t since_ms);
  void walk();
  void retry_unread();
  void look_at(const RowKey& key, const fs::View& view, std::int64_t since_ms);
  void look_at_arrivals();
  fs::View view_at(const RowKey& key);
  void fetch_some();
  std::vector<BlockKey> spans_to_evict(const RowKey& key, const fs::View& view);
  void evict_some();

  cluster::Node& node_;
  const Reader& store_;
  const RowIndex& index_;
  fs::Env& env_;
  UseKeeper& uses_;
  PinKeeper& pin_keeper_;
  FolderChoices choices_;
  TreeFetcher fetcher_;

  std::optional<std::int64_t> chosen_ms_;  // a walk of all folders is due since then
  std::int64_t walked_ms_ = 0;             // the same for the last such walk
  std::set<Bytes> unread_;                 // the partition keys of folders with a row that could not be read
  std::deque<Page> pages_;
  std::set<fs::DirectoryId> queued_;        // since pages_ was empty
  std::map<RowKey, std::int64_t> changed_;  // since when
  std::map<Bytes, std::int64_t> arrivals_;  // when a block of each file came last
  std::int64_t next_arrivals_ms_ = 0;
  std::set<RowKey> coming_, failed_;
  std::optional<std::uint64_t> lacked_room_at_;  // the least spare bytes since a file did not fit
  std::map<RowKey, std::int64_t> leaving_;       // not before that time
  std::optional<RowKey> leaving_from_;           // where the present round over leaving_ goes on
  std::int64_t settles_ms_ = 0;                  // until then, no backoff delays these rounds
  RetryBackoff walk_retry_, fetch_retry_, evict_retry_;
  std::int64_t next_round_ms_ = 0;
  bool was_metered_ = false;  // nothing is fetched on such a line
};

}  // namespace kinfs::daemon
