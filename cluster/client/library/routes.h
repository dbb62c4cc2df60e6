// The order in which a client asks hosts: by their health, and the owners of the key first (DeCandia et al. 2007,
// section 6.4). Any host serves any key, so a layout that is out of date costs only time. Does no I/O, and has no
// clock.
//
// Threading: any threads.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "client/library/calls.h"

namespace kinfs::kv {

class Routes {
 public:
  /// `settings` must outlive this object.
  explicit Routes(const Settings& settings);

  /// Returns the URLs of all hosts, the best first.
  std::vector<std::string> hosts_for(const std::string& key) const;
  /// Takes the reply of `url` to GET /layout. After a failure the routes stay as they were.
  Result<void> take_layout(const std::string& url, const Reply& reply);
  /// Takes the reply of `url` to a call.
  void note(const std::string& url, const Reply& reply);
  /// Takes the reply of `url` to GET /health.
  void take_health(const std::string& url, const Reply& reply);
  bool last_writer_wins() const;

  struct Chores {
    std::string layout_from;          // a URL to ask for the layout; may be empty
    std::vector<std::string> probes;  // URLs to ask for their health
  };
  /// Returns each chore once, when it is due. No request is risked on a host that has failed until it passes a probe.
  Chores chores(std::int64_t now_ms);

 private:
  enum class Health : std::uint8_t { kGood, kCutOff, kDown };
  struct Layout {
    std::string name;
    std::uint32_t volume = 0;
    std::string prefix;
    bool last_writer_wins = false;
    std::vector<std::string> urls;                 // empty ones: hosts that cannot be asked
    std::vector<std::vector<std::size_t>> owners;  // by partition; indexes into `urls`
  };
  /// What a layout says about one host.
  struct Listed {
    std::string name, url;
    bool is_silent = false;
  };
  /// Returns the URL at which to ask the host from now on; may be empty. `from` has sent the layout.
  std::string take_url(const std::string& from, const Listed& host);
  void set_health(const std::string& url, Health health);

  const Settings& settings_;
  mutable std::mutex mutex_;
  Layout layout_;
  std::map<std::string, Health> hosts_;       // those of the layout and of the settings, unless withdrawn
  std::map<std::string, std::string> named_;  // the last URL of each host, by its name
  std::set<std::string> withdrawn_;
  bool is_outdated_ = false;
  std::int64_t chores_ms_ = 0, layout_ms_ = 0;
  std::size_t turn_ = 0;  // among the hosts that are asked for the layout
};

}  // namespace kinfs::kv
