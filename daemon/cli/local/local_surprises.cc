#include "daemon/cli/local/local_surprises.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/ignore/git_index.h"
#include "daemon/cli/local/local.h"
#include "fs/settle/local_survey.h"
#include "fs/settle/permission.h"

namespace kinfs::daemon {
namespace {

using SurveyedFolder = settle::LocalSurvey::Folder;

Result<settle::LocalSurvey> survey_through_mount(const std::string& directory, std::uint32_t most_pages) {
  settle::Request request;
  request.set_local_survey_pages(most_pages);
  return call_mount_at(directory, request).and_then([](const settle::Answer& answer) -> Result<settle::LocalSurvey> {
    settle::LocalSurvey out;
    if (!out.ParseFromString(answer.text())) return corrupt("the mount's list of local folders cannot be read");
    return out;
  });
}

Result<settle::LocalSurvey> survey_for_status(Session& session, const std::string& volume, const std::string& mount) {
  constexpr std::uint32_t kMostPages = 17;  // the last one is empty
  if (!session.mount().empty()) return survey_through_mount(mount, kMostPages);
  // A user who may use the socket can read all rows anyway.
  return session.call([&](cluster::SocketClient& client) {
    return fs::survey_local_folders(std::bind_front(&cluster::SocketClient::admin, &client), fs::top_of(volume),
                                    fs::root_user(), kMostPages);
  });
}

/// Returns the first tracked path that is `folder`, as for a submodule, or lies in it.
std::optional<std::string> first_tracked_in(const std::set<std::string>& tracked, const std::string& folder) {
  if (tracked.contains(folder)) return folder;
  const auto next = tracked.lower_bound(folder + "/");
  return next != tracked.end() && next->starts_with(folder + "/") ? std::optional(*next) : std::nullopt;
}

Problem tracked_problem(const std::string& path, const SurveyedFolder& folder, const std::string& working_tree,
                        const std::string& file) {
  const auto where = folder.is_held() ? "" : " on " + printable(fmt::format("{}", fmt::join(folder.holders(), ", ")));
  const auto way_out = fmt::format(
      "to share the folder, run `kinfs local --undo {}`{}; or take its files out of git with `git rm -r --cached`",
      pasteable(path), where);
  return {Problem::Kind::kTrackedLocalFile, path,
          fmt::format("git tracks {} in the local folder {}, so a commit on another host may remove that file from {}, "
                      "or undo its changes; {}",
                      pasteable(file), pasteable(path), pasteable(working_tree), way_out),
          way_out};
}

std::string without_rule_words(const std::string& path) {
  // Another host has shared this folder, and the same command moves these files into it.
  const auto to_share = path.substr(0, path.size() - (path.ends_with(kLocalSuffix) ? std::strlen(kLocalSuffix) : 0));
  return fmt::format(
      "{0} is still local, although it was moved or its rule has ended, so this host's files in it have no copy and no "
      "history; to share them, run `kinfs local --undo {1}`; to keep them local, run `kinfs local {0}`",
      pasteable(path), pasteable(to_share));
}

bool is_closed_to_user(const std::string& working_tree) {
  return ::access((working_tree + "/.git/index").c_str(), R_OK) != 0 && errno == EACCES;
}

}  // namespace

void LocalSurprises::judge(const settle::LocalSurvey& survey, const std::string& directory, Clock::time_point until) {
  is_whole_ &= survey.is_whole();
  std::map<std::string, std::map<std::string, const SurveyedFolder*>> by_working_tree;
  std::set<std::string> without_rule;
  for (const auto& folder : survey.folders()) {
    const auto path = std::filesystem::path(directory) / folder.path();
    if (folder.has_no_rule()) without_rule.insert(path.native());
    for (const auto steps : folder.working_trees()) {
      auto top = path;
      for (std::uint32_t step = 0; step < steps; ++step) top = top.parent_path();
      by_working_tree[top.native()].emplace(path.native(), &folder);
    }
  }
  for (const auto& [top, folders] : by_working_tree) {
    if (Clock::now() > until) {
      is_whole_ = false;
      break;
    }
    const auto tracked = tracked_by_git(top);
    if (!tracked) {
      if (!is_closed_to_user(top)) unread_.push_back(printable(tracked.error().text));
      continue;
    }
    for (const auto& [path, folder] : folders) {
      const auto file = first_tracked_in(*tracked, std::filesystem::path(path).lexically_relative(top).native());
      if (!file) continue;
      tracked_.push_back(tracked_problem(path, *folder, top, *file));
      without_rule.erase(path);  // to keep it local is no way out
    }
  }
  std::ranges::transform(without_rule, std::back_inserter(without_rule_), without_rule_words);
}

void LocalSurprises::operator()(Status& status, Session& session, const std::string& socket) {
  constexpr std::chrono::seconds kLookAgain(30), kForIndexes(1);
  static constexpr std::size_t kMostNamed = 10;
  if (!looked_ || Clock::now() - *looked_ > kLookAgain) {
    *this = {};
    looked_ = Clock::now();
    const auto mounts = items_of(status.mounts);
    for (const auto& [volume, directory] : mounted_volumes(socket)) {
      const auto mount = std::ranges::find(mounts, directory, &Status::Mount::directory);
      if (mount != mounts.end() && mount->state != Status::Mount::State::kUp) continue;
      const auto survey = survey_for_status(session, volume, directory);
      if (survey) judge(*survey, directory, Clock::now() + kForIndexes);
      // Other errors come from a mount that is closed to the user.
      if (!survey && (survey.error().code == Errc::kUnavailable || survey.error().code == Errc::kTimeout))
        is_whole_ = false;
    }
  }
  auto& notices = status.notices.emplace(items_of(status.notices));
  const auto name_some = [](const auto& all, auto& out) {
    std::copy_n(all.begin(), std::min(all.size(), kMostNamed), std::back_inserter(out));
    return all.size() > kMostNamed;
  };
  bool has_more = name_some(tracked_, status.problems);
  has_more |= name_some(without_rule_, notices);
  has_more |= name_some(unread_, notices);
  if (has_more || (!is_whole_ && status.copies.local.files != 0)) {
    notices.emplace_back(
        "there may be more local folders that have no rule, or in which git tracks a file; `kinfs local --list` checks "
        "all");
  }
}

Result<std::vector<std::string>> LocalSurprises::all_below(const std::string& directory) {
  return survey_through_mount(directory, UINT32_MAX).map([&](const settle::LocalSurvey& survey) {
    LocalSurprises found;
    found.judge(survey, directory, Clock::time_point::max());
    auto out = std::move(found.without_rule_);
    std::ranges::transform(found.tracked_, std::back_inserter(out), &Problem::words);
    std::ranges::move(found.unread_, std::back_inserter(out));
    return out;
  });
}

}  // namespace kinfs::daemon
