#include "daemon/web/file_calls.h"

#include <algorithm>
#include <cstring>

#include "daemon/base/numbers.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/web/history_calls.h"
#include "daemon/web/name_filter.h"
#include "fs/merge/lock_files.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kNamesOfPage = 100;
constexpr std::size_t kMostRemovalFolders = 20, kMostRemovedNames = 30, kMostNamedAtRisk = 20;

struct FolderName {
  bool is_file = false;
  std::string name;
};

/// Reads no attributes, since a folder may have a hundred thousand names.
Result<std::vector<FolderName>> sorted_names(const std::string& folder, const NameFilter& filter) {
  std::vector<FolderName> out;
  std::error_code error, ignored;
  if (std::filesystem::is_symlink(folder, ignored))
    return fail(Errc::kInvalid, printable(folder) + " is a symbolic link");
  for (std::filesystem::directory_iterator it(folder, error), end; it != end; it.increment(error)) {
    std::string name = it->path().filename();
    if (filter.fits(name)) out.push_back({it->is_symlink(ignored) || !it->is_directory(ignored), std::move(name)});
  }
  errno = error.value();
  if (error) return failure_at("list", folder);
  std::vector<std::pair<std::string, FolderName>> keyed;
  keyed.reserve(out.size());
  for (auto& one : out)
    keyed.emplace_back((one.is_file ? "1/" : "0/") + in_small_letters(one.name) + "/" + one.name, std::move(one));
  std::ranges::sort(keyed,
                    [](const auto& a, const auto& b) { return ::strverscmp(a.first.c_str(), b.first.c_str()) < 0; });
  std::ranges::transform(keyed, out.begin(), [](auto& one) { return std::move(one.second); });
  return out;
}

bool is_local_folder(const Result<OpenPath>& folder) {
  return folder.and_then(description_of).value_or(settle::Folder()).is_local();
}

/// Returns the copies of these files by their names.
Result<std::map<std::string, Json>> copies_of_names(const std::string& folder, std::span<const FolderName> names) {
  std::set<std::string> rows;
  for (const auto& one : names) {
    if (one.is_file) rows.insert(one.name);
    if (const auto sibling = fs::parse_sibling_name(one.name)) rows.insert(sibling->plain_name);
  }
  std::map<std::string, Json> out;
  if (rows.empty()) return out;
  auto report = count_own_view(folder, {rows.begin(), rows.end()}, [&out](const CountedFile& file) {
    out[file.path.substr(1)] = {{"count", file.copies},
                                {"at_risk", file.is_at_risk},
                                {"hosts", file.hosts},
                                {"in_part", file.in_part},
                                {"away", file.away}};
  });
  if (!report) return pass(std::move(report));
  // A file that each host has for itself is counted under another name.
  for (const auto& one : names) {
    if (const auto own = out.find(one.name + " (of " + report->hosts.at(0).name + ")"); own != out.end())
      out[one.name] = own->second;
  }
  return out;
}

/// Returns the marks of the names in `folder` that are versions in a conflict, by their names.
std::map<std::string, Json> conflict_marks(const ShownTree& tree, const std::string& folder) {
  std::map<std::string, Json> out;
  auto session = Session::through_mount(folder);
  const auto found = volume_conflicts(session, "", folder, /*needs_index=*/true).value_or(settle::Findings());
  for (const auto& conflict : found.conflicts()) {
    for (const auto& file : conflict.files()) {
      if (file.folder() != folder) continue;
      for (const auto& one : file.siblings())
        out[one.name()] = {{"path", tree.for_page(conflict.path())}, {"is_sibling", one.name() != file.plain()}};
    }
  }
  return out;
}

}  // namespace

