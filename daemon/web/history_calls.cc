#include "daemon/web/history_calls.h"

#include <sys/xattr.h>

#include <algorithm>

#include "daemon/web/name_filter.h"
#include "fs/format/program_files.h"
#include "fs/past/saves.h"

namespace kinfs::daemon {
namespace {

Result<std::vector<std::string>> names_without_link(const std::filesystem::path& folder) {
  if (std::error_code ignored; std::filesystem::is_symlink(folder, ignored)) {
    return fail(Errc::kInvalid, printable(folder.string()) + " is a symbolic link");
  }
  return OpenPath::folder(folder).and_then([](const OpenPath& open) { return open.names(); });
}

struct Listed {
  std::string name;
  fs::VersionNote note;
};

Result<Json> file_history(const PastPath& path, bool lists_all) {
  auto names = names_without_link(path.in("versions"));
  if (!names) return pass(std::move(names));
  std::vector<Listed> found;
  std::size_t shown = 0;
  for (auto name = names->rbegin(); name != names->rend() && shown < kMostListed; ++name) {
    // A long copy or a database leaves too many states to ask for each, and they must not hide the earlier saves.
    if (found.size() >= kMostListed && name->ends_with(fs::kUnfinishedEnding)) continue;
    auto note = version_note(path.in("versions") / *name);
    if (!note) continue;  // it has just gone
    shown += lists_all || !note->is_interim ? 1 : 0;
    found.push_back({*name, std::move(*note)});
  }
  const auto left_out = lists_all ? 0 : keep_only_saves(&found);
  Json list = Json::array();
  for (const auto& [name, note] : found) {
    if (list.size() == kMostListed) break;
    list.push_back({{"id", percent_encoded(name)},
                    {"host", note.host},
                    {"time", page_time(note.came_ns)},
                    {"size", note.size},
                    {"state", fate_word(note.fate)},
                    {"is_unfinished", note.is_unfinished}});
  }
  return Json{{"count", names->size() - left_out}, {"interim", left_out}, {"versions", std::move(list)}};
}

/// Below .kinfs/removed/, the ctime of a name is the time of its removal.
Result<void> add_entries(const std::filesystem::path& folder, bool is_removed, const NameFilter& filter,
                         FolderEntries* out) {
  auto names = names_without_link(folder);
  if (!names) return pass(std::move(names));
  for (const auto& name : *names) {
    struct stat st {};
    if (!filter.fits(name) || out->contains(name)) continue;
    if (::lstat((folder / name).c_str(), &st) != 0) continue;
    (*out)[name] = {{"is_folder", S_ISDIR(st.st_mode)},
                    {"is_removed", is_removed},
                    {"time", page_time(is_removed ? st.st_ctim : st.st_mtim)},
                    {"size", st.st_size}};
  }
  return {};
}

Result<Json> folder_history(const ShownTree& tree, const PastPath& path, const WebRequest& request) {
  FolderEntries entries;
  const NameFilter filter(request["find"]);
  const auto is_absent = [](const Result<void>& result) { return !result && result.error().code == Errc::kNotFound; };
  auto done =
      tree.source(request).and_then([&](const auto& folder) { return add_entries(folder, false, filter, &entries); });
  if (request["at"].empty() && (done || is_absent(done))) {
    auto removed = add_entries(path.in("removed"), true, filter, &entries);
    if (!is_absent(removed)) done = std::move(removed);
  }
  if (is_absent(done)) {
    return fail(Errc::kNotFound,
                "the history has no " + printable(request["path"]) + (request["at"].empty() ? "" : " of that time"));
  }
  if (!done) return pass(std::move(done));
  // The filter still finds the swap and lock files that editors have removed.
  std::erase_if(entries, [&request](const auto& one) {
    return request["find"].empty() && one.second["is_removed"] == true &&
           fs::has_role(one.first, fs::ProgramFile::kLitter);
  });
  Json list = Json::array();
  for (auto& [name, entry] : entries) {
    if (list.size() == kMostListed) break;
    entry["path"] = tree.for_page(path.live() / name);
    list.push_back(std::move(entry));
  }
  return Json{{"count", entries.size()}, {"entries", std::move(list)}};
}

}  // namespace

Result<FolderEntries> removed_entries(const PastPath& folder) {
  FolderEntries out;
  return add_entries(folder.in("removed"), true, NameFilter(), &out).map([&out] { return std::move(out); });
}

Result<Json> history_size(const ShownTree& tree, const WebRequest& /*request*/) {
  auto past =
      past_path(tree.top).and_then([](const PastPath& path) { return ask_past(path.mount / fs::kPastFolder, {}); });
  if (!past) return pass(std::move(past));
  const auto& state = past->state;
  return Json{
      {"days", state.limits.days}, {"bytes", state.bytes}, {"limit", state.limit_bytes}, {"versions", state.versions}};
}

Result<Json> browse_history(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.past(request);
  if (!path) return pass(std::move(path));
  settle::HistoryCall call;
  call.set_calls_hosts(true);
  auto hosts = ask_past(path->mount / fs::kPastFolder, call);
  if (!hosts) return pass(std::move(hosts));
  const bool is_file =
      request["at"].empty() && ::lgetxattr(path->in("versions").c_str(), fs::kVersionXattr, nullptr, 0) == 0;
  auto out = is_file ? file_history(*path, !request["all"].empty()) : folder_history(tree, *path, request);
  if (out) (*out)["unheard"] = hosts->told.unheard();
  return out;
}

}  // namespace kinfs::daemon
