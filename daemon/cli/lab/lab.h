// kinfs lab: a cluster of several hosts on one machine, each with its own daemon and mount.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

inline constexpr int kMaxLabHosts = 32;

/// `nodes`: 1 to kMaxLabHosts.
/// The ports are those of the first host; 0: none.
int lab_up(const std::string& directory, int nodes, bool roaming, int metrics_port, int http_port);
/// Without a directory, shows all labs.
int lab_status(const std::string& directory, bool json);
/// Cuts these hosts off from all others. Hosts that are cut off already stay so.
int lab_cut(const std::string& directory, const std::vector<std::string>& hosts);
/// Ends all cuts, then waits until the hosts see each other and have handed over what they kept. Returns 1 when a
/// host is not back in time. lab_start() waits in the same way.
int lab_heal(const std::string& directory);
/// Kills with SIGKILL. The dead mount stays in place until lab_start() or lab_down().
int lab_kill(const std::string& directory, const std::string& host, bool daemon_only);
int lab_start(const std::string& directory, const std::string& host);
int lab_down(const std::string& directory);

}  // namespace kinfs::daemon
