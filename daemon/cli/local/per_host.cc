#include "daemon/cli/local/per_host.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/ignore/git_index.h"
#include "daemon/cli/local/ignored_files.h"
#include "fs/control/channel.h"
#include "fs/format/path_pattern.h"

namespace kinfs::daemon {
namespace {

Result<void> withdraw_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  for (const auto& rule : about->file_rules()) {
    if (rule.host() == 0 || std::ranges::count(patterns, rule.pattern()) == 0) continue;
    if (auto done = change_file_rules(folder, {rule.pattern()}, rule.host(), /*hold=*/false); !done) return done;
  }
  return change_file_rules(folder, patterns, 0, /*hold=*/false);
}

Result<void> share_ended_files(const OpenPath& folder) {
  settle::Request request;
  request.set_ends_own_files(true);
  return ask_about(folder, folder.path(), request).map([](const auto&) {});
}

void say_that_files_are_shared() {
  fmt::print(
      "Versions that differ between hosts are siblings now; `kinfs conflicts` lists them. Those of a host that "
      "is away follow when it returns.\n");
}

Result<void> check_can_be_own(const OpenPath& folder, const std::string& name) {
  const auto shown = printable(folder.path_of(name));
  if (("/" + folder.path() + "/").find("/.git/") != std::string::npos)
    return fail(Errc::kRefused, shown + " belongs to a repository of git, whose files must stay together");
  const auto st = folder.status(name);
  if (!st) return st.error().code == Errc::kNotFound ? Result<void>() : tl::unexpected(st.error());
  if (S_ISDIR(st->st_mode)) {
    return fail(Errc::kRefused,
                shown + " is a folder; name its files with --name PATTERN, or use `kinfs local` for the whole folder");
  }
  auto about = full_description_of(folder);
  if (!about) return pass(std::move(about));
  if (std::ranges::count(about->linked(), name) == 0) return {};
  return fail(Errc::kRefused, shown + " has or had hard links, and would stay shared; replace it by a copy first");
}

struct PlacedRule {
  std::string pattern;
  std::filesystem::path folder;
  std::string words() const { return fmt::format("the rule {} of {}", printable(pattern), printable(folder.native())); }
};

/// Returns the nearest rule that holds for the file at `path` on this host, or with kAllHosts on any host.
std::optional<PlacedRule> nearest_file_rule(const std::filesystem::path& path, Scope scope) {
  for (auto folder = path.parent_path();; folder = folder.parent_path()) {
    const auto about = OpenPath::folder(folder).and_then(description_of).value_or(settle::Folder());
    for (const auto& rule : about.file_rules()) {
      if (scope == Scope::kThisHost && rule.host() != 0 && rule.host() != about.own_host()) continue;
      fs::LocalRules one;
      one.set({.name = rule.pattern(), .is_pattern = true, .is_of_files = true}, true, {1});
      fs::FileRuling ruling;
      one.judge_file(path.lexically_relative(folder).native(), NodeId{about.own_host()}, &ruling);
      if (ruling.holds()) return PlacedRule{rule.pattern(), folder};
    }
    if (fs::mounted_at(folder) || folder == folder.parent_path()) return std::nullopt;
  }
}

/// The repository is shared, so git on other hosts would take their own file for a change.
void note_tracked_files(const OpenPath& folder, const std::vector<std::string>& patterns) {
  const auto prefix = folder.path_of("");
  for (std::filesystem::path top = folder.path();; top = top.parent_path()) {
    for (const auto& tracked : tracked_by_git(top).value_or(std::set<std::string>())) {
      const std::string path = top / tracked;
      const auto matches = [&](const std::string& one) { return fs::matches_pattern(one, path.substr(prefix.size())); };
      if (!path.starts_with(prefix) || std::ranges::none_of(patterns, matches)) continue;
      return complain(
          fmt::format("note: git tracks {0}, so a commit on one host may undo that of another; take it out of git with "
                      "`git rm --cached {0}`, or end the rule",
                      pasteable(path)));
    }
    if (fs::mounted_at(top) || top == top.parent_path()) return;
  }
}

Result<int> share_one_file(const OpenPath& folder, const std::filesystem::path& path) {
  auto about = full_description_of(folder);
  if (!about) return pass(std::move(about));
  const auto pattern = pattern_for_file(path.filename());
  const bool was_own = std::ranges::count(about->file_rules(), pattern, &settle::HostPattern::pattern) != 0 ||
                       std::ranges::count(about->own_files(), path.filename().native(), &settle::OwnFile::name) != 0;
  if (was_own) {
    auto done = withdraw_file_rules(folder, {pattern}).and_then([&] { return share_ended_files(folder); });
    if (!done) return pass(std::move(done));
  }
  const auto shown = printable(path.native());
  if (const auto rule = nearest_file_rule(path, Scope::kAllHosts)) {
    return fail(Errc::kRefused,
                fmt::format("{} still holds for {}; to withdraw it, run: kinfs per-host --undo --name {} {}",
                            rule->words(), shown, pasteable(rule->pattern), pasteable(rule->folder.native())));
  }
  if (!was_own)
    return fail(Errc::kNotFound, shown + " has no rule and no own version; `kinfs per-host --list` shows these");
  fmt::print("Hosts share {} again.\n", shown);
  say_that_files_are_shared();
  return kExitDone;
}

Result<int> change_one_file(const std::filesystem::path& path, bool undo) {
  if (fs::mounted_at(path))
    return fail(Errc::kRefused,
                printable(path.native()) + " is the top of a mount; name a file, or add --name PATTERN");
  auto folder = OpenPath::folder(path.parent_path());
  if (!folder) return pass(std::move(folder));
  if (undo) return share_one_file(*folder, path);
  return check_can_be_own(*folder, path.filename())
      .and_then([&] { return set_file_rules(*folder, {pattern_for_file(path.filename())}, Scope::kAllHosts); })
      .map([] { return int{kExitDone}; });
}

Result<int> change_files_below(const std::string& path, const PerHostOptions& options) {
  auto folder = OpenPath::folder(path);
  auto about = folder.and_then(description_of);
  if (!about) return pass(std::move(about));
  if (!options.undo) return set_file_rules(*folder, options.names, Scope::kAllHosts).map([] { return int{kExitDone}; });
  for (const auto& name : options.names) {
    if (std::ranges::count(about->file_rules(), name, &settle::HostPattern::pattern) != 0) continue;
    // An earlier run may have withdrawn it, and failed afterwards.
    complain(fmt::format("note: {} has no rule {}; `kinfs per-host --list` shows the rules", printable(path),
                         printable(name)));
  }
  return end_file_rules(*folder, options.names);
}

Result<void> print_own_files(const OpenPath& folder, bool json) {
  auto about = full_description_of(folder);
  if (!about) return pass(std::move(about));
  print_file_rules(folder, *about, json);
  for (const auto& file : about->own_files()) {
    const auto path = folder.path_of(file.name());
    if (json) {
      print_json({{"path", path}, {"kind", "file"}, {"is_own", file.is_own()}, {"other_hosts", file.other_hosts()}});
      continue;
    }
    std::vector<std::string> hosts(file.is_own() ? 1 : 0, "this host");
    hosts.insert(hosts.end(), file.other_hosts().begin(), file.other_hosts().end());
    fmt::print("{} ({})\n", printable(path),
               hosts.empty() ? "removed on this host" : printable(fmt::format("own on {}", fmt::join(hosts, ", "))));
  }
  return {};
}

}  // namespace

