#include "daemon/web/conflict_calls.h"

#include <algorithm>
#include <set>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/conflicts/siblings.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

Json conflict_summary(const ShownTree& tree, const settle::Conflict& conflict) {
  std::int64_t time_ns = 0;
  std::set<std::string> writers;
  for (const auto& file : conflict.files()) {
    for (const auto& one : file.siblings()) {
      time_ns = std::max(time_ns, one.time_ns());
      writers.insert(one.host());
    }
  }
  return {{"path", tree.for_page(conflict.path())},
          {"kind", kind_name(conflict)},
          {"hosts", hosts_words(conflict)},
          {"writers", writers},
          {"time", page_time(time_ns)},
          {"stamp", conflict_stamp(conflict)}};
}

Json contested_file(const ShownTree& tree, const settle::File& file) {
  Json versions = Json::array();
  for (const auto& one : file.siblings()) {
    versions.push_back({{"path", tree.for_page(path_of(file, one))},
                        {"host", one.host()},
                        {"time", page_time(one.time_ns())},
                        {"type", type_name(one)},
                        {"size", one.size()}});
  }
  return {{"path", tree.for_page(path_of(file))}, {"versions", std::move(versions)}};
}

Result<fs::Text> text_to_show(const settle::File& file, const settle::Sibling& sibling) {
  if (type_of(sibling) == fs::FileType::kSymlink) {
    std::error_code ignored;
    const std::string target = std::filesystem::read_symlink(path_of(file, sibling), ignored);
    return fail(Errc::kFormat, "A symbolic link to " + printable(target));
  }
  if (sibling.size() > kMostShownBytes) return fail(Errc::kTooLarge, "This version is too large to show here.");
  return read_text(file, sibling);
}

/// Returns the ancestor with which `kinfs merge` takes in the sibling at `index`.
std::optional<Bytes> ancestor_to_show(const settle::File& file, int index) {
  if (index >= file.siblings_size()) return std::nullopt;
  const auto& sibling = file.siblings(index);
  auto text =
      common_ancestor(path_of(file, file.siblings(static_cast<int>(sibling.nearest()))), path_of(file, sibling));
  return text && text->size() <= kMostShownBytes && fs::is_text(*text) ? std::optional(std::move(*text)) : std::nullopt;
}

std::optional<fs::Text> clean_merge(const settle::File& file, const std::vector<Result<fs::Text>>& texts) {
  const auto is_read = [](const auto& text) { return text.has_value(); };
  if (!fs::may_merge(file) || texts.size() < 2 || !std::ranges::all_of(texts, is_read)) return std::nullopt;
  auto out = *texts.front();
  for (int i = 1; i < file.siblings_size(); ++i) {
    auto merged = fs::merge_texts(ancestor_to_show(file, i), out, *texts[i]);
    if (!merged || !merged->is_clean) return std::nullopt;
    out.bytes = std::move(merged->bytes);
  }
  return out;
}

/// Returns where the ancestor of the first two versions can be downloaded; null if there is none.
Json ancestor_entry(const ShownTree& tree, const settle::File& file) {
  const auto path = past_path(path_of(file, file.siblings(0)));
  if (file.siblings_size() < 2 || !path || !ask_past(path->mount / fs::kPastFolder, {})) return nullptr;
  const auto version = "base/" + file.siblings(1).name();
  const auto note = version_note(path->in("versions") / version);
  if (!note) return nullptr;
  return {{"path", tree.for_page(path->live())},
          {"version", percent_encoded(version)},
          {"time", page_time(note->came_ns)},
          {"size", note->size}};
}

void add_comparison(const settle::File& file, Json& out) {
  // The check also makes the mount read the row anew, so the texts are no older than the stamp.
  const auto allowed = decide(file, file.siblings(0), nullptr, /*only_checks=*/true);
  if (!allowed && !file.is_mixed()) out["obstacle"] = allowed.error().text;
  std::vector<Result<fs::Text>> texts;
  for (const auto& sibling : file.siblings()) texts.push_back(text_to_show(file, sibling));
  // Without an ancestor the oldest text is the base, so that the newer lines show as added.
  std::optional<int> oldest;
  for (int i = 0; i < file.siblings_size(); ++i) {
    if (texts[i] && (!oldest || file.siblings(i).time_ns() <= file.siblings(*oldest).time_ns())) oldest = i;
  }
  const auto ancestor = oldest ? ancestor_to_show(file, 1) : std::nullopt;
  const fs::Text base{"base", ancestor.value_or(oldest ? texts[*oldest]->bytes : "")};
  out["base"] = fs::readable(base.bytes);
  out["is_base_ancestor"] = ancestor.has_value();
  for (std::size_t i = 0; i < texts.size(); ++i) {
    const auto changes = texts[i].and_then([&](const fs::Text& text) { return fs::diff_texts(base, text); });
    out["files"][0]["versions"][i][changes ? "diff" : "note"] = changes ? *changes : changes.error().text;
  }
  if (const auto merged = clean_merge(file, texts)) {
    if (const auto changes = fs::diff_texts(base, *merged)) out["merged"] = *changes;
  }
}

}  // namespace

Result<Json> list_conflicts(const ShownTree& tree, const WebRequest& /*request*/) {
  constexpr std::size_t kMostConflicts = 10'000;
  Json list = Json::array();
  std::size_t count = 0;
  bool may_be_more = false;
  for (const auto& one : with_other_volumes(tree)) {
    auto found = conflicts_at(one.top);
    if (!found && one.top == tree.top) return pass(std::move(found));
    may_be_more |= !found || found->is_degraded() || found->is_behind();
    if (!found) continue;
    for (const auto& conflict : found->conflicts()) {
      if (one.contains(conflict.path()) && ++count <= kMostConflicts) list.push_back(conflict_summary(one, conflict));
    }
  }
  return Json{{"count", count}, {"may_be_more", may_be_more}, {"list", std::move(list)}};
}

Result<Json> show_conflict(const ShownTree& tree, const WebRequest& request) {
  const auto path = tree.live(request);
  auto found = path.and_then(conflicts_at);
  if (!found) return pass(std::move(found));
  for (const auto& conflict : found->conflicts()) {
    if (conflict.path() != *path) continue;
    auto out = conflict_summary(tree, conflict);
    out["shell_path"] = pasteable(*path);
    for (const auto& file : conflict.files()) out["files"].push_back(contested_file(tree, file));
    for (const auto& log : conflict.logs()) out["files"].push_back(contested_file(tree, log));
    if (conflict.kind() != settle::Conflict::FILE) return out;
    add_comparison(conflict.files(0), out);
    out["ancestor"] = ancestor_entry(tree, conflict.files(0));
    return out;
  }
  return fail(Errc::kNotFound, printable(request["path"]) + " has no conflict now");
}

Result<Json> settle_conflict(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.live(request);
  if (!path) return pass(std::move(path));
  std::vector<std::string> ways;
  for (const auto* way : {"keep", "host", "newest", "both", "merge"})
    ways.insert(ways.end(), request.query.count(way), way);
  if (request["stamp"].empty() || ways.size() != 1 || request[ways.front()].empty())
    return fail(Errc::kInvalid,
                "a decision needs the stamp of the conflict, and one of keep, host, newest, both and merge");
  const auto& way = ways.front();
  const auto guard = "--if-unchanged=" + request["stamp"];
  if (way == "merge") return run_own_command({"merge", "--no-edit", guard, *path});
  const auto choice = "--" + way + (way == "keep" || way == "host" ? "=" + request[way] : "");
  return run_own_command({"resolve", "--recursive", choice, guard, *path});
}

}  // namespace kinfs::daemon
