#include "daemon/cli/backup/backup_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <array>
#include <cstring>
#include <filesystem>
#include <iostream>

#include "daemon/base/numbers.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/mount/mount_point.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostSettingBytes = 64 << 10;
constexpr const char* kPasswordFileVariable = "RESTIC_PASSWORD_FILE";
constexpr const char* kThinningEnding = ".thinning";

/// The path may not exist yet, or be a symbolic link.
bool lies_in_kinfs(const std::string& path) {
  std::error_code ignored;
  return mount_above(absolute_path(path)) || mount_above(std::filesystem::canonical(path, ignored));
}

Result<void> check_is_secret(const std::string& file) {
  if (lies_in_kinfs(file)) {
    return fail(Errc::kRefused,
                printable(file) + " lies in a shared directory, and would be lost with it; keep it outside of kinfs");
  }
  struct stat st {};
  if (::stat(file.c_str(), &st) != 0) return {};
  if (st.st_uid == ::geteuid() && (st.st_mode & 077) == 0) return {};
  return fail(Errc::kRefused, fmt::format("{} has secrets, so it must be your own file, and closed to other users; "
                                          "run: chmod 600 {}",
                                          printable(file), pasteable(file)));
}

Result<void> write_private(const std::string& file, const std::string& text) {
  return make_folders(folder_above(file), 0700).and_then([&] { return write_whole_file(file, text, 0600); });
}

Result<void> write_or_remove(const std::string& file, const std::string& text) {
  if (!text.empty()) return write_private(file, text);
  if (::unlink(file.c_str()) != 0 && errno != ENOENT) return failure_at("remove", file);
  return {};
}

std::string line_for(const std::string& repository) {
  return to_hex(bytes_view(short_sha256(shown_repository(repository)))) + "\n";
}

Environment own_environment() {
  Environment out;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (const char* equals = std::strchr(*entry, '=')) out.emplace(std::string(*entry, equals - *entry), equals + 1);
  }
  return out;
}

/// ssh finds its keys by the home directory, and restic its cache.
Environment timers_environment() {
  const auto* user = ::getpwuid(::geteuid());
  const char* home = std::getenv("HOME");
  const bool has_home = home != nullptr && ::geteuid() != 0;
  return {{"PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
          {"HOME", has_home          ? home
                   : user != nullptr ? user->pw_dir
                                     : "/"}};
}

Result<Environment> with_variables_of(const std::string& file, Environment variables) {
  if (auto good = check_is_secret(file); !good) return pass(std::move(good));
  auto text = read_whole_file(file, kMostSettingBytes);
  if (!text && text.error().code != Errc::kNotFound) return pass(std::move(text));
  return with_shell_variables(std::move(variables), text.value_or(""), file);
}

/// restic ignores white space around a password too.
std::string without_outer_space(std::string text) {
  constexpr const char* kSpace = " \t\r\n";
  return text.erase(text.find_last_not_of(kSpace) + 1).erase(0, text.find_first_not_of(kSpace));
}

}  // namespace

Result<std::string> checked_repository(const std::string& given) {
  constexpr std::string_view kLocal = "local:";
  if (given.find('\n') != std::string::npos)
    return fail(Errc::kInvalid, printable(given) + " has a line break; give the repository a name without one");
  const bool is_remote = given.find(':') < given.find('/') && !given.starts_with(kLocal);
  if (is_remote) return given;
  auto path = absolute_path(given.starts_with(kLocal) ? given.substr(kLocal.size()) : given);
  if (!lies_in_kinfs(path)) return path;
  return fail(Errc::kRefused, printable(path) +
                                  " lies in a shared directory; name a folder on another disk, or an "
                                  "address such as sftp:USER@HOST:/PATH");
}

std::string shown_repository(const std::string& repository) {
  const auto begin = repository.find("://");
  if (begin == std::string::npos) return repository;
  const auto colon = repository.find(':', begin + 1), at = repository.rfind('@');
  return at != std::string::npos && colon < at ? repository.substr(0, colon) + repository.substr(at) : repository;
}

std::string typed_password() {
  constexpr std::size_t kMostTypedBytes = 4096;
  if (::isatty(STDIN_FILENO) != 0) std::cerr << "kinfs: Type or paste the password from your own copy: ";
  std::array<char, kMostTypedBytes> line{};
  std::cin.getline(line.data(), line.size());
  return without_outer_space(line.data());
}

BackupFiles::BackupFiles(const std::string& socket)
    : stem_(backup_secrets_stem(socket)), own_stem_(backup_stem(socket)) {
  const bool is_of_system = ::geteuid() == 0 && socket == absolute_path(usual_socket());
  mounts_folder_ =
      is_of_system ? of_instance("/run/kinfs-backup", "@") : user_state_folder() + stem_.substr(stem_.rfind('/'));
}