Result<Json> list_files(const ShownTree& tree, const WebRequest& request) {
  const auto path = tree.live(request);
  auto all = path.and_then([&](const std::string& live) { return sorted_names(live, NameFilter(request["find"])); });
  if (!all) return pass(std::move(all));
  auto folder = OpenPath::folder(*path);
  if (!folder) return pass(std::move(folder));
  const auto last_page = all->empty() ? 0 : (all->size() - 1) / kNamesOfPage * kNamesOfPage;
  const auto wanted = std::max<std::int64_t>(parse_decimal(request["from"]).value_or(0), 0);
  const auto from = std::min(static_cast<std::size_t>(wanted), last_page);
  const auto page = std::span(*all).subspan(from, std::min(kNamesOfPage, all->size() - from));
  const auto copies = copies_of_names(*path, page);
  const auto conflicts = conflict_marks(tree, *path);
  Json out{{"count", all->size()}, {"from", from}, {"is_local", is_local_folder(folder)}, {"entries", Json::array()}};
  if (!copies) out["uncounted"] = copies.error().text;
  for (const auto& [is_file, name] : page) {
    const auto st = folder->status(name);
    if (!st && st.error().code == Errc::kNotFound) continue;
    auto& entry =
        out["entries"].emplace_back(Json{{"path", tree.for_page(folder->path_of(name))},
                                         {"is_folder", !is_file},
                                         {"is_local", !is_file && is_local_folder(folder->open_folder(name))}});
    if (st) entry.update({{"time", page_time(st->st_mtim)}, {"size", st->st_size}});
    if (is_file && copies && copies->contains(name)) entry["copies"] = copies->at(name);
    if (conflicts.contains(name)) entry["conflict"] = conflicts.at(name);
  }
  return out;
}

Result<Json> count_shown_files(const ShownTree& tree, const WebRequest& /*request*/) {
  Json named = Json::array();
  CopyTally sum;
  std::uint64_t local = 0;
  bool is_partial = false;
  for (const auto& one : with_other_volumes(tree)) {
    auto report = count_own_view(one.top, {}, [&](const CountedFile& file) {
      if (file.is_at_risk && named.size() < kMostNamedAtRisk)
        named.push_back({{"path", one.for_page(one.top + file.path)}, {"words", copies_words(file)}});
    });
    if (!report) return pass(std::move(report));
    for (const auto amount :
         {&CopyTally::all, &CopyTally::fewer, &CopyTally::one, &CopyTally::none, &CopyTally::unknown})
      sum.*amount = sum.*amount + report->files.*amount;
    sum.at_risk = sum.at_risk + report->sum(&CopyTally::at_risk);
    local += report->local.total().files;
    is_partial |=
        std::ranges::any_of(report->uncounted, [](const UncountedPlace& place) { return place.host.empty(); });
  }
  return Json{{"all", sum.all.files},         {"fewer", sum.fewer.files},     {"one", sum.one.files},
              {"none", sum.none.files},       {"unknown", sum.unknown.files}, {"local", local},
              {"at_risk", sum.at_risk.files}, {"is_partial", is_partial},     {"files", std::move(named)}};
}

Result<Json> list_removed(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.past(request);
  if (!path) return pass(std::move(path));
  settle::HistoryCall call;
  call.set_lists_removals(true);
  auto answer = ask_past(path->mount / fs::kPastFolder, call);
  if (!answer) return pass(std::move(answer));
  const ShownTree wanted{path->live()};
  std::vector<Json> all;
  std::size_t folders = 0;
  for (const auto& below : answer->told.removal_folders()) {
    const PastPath folder{path->mount, below};
    if (!wanted.contains(folder.live()) || ++folders > kMostRemovalFolders) continue;
    // The view decides which of these names the user may see. A folder that is closed to this user has none.
    for (auto& [name, entry] : removed_entries(folder).value_or(FolderEntries())) {
      if (entry.at("time") == 0 || fs::is_lock_name(name)) continue;
      entry["path"] = tree.for_page(folder.live() / name);
      all.push_back(std::move(entry));
    }
  }
  std::ranges::stable_sort(all, std::greater(), [](const Json& one) { return one.at("time").get<std::int64_t>(); });
  const bool has_more = all.size() > kMostRemovedNames || folders > kMostRemovalFolders;
  all.resize(std::min(all.size(), kMostRemovedNames));
  return Json{{"entries", all}, {"has_more", has_more}};
}

}  // namespace kinfs::daemon
