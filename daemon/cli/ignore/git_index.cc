// libgit2 reads the configuration. It cannot read an index that is split or sparse, has no checksum, or uses SHA-256,
// so IndexReader follows gitformat-index(5).
#include "daemon/cli/ignore/git_index.h"

#include <fmt/format.h>
#include <git2.h>
#include <linux/limits.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>

#include "daemon/cli/common/mounts.h"
#include "storage/base/bytes.h"
#include "storage/base/printable.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostGitIndexBytes = 1 << 30;
constexpr std::size_t kGitHashBytes[] = {20, 32};

// --- where the files are ---

bool is_plain_file(const std::filesystem::path& path) {
  std::error_code ignored;
  return is_regular_file(path, ignored);
}

/// Returns where a path leads that git has noted for `folder`. An import renames the tree, and mounts kinfs at its
/// path.
std::filesystem::path follow_git_path(const std::filesystem::path& folder, const std::filesystem::path& noted) {
  const auto here = (folder / "").string(), target = (folder / noted).lexically_normal().string();
  const auto end = here.rfind(kImportSuffix + std::string("/"));
  if (end == std::string::npos || !target.starts_with(here.substr(0, end) + "/")) return folder / noted;
  return here.substr(0, end) + kImportSuffix + target.substr(end);
}

/// Returns the folder that the file `name` in `folder` names after `prefix`, or else `otherwise`.
std::filesystem::path follow_git_pointer(const std::filesystem::path& folder, const char* name, std::string_view prefix,
                                         const std::filesystem::path& otherwise) {
  auto text = is_plain_file(folder / name) ? read_whole_file(folder / name, PATH_MAX).value_or("") : "";
  text.erase(text.find_last_not_of("\r\n") + 1);
  return !text.empty() && text.starts_with(prefix) ? follow_git_path(folder, text.substr(prefix.size())) : otherwise;
}

std::filesystem::path git_folder_of(const std::filesystem::path& folder) {
  return follow_git_pointer(folder, ".git", "gitdir: ", folder / ".git");
}

// --- the index ---

struct GitIndex {
  std::vector<std::string> paths;  // empty for an entry that replaces one of the shared index
  std::string shared;              // the hash of the shared index, in hex; empty unless this one is split
  std::string removed;             // the entries of the shared index that do not count, as a compressed bitmap
};

/// After the first read beyond the end, each read gives nothing, and is_good() is false.
class IndexReader {
 public:
  explicit IndexReader(std::string_view bytes) : rest_(bytes) {}
  std::optional<GitIndex> read_index(std::size_t hash_bytes);
  /// Empties each of `paths` whose bit is set in a bitmap (EWAH). Returns false if that is cut off.
  bool clear_marked(std::vector<std::string>& paths);

 private:
  bool is_good() const { return is_good_; }
  std::string_view take(std::size_t count);
  std::uint64_t number(std::size_t bytes);
  std::string read_entry(std::uint64_t version, std::size_t hash_bytes, const std::string& previous);

  std::string_view rest_;
  bool is_good_ = true;
};

std::string_view IndexReader::take(std::size_t count) {
  is_good_ &= count <= rest_.size();
  const auto out = rest_.substr(0, is_good_ ? count : 0);
  rest_.remove_prefix(out.size());
  return out;
}

std::uint64_t IndexReader::number(std::size_t bytes) {
  std::uint64_t out = 0;
  for (const unsigned char byte : take(bytes)) out = out << 8 | byte;
  return out;
}

std::string IndexReader::read_entry(std::uint64_t version, std::size_t hash_bytes, const std::string& previous) {
  constexpr std::size_t kStatusBytes = 40, kLongName = 0xfff, kHasMoreFlags = 0x4000;
  const auto before = rest_.size();
  take(kStatusBytes + hash_bytes);
  const auto flags = number(2);
  if ((flags & kHasMoreFlags) != 0) take(2);
  std::string path;
  if (version == 4) {  // begins like the previous path, less so many bytes
    auto byte = number(1), dropped = byte & 0x7f;
    while (byte > 0x7f && dropped <= previous.size()) {
      byte = number(1);
      dropped = (dropped + 1) << 7 | (byte & 0x7f);
    }
    is_good_ &= dropped <= previous.size();
    path = previous.substr(0, previous.size() - dropped);
  }
  path += take(rest_.find('\0'));
  take(version == 4 ? 1 : 8 - (before - rest_.size()) % 8);
  is_good_ &= std::min(path.size(), kLongName) == (flags & kLongName) && path.size() <= 4 * std::size_t{PATH_MAX};
  return path;
}

