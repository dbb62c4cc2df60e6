// One host without I/O: a node, and the services beside it. The daemon, the node of local folders and the simulator all
// run this class, each on a Platform and a Store of its own.
//
// Invariants:
//  - Each request passes the table of commands and rights (commands.h).
//  - Each request is answered once, unless the host ends first.
//  - Each batch of the node passes the index of rows and the history, and each service hears of it.
//
// Threading: one thread, that of the platform.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "daemon/host/fresh_answers.h"
#include "daemon/host/peer_calls.h"
#include "daemon/host/queue_reader.h"
#include "daemon/host/runner.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

struct Checkpoint;
class ConflictCare;
class CopyService;
class DamageLog;
class History;
class Instants;
class NameFeed;
class RowIndex;
class TreeCare;
class UseKeeper;
class WaitingRows;

struct HostConfig {
  enum class Services : std::uint8_t {
    kNone,     // for simulated rows that are no files
    kMenders,  // for local folders
    kAll,
  };
  cluster::NodeConfig node;
  std::uint64_t seed = 0;  // of the node's random choices
  Services services = Services::kAll;
  ClientId client{};  // of the services' puts; no other client has it, nor had it before
  std::string name;
  std::string socket;  // of the daemon, for refusals
  std::shared_ptr<cluster::PutQueue> queue = nullptr;  // of the last run, if the store has lost nothing since
};

class Host final : public NodeAccess {
 public:
  /// `store` and `platform` must outlive the host.
  Host(HostConfig config, Store& store, Platform& platform);
  ~Host() override;
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  /// Starts the node and the services. Call it first. Fails as Runner::start() does.
  Result<void> start();
  /// Makes a service that lives as long as the host, and enters its commands. It may refer to the earlier services.
  template <class S, class... Parts>
  S& add(Parts&&... parts) {
    return static_cast<S&>(adopt(std::make_unique<S>(std::forward<Parts>(parts)...)));
  }

  // --- inputs ---
  /// Calls `reply` once, perhaps before it returns; with kTimeout if the node gives no answer within about `ttl_ms`.
  /// `reply` must not call the host.
  void serve(Caller caller, cluster::Request request, std::uint32_t ttl_ms, Reply reply, std::uint64_t connection = 0);
  void receive(cluster::Message message);
  /// Ends Platform::sync() for these tokens.
  void synced(std::vector<std::uint64_t> tokens, Result<void> outcome);
  /// Call it within kTickMs of next_tick_ms(); more often does no harm.
  void tick();
  static constexpr std::int64_t kTickMs = 10;
  /// Returns the Time::mono_ms at which a tick is due: within a second. Any input changes it.
  std::int64_t next_tick_ms() const;

  // --- ending ---
  /// Stops the services, so that the requests under way can end.
  void stop();
  bool has_requests() const { return !waiting_.empty() || !queue_.idle(); }
  /// Ends all coroutines of the services. Call it before the host goes, and give it no input afterwards.
  void close();

  // --- for services ---
  cluster::Node& node() { return node_; }
  const cluster::Node& node() const override { return node_; }
  const Reader& store() const override { return store_; }
  void request(cluster::Request request, std::uint32_t ttl_ms, Reply reply) override;
  /// See Platform::compute(). Fails with kTimeout if the host is closed first.
  Task<Result<Bytes>> compute(Platform::Work work);
  /// Ends when all that the store has taken is on the disk. Fails as Store::sync() and compute() do.
  Task<Result<Unit>> sync();
  /// These need start(). client(), copies() and instants() need the menders, and the others all services.
  PeerCalls& peers() { return *peers_; }
  Client& client();
  CopyService& copies() { return *copies_; }
  const ConflictCare& conflicts() const { return *conflicts_; }
  History& history() { return *history_; }
  NameFeed& feed() { return *feed_; }
  Instants& instants() { return *instants_; }
  UseKeeper& uses() { return *uses_; }
  const RowIndex& index() const { return *index_; }

  /// Gathers the reports of the node and all services. Has no effects, so a node at rest may take a dead host for up.
  Status status() const;
  /// The same after a look at the copies of the latest changes. It is an input: the host may call others.
  Status fresh_status();
  /// Whether no service has work to do.
  bool idle() const;

 private:
  struct Running {
    std::unique_ptr<Service> service;
    std::int64_t due_ms = 0;
  };
  struct Waiting {
    Reply reply;
    std::int64_t until_ms = 0;
  };
  void add_services(const Checkpoint& last);
  void block_saved(const BlockKey& key);
  Checkpoint checkpoint();
  Service& adopt(std::unique_ptr<Service> service);
  /// Returns the row of an AdminRequest; null if there is none.
  const Command* command_of(const cluster::Request& request) const;
  struct Asked {
    Caller caller;
    cluster::Request request;
    std::uint32_t ttl_ms;
    Reply reply;
    std::uint64_t connection = 0;
    bool is_for_program = true;  // else for a service
  };
  void admit(Asked asked);
  void pass_queue(Asked& asked);
  void dispatch(Asked& asked);
  void deliver(cluster::Message& message);
  bool serve_peer(const cluster::Message& message);
  Result<void> apply(Batch& batch);
  void answer(std::uint64_t number, cluster::Answer answer);
  void end_own(std::uint64_t number, cluster::Answer answer);
  void end_late_requests(std::int64_t now_ms);

  HostConfig config_;
  Store& store_;
  Platform& platform_;
  const std::unique_ptr<DamageLog> damage_;
  cluster::Node node_;
  std::unique_ptr<RowIndex> index_;   // null with Services::kNone
  std::unique_ptr<History> history_;  // null without Services::kAll
  Runner runner_;
  QueueReader queue_;
  std::vector<Running> services_;
  std::map<std::string_view, Command> commands_;
  PeerCalls* peers_ = nullptr;
  TreeCare* menders_ = nullptr;
  CopyService* copies_ = nullptr;
  ConflictCare* conflicts_ = nullptr;
  NameFeed* feed_ = nullptr;
  UseKeeper* uses_ = nullptr;
  Instants* instants_ = nullptr;
  WaitingRows* guards_ = nullptr;
  FreshAnswers fresh_answers_;
  std::unordered_map<std::uint64_t, Waiting> waiting_;  // for the node
  std::map<std::uint64_t, Reply> own_;                  // the services' requests and computations
  std::uint64_t last_number_ = 0;
  std::int64_t sweep_ms_ = 0;
  bool is_stopping_ = false, is_closed_ = false;
};

}  // namespace kinfs::daemon