std::string pattern_for_file(const std::string& name) {
  auto out = pattern_for(name);
  if (out.ends_with('/')) out.pop_back();
  return out;
}

Result<void> change_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns, std::uint64_t host,
                               bool hold) {
  settle::Request request;
  auto& rules = *request.mutable_file_rules();
  rules.mutable_patterns()->Add(patterns.begin(), patterns.end());
  rules.set_are_withdrawn(!hold);
  rules.set_host(host);
  return ask_about(folder, folder.path(), request).map([](const auto&) {});
}

std::optional<std::string> file_rule_above(const std::filesystem::path& path) {
  const auto rule = nearest_file_rule(path, Scope::kThisHost);
  return rule ? std::optional(rule->words()) : std::nullopt;
}

Result<void> check_shows_all_files(const OpenPath& top) {
  std::optional<std::string> unseen;
  const int code = visit_shared_folders(OpenPath::folder(top.path()), [&unseen](const OpenPath& folder) {
    return full_description_of(folder).map([&](const settle::Folder& about) {
      for (const auto& file : about.own_files()) {
        if (!unseen && (file.hides_shared() || !file.other_hosts().empty())) unseen = folder.path_of(file.name());
      }
    });
  });
  if (code != kExitDone)
    return fail(Errc::kRefused, printable(top.path()) + " was not searched to its end; run the command again");
  if (!unseen) return {};
  return fail(Errc::kRefused, fmt::format("other hosts see another version of {0}, which would not be copied; share "
                                          "all its versions first: kinfs per-host --undo {0}",
                                          pasteable(*unseen)));
}

