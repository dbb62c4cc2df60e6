#include "storage/disk/damage.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>

#include "storage/base/descriptor.h"
#include "storage/base/whole_file.h"

namespace kinfs {
namespace {

namespace stdfs = std::filesystem;

std::string file_in(const std::string& path) { return path + "/DAMAGED"; }
std::string cut_file(const std::string& path) { return path + "/LOG.cut"; }
stdfs::path log_folder(const std::string& path) { return path + "/db.damaged/logs"; }

/// Gives the file a second name, or copies it. A log is never written to again once its database is opened.
bool link_or_copy(const stdfs::path& from, const stdfs::path& to) {
  std::error_code error;
  stdfs::create_hard_link(from, to, error);
  if (error) stdfs::copy_file(from, to, stdfs::copy_options::skip_existing, error);
  return !error;
}

}  // namespace

void note_damage(const std::string& path, std::string_view what) {
  const Descriptor file(::open(file_in(path).c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file) return;  // the file exists, or cannot be made: then the damage is found again
  // The text need not be synced or complete: the file's existence is enough.
  (void)!::write(file.get(), what.data(), what.size());
}

std::string noted_damage(const std::string& path) {
  std::ifstream file(file_in(path), std::ios::binary);
  if (!file) return {};
  std::string what{std::istreambuf_iterator<char>(file), {}};
  return what.empty() ? "a part of it cannot be read" : what;
}

void forget_damage(const std::string& path) { ::unlink(file_in(path).c_str()); }

bool names_partition(const Bytes& bits, std::uint16_t partition) {
  return partition / 8u < bits.size() && (bits[partition / 8] >> partition % 8 & 1) != 0;
}

void name_partition(Bytes& bits, std::uint16_t partition) {
  bits.resize(kPartitions / 8);
  bits[partition / 8] = static_cast<char>(bits[partition / 8] | 1 << partition % 8);
}

NodeMeta after_damage(NodeMeta meta, const std::set<std::uint16_t>& partitions) {
  meta.run.clear();
  ++meta.boot;  // so records that name the last start are out of date
  for (const auto partition : partitions) {
    for (std::size_t at = partition; at < meta.floors.size(); at += kPartitions) meta.floors[at] = {};
    name_partition(meta.incomplete, partition);
  }
  return meta;
}

Result<void> replace_database(const std::string& path) {
  const std::string old = path + "/db", made = old + ".new", damaged = old + ".damaged";
  drop_damaged_database(path);
  const auto failed = [&](const char* what) {
    return fail(Errc::kIo, fmt::format("cannot {} {}: {}", what, made, std::strerror(errno)));
  };
  const Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return failed("sync");
  // Of the old one's manifest; without it the new one's counts.
  ::unlink((path + "/MARK").c_str());
  const bool synced = ::fsync(folder.get()) == 0;
  // Exchange the two in one step, so that a database always exists. If the file system cannot do that,
  // finish_replacing() may have to complete the change.
  const bool exchanged = synced && ::renameat2(AT_FDCWD, made.c_str(), AT_FDCWD, old.c_str(), RENAME_EXCHANGE) == 0;
  const bool moved = exchanged
                         ? ::rename(made.c_str(), damaged.c_str()) == 0
                         : synced && (errno == EINVAL || errno == ENOSYS) &&
                               ::rename(old.c_str(), damaged.c_str()) == 0 && ::rename(made.c_str(), old.c_str()) == 0;
  if (!moved || ::fsync(folder.get()) != 0) return failed("put into its place");
  forget_damage(path);
  return {};
}

void finish_replacing(const std::string& path) {
  const std::string old = path + "/db";
  if (path_exists(old) || !has_damaged_database(path)) return;
  if (::rename((old + ".new").c_str(), old.c_str()) == 0) forget_damage(path);
}

bool has_damaged_database(const std::string& path) { return path_exists(path + "/db.damaged"); }

Result<std::string> keep_damaged_database(const std::string& path) {
  const std::string damaged = path + "/db.damaged";
  for (int number = 1;; ++number) {
    const auto kept = fmt::format("{}.{}", damaged, number);
    if (::renameat2(AT_FDCWD, damaged.c_str(), AT_FDCWD, kept.c_str(), RENAME_NOREPLACE) == 0) return kept;
    // ZFS before 2.2 does not know the flag. The lock of the directory keeps other daemons out.
    if (errno == EINVAL) {
      if (path_exists(kept)) continue;
      if (::rename(damaged.c_str(), kept.c_str()) == 0) return kept;
    }
    if (errno != EEXIST) return fail(Errc::kIo, fmt::format("cannot rename {}: {}", damaged, std::strerror(errno)));
  }
}

std::vector<std::string> kept_databases(const std::string& path) {
  constexpr std::string_view kPrefix = "db.damaged.";
  std::vector<std::pair<int, std::string>> found;
  std::error_code error;
  for (stdfs::directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
    const auto name = it->path().filename().native();
    int number = 0;
    if (!name.starts_with(kPrefix)) continue;
    const auto parsed = std::from_chars(name.data() + kPrefix.size(), name.data() + name.size(), number);
    if (parsed.ec == std::errc{}) found.emplace_back(number, it->path().native());
  }
  std::sort(found.begin(), found.end());
  std::vector<std::string> out;
  for (auto& [number, name] : found) out.push_back(std::move(name));
  return out;
}

std::vector<std::string> damage_left(const std::string& path) {
  std::vector<std::string> out;
  if (!noted_damage(path).empty() || has_damaged_database(path))
    out.emplace_back("its damaged database is not repaired yet; see `kinfs status` there");
  for (const auto& kept : kept_databases(path)) {
    out.push_back(fmt::format("its data directory has the damaged database {}; delete that once no file is missing",
                              stdfs::path(kept).filename().native()));
  }
  return out;
}

bool keep_damaged_log(const std::string& path) {
  if (has_cut_log(path)) return true;  // a crash ended the last attempt: its copies are complete
  std::error_code error;
  stdfs::create_directories(log_folder(path), error);
  for (stdfs::directory_iterator it(path + "/db", error), end; !error && it != end; it.increment(error)) {
    if (it->path().extension() != ".log") continue;
    if (!link_or_copy(it->path(), log_folder(path) / it->path().filename())) return forget_damaged_log(path), false;
  }
  const Descriptor file(error ? -1 : ::open(cut_file(path).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  const bool noted = file && ::fsync(file.get()) == 0 && sync_folder_of(cut_file(path)).has_value();
  if (!noted) forget_damaged_log(path);
  return noted;
}

void forget_damaged_log(const std::string& path) {
  std::error_code ignored;
  stdfs::remove_all(log_folder(path), ignored);
  ::rmdir((path + "/db.damaged").c_str());  // unless it has a database
  forget_cut_log(path);
}

bool has_damaged_log(const std::string& path) { return path_exists(log_folder(path).native()); }
bool has_cut_log(const std::string& path) { return path_exists(cut_file(path)); }
void forget_cut_log(const std::string& path) { ::unlink(cut_file(path).c_str()); }

void drop_damaged_database(const std::string& path) {
  std::error_code ignored;
  stdfs::remove_all(path + "/db.damaged", ignored);
}

}  // namespace kinfs
