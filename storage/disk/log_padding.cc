#include "storage/disk/log_padding.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>

#include "storage/disk/raw_log.h"

namespace kinfs {

LogPadding::LogPadding(const std::string& path) : file_(::open(path.c_str(), O_WRONLY | O_CLOEXEC)) {}

void LogPadding::before_append(std::uint64_t bytes) {
  const auto end = size_ += bytes;
  if (end <= zeros_end_ || end > wanted_until_) return;
  const Bytes zeros(kBytes, '\0');
  (void)!::pwrite(file_.get(), zeros.data(), zeros.size(), static_cast<off_t>(end));
  zeros_end_ = end + kBytes;
}

void LogPadding::synced() {
  constexpr std::uint64_t kSmallBytes = 64 << 10;
  constexpr std::chrono::seconds kOften(1);
  const auto now = std::chrono::steady_clock::now();
  const std::uint64_t size = size_;
  const bool is_small = size - std::exchange(synced_size_, size) <= kSmallBytes;
  wanted_until_ = now - std::exchange(synced_at_, now) < kOften && is_small ? size + kSmallBytes : 0;
}

void LogPadding::remove(std::uint64_t size) {
  if (zeros_end_ > size) (void)!::ftruncate(file_.get(), static_cast<off_t>(size));
}

void remove_log_padding(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(folder, error), end; !error && it != end; it.increment(error)) {
    std::error_code ignored;
    const auto size = it->path().extension() == ".log" ? it->file_size(ignored) : 0;
    if (size == 0 || ignored) continue;
    const auto from = (size - std::min(size, 2 * LogPadding::kBytes)) / kLogPageBytes * kLogPageBytes;
    const auto tail = read_what_is_left(it->path(), from);
    const auto kept = tail ? without_padding(*tail).size() : 0;
    // More zeros than these are no padding.
    if (tail && kept < tail->size() && (kept != 0 || from == 0))
      std::filesystem::resize_file(it->path(), from + kept, ignored);
  }
}

}  // namespace kinfs
