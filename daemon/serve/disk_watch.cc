#include "daemon/serve/disk_watch.h"

#include <fmt/format.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>

#include <chrono>
#include <fstream>
#include <memory>
#include <vector>

#include "cluster/net/disk_question.h"
#include "cluster/net/unix_path.h"
#include "daemon/serve/notify.h"

namespace kinfs::daemon {
namespace {

constexpr std::chrono::milliseconds kLoopPatience{100};  // a client reads the answer 200 ms after its question

bool thread_sleeps(pid_t thread) {
  std::string stat;
  std::getline(std::ifstream(fmt::format("/proc/self/task/{}/stat", thread)), stat);
  const auto name_end = stat.rfind(") ");
  return name_end != std::string::npos && (stat[name_end + 2] == 'D' || stat[name_end + 2] == 'S');
}

}  // namespace

DiskWatch::DiskWatch(cluster::EventLoop& loop, const std::string& socket, std::function<bool()> sync_stalls)
    : loop_(loop), path_(socket + cluster::kDiskSocketEnding), sync_stalls_(std::move(sync_stalls)) {
  auto listener = cluster::listen_beside(path_, SOCK_STREAM);
  if (!listener) {
    spdlog::warn("cannot listen at {}: {}. Programs get errors if the disk stands still for long; see node.socket",
                 path_, listener.error().text);
    return;
  }
  listener_ = std::move(*listener);
  thread_ = std::thread([this] { run(); });
}

DiskWatch::~DiskWatch() {
  if (!listener_) return;
  ::shutdown(listener_.get(), SHUT_RDWR);
  thread_.join();
  ::unlink(path_.c_str());
}

void DiskWatch::run() {
  const auto watchdog_ms = static_cast<int>(watchdog_interval_ms());
  std::int64_t notified_ms = 0;
  for (;;) {
    pollfd wait{listener_.get(), POLLIN, 0};
    ::poll(&wait, 1, watchdog_ms > 0 ? watchdog_ms : -1);
    if ((wait.revents & POLLHUP) != 0) return;
    std::vector<Descriptor> clients;
    while (Descriptor client{::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK)})
      clients.push_back(std::move(client));
    // Without a free descriptor, the listener stays readable.
    if (clients.empty() && wait.revents == POLLIN) std::this_thread::sleep_for(kLoopPatience);
    const bool stalls = disk_stalls();
    const char answer = stalls ? cluster::kDiskStalls : cluster::kDiskWorks;
    for (const auto& client : clients) ::send(client.get(), &answer, 1, MSG_NOSIGNAL);
    // A restart would wait for the same disk, and programs would get errors meanwhile. Notices stay rare, because they
    // block if systemd waits for that disk too, and its queue is full.
    const auto now_ms = cluster::EventLoop::mono_ms();
    if (!stalls || now_ms - notified_ms < watchdog_ms / 2) continue;
    notified_ms = now_ms;
    notify_alive();
  }
}

bool DiskWatch::disk_stalls() {
  if (!sync_stalls_) return true;
  if (!asked_.valid() || asked_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    const auto task = std::make_shared<std::packaged_task<bool()>>(sync_stalls_);
    asked_ = task->get_future();
    loop_.post([task] { (*task)(); });
  }
  return asked_.wait_for(kLoopPatience) == std::future_status::ready ? asked_.get() : thread_sleeps(loop_thread_);
}

}  // namespace kinfs::daemon
