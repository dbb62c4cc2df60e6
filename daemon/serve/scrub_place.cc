#include "daemon/serve/scrub_place.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {
constexpr const char* kScrubFile = "/scrub";
constexpr std::size_t kMostScrubFileBytes = 16;
}  // namespace

std::uint16_t ScrubPlace::read(const std::string& data_dir) {
  const auto text = read_whole_file(data_dir + kScrubFile, kMostScrubFileBytes).value_or("");
  std::uint16_t partition = 0;
  std::from_chars(text.data(), text.data() + text.size(), partition);
  return partition < kPartitions ? partition : 0;
}

ScrubPlace::ScrubPlace(const cluster::Node& node, const std::string& data_dir)
    : node_(node), data_dir_(data_dir), written_(read(data_dir)) {}

void ScrubPlace::tick() {
  const auto partition = static_cast<std::uint16_t>(node_.scrubbed() * kPartitions);
  if (std::exchange(written_, partition) == partition) return;
  // After a failure, as on a full disk, the next start reads some partitions twice.
  (void)write_whole_file(data_dir_ + kScrubFile, fmt::format("{}\n", partition), 0600);
}

}  // namespace kinfs::daemon
