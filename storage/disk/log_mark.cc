#include "storage/disk/log_mark.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>

#include "storage/base/descriptor.h"
#include "storage/disk/raw_log.h"

namespace kinfs {
namespace {

std::string log_mark_line(std::uint64_t sequence) { return fmt::format("{0:020} {0:020}\n", sequence); }

}  // namespace

void LogMark::save(const std::string& path) {
  const std::uint64_t sequence = synced_;
  if (sequence == saved_) return;
  const Descriptor file(::open((path + "/db/SYNCED").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  const auto line = log_mark_line(sequence);
  if (file && ::write(file.get(), line.data(), line.size()) == std::ssize(line)) saved_ = sequence;
}

std::uint64_t read_log_mark(const std::string& path) {
  const auto line = read_what_is_left(path + "/db/SYNCED", 0, 64).value_or(Bytes());
  const std::uint64_t synced = std::strtoull(line.c_str(), nullptr, 10);
  return line == log_mark_line(synced) ? synced : 0;
}

bool has_synced_writes_behind_damage(const std::string& path) {
  const auto synced = read_log_mark(path);
  if (synced == 0) return false;
  std::map<std::uint64_t, std::string> logs;
  std::error_code error;
  for (std::filesystem::directory_iterator it(path + "/db", error), end; !error && it != end; it.increment(error)) {
    if (it->path().extension() == ".log") logs[std::strtoull(it->path().filename().c_str(), nullptr, 10)] = it->path();
  }
  bool are_whole = true, has_found = false;
  for (const auto& [number, name] : logs) {
    are_whole &= each_log_record(read_what_is_left(name).value_or(Bytes()), [&](ByteView batch, bool follows_damage) {
      has_found |= (follows_damage || !are_whole) && RawFields(batch).fixed(8) <= synced;
      return true;
    });
  }
  return has_found;
}

}  // namespace kinfs
