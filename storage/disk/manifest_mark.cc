// See manifest_mark.h.
#include "storage/disk/manifest_mark.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <system_error>

#include "storage/base/bytes.h"
#include "storage/base/descriptor.h"
#include "storage/disk/damage.h"
#include "storage/disk/data_directory.h"

namespace kinfs {
namespace {

struct Mark {
  std::uint64_t manifest = 0;  // its number
  std::uint64_t size = 0;      // in bytes
  std::uint64_t log = 0;       // the number of the newest log
  std::string digest;          // of the manifest, `size` bytes of it, in hex; empty: not known
};

/// Reads the present state of the files; nullopt: there is no manifest.
std::optional<Mark> look(const std::string& database) {
  Mark mark;
  std::string current;
  std::ifstream(database + "/CURRENT") >> current;
  if (std::sscanf(current.c_str(), "MANIFEST-%lu", &mark.manifest) != 1) return std::nullopt;
  std::error_code error;
  mark.size = std::filesystem::file_size(database + "/" + current, error);
  if (error) return std::nullopt;
  for (std::filesystem::directory_iterator it(database, error), end; !error && it != end; it.increment(error)) {
    std::uint64_t log = 0;
    int matched = 0;
    const std::string name = it->path().filename().native();
    if (std::sscanf(name.c_str(), "%lu.log%n", &log, &matched) == 1 && matched == static_cast<int>(name.size())) {
      mark.log = std::max(mark.log, log);
    }
  }
  if (error) return std::nullopt;
  return mark;
}

bool flushed(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  return file && ::fsync(file.get()) == 0;
}

/// Returns the hash of the first `size` bytes; empty if they cannot be read.
std::string digest_of(const std::string& path, std::uint64_t size) {
  std::ifstream file(path, std::ios::binary);
  Bytes bytes(size, '\0');
  if (!file.read(bytes.data(), static_cast<std::streamsize>(size))) return {};
  return to_hex(bytes_view(sha256(bytes)));
}

std::string manifest_path(const std::string& database, const Mark& mark) {
  return fmt::format("{}/MANIFEST-{:06}", database, mark.manifest);
}

std::optional<Mark> read_mark(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  if (!std::getline(file, line) || file.eof()) return std::nullopt;  // a whole line ends in a newline
  Mark mark;
  std::array<char, 65> digest{};
  const int read =
      std::sscanf(line.c_str(), "kinfs mark 1 %lu %lu %lu %64s", &mark.manifest, &mark.size, &mark.log, digest.data());
  if (read < 3) return std::nullopt;
  mark.digest = digest.data();
  return mark;
}

}  // namespace

Result<void> ManifestMark::check() const {
  const auto known = read_mark(mark_);
  if (!known) return {};
  const auto found = look(database_);
  if (!found) return {};  // RocksDB itself reports this
  const bool same = found->manifest == known->manifest;
  const bool shorter = same && found->size < known->size;
  const bool changed = same && !shorter && !known->digest.empty() &&
                       digest_of(manifest_path(database_, *known), known->size) != known->digest;
  if (found->manifest >= known->manifest && !shorter && !changed && found->log >= known->log) return {};
  const std::string what = found->log < known->log ? fmt::format("its log {:06} is missing", known->log)
                           : changed
                               ? fmt::format("its manifest {:06} was changed", known->manifest)
                               : fmt::format("its manifest {:06} was {} bytes long", known->manifest, known->size);
  return fail(Errc::kCorrupt,
              fmt::format("{}: the database lost a part of its files: {}. Nothing was deleted. {}. Otherwise {}",
                          database_, what, kBeginEmpty, kSalvageAdvice));
}

void ManifestMark::renew() {
  const std::lock_guard lock(mutex_);
  const auto mark = look(database_);
  // The files must be on disk before the mark that describes them.
  if (!mark || !flushed(manifest_path(database_, *mark)) || !flushed(database_)) return;
  const auto digest = digest_of(manifest_path(database_, *mark), mark->size);
  if (digest.empty()) return;
  const std::string line =
      fmt::format("kinfs mark 1 {:020} {:020} {:020} {}\n", mark->manifest, mark->size, mark->log, digest);
  const Descriptor file(::open(mark_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  // The line always has the same length, so that one write replaces it.
  if (file && ::pwrite(file.get(), line.data(), line.size(), 0) != std::ssize(line)) ::unlink(mark_.c_str());
}

}  // namespace kinfs