void print_file_rules(const OpenPath& folder, const settle::Folder& about, bool json) {
  for (const auto& rule : about.file_rules()) {
    if (json) {
      Json line{{"path", folder.path()}, {"kind", "file_rule"}, {"pattern", rule.pattern()}};
      if (rule.host() != 0) line["host"] = rule.host_name();
      print_json(line);
      continue;
    }
    const auto hosts = rule.host() == 0                  ? "each host"
                       : rule.host() == about.own_host() ? "this host"
                                                         : printable(rule.host_name());
    fmt::print("{} ({} has its own files that match {})\n", printable(folder.path()), hosts, printable(rule.pattern()));
  }
}

Result<void> set_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns, Scope scope) {
  if (patterns.empty()) return {};
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  const auto host = scope == Scope::kAllHosts ? 0 : about->own_host();
  auto missing = patterns;
  for (const auto& rule : about->file_rules()) {
    if (rule.host() == 0 || rule.host() == host) std::erase(missing, rule.pattern());
  }
  if (auto done = missing.empty() ? Result<void>() : change_file_rules(folder, missing, host, /*hold=*/true); !done)
    return done;
  print_paths(fmt::format("{} has its own version of these files below {}", host == 0 ? "Each host" : "This host",
                          printable(folder.path())),
              patterns, SIZE_MAX);
  fmt::print(
      "They have copies and a history like other files, so they are no secret from other members. "
      "`kinfs per-host --undo` ends that.\n");
  note_tracked_files(folder, patterns);
  return {};
}

int end_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns) {
  if (patterns.empty()) return kExitDone;
  if (const auto done = withdraw_file_rules(folder, patterns); !done) return give_up(done.error());
  print_paths(fmt::format("Hosts share these files below {} again", printable(folder.path())), patterns, SIZE_MAX);
  const int code = visit_shared_folders(OpenPath::folder(folder.path()), share_ended_files);
  if (code == kExitDone) say_that_files_are_shared();
  return code;
}

int per_host(const PerHostOptions& options) {
  const auto print = [&](const OpenPath& folder) { return print_own_files(folder, options.json); };
  const auto list = [&](const std::string& top) { return visit_shared_folders(OpenPath::folder(top), print); };
  if (options.list) return at_path_or_mounts(options.path, list);
  if (!options.path) return wrong_usage("per-host needs a file in a mount, or --list");
  // A rule is about a name, also if that is a symbolic link.
  const std::filesystem::path given = *options.path;
  const bool is_name = options.names.empty() && given.has_filename() && !given.filename().native().ends_with('.');
  const auto path = resolved_in_mount(is_name ? (given.has_parent_path() ? given.parent_path() : ".") : given);
  const auto code = path.and_then([&](const std::string& found) {
    if (!options.names.empty()) return change_files_below(found, options);
    return change_one_file(is_name ? found / given.filename() : std::filesystem::path(found), options.undo);
  });
  return code ? *code : give_up(code.error());
}

}  // namespace kinfs::daemon
