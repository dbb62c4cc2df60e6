#include "daemon/host/tree/git_folder.h"

#include "fs/content/file_content.h"
#include "fs/format/keys.h"
#include "fs/git/refs.h"
#include "fs/rows/link_rows.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostGitFileBytes = 32 << 20;  // an index of about 300,000 files

}  // namespace

fs::View GitFolder::view_in(const fs::DirectoryId& folder, const std::string& name) const {
  if (name.empty() || name.size() > fs::kMaxNameBytes) return {};
  return fs::view_of(store_.get({kVolumeHome, fs::partition_key(folder), fs::sort_key(name)}).value_or(Row{}), name);
}

/// `path` is empty, or ends in a slash.
std::optional<fs::DirectoryId> GitFolder::folder_at(const std::string& path) const {
  auto out =
      path.starts_with("refs/") || path.starts_with("logs/refs/") || path.starts_with("objects/") ? common_ : own_;
  for (std::size_t at = 0; at < path.size(); at = path.find('/', at) + 1) {
    const auto names = view_in(out, path.substr(at, path.find('/', at) - at));
    if (names.plain() == nullptr || names.plain()->entry.type != fs::FileType::kDirectory) return std::nullopt;
    out = names.plain()->entry.directory_id;
  }
  return out;
}

fs::View GitFolder::view(const std::string& path) const {
  const auto name_at = path.rfind('/') + 1;
  const auto folder = path == "packed-refs" ? common_ : folder_at(path.substr(0, name_at));
  if (!folder) return {};
  const fs::RowId at{*folder, path.substr(name_at)};
  auto out = view_in(at.directory, at.name);
  const auto file = fs::row_of_file(at, out);
  return file == at || out.has_siblings() ? out : view_in(file.directory, file.name);
}

std::vector<std::string> GitFolder::rows_in(const std::string& folder) const {
  std::vector<std::string> out;
  const auto id = folder_at(folder + '/');
  for (Bytes from; id;) {
    const auto page = store_.scan(kVolumeHome, fs::partition_key(*id), from, {});
    if (!page || page->rows.empty()) break;
    for (const auto& [key, row] : page->rows) out.emplace_back(fs::name_of(key));
    from = page->rows.back().first + '\0';
  }
  return out;
}

Task<Result<Bytes>> GitFolder::read_part(std::optional<fs::Entry> file, std::uint64_t offset, std::size_t length) {
  if (!file || file->type != fs::FileType::kRegular || file->unreadable || file->body)
    co_return fail(Errc::kNotFound, "a file of the repository is missing");
  fs::FileContent content(client_, blocks_, kVolumeHome, *file);
  co_return co_await content.read(offset, std::min(length, kMostGitFileBytes));
}

Task<Result<Bytes>> GitFolder::read(const std::string& path, std::uint64_t offset, std::size_t length) {
  const auto names = view(path);
  return read_part(names.plain() != nullptr ? std::optional(names.plain()->entry) : std::nullopt, offset, length);
}

Task<Result<Bytes>> GitFolder::read(fs::Entry file) {
  if (file.size > kMostGitFileBytes) co_return fail(Errc::kRefused, "a file of the repository is too large");
  co_return co_await read_part(file, 0, file.size);
}

Task<Result<std::vector<std::string>>> GitFolder::values_of(std::string ref) {
  std::vector<std::string> out;
  for (const auto& one : view(ref).names) out.push_back(fs::ref_value(one.entry.content));
  const auto packed = view("packed-refs");
  if (!out.empty() || packed.plain() == nullptr) co_return out;
  auto text = co_await read(packed.plain()->entry);
  if (!text) co_return pass(std::move(text));
  for (const auto& one : fs::packed_refs_in(*text, ref)) {
    if (one.name == ref) out.emplace_back(one.tip);
  }
  co_return out;
}

}  // namespace kinfs::daemon
