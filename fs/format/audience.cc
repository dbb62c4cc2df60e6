#include "fs/format/audience.h"

#include "fs/format/parse.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs {

Audience audience_of(const Version& version) {
  Audience out;
  if (version.tombstone || !may_be_directory(version.value)) return out;
  format::Entry in;
  if (!parse(in, version.value, "an entry")) return out;
  for (const auto host : in.audience()) out.insert(NodeId{host});
  return out;
}

void set_audience(const Audience& audience, Version* version) {
  format::Entry more;
  for (const auto host : audience) more.add_audience(static_cast<std::uint64_t>(host));
  version->value += more.SerializeAsString();  // protobuf reads two messages in a row as one
}

bool is_shown_to(const Version& version, NodeId reader) {
  if (reader == kAllHosts) return true;
  const auto audience = audience_of(version);
  return audience.empty() || audience.contains(reader);
}

std::map<Dot, DirectoryId> kept_for_others(const Row& row, NodeId reader) {
  std::map<Dot, DirectoryId> out;
  for (const auto& version : row.versions) {
    if (is_shown_to(version, reader)) continue;
    if (const auto entry = decode_entry(version.value)) out.emplace(version.dot, entry->directory_id);
  }
  return out;
}

std::optional<NodeId> holder_in(const Version& version) {
  const auto entry = decode_entry(version.value);
  if (!entry || entry->content.size() != sizeof(NodeId)) return std::nullopt;
  return NodeId{read_be64(entry->content)};
}

}  // namespace kinfs::fs