Result<Descriptor> BackupFiles::lock() const {
  if (auto made = make_folders(mounts_folder_, 0700); !made) return pass(std::move(made));
  Descriptor folder(::open(mounts_folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (folder && ::flock(folder.get(), LOCK_EX | LOCK_NB) == 0) return folder;
  if (errno != EWOULDBLOCK) return failure_at("lock", mounts_folder_);
  return fail(Errc::kBusy, "another `kinfs backup` is running on this host; wait for its end");
}

Result<std::vector<BackupFiles::Daily>> BackupFiles::dailies() const {
  const auto prefix = own_stem_ + kDailyEnding;
  std::vector<Daily> out;
  for (const auto& file : fs::paths_beginning(prefix)) {
    auto suffix = file.substr(prefix.size());
    if (suffix.find_first_not_of("-0123456789") != std::string::npos) continue;  // such as the copy of an editor
    auto text = read_whole_file(file, kMostSettingBytes);
    if (!text) return pass(std::move(text));
    text->erase(text->find_last_not_of('\n') + 1);
    const auto end = text->find('\n');
    out.push_back({text->substr(0, end), end == std::string::npos ? "" : text->substr(end + 1), std::move(suffix)});
  }
  return out;
}

std::optional<BackupFiles::Daily> BackupFiles::daily_to(const std::string& repository) const {
  const auto all = dailies().value_or(std::vector<Daily>());
  const auto found = std::ranges::find(all, shown_repository(repository),
                                       [](const Daily& one) { return shown_repository(one.repository); });
  return found != all.end() ? std::optional(*found) : std::nullopt;
}

Result<BackupFiles::Daily> BackupFiles::add_daily(const std::string& repository,
                                                  const std::string& password_file) const {
  const auto earlier = daily_to(repository);
  Daily out{repository, password_file, earlier ? earlier->suffix : ""};
  const auto file = [&] { return own_stem_ + kDailyEnding + out.suffix; };
  for (int number = 2; !earlier && path_exists(file()); ++number) out.suffix = fmt::format("-{}", number);
  return (earlier ? Result<void>() : set_part_to_check(out, std::nullopt))
      .and_then([&] { return write_private(file(), fmt::format("{}\n{}\n", repository, password_file)); })
      .map([&out] { return out; });
}

Result<void> BackupFiles::remove_daily(const Daily& daily) const {
  return write_or_remove(own_stem_ + kDailyEnding + daily.suffix, "").and_then([&] {
    return set_part_to_check(daily, std::nullopt);
  });
}

std::optional<int> BackupFiles::part_to_check(const Daily& daily) const {
  const auto text = read_whole_file(own_stem_ + kThinningEnding + daily.suffix, kMostSettingBytes);
  if (!text) return std::nullopt;
  return static_cast<int>(
      std::clamp<std::int64_t>(parse_decimal(without_outer_space(*text)).value_or(1), 1, Restic::kParts));
}

Result<void> BackupFiles::set_part_to_check(const Daily& daily, std::optional<int> part) const {
  return write_or_remove(own_stem_ + kThinningEnding + daily.suffix, part ? fmt::format("{}\n", *part) : "");
}

Result<void> BackupFiles::note_unfinished(const std::string& tree) const {
  return write_or_remove(unfinished_file(), tree);
}

bool BackupFiles::knows_repository(const std::string& repository) const {
  return read_whole_file(stem_ + kKnownEnding, kMostSettingBytes).value_or("").find(line_for(repository)) !=
         std::string::npos;
}

Result<void> BackupFiles::note_repository(const std::string& repository) const {
  if (knows_repository(repository)) return {};
  auto lines = line_for(repository) + read_whole_file(stem_ + kKnownEnding, kMostSettingBytes).value_or("");
  lines.resize(std::min(lines.size(), kMostSettingBytes));
  return write_private(stem_ + kKnownEnding, lines);
}

Result<Environment> BackupFiles::environment(const std::string& given_file, bool is_unattended) const {
  auto variables = with_variables_of(variables_file(), is_unattended ? timers_environment() : own_environment());
  if (!variables) return variables;
  auto out = std::move(*variables);
  out.erase("RESTIC_REPOSITORY_FILE");
  const auto names_password = [](const auto& variable) { return variable.first.starts_with("RESTIC_PASSWORD"); };
  if (!given_file.empty() || std::ranges::none_of(out, names_password)) {
    std::erase_if(out, names_password);
    out[kPasswordFileVariable] = given_file.empty() ? password_file() : given_file;
  }
  // restic saves the files in another working directory.
  for (const char* name : {kPasswordFileVariable, "RESTIC_CACHE_DIR", "RESTIC_CACERT", "RESTIC_TLS_CLIENT_CERT"}) {
    if (out.contains(name) && !out[name].empty() && !out[name].starts_with('/')) out[name] = absolute_path(out[name]);
  }
  if (const auto file = out.find(kPasswordFileVariable); file != out.end()) {
    if (auto good = check_is_secret(file->second); !good) return pass(std::move(good));
    if (file->second != password_file() && !path_exists(file->second))
      return fail(Errc::kRefused, "there is no password file " + printable(file->second));
  }
  return out;
}

Result<void> BackupFiles::make_password(const std::string& chosen) const {
  Bytes random(kMadeUpPasswordDigits / 2, '\0');
  if (::getentropy(random.data(), random.size()) != 0) return fail(Errc::kIo, "the system gives no random bytes");
  const bool is_chosen = !chosen.empty();
  // After a crash, the new password must pass neither for one that is confirmed, nor for one that the user has given.
  if (::unlink((stem_ + kKeptEnding).c_str()) != 0 && errno != ENOENT) return failure_at("remove", stem_ + kKeptEnding);
  return (is_unused() ? write_private(stem_ + kKnownEnding, "") : Result<void>())
      .and_then([&] { return create_whole_file(password_file(), (is_chosen ? chosen : to_hex(random)) + "\n", 0600); })
      .and_then([&] { return is_chosen ? note_password_kept() : Result<void>(); });
}

bool BackupFiles::is_unused() const { return !path_exists(stem_ + kKnownEnding); }

Result<void> BackupFiles::note_password_kept() const { return write_private(stem_ + kKeptEnding, ""); }

Result<void> BackupFiles::confirm_password(const std::string& copy) const {
  auto password = read_whole_file(password_file(), kMostSettingBytes);
  if (!password) return pass(std::move(password));
  if (copy == without_outer_space(*password)) return note_password_kept();
  return fail(Errc::kRefused, fmt::format("that is not the password in {}; correct your copy, and try again",
                                          printable(password_file())));
}

}  // namespace kinfs::daemon