std::optional<GitIndex> IndexReader::read_index(std::size_t hash_bytes) {
  if (take(4) != "DIRC") return std::nullopt;
  const auto version = number(4), count = number(4);
  if (version < 2 || version > 4) return std::nullopt;
  GitIndex out;
  while (is_good() && out.paths.size() < count)
    out.paths.push_back(read_entry(version, hash_bytes, out.paths.empty() ? "" : out.paths.back()));
  while (is_good() && rest_.size() != hash_bytes) {
    const auto name = take(4), data = take(number(4));
    if (!is_good()) break;
    if (name == "link" && data.size() >= hash_bytes) {
      const auto hash = data.substr(0, hash_bytes);
      if (hash.find_first_not_of('\0') != std::string_view::npos) out.shared = to_hex(hash);
      out.removed = data.substr(hash_bytes);
    } else if (name != "sdir" && (name[0] < 'A' || name[0] > 'Z')) {
      return std::nullopt;  // only an extension with a capital letter may be passed over
    }
  }
  return is_good() ? std::optional(std::move(out)) : std::nullopt;
}

bool IndexReader::clear_marked(std::vector<std::string>& paths) {
  constexpr std::size_t kWordBits = 64;
  if (rest_.empty()) return true;
  take(4);
  IndexReader words(take(number(4) * 8));
  std::size_t next = 0;
  const auto apply = [&](std::uint64_t word) {
    for (std::size_t bit = 0; bit < kWordBits && next < paths.size(); ++bit, ++next) {
      if ((word >> bit & 1) != 0) paths[next].clear();
    }
  };
  while (words.is_good() && !words.rest_.empty()) {
    // Bit 0 fills so many words as the next 32 bits say. The last 31 bits count the plain words that follow.
    const auto head = words.number(8);
    for (auto run = head >> 1 & 0xffffffff; run > 0 && next < paths.size(); --run) apply(0 - (head & 1));
    for (auto plain = head >> 33; plain > 0 && words.is_good(); --plain) apply(words.number(8));
  }
  return is_good() && words.is_good();
}

/// The file does not say which hash it uses, but its entries and its end fit only one size.
std::optional<GitIndex> read_git_index(const std::filesystem::path& path) {
  const auto bytes = is_plain_file(path) ? read_whole_file(path, kMostGitIndexBytes) : "";
  for (const auto hash_bytes : kGitHashBytes) {
    if (auto index = bytes ? IndexReader(*bytes).read_index(hash_bytes) : std::nullopt) return index;
  }
  return std::nullopt;
}

// --- the configuration ---

/// The places in which git looks for one user.
class GitUser {
 public:
  /// The environment speaks only of the user who runs this command.
  explicit GitUser(const std::string& folder) {
    struct stat st {};
    const passwd* other =
        ::stat(folder.c_str(), &st) == 0 && st.st_uid != ::geteuid() ? ::getpwuid(st.st_uid) : nullptr;
    is_caller_ = other == nullptr;
    home_ = is_caller_ ? setting("HOME", "/") : other->pw_dir;
  }
  const std::string& home() const { return home_; }
  std::string own_file(const char* name) const { return setting("XDG_CONFIG_HOME", home_ + "/.config") + name; }
  /// The later one wins.
  std::vector<std::string> configurations() const {
    const bool has_system = setting("GIT_CONFIG_NOSYSTEM", "0") == "0";
    return {has_system ? setting("GIT_CONFIG_SYSTEM", "/etc/gitconfig") : "",
            setting("GIT_CONFIG_GLOBAL", own_file("/git/config")), setting("GIT_CONFIG_GLOBAL", home_ + "/.gitconfig")};
  }
  /// Replaces ~ or ~USER at the beginning.
  std::string expand(const std::string& path) const {
    const auto slash = path.find('/');
    if (!path.starts_with('~') || slash == std::string::npos) return path;
    const passwd* named = slash > 1 ? ::getpwnam(path.substr(1, slash - 1).c_str()) : nullptr;
    return (named != nullptr ? named->pw_dir : home_) + path.substr(slash);
  }

