#include "daemon/serve/scrub_place.h"

#include <fmt/format.h>

#include <mutex>
#include <sstream>
#include <utility>

#include "fs/format/keys.h"
#include "storage/base/whole_file.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {
constexpr const char* kScrubFile = "/scrub";
constexpr std::size_t kMostScrubFileBytes = 64 << 10;
constexpr std::int64_t kScrubFileEveryMs = 300'000;

/// The name of a file would outlast `kinfs forget` here. The hash before it tells the place well enough.
ByteView key_without_name(const cluster::ScrubPosition& at) {
  const auto key = parse_row_key(at.after);
  const bool is_file = at.kind == ItemKind::kRow && key && key->volume == kVolumeHome;
  return ByteView(at.after).substr(0, at.after.size() - (is_file ? fs::name_of(key->sort_key).size() : 0));
}
}  // namespace

struct ScrubPlace::File {
  std::string path;
  std::mutex mutex;
  std::uint64_t last_write = 0;
};

cluster::ScrubPosition ScrubPlace::read(const std::string& data_dir) {
  std::istringstream text(read_whole_file(data_dir + kScrubFile, kMostScrubFileBytes).value_or(""));
  std::uint16_t partition = 0;
  std::string kind, key;
  text >> partition >> kind >> key;
  if (partition >= kPartitions) return {};
  return {partition, kind == "blocks" ? ItemKind::kBlock : ItemKind::kRow, from_hex(key).value_or("")};
}

ScrubPlace::ScrubPlace(const cluster::Node& node, Platform& platform, const std::string& data_dir)
    : node_(node),
      platform_(platform),
      file_(std::make_shared<File>()),
      written_(read(data_dir)),
      written_ms_(platform.now().mono_ms) {
  file_->path = data_dir + kScrubFile;
}

Platform::Work ScrubPlace::next_write() {
  written_ = node_.scrub_position();
  written_ms_ = platform_.now().mono_ms;
  auto text = fmt::format("{} {} {}\n", written_.partition, written_.kind == ItemKind::kBlock ? "blocks" : "rows",
                          to_hex(key_without_name(written_)));
  return [file = file_, number = ++writes_, text = std::move(text)] {
    const std::lock_guard lock(file->mutex);
    if (number > file->last_write) {
      file->last_write = number;
      // After a failure, as on a full disk, the next start reads some items twice.
      (void)write_whole_file(file->path, text, 0600);
    }
    return Result<Bytes>();
  };
}

void ScrubPlace::tick() {
  const auto& at = node_.scrub_position();
  const bool is_due = at.partition != written_.partition || platform_.now().mono_ms >= written_ms_ + kScrubFileEveryMs;
  if (is_due && at != written_) platform_.compute(next_write(), [](const Result<Bytes>&) {});
}

void ScrubPlace::close() {
  if (node_.scrub_position() != written_) (void)next_write()();
}

}  // namespace kinfs::daemon
