// Counts copies: all the time for the status (watch.h), and on request for commands (count.h).
//
// Threading: the thread of the host.
#pragma once

#include "daemon/host/copies/count.h"
#include "daemon/host/copies/store_size.h"
#include "daemon/host/copies/watch.h"

namespace kinfs::daemon {

class CopyService : public Service {
 public:
  /// All of these must outlive the service.
  struct Parts {
    cluster::Node& node;
    Store& store;
    DamageLog& damage;
    const RowIndex& index;
    PeerCalls& calls;
    Client& client;
    fs::Env& env;
    cluster::PlantedBug bug;
  };
  CopyService(Parts parts, const WatchState& last);

  /// `local` returns the service of the host of local folders, which then lives for as long as this one works; null if
  /// there is no such host. It fails if their store cannot be opened.
  void count_local_folders(std::function<Result<CopyService*>()> local) { local_ = std::move(local); }
  /// The store has taken a block.
  void block_saved(const BlockKey& key) override;
  /// Looks at the latest changes now, as far as that takes no time. Call it before a status that somebody reads.
  void refresh();
  /// Whether the status has all changes here so far, and the words that were announced.
  bool is_current() const { return !is_member() || (watch_.is_current() && !words_.is_asking()); }
  const CopySources& sources() const { return sources_; }
  /// See CountRequest::Intent::kGiveUp, and CountedHost::is_leaving.
  void give_up();
  bool is_leaving() const;
  /// The local folders whose files the last whole count with that intent has named, by their top directories.
  const std::set<fs::DirectoryId>& counted_local_tops() const { return counted_local_tops_; }
  /// For the checkpoint.
  WatchState state() const { return watch_.state(); }

  std::vector<Command> commands() override;
  void report(Status& status) const override;
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void saved(const Batch& batch) override;
  void tick() override;
  std::int64_t tick_ms() const override { return 10; }
  bool idle() const override { return (watch_.idle() || !is_member()) && local_size_.idle(); }
  void close() override { save(/*last=*/true); }

 private:
  struct Job {
    std::shared_ptr<CopyCount> count;
    bool gives_up = false;
    Bytes user_call = {};  // without its id; only the same call may continue the count
    std::int64_t until_ms = 0;
  };
  using ForUser = std::optional<settle::UserCount>;
  bool is_member() const;
  CopyService* local() const { return local_().value_or(nullptr); }
  /// Has the host of local folders read all of its data. The status says that it counts until then.
  void scrub_local();
  bool is_scrubbing() const { return parts_.node.counters().scrub_passes < wanted_scrubs_; }
  void look();
  void save(bool last);
  /// The files that this host lacks, and that are not on their way.
  std::uint64_t lacked_files() const;
  CopyWord word() const;
  WordResponse answer_to(NodeId asker, const WordRequest& request);
  void count(const CountRequest& request, const ForUser& for_user, const Respond<CountCall>& respond);
  void count_for_user(const Call& call, const Reply& reply);
  Result<Job> job_for(const CountRequest& request, const ForUser& for_user);
  void report_others(Status& status) const;

  Parts parts_;
  Holdings holdings_;
  CopySources sources_;
  CopyWords words_;
  CopyWatch watch_;
  std::function<Result<CopyService*>()> local_ = [] { return nullptr; };
  StoreSize local_size_;
  std::map<std::uint64_t, Job> jobs_;  // that wait for their next call
  std::uint64_t last_job_;
  std::uint64_t wanted_scrubs_ = 0;
  std::int64_t look_ms_ = 0;
  std::int64_t receiving_ms_ = 0;  // when blocks were last known to be on their way here
  std::optional<std::int64_t> gives_up_until_ms_;
  std::set<fs::DirectoryId> counted_local_tops_;
  bool was_idle_ = false;  // the watch, in the last tick
};

}  // namespace kinfs::daemon
