#include "storage/model/bans.h"

#include <cstdint>
#include <limits>
#include <utility>

#include "storage/model/record.pb.h"

namespace kinfs {

Bans merge(const Bans& a, const Bans& b) {
  Bans out = a;
  for (const auto& entry : b) {
    const Ban& theirs = entry.second;
    Ban& ours = out.insert(entry).first->second;
    std::erase_if(ours.known, [&](NodeId node) { return !theirs.known.contains(node); });
    if (theirs.is_theft && !std::exchange(ours.is_theft, true)) ours.heard.clear();
    if (theirs.is_theft == ours.is_theft) ours.heard.insert(theirs.heard.begin(), theirs.heard.end());
  }
  return out;
}

Bytes encode_bans(const Bans& bans) {
  record::Bans out;
  for (const auto& [node, ban] : bans) {
    auto& to = *out.add_ban();
    to.set_node(static_cast<std::uint64_t>(node));
    to.set_is_removal(!ban.is_theft);
    for (const auto host : ban.known) to.add_known(static_cast<std::uint64_t>(host));
    for (const auto host : ban.heard) to.add_heard(static_cast<std::uint64_t>(host));
  }
  return out.SerializeAsString();
}

Result<Bans> decode_bans(ByteView bytes) {
  Bans out;
  if (bytes.empty()) return out;
  record::Bans in;
  const bool fits = bytes.size() <= static_cast<std::size_t>(std::numeric_limits<int>::max());
  if (!fits || !in.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return fail(Errc::kCorrupt, "a list of stolen hosts does not parse: it was cut or changed");
  }
  for (const auto& from : in.ban()) {
    if (from.node() == 0) return fail(Errc::kCorrupt, "a list of stolen hosts has an entry without a host");
    auto& ban = out[NodeId{from.node()}];
    ban.is_theft = !from.is_removal();
    for (const auto host : from.known()) ban.known.insert(NodeId{host});
    for (const auto host : from.heard()) ban.heard.insert(NodeId{host});
  }
  return out;
}

}  // namespace kinfs
