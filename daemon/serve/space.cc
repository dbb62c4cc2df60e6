#include "daemon/serve/space.h"

#include <nlohmann/json.hpp>

#include "cluster/core/members/placement.h"

namespace kinfs::daemon {

nlohmann::ordered_json space_of(const cluster::Node& node) {
  const auto space = node.space();
  nlohmann::ordered_json out = {{"kept", nlohmann::ordered_json::array()},
                                {"waits_for", nlohmann::ordered_json::array()},
                                {"older_host", nullptr}};
  for (const auto& member : node.members()) {
    if (const auto kept = space.kept_bytes.find(member.node); kept != space.kept_bytes.end()) {
      out["kept"].push_back({{"host", member.name}, {"bytes", kept->second}});
    }
    if (cluster::contains(space.waits_for, member.node)) out["waits_for"].push_back(member.name);
    if (space.older_member == member.node) out["older_host"] = member.name;
  }
  return out;
}

}  // namespace kinfs::daemon
