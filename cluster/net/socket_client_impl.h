// The state of SocketClient, shared by socket_client.cc (calls, inside the strand) and socket_client_io.cc (the I/O
// thread).
//
// Ownership: `io_` and `elsewhere_` belong to the I/O thread, `watched_` has its own lock, and all other members belong
// to the strand. Only the I/O thread connects, reads and closes. It reads without the strand, and takes the strand to
// change the other members. A calling thread only writes to the own daemon's socket, or adds requests for another
// daemon to `outbox_`.
//
// Requests go to the own daemon while `writer_` is set, to another host's daemon while `away_` is true, and else
// nowhere. Whenever that changes, all unanswered requests are sent again unchanged: from their events a daemon sees
// what was done already.
//
// Times are awake_ms() unless they say otherwise.
//
// Invariants: those of call_table.h. A call's promise is set exactly once, after the call was taken from the table.
#pragma once

#include <atomic>
#include <set>
#include <thread>
#include <vector>

#include "cluster/net/call_table.h"
#include "cluster/net/disk_question.h"
#include "cluster/net/elsewhere.h"
#include "cluster/net/frame_stream.h"
#include "cluster/net/socket_client.h"

namespace kinfs::cluster {

struct SocketClient::Impl {
  Impl(SocketClientOptions options, std::mutex& strand, HlcClock& clock)
      : options_(std::move(options)), strand_(strand), clock_(clock) {}
  ~Impl();
  Result<void> start();

  Result<void> watch(int fd, std::function<bool()> readable);
  void unwatch();

  Promise<Answer> call(Request request);

  SocketClientOptions options_;
  std::mutex& strand_;
  HlcClock& clock_;
  std::atomic<NodeId> host_id_{};
  std::atomic<bool> roams_{false};  // the own host, as its daemon said last
  std::atomic<std::uint64_t> detours_{0}, connections_{0};
  struct {
    std::atomic<std::uint64_t> gets{0}, scans{0}, puts{0}, put_rows{0}, blocks_put{0}, blocks_got{0};
    std::atomic<std::uint64_t> flushes{0}, went_over{0}, came_back{0};
  } sent_;

  bool is_away() const { return away_; }
  bool is_at_home() const { return writer_.has_value(); }

 private:
  enum : std::uint64_t { kWakeEvent, kTimerEvent, kSocketEvent, kTrialEvent, kLineEvent, kMonitorEvent, kWatchedEvent };

  void count(const Request& request);
  void send(Call& call);
  void send_all();
  void flush();
  void want_output(bool wanted);
  void wake();
  void finish(std::uint64_t id, Answer answer);
  void send_in_turn(Call& call);
  bool ask_again(Call& call, const Answer& answer);
  bool failed_by_stall(const Call& call, const Error& error) const;
  void look_at_disk();
  void send_those_in_turn(std::size_t most);
  void expire();
  void arm();

  // The I/O thread.
  void run();
  void on_event(std::uint64_t event, std::uint32_t what);
  void serve_watched();
  void connect_home();
  void read_socket();
  void complete(std::vector<Received<ClientFrame>> frames);
  void attach(int fd);
  void detach();
  void introduce();
  bool introduced(const Answer& answer);
  void ask_anew_after_standstill();
  void doubt();
  bool is_silent(std::int64_t ms);
  void begin_trial(int fd);
  void read_trial();
  void end_trial();
  bool can_wait_for_home();
  void look_elsewhere();
  void go_elsewhere();
  void come_home(int fd);
  void hear_elsewhere();
  std::int64_t ms_to_introduction() const;
  int wait_ms() const;
  void notice(const std::string& words) const;

  bool stopping_ = false;
  std::uint64_t next_id_ = 1;
  const std::uint64_t boot_ = random_boot();
  CallTable calls_;
  // Calls that were refused with kBusy, and later ones that wait behind them. They are sent in this order, a few at a
  // time and two for each answer. So the oldest comes first, and a crowded daemon gets no more than it can take.
  std::set<std::uint64_t> again_;
  std::int64_t waiting_since_ms_ = 0;  // since when there has been an open call
  std::optional<FrameWriter> writer_;  // empty while there is no working connection
  int fd_ = -1;
  bool output_wanted_ = false;
  bool timer_armed_ = false;
  bool timer_is_slow_ = false;
  std::int64_t slept_ms_ = 0;             // AwakeTime::slept_ms, when the open calls were last known to be good
  std::atomic<std::int64_t> used_ms_{0};  // EventLoop::mono_ms() of the last call that another daemon can answer
  DiskQuestion disk_{options_.socket_path};
  std::int64_t looked_at_disk_ms_ = 0;
  bool away_ = false;
  std::vector<Elsewhere::Item> outbox_;
  bool woken_ = false;

  int epoll_fd_ = -1;
  int wake_fd_ = -1;
  int timer_fd_ = -1;
  std::atomic<bool> quit_{false};
  struct {
    std::mutex mutex;  // held while `readable` runs; taken before the strand
    std::atomic<int> fd{-1};
    std::function<bool()> readable;
  } watched_;
  struct {  // the I/O thread's own
    int fd = -1;
    std::optional<FrameReader> reader;
    // A second connection to the own daemon. It asks for a sign of life when the first one is silent or was given up.
    int trial_fd = -1;
    std::optional<FrameReader> trial_reader;
    std::int64_t trial_ms = 0;    // when this trial began
    std::int64_t doubted_ms = 0;  // when the first trial began; 0: the daemon is not in doubt
    std::int64_t unready_ms = 0;  // when the own daemon first said that it is not ready, while no other host serves us
    std::int64_t retry_ms = 0;
    std::int64_t connect_at_ms = 0;
    std::int64_t heard_ms = 0;
    std::int64_t introduced_ms = 0;  // EventLoop::mono_ms(): the hosts change during a standstill too
    std::uint64_t introductions = 0;
    bool given_up = false;  // the own daemon counts as gone until it answers
    bool away = false;      // a copy of away_
    bool noticed = false;   // options_.notice was told that another host serves us
  } io_;
  std::optional<Elsewhere> elsewhere_;
  std::thread thread_;
};

}  // namespace kinfs::cluster
