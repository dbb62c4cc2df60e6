#include "daemon/cli/files/local_calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "fs/control/channel.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

Result<settle::Folder> ask_about(const OpenPath& folder, const std::string& path, const settle::Request& request) {
  const auto answer = fs::call_mount(folder.fd(), request);
  if (!answer) return fail(answer.error().code, fmt::format("{}: {}", printable(path), answer.error().text));
  return answer->folder();
}

}  // namespace

Result<settle::Folder> description_of(const OpenPath& folder) {
  settle::Request request;
  request.set_describe(true);
  return ask_about(folder, folder.path(), request);
}

Result<void> check_is_local(const OpenPath& folder) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  if (about->is_local()) return {};
  return fail(Errc::kRefused, printable(folder.path()) +
                                  " is ignored here, but the cluster shares it; make it local "
                                  "with `kinfs local`, or import with --share-ignored");
}

Result<void> set_local_rule(const OpenPath& folder, const std::string& path, const fs::LocalRule& rule, bool holds) {
  if (rule.is_pattern) return set_local_patterns(folder, {rule.name}, holds);
  settle::Request request;
  request.mutable_rule()->set_name(rule.name);
  request.mutable_rule()->set_at_any_depth(rule.at_any_depth);
  request.mutable_rule()->set_is_withdrawn(!holds);
  return ask_about(folder, path, request).map([](const auto&) {});
}

bool has_rule(const settle::Folder& folder, const fs::LocalRule& wanted) {
  if (wanted.is_pattern) return std::count(folder.patterns().begin(), folder.patterns().end(), wanted.name) != 0;
  const auto is_it = [&](const auto& one) { return wanted == fs::LocalRule{one.name(), one.at_any_depth()}; };
  return std::any_of(folder.rules().begin(), folder.rules().end(), is_it);
}

Result<void> set_local_patterns(const OpenPath& folder, const std::vector<std::string>& patterns, bool hold) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  settle::Request request;
  for (const auto& one : patterns) {
    if (has_rule(*about, {.name = one, .is_pattern = true}) != hold) request.mutable_patterns()->add_patterns(one);
  }
  if (!request.has_patterns()) return {};
  request.mutable_patterns()->set_are_withdrawn(!hold);
  return ask_about(folder, folder.path(), request).map([](const auto&) {});
}

}  // namespace kinfs::daemon
