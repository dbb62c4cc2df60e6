// Fills the store of a host that is not running with files, far faster than a mount could (large_store.py).
//
//   kinfs-fill-bench DATA-DIRECTORY FILES
//
// The files are files/A/B/C, a hundred in each folder. Each tenth has 4 MiB, and the others have 200 bytes. A block
// consists of some bytes of its own and then zeros, which are not stored. So rows, references and the index of blocks
// are those of a real store of that size, and all files can be read, but the blocks take hardly any space.
#include <fmt/format.h>

#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

#include "fs/format/keys.h"
#include "fs/format/step.h"
#include "storage/disk/rocks_store.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kNamesInFolder = 100;
constexpr std::uint64_t kLargeEvery = 10;
constexpr std::uint64_t kBlocksOfLarge = 16;
constexpr std::size_t kSmallBytes = 200;

template <class T>
T must(Result<T> result) {
  if (!result) {
    fmt::print(stderr, "kinfs-fill-bench: {}\n", result.error().text);
    std::exit(1);
  }
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

/// Writes as a host would that has left the cluster since.
class Filler {
 public:
  explicit Filler(Store& store) : store_(store) {}

  void fill(std::uint64_t files) {
    const auto top = make_folder(root_directory(), "files");
    DirectoryId upper{}, lower{};
    for (std::uint64_t number = 0; number < files; ++number) {
      const auto folder = number / kNamesInFolder;
      if (number % (kNamesInFolder * kNamesInFolder) == 0)
        upper = make_folder(top, std::to_string(folder / kNamesInFolder));
      if (number % kNamesInFolder == 0) lower = make_folder(upper, std::to_string(folder % kNamesInFolder));
      make_file(lower, number);
    }
    batch_.meta = must(store_.meta());
    if (batch_.meta) ++batch_.meta->boot;  // as a run of an older release, which keeps no index of rows
    must(store_.apply(std::exchange(batch_, {})));
    must(store_.sync());
  }

 private:
  EventId next_event() const { return {ClientId{1}, 1, puts_ + 1}; }

  void put(const DirectoryId& folder, const std::string& name, Bytes value, const Entry* entry) {
    Version version{.event = next_event(), .time_ns = now_ns_, .host = "filler", .value = std::move(value)};
    version.hlc.value = Hlc::from_ms(now_ns_ / 1'000'000).value + ++puts_;
    version.tree = entry != nullptr ? tree_of(*entry) : std::nullopt;
    facts_.write({.kind = entry != nullptr ? Step::Kind::kWrite : Step::Kind::kNoName, .after = entry}, &version);
    const RowKey key{kVolumeHome, partition_key(folder), sort_key(name)};
    if (version.tree) batch_.put_refs.push_back({*version.tree, key});
    Row row;
    add_version(row, std::move(version), {NodeId{1}, puts_});
    batch_.rows.emplace_back(key, std::move(row));
    if (batch_.rows.size() == kNamesInFolder) must(store_.apply(std::exchange(batch_, {})));
  }

  DirectoryId make_folder(const DirectoryId& parent, const std::string& name) {
    const Entry entry{.type = FileType::kDirectory, .directory_id = directory_id(parent, name, 0)};
    put(entry.directory_id, "", encode(DirectoryAttributes{.mtime_ns = now_ns_}), nullptr);
    put(parent, name, encode(entry), &entry);
    return entry.directory_id;
  }

  Digest256 put_block(const FileId& file, Bytes bytes) {
    const auto hash = sha256(bytes);
    must(store_.put_block({kVolumeHome, Bytes(bytes_view(file)), 0, hash}, share(std::move(bytes)), 1));
    return hash;
  }

  void make_file(const DirectoryId& folder, std::uint64_t number) {
    Entry entry{.mode = 0644, .mtime_ns = now_ns_, .file_id = file_id(next_event())};
    if (number % kLargeEvery == 0) {
      Bytes node;
      for (std::uint64_t block = 0; block < kBlocksOfLarge; ++block)
        node.append(bytes_view(put_block(entry.file_id, fmt::format("block {} of file {}\n", block, number))));
      entry.size = kBlocksOfLarge * kBlockBytes;
      entry.root = TreeRoot{1, put_block(entry.file_id, std::move(node))};
      entry.blocks_synced = true;
    } else {
      entry.content = fmt::format("{:<{}}", fmt::format("file {}", number), kSmallBytes);
      entry.size = kSmallBytes;
    }
    put(folder, std::to_string(number % kNamesInFolder), encode(entry), &entry);
  }

  Store& store_;
  const std::int64_t now_ns_ = std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
  FactWriter facts_;
  Batch batch_;
  std::uint64_t puts_ = 0;
};

/// Otherwise the start of the daemon would pay for what RocksDB has left to do.
void wait_for_compactions(Store& store) {
  store.release_memory();
  for (auto before = std::clock();;) {
    std::this_thread::sleep_for(std::chrono::seconds(2));  // tidy: allow sleep, the time of a measurement
    const auto now = std::clock();
    if (now - std::exchange(before, now) < CLOCKS_PER_SEC / 200) return;
  }
}

}  // namespace
}  // namespace kinfs::fs

int main(int argc, char** argv) {
  const std::string_view count = argc == 3 ? argv[2] : "";
  std::uint64_t files = 0;
  if (std::from_chars(count.begin(), count.end(), files).ptr != count.end() || files == 0) {
    fmt::print(stderr, "usage: kinfs-fill-bench DATA-DIRECTORY FILES\n");
    return 2;
  }
  const auto store = kinfs::fs::must(kinfs::RocksStore::open(argv[1]));
  kinfs::fs::Filler(*store).fill(files);
  kinfs::fs::wait_for_compactions(*store);
  return 0;
}
