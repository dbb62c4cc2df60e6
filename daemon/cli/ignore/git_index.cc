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
#include "fs/git/index.h"
#include "storage/base/printable.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostGitIndexBytes = 1 << 30;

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

std::optional<fs::GitIndex> read_git_index(const std::filesystem::path& path) {
  return is_plain_file(path) ? fs::parse_git_index(read_whole_file(path, kMostGitIndexBytes).value_or(""))
                             : std::nullopt;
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
  if (!is_plain_file(git / "index")) return std::set<std::string>();
  auto own = read_git_index(git / "index");
  auto shared = own && !own->shared.empty() ? read_git_index(git / ("sharedindex." + own->shared)) : fs::GitIndex();
  if (auto paths = own && shared ? fs::tracked_paths(std::move(*own), std::move(*shared)) : std::nullopt)
    return std::move(*paths);
  return fail(Errc::kFormat, (git / "index").string() +
                                 " cannot be read, so an ignored folder may have files that git tracks; see what "
                                 "`git status` says there");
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
