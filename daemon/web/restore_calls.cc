#include "daemon/web/restore_calls.h"

#include <fmt/format.h>
#include <unistd.h>

#include <mutex>

#include "daemon/cli/history/restore.h"
#include "daemon/cli/ignore/ignored_copy.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/merge/siblings.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

Json plan_for_page(const ShownTree& tree, const PastPath& path, const settle::Restoring& plan) {
  constexpr std::array kLists{"back", "replaced", "removed", "moved", "rights", "lacking", "lacking", "notes"};
  Json out{{"stamp", plan.stamp()}, {"steps", plan.steps()}, {"reverted", Json::array()}};
  for (const auto* list : kLists) out[list] = Json::array(), out["counts"][list] = 0;
  for (const auto& line : plan.lines()) {
    const auto* list = kLists.at(std::min(line.kind(), settle::RestoreLine::NOTE));
    const auto live = PastPath{path.mount, line.path()}.live();
    out["counts"][list] = out["counts"][list].get<std::size_t>() + 1;
    if (out[list].size() == kMostListed) continue;
    out[list].push_back({{"path", tree.for_page(live)},
                         {"words", printable(line.words())},
                         {"time", page_time(line.mtime_ns())},
                         {"size", line.size()}});
    if (std::error_code ignored; line.kind() == settle::RestoreLine::RIGHTS && is_directory(live, ignored))
      out["reverted"].push_back(tree.for_page(live));
  }
  out["missing"] = out["counts"]["back"];  // in the present
  return out;
}

Result<fs::VersionNote> note_of_version(const std::filesystem::path& source) {
  if (auto note = version_note(source)) return std::move(*note);
  return fail(Errc::kNotFound, "this version is not in the history any more");
}

/// Returns a free name such as "plan (restored 2).txt".
std::string name_for_copy(const OpenPath& folder, const std::string& name) {
  for (int number = 1;; ++number) {
    auto out = fs::name_with_label(name, number == 1 ? " (restored)" : fmt::format(" (restored {})", number));
    if (!folder.status(out)) return out;
  }
}

struct CopyPlace {
  OpenPath folder;
  std::string name;
};

/// Returns a free name beside `file`. If its folder is gone, makes a private one in the nearest folder above, since
/// that may be open to more users.
Result<CopyPlace> place_for_copy(const std::filesystem::path& file) {
  auto gone = file;
  for (std::error_code ignored; !is_directory(gone.parent_path(), ignored);) gone = gone.parent_path();
  auto folder = OpenPath::folder(gone.parent_path());
  if (!folder) return pass(std::move(folder));
  auto name = name_for_copy(*folder, gone.filename());
  auto hidden = gone == file ? ignore_copy_too(*folder, gone.filename(), name, /*is_folder=*/false)
                             : ignore_copy(*folder, gone.filename(), name);
  if (!hidden) return pass(std::move(hidden));
  if (gone == file) return CopyPlace{std::move(*folder), std::move(name)};
  if (::mkdirat(folder->fd(), name.c_str(), S_IRWXU) != 0) return failure_at("make", folder->path_of(name));
  return sync_folder(*folder).and_then([&] { return folder->open_folder(name); }).map([&file](OpenPath made) {
    return CopyPlace{std::move(made), file.filename()};
  });
}

}  // namespace

Result<Json> preview_restore(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.past(request);
  if (!path) return pass(std::move(path));
  auto source = tree.source(request);
  if (!source) return pass(std::move(source));
  auto at = request[request["snapshot"].empty() ? "at" : "snapshot"];
  if (!request["version"].empty()) {
    auto wanted = note_of_version(*source);
    if (!wanted) return pass(std::move(wanted));
    // `kinfs restore` goes by time, and brings back the version that had the plain name then.
    at = fs::exact_time(wanted->came_ns);
    const auto plain = version_note(path->in("at/" + at));
    if (!plain || plain->came_ns != wanted->came_ns || plain->host != wanted->host) return Json{{"only_as_copy", true}};
  }
  return restore_plan({.path = path->live(), .at = at, .dry_run = true}, *path).map([&](const settle::Restoring& plan) {
    auto out = plan_for_page(tree, *path, plan);
    out["at"] = at;
    return out;
  });
}

Result<Json> restore_in_place(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.live(request);
  if (!path) return pass(std::move(path));
  if (request["at"].empty() && request["version"].empty() && request["snapshot"].empty())
    return run_own_command({"restore", "--if-unchanged", request["stamp"], *path});
  auto preview = preview_restore(tree, request);
  if (!preview) return preview;
  if ((*preview)["stamp"] != request["stamp"]) {
    return fail(Errc::kRefused, "a file has changed meanwhile, so nothing was restored; look at it again");
  }
  return run_own_command(
      {"restore", "--if-unchanged", request["stamp"], "--at=" + preview->at("at").get<std::string>(), *path});
}

Result<Json> restore_as_copy(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.past(request);
  if (!path) return pass(std::move(path));
  const auto source = tree.source(request);
  auto note = source.and_then(note_of_version);
  if (!note) return pass(std::move(note));
  if (path->live() == tree.top) return fail(Errc::kInvalid, "only a file can be restored as a copy");
  auto from = OpenPath::folder(source->parent_path());
  if (!from) return pass(std::move(from));
  auto st = from->status(source->filename());
  if (!st) return pass(std::move(st));
  static std::mutex one_copy;
  const std::lock_guard lock(one_copy);
  auto place = place_for_copy(path->live());
  if (!place) return pass(std::move(place));
  const auto& to = place->folder;
  remove_leftovers(to);
  Keeping keeping(Keep::kWhatUserMay);
  auto done = finish_copy(copy_unfinished(*from, source->filename(), *st, to, keeping), to, place->name);
  if (!done) return pass(std::move(done));
  if (::fsync(to.fd()) != 0) return failure_at("sync", to.path());
  const auto where =
      to.path() == path->live().parent_path()
          ? "Restored as " + printable(place->name)
          : fmt::format("Its folder is gone, so it is in {}, which only you can open", printable(to.path()));
  return Json{{"message", note->is_unfinished ? where + "; " + fs::kWasBeingWritten : where}};
}

}  // namespace kinfs::daemon
