#include "daemon/cli/local/local_calls.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "fs/control/channel.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {

Result<std::string> resolved_in_mount(const std::string& given) {
  std::error_code error;
  auto path = std::filesystem::absolute(given, error).string();
  if (!error) path = std::filesystem::weakly_canonical(path, error).string();
  if (error) return fail(Errc::kRefused, fmt::format("'{}': {}", printable(given), error.message()));
  if (path.size() > 1 && path.back() == '/') path.pop_back();
  if (mount_above(path)) return path;
  return fail(Errc::kRefused,
              fmt::format("{} lies in no mount of kinfs; name a file or folder in one", printable(path)));
}

int visit_shared_folders(const Result<OpenPath>& top, const FolderVisit& visit) {
  const auto about = top.and_then(visit).and_then([&] { return description_of(*top); });
  if (!about) return give_up(about.error());
  if (about->is_local()) return kExitDone;
  const auto names = top->names();
  const auto own = top->status();
  if (!names || !own) return give_up(names ? own.error() : names.error());
  int code = kExitDone;
  for (const auto& name : *names) {
    const auto st = top->status(name);
    if (st ? !S_ISDIR(st->st_mode) || st->st_dev != own->st_dev : st.error().code == Errc::kNotFound) continue;
    if (::faccessat(top->fd(), name.c_str(), R_OK | X_OK, 0) != 0 && errno == EACCES) continue;
    code = std::max(code, visit_shared_folders(top->open_folder(name), visit));
  }
  return code;
}

int at_path_or_mounts(const std::optional<std::string>& path, const std::function<int(const std::string&)>& run) {
  if (path) {
    const auto found = resolved_in_mount(*path);
    return found ? run(*found) : give_up(found.error());
  }
  if (const auto here = mount_above(absolute_path("."))) return run(here->directory);
  std::optional<int> code;
  for (const auto& one : fs::mount_table()) {
    if (is_kinfs(one)) code = std::max(code.value_or(kExitDone), run(one.directory));
  }
  return code ? *code : give_up({Errc::kRefused, "kinfs is not mounted on this host; mount it first"});
}

Result<settle::Folder> ask_about(const OpenPath& folder, const std::string& path, const settle::Request& request) {
  const auto answer = fs::call_mount(folder.fd(), request);
  if (!answer) return fail(answer.error().code, fmt::format("{}: {}", printable(path), answer.error().text));
  return answer->folder();
}

Result<settle::Folder> description_of(const OpenPath& folder) {
  settle::Request request;
  request.set_describe(true);
  return ask_about(folder, folder.path(), request);
}

Result<settle::Folder> full_description_of(const OpenPath& folder) {
  settle::Request request;
  request.set_describe(true);
  request.set_wants_covered(true);
  return ask_about(folder, folder.path(), request);
}

void add_unshown(const OpenPath& folder, const std::string& host, std::vector<std::string>& lines) {
  const auto about = full_description_of(folder);
  if (!about) return complain("note: " + about.error().text);
  for (const auto& name : about->covered())
    lines.push_back(folder.path_of(name) + " (the shared files that this host's own folder covers)");
  for (const auto& file : about->own_files()) {
    for (const auto& other : file.other_hosts())
      lines.push_back(fmt::format("{} (the own file of {})", folder.path_of(file.name()), other));
    if (file.hides_shared()) lines.push_back(folder.path_of(file.name()) + " (the shared version)");
  }
  for (const auto& holder : about->holders()) {
    if (about->is_top() && holder != host)
      lines.push_back(fmt::format("{} (the local files of {})", folder.path(), holder));
  }
}

void add_unarrived(const Status& status, std::vector<std::string>& lines) {
  for (const auto& host : status.hosts) {
    if (!host.is_self && (!host.is_up() || host.keeps_for_this.value_or(0) != 0))
      lines.push_back("any changes that have not arrived from " + host.name);
  }
}

Result<void> check_is_local(const OpenPath& folder) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  if (about->is_local()) return {};
  return fail(Errc::kRefused, printable(folder.path()) +
                                  " is ignored here, but the cluster shares it; make it local "
                                  "with `kinfs local`, or import with --share-ignored");
}

Result<void> check_not_covered(std::filesystem::path top, const std::filesystem::path& below) {
  for (const auto& name : below.relative_path()) {
    const auto about = OpenPath::folder(top).and_then(full_description_of);
    top /= name;
    if (!about || std::ranges::count(about->covered(), name.native()) == 0) continue;
    return fail(Errc::kRefused, printable(top.native()) +
                                    " is local on this host, and its history is that of other hosts' files; if you "
                                    "mean those, run the command on one of these hosts");
  }
  return {};
}

Result<void> set_local_rule(const OpenPath& folder, const std::string& path, const fs::LocalRule& rule, bool holds) {
  settle::Request request;
  if (rule.is_pattern) {
    auto about = description_of(folder);
    if (!about) return pass(std::move(about));
    // Setting an older pattern again makes it deliberate, and so is no mere repetition.
    if (!holds || rule.host != fs::kAllHosts || std::ranges::count(about->older_patterns(), rule.name) == 0)
      return change_patterns(folder, {rule.name}, rule.host, holds);
    request.mutable_patterns()->add_patterns(rule.name);
    return ask_about(folder, path, request).map([](const auto&) {});
  }
  request.mutable_rule()->set_name(rule.name);
  request.mutable_rule()->set_at_any_depth(rule.at_any_depth);
  request.mutable_rule()->set_is_withdrawn(!holds);
  return ask_about(folder, path, request).map([](const auto&) {});
}

fs::LocalRules rules_of(const settle::Folder& folder) {
  fs::LocalRules out;
  for (const auto& rule : folder.rules()) out.set({rule.name(), rule.at_any_depth()}, true, {});
  for (const auto& one : folder.patterns()) out.set({.name = one, .is_pattern = true}, true, {});
  for (const auto& one : folder.host_patterns())
    out.set({.name = one.pattern(), .is_pattern = true, .host = NodeId{one.host()}, .host_name = one.host_name()}, true,
            {});
  return out;
}

Result<void> change_patterns(const OpenPath& folder, const std::vector<std::string>& patterns, NodeId host, bool hold) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  settle::Request request;
  const auto present = rules_of(*about);
  for (const auto& one : patterns) {
    if (present.has({.name = one, .is_pattern = true, .host = host}) != hold)
      request.mutable_patterns()->add_patterns(one);
  }
  if (!request.has_patterns()) return {};
  request.mutable_patterns()->set_are_withdrawn(!hold);
  request.mutable_patterns()->set_host(static_cast<std::uint64_t>(host));
  return ask_about(folder, folder.path(), request).map([](const auto&) {});
}

Result<void> set_local_patterns(const OpenPath& folder, const ScopedPatterns& patterns) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  std::vector<std::string> own, of_all;
  for (const auto& [pattern, scope] : patterns) {
    if (scope == Scope::kAllHosts) of_all.push_back(pattern);
    // An exception lifts only the patterns of its scope, and its file may have lines of both.
    if (scope == Scope::kThisHost || pattern.starts_with('!')) own.push_back(pattern);
  }
  return change_patterns(folder, of_all, fs::kAllHosts, /*hold=*/true).and_then([&] {
    return change_patterns(folder, own, NodeId{about->own_host()}, /*hold=*/true);
  });
}

}  // namespace kinfs::daemon
