#include "daemon/cli/backup/restic.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress_line.h"

namespace kinfs::daemon {
namespace {

constexpr int kSomeFilesUnread = 3;  // an exit code of restic
constexpr std::size_t kMostResticWords = 2000;

Stage saving_stage(const Json& line) {
  const auto total = line.value("total_bytes", 0.0), done = line.value("bytes_done", 0.0);
  return {"saving", {.left = std::max(total - done, 0.0), .total = total, .moved = done}};
}

std::string without_fraction(std::string time) {
  const auto dot = std::min(time.find('.'), time.size());
  return time.erase(dot, time.find_first_of("Z+-", dot) - dot);
}

/// Only later versions of restic have exit codes for some of these.
tl::unexpected<Error> failure_of_restic(const std::string& words) {
  constexpr std::array<std::pair<const char*, Errc>, 8> kCauses{
      {{"wrong password", Errc::kAccess},
       {"Is there a repository", Errc::kNotFound},
       {"repository is already locked", Errc::kBusy},
       {"restic-temp-pack-", Errc::kUnavailable},  // on this machine
       {"no space left on device", Errc::kNoSpace},
       {"quota exceeded", Errc::kNoSpace},
       {"Insufficient Storage", Errc::kNoSpace},
       {"", Errc::kUnavailable}}};
  const auto is_said = [&words](const auto& cause) { return words.find(cause.first) != std::string::npos; };
  return fail(std::ranges::find_if(kCauses, is_said)->second, "restic says: " + words);
}

}  // namespace

std::size_t hash_of_path(const std::string& path) {
  constexpr std::string_view kReplacement = "\uFFFD";
  auto text = Json(path).dump(-1, ' ', false, Json::error_handler_t::ignore);
  for (auto at = text.find(kReplacement); at != std::string::npos; at = text.find(kReplacement, at))
    text.erase(at, kReplacement.size());
  return std::hash<std::string>()(text);
}

Result<Restic> Restic::find(Environment environment, bool is_unattended) {
  auto program = find_in_path("restic", environment["PATH"]);
  if (!program) return fail(Errc::kRefused, "backups need the program restic; install it: apt install restic");
  environment["RESTIC_PROGRESS_FPS"] = "2";
  return Restic(std::move(*program), std::move(environment), is_unattended);
}

Result<Restic::Ended> Restic::run(std::vector<std::string> words, const std::function<void(const Json&)>& take,
                                  const std::string& folder) const {
  Ended out;
  const auto take_line = [&](const std::string& line) {
    const auto json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
    if (take && json.is_array()) return take(json);
    const auto type = json.is_object() ? json.value("message_type", json.value("struct_type", "")) : "";
    if (take && !type.empty() && type != "exit_error") return take(json);
    if (line.empty()) return;
    out.words += (out.words.empty() ? "" : "\n") + printable(type.empty() ? line : json.value("message", line));
    out.words.erase(0, out.words.size() - std::min(out.words.size(), kMostResticWords));
  };
  std::string rest;
  const auto split = [&](std::string_view piece) {
    rest.append(piece);
    for (auto end = rest.find('\n'); end != std::string::npos; end = rest.find('\n')) {
      take_line(rest.substr(0, end));
      rest.erase(0, end + 1);
    }
  };
  std::vector<std::string> variables;
  for (const auto& [name, value] : environment_) variables.push_back(fmt::format("{}={}", name, value));
  words.insert(words.begin(), program_);
  if (!folder.empty()) words.insert(words.begin(), {"/usr/bin/env", "--chdir=" + folder});
  auto code = run_program(
      words, {.output = split, .environment = variables, .has_own_session = is_unattended_, .may_clean_up = true});
  if (!code) return pass(std::move(code));
  take_line(rest);
  out.code = *code;
  if (interrupted()) return fail(Errc::kCancelled, "restic was interrupted; the next run goes on from there");
  if (out.words.empty()) out.words = fmt::format("it has ended with status {}", out.code);
  return out;
}

Result<void> Restic::run_to_success(std::vector<std::string> words,
                                    const std::function<void(const Json&)>& take) const {
  auto ended = run(std::move(words), take);
  if (!ended) return pass(std::move(ended));
  if (ended->code == 0) return {};
  return failure_of_restic(ended->words);
}

Result<void> Restic::open() const { return run_to_success({"cat", "config", "--no-lock"}); }

Result<void> Restic::create() const { return run_to_success({"init"}); }

Result<void> Restic::list(const std::string& snapshot, const std::function<void(const std::string&)>& visit) const {
  return run_to_success({"ls", "--json", "--no-lock", snapshot}, [&visit](const Json& line) {
    if (line.contains("path")) visit(line.value("path", ""));
  });
}

Result<void> Restic::mark_good(const std::string& snapshot) const {
  (void)run({"unlock"});  // only the locks of programs that have died
  auto ended = run({"tag", "--remove=incomplete", "--add=kinfs", snapshot});
  if (!ended) return pass(std::move(ended));
  // restic only warns if it cannot change a snapshot.
  if (ended->code == 0 && ended->words.find("no snapshots were modified") == std::string::npos) return {};
  return failure_of_restic(ended->words);
}

Result<void> Restic::check(int part) const {
  (void)run({"unlock"});
  return run_to_success({"check", "--quiet", fmt::format("--read-data-subset={}/{}", part, kParts)});
}

Result<void> Restic::adopt(const std::string& host, const std::string& own_tag) const {
  auto all = snapshots();
  if (!all) return pass(std::move(all));
  const auto is_own_tag = [](const std::string& tag) { return tag.starts_with(kOwnTagPrefix); };
  std::vector<std::string> words;
  for (const auto& one : *all) {
    if (one.host == host && std::ranges::none_of(one.tags, is_own_tag)) words.push_back(one.id);
  }
  if (words.empty()) return {};
  words.insert(words.begin(), {"tag", "--add=" + own_tag});
  return run_to_success(std::move(words));
}

/// restic counts only the days that have a snapshot, so neither a pause nor a clock that jumps ahead removes more.
Result<void> Restic::thin(const std::string& own_tag) const {
  return run_to_success({"forget", "--quiet", "--tag=kinfs," + own_tag, "--group-by=", "--keep-daily=14",
                         "--keep-weekly=8", "--keep-monthly=12", "--keep-yearly=1000"});
}

Result<void> Restic::prune(const std::string& own_tag, bool is_full) const {
  if (is_full) (void)run({"unlock"});  // restic may have failed to remove its own lock
  if (!own_tag.empty()) {
    auto removed = run_to_success({"forget", "--quiet", "--tag=" + own_tag, "--group-by=", "--keep-tag=kinfs"});
    if (!removed) return removed;
  }
  std::vector<std::string> words{"prune", "--quiet"};
  if (is_full) words.emplace_back("--max-repack-size=0");
  return run_to_success(std::move(words));
}

Result<std::vector<Restic::Listed>> Restic::snapshots() const {
  std::vector<Listed> out;
  const auto take = [&out](const Json& all) {
    for (const auto& one : all.is_array() ? all : Json::array()) {
      out.push_back({one.value("id", ""), one.value("hostname", ""), without_fraction(one.value("time", "")),
                     one.value("tree", ""), one.value("paths", std::vector<std::string>()),
                     one.value("tags", std::vector<std::string>())});
    }
    std::ranges::reverse(out);
  };
  return run_to_success({"snapshots", "--json", "--no-lock", "--tag=kinfs", "--tag=incomplete"}, take).map([&out] {
    return std::move(out);
  });
}

Result<Json> Restic::read(const std::string& snapshot, const std::string& path) const {
  Json out;
  return run_to_success({"dump", "--no-lock", snapshot, path}, [&out](const Json& line) { out = line; }).map([&out] {
    return std::move(out);
  });
}

Result<void> Restic::restore(const std::string& snapshot, const std::string& target,
                             const std::string& left_out) const {
  std::string pattern;
  for (const char c : left_out)
    pattern += std::string_view("\\*?[").find(c) == std::string_view::npos ? std::string{c} : std::string{'\\', c};
  return run_to_success({"restore", "--no-lock", "--target=" + target, "--exclude=" + pattern, snapshot});
}

/// A snapshot has a relative path as if it began at "/". By itself, restic would compare the files only with a snapshot
/// of the very same list of paths.
Result<Restic::Saved> Restic::save(const std::string& host, const std::string& root,
                                   const std::vector<std::string>& paths, const std::string& own_tag) const {
  // If this fails, the backup says what is wrong.
  if (auto unlocked = run({"unlock"}); !unlocked) return pass(std::move(unlocked));
  std::vector<std::string> words{"backup", "--json", "--one-file-system", "--tag=incomplete", "--host=" + host};
  if (!own_tag.empty()) words.push_back("--tag=" + own_tag);
  const auto earlier = snapshots().value_or(std::vector<Listed>());
  if (const auto last = std::ranges::find(earlier, host, &Listed::host); last != earlier.end())
    words.push_back("--parent=" + last->id);
  words.emplace_back("--");
  for (const auto& path : paths) words.push_back(path.substr(1));
  Saved out;
  ProgressLine progress;
  const auto take = [&](const Json& line) {
    const auto type = line.value("message_type", "");
    const auto number = [&line](const char* name) { return line.value(name, std::uint64_t{0}); };
    if (type == "status") progress.show(saving_stage(line));
    // The scan only estimates the size.
    if (type == "error" && line.value("during", "") != "scan") {
      const auto item = line.value("item", "");
      out.unread.push_back(item.starts_with(root)  ? item.substr(root.size())
                           : item.starts_with('/') ? item
                                                   : "/" + item);
    }
    if (type != "summary") return;
    out.snapshot = line.value("snapshot_id", "");
    out.files = number("total_files_processed");
    out.bytes = number("total_bytes_processed");
    out.read_files = number("files_new") + number("files_changed");
    out.added_bytes = number("data_added");
  };
  auto ended = run(std::move(words), take, root);
  if (!ended) return pass(std::move(ended));
  const bool is_explained = ended->code == 0 || (ended->code == kSomeFilesUnread && !out.unread.empty());
  if (is_explained && !out.snapshot.empty()) return out;
  return failure_of_restic(ended->words);
}

}  // namespace kinfs::daemon