 private:
  std::string setting(const char* name, const std::string& otherwise) const {
    const char* value = is_caller_ ? std::getenv(name) : nullptr;
    return value != nullptr && *value != '\0' ? value : otherwise;
  }
  bool is_caller_ = true;
  std::string home_;
};

/// Changes the values that the file, or one that it includes, sets. Returns false if libgit2 has failed.
bool read_git_config(const std::string& path, const git_repository* repository, std::string& exclude_file,
                     bool& folds_case) {
  git_config* made = nullptr;
  if (git_config_new(&made) != 0) return false;
  const std::unique_ptr<git_config, void (*)(git_config*)> config(made, git_config_free);
  if (git_config_add_file_ondisk(made, path.c_str(), GIT_CONFIG_LEVEL_LOCAL, repository, 0) != 0) return false;
  if (git_buf text{}; git_config_get_string_buf(&text, made, "core.excludesFile") == 0) {
    exclude_file.assign(text.ptr, text.size);
    git_buf_dispose(&text);
  }
  if (int value = 0; git_config_get_bool(&value, made, "core.ignoreCase") == 0) folds_case = value != 0;
  return true;
}

}  // namespace

Result<std::set<std::string>> tracked_by_git(const std::string& folder) {
  const auto git = git_folder_of(folder);
  std::set<std::string> out;
  if (!is_plain_file(git / "index")) return out;
  auto own = read_git_index(git / "index");
  auto shared = own && !own->shared.empty() ? read_git_index(git / ("sharedindex." + own->shared)) : GitIndex();
  if (!own || !shared || !IndexReader(own->removed).clear_marked(shared->paths)) {
    return fail(Errc::kFormat, (git / "index").string() +
                                   " cannot be read, so an ignored folder may have files that git tracks; see what "
                                   "`git status` says there");
  }
  for (auto* paths : {&own->paths, &shared->paths}) {
    for (auto& path : *paths) {
      if (path.ends_with('/')) path.pop_back();
      if (!path.empty()) out.insert(std::move(path));
    }
  }
  return out;
}

GitExcludes excludes_of_git(const std::string& folder) {
  const auto git = git_folder_of(folder), common = follow_git_pointer(git, "commondir", "", git);
  const GitUser user(folder);
  GitExcludes out;
  static const bool is_started = git_libgit2_init() > 0;
  git_repository* opened = nullptr;  // only includeIf needs it
  if (is_started) {
    // Included files may begin with ~.
#if LIBGIT2_VER_MAJOR == 1 && LIBGIT2_VER_MINOR < 6
    git_libgit2_opts(GIT_OPT_SET_SEARCH_PATH, GIT_CONFIG_LEVEL_GLOBAL, user.home().c_str());
#else
    git_libgit2_opts(GIT_OPT_SET_HOMEDIR, user.home().c_str());
#endif
    if (git_repository_open_bare(&opened, git.c_str()) != 0) opened = nullptr;
  }
  const std::unique_ptr<git_repository, void (*)(git_repository*)> repository(opened, git_repository_free);
  auto configurations = user.configurations();
  configurations.insert(configurations.end(), {(common / "config").string(), (git / "config.worktree").string()});
  auto exclude_file = user.own_file("/git/ignore");
  for (const auto& path : configurations) {
    if (!is_plain_file(path) || (is_started && read_git_config(path, opened, exclude_file, out.folds_case))) continue;
    const auto* error = git_error_last();
    out.troubles.push_back(fmt::format("{} cannot be read, so git may ignore more files ({})", printable(path),
                                       error != nullptr ? error->message : "libgit2 has failed"));
  }
  for (const auto& path : {follow_git_path(folder, user.expand(exclude_file)), common / "info/exclude"}) {
    if (is_plain_file(path)) out.files.push_back(path);
  }
  return out;
}

std::string exclude_file_of_git(const std::string& folder) {
  const auto git = git_folder_of(folder);
  return follow_git_pointer(git, "commondir", "", git) / "info/exclude";
}

bool is_read_from_git(const std::string& path) {
  const auto name = path.substr(path.rfind('/') + 1);
  return path.find(".git/") != std::string::npos &&
         (name == "index" || name.starts_with("sharedindex.") || name == "commondir" || name == "config" ||
          name == "config.worktree" || path.ends_with("/info/exclude"));
}

}  // namespace kinfs::daemon
