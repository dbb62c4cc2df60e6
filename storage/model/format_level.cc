#include "storage/model/format_level.h"

#include <fmt/format.h>

#include "storage/model/record.pb.h"

namespace kinfs {

Bytes encode_level_words(const LevelWords& words) {
  record::LevelWords out;
  for (const auto& [node, word] : words) {
    auto& to = *out.add_word();
    to.set_node(static_cast<std::uint64_t>(node));
    to.set_daemon(number_of(word.reads.daemon));
    to.set_all(number_of(word.reads.all));
    to.set_said(word.said.value);
  }
  return out.SerializeAsString();
}

LevelWords decode_level_words(ByteView bytes) {
  record::LevelWords in;
  LevelWords out;
  if (!in.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return out;
  for (const auto& word : in.word()) {
    out[NodeId{word.node()}] = {{FormatLevel{word.daemon()}, FormatLevel{word.all()}}, Hlc{word.said()}};
  }
  return out;
}

Error too_old(FormatLevel reads, FormatLevel level) {
  return {Errc::kRefused, fmt::format("this cluster is at format level {}, and this release of kinfs reads only level "
                                      "{}: upgrade kinfs on this host, then start its daemon and its mounts again",
                                      number_of(level), number_of(reads))};
}

}  // namespace kinfs
