#include "daemon/web/conflict_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "daemon/base/numbers.h"
#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/conflicts/file_merge.h"
#include "daemon/cli/conflicts/repository.h"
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
          {"summary", repository_words(conflict)},
          {"is_git", is_git_conflict(conflict)},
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

/// Returns the ancestor of the first two versions.
std::optional<Bytes> ancestor_to_show(const settle::File& file) {
  if (file.siblings_size() < 2) return std::nullopt;
  auto text = common_ancestor(path_of(file, file.siblings(0)), path_of(file, file.siblings(1)));
  return text && text->size() <= kMostShownBytes && fs::is_text(*text) ? std::optional(std::move(*text)) : std::nullopt;
}

/// Names a version by its host, and also by its number if that host has several.
std::string version_name(const settle::File& file, std::size_t index) {
  const auto& host = file.siblings(static_cast<int>(index)).host();
  const bool is_alone = std::ranges::count(file.siblings(), host, &settle::Sibling::host) == 1;
  return is_alone ? printable(host) : fmt::format("{} ({})", printable(host), index + 1);
}

Result<Json> overlaps_to_show(const settle::Conflict& conflict, const fs::TextVersions& versions,
                              const fs::PartialMerge& merge) {
  constexpr std::size_t kMostOverlaps = 500;  // more would make typing slow
  auto overlaps = fs::overlaps_of(versions, merge);
  if (!overlaps) return pass(std::move(overlaps));
  if (overlaps->parts.size() > 2 * kMostOverlaps + 1)
    return fail(Errc::kFormat, fmt::format("it has over {} overlaps", kMostOverlaps));
  const auto& file = conflict.files(0);
  const auto step = merge.count;
  auto so_far = version_name(file, 0);
  for (std::size_t i = 1; i < step; ++i) so_far += " + " + version_name(file, i);
  Json out{{"step", step},
           {"hosts", Json::array({so_far, version_name(file, step)})},
           {"parts", Json::array()},
           {"has_ancestor", versions[step].ancestor.has_value()},
           {"has_last_line_end", overlaps->has_last_line_end}};
  for (const auto& [ours, theirs] : overlaps->parts)
    out["parts"].push_back(theirs ? Json::array({ours, *theirs}) : Json::array({ours}));
  if (step + 1 < versions.size()) out["next_host"] = version_name(file, step + 1);
  if (const auto allowed = check_merge(conflict); !allowed) out["obstacle"] = allowed.error().text;
  return out;
}

/// Adds what `kinfs merge` would make of the texts, or else their first overlaps.
Result<void> add_merge(const settle::Conflict& conflict, const fs::Text& base, Json& out) {
  const auto& file = conflict.files(0);
  auto versions = read_versions(file);
  if (!versions) return pass(std::move(versions));
  const auto joined = joined_additions(file, *versions);
  auto merge =
      fs::merge_until_overlap(*versions, joined.value_or(versions->front().text.bytes), joined ? versions->size() : 1);
  if (!merge) return pass(std::move(merge));
  out["joins_additions"] = joined.has_value();
  if (merge->count == versions->size())
    return fs::diff_texts(base, merge->text).map([&](const std::string& changes) { out["merged"] = changes; });
  return overlaps_to_show(conflict, *versions, *merge).map([&](const Json& shown) { out["overlaps"] = shown; });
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

void add_comparison(const settle::Conflict& conflict, Json& out) {
  const auto& file = conflict.files(0);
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
  const auto ancestor = oldest ? ancestor_to_show(file) : std::nullopt;
  const fs::Text base{"base", ancestor.value_or(oldest ? texts[*oldest]->bytes : "")};
  out["base"] = fs::readable(base.bytes);
  out["is_base_ancestor"] = ancestor.has_value();
  for (std::size_t i = 0; i < texts.size(); ++i) {
    const auto changes = texts[i].and_then([&](const fs::Text& text) { return fs::diff_texts(base, text); });
    out["files"][0]["versions"][i][changes ? "diff" : "note"] = changes ? *changes : changes.error().text;
  }
  const auto is_regular = [](const settle::Sibling& one) { return type_of(one) == fs::FileType::kRegular; };
  if (!fs::may_merge(file) || texts.size() < 2 || !std::ranges::all_of(file.siblings(), is_regular)) return;
  if (is_keepass(file)) {
    out["merge_note"] = "a KeePass database needs its password";
  } else if (!std::ranges::all_of(texts, [](const auto& text) { return text.has_value(); })) {
    out["merge_note"] = fmt::format("the page merges only texts of up to {} MiB", kMostShownBytes >> 20);
  } else if (const auto added = add_merge(conflict, base, out); !added) {
    out["merge_note"] = added.error().text;
  }
}

bool has_git_conflict(const std::string& path, const std::string& stamp) {
  const auto all = with_stamp(conflicts_at(path), stamp).value_or(settle::Findings()).conflicts();
  return std::any_of(all.begin(), all.end(),
                     [&](const auto& one) { return one.path() == path && is_git_conflict(one); });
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
    add_comparison(conflict, out);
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
  if (way == "merge") {
    const bool is_repository = has_git_conflict(*path, request["stamp"]);
    auto done = run_own_command({"merge", "--no-edit", guard, *path});
    // The command also asks for attention when it has left overlaps to git.
    return done || !is_repository || has_git_conflict(*path, "") ? done : Json{{"message", done.error().text}};
  }
  const auto choice = "--" + way + (way == "keep" || way == "host" ? "=" + request[way] : "");
  return run_own_command({"resolve", "--recursive", choice, guard, *path});
}

Result<Json> save_merge(const ShownTree& tree, const WebRequest& request) {
  const auto step = static_cast<std::size_t>(parse_decimal(request["step"]).value_or(0));
  const auto malformed = fail(Errc::kInvalid, "a merge needs the stamp of one conflict, and the step of its overlaps");
  auto found = with_stamp(tree.live(request).and_then(conflicts_at), request["stamp"]);
  if (!found) return pass(std::move(found));
  if (request["stamp"].empty() || found->conflicts_size() != 1) return malformed;
  const auto& conflict = found->conflicts(0);
  if (auto possible = check_merge(conflict); !possible) return pass(std::move(possible));
  const auto& file = conflict.files(0);
  auto versions = read_versions(file);
  if (!versions) return pass(std::move(versions));
  if (step == 0 || step >= versions->size()) return malformed;
  auto merge = fs::in_form_of(*versions, request.body).and_then([&](Bytes text) {
    return fs::merge_until_overlap(*versions, std::move(text), step + 1);
  });
  if (!merge) return pass(std::move(merge));
  if (merge->count < versions->size())
    return overlaps_to_show(conflict, *versions, *merge).map([](const Json& next) { return Json{{"overlaps", next}}; });
  if (auto saved = decide(file, file.siblings(0), &merge->text.bytes, /*only_checks=*/false); !saved)
    return pass(std::move(saved));
  return Json{{"message", fmt::format("{} has the changes of {}.", printable(file.plain()), hosts_words(conflict))}};
}

}  // namespace kinfs::daemon
