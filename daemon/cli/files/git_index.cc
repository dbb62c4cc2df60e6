#include "daemon/cli/files/git_index.h"

#include <git2.h>
#include <linux/limits.h>

#include <filesystem>
#include <memory>

#include "storage/base/whole_file.h"

namespace kinfs::daemon {

Result<std::set<std::string>> tracked_by_git(const std::string& folder) {
  constexpr std::string_view kPointer = "gitdir: ";  // of a submodule, or a further working tree
  std::error_code ignored;
  auto git = std::filesystem::path(folder) / ".git";
  const auto text = is_regular_file(git, ignored) ? read_whole_file(git, PATH_MAX).value_or("") : "";
  if (text.starts_with(kPointer)) git = git.parent_path() / text.substr(0, text.find('\n')).substr(kPointer.size());
  const auto path = git / "index";
  std::set<std::string> out;
  if (!is_regular_file(path, ignored)) return out;
  git_index* opened = nullptr;
  if (git_libgit2_init() <= 0 || git_index_open(&opened, path.c_str()) != 0)
    return fail(Errc::kFormat, path.string() + " cannot be read, so an ignored folder may have files that git tracks");
  const std::unique_ptr<git_index, void (*)(git_index*)> index(opened, git_index_free);
  for (std::size_t i = 0; i < git_index_entrycount(opened); ++i) out.insert(git_index_get_byindex(opened, i)->path);
  return out;
}

}  // namespace kinfs::daemon
