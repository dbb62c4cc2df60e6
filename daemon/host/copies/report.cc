// The part of the status that comes from the count of copies.
#include <fmt/format.h>

#include "daemon/base/status.h"
#include "daemon/host/copies/service.h"

namespace kinfs::daemon {
namespace {

const char* way_to_copies(bool is_full) {
  return is_full ? "make room on that host, and the copies come by themselves; `kinfs copies` names the files"
                 : "run `kinfs sync` and `kinfs scrub` on that host; `kinfs copies` names the files";
}

std::string number_of_files(std::uint64_t count) { return fmt::format("{} file{}", count, count == 1 ? "" : "s"); }

Problem not_counted_on(const std::string& host, bool has_failed) {
  if (has_failed) {
    return {Problem::Kind::kCannotTell, host, host + " cannot count its copies",
            "its database cannot be read; see the log of kinfsd on that host, and kinfs-howto(7)"};
  }
  return {Problem::Kind::kCannotTell, host, host + " has not counted its copies yet",
          "wait; if this stays, run `kinfs scrub` on that host"};
}

void add_missing_files(const CopyWatch& watch, FilePaths& paths, Status& status) {
  auto& copies = status.copies;
  copies.at_least |= watch.has_more_findings();
  copies.counting |= watch.is_in_doubt();
  for (const auto& [key, found] : watch.findings()) {
    if (!found.is_missing()) continue;
    copies.counting |= found.is_outdated;
    const bool is_lost = found.verdict == CopyWatch::Verdict::kLost;
    ++(is_lost ? copies.lost : copies.unreachable);
    auto& names = is_lost ? status.lost_files : copies.unreachable_files;
    if (names.size() == CopyWord::kMostNamed) continue;
    names.push_back(paths.of(found.file).value_or("/.../" + found.file.place.second));
    status.scrub.lost_parts.push_back({to_hex(found.file.version.tree->file_id), found.span});
  }
}

void add_copy_problems(Status& status) {
  using enum Problem::Kind;
  const auto& copies = status.copies;
  if (copies.lacked_here != 0) {
    status.add_own(kLacksCopies, "lacks its copy of " + number_of_files(copies.lacked_here),
                   way_to_copies(status.disk.full));
  }
  if (copies.lost != 0) {
    status.problems.push_back({kLostFiles, status.node.name, "files have lost parts",
                               "restore or remove each file; `kinfs copies` names them"});
  }
  if (copies.unreachable != 0) {
    status.problems.push_back({kUnreachableFiles, status.node.name,
                               fmt::format("parts of {} are on no host in reach", number_of_files(copies.unreachable)),
                               "start the hosts that are away; `kinfs copies` names the files"});
  }
}

}  // namespace

void CopyService::report_others(Status& status) const {
  auto& copies = status.copies;
  const auto missing = copies.lost + copies.unreachable;
  for (const auto& [id, other] : words_.others()) {
    const auto& name = other.host.name;
    const auto& word = other.word;
    for (auto& host : status.hosts) {
      if (host.name == name) host.has_all_files = word.has_blocks && word.damaged.empty();
    }
    if (!other.answers()) continue;
    if (word.is_counting && !other.host.roams) {
      copies.counting |= !word.has_failed;
      status.problems.push_back(not_counted_on(name, word.has_failed));
    }
    copies.at_least |= missing != 0 && word.missing_files > missing;
    const auto lacked = word.lacked_files;
    if (lacked == 0 || !shares_news_with(parts_.node, id)) continue;
    const bool is_full =
        std::ranges::any_of(status.hosts, [&](const auto& one) { return one.name == name && one.full; });
    status.problems.push_back({Problem::Kind::kHostLacksCopies, name,
                               fmt::format("{} lacks its copy of {}", name, number_of_files(lacked)),
                               way_to_copies(is_full)});
  }
}

void CopyService::report(Status& status) const {
  auto& copies = status.copies;
  FilePaths paths(parts_.store, parts_.index);
  const CopyWatch* unfinished = nullptr;
  if (is_member()) {
    copies.counting = words_.is_asking();
    copies.lacked_here = lacked_files();
    if (!watch_.has_counted()) unfinished = &watch_;
    add_missing_files(watch_, paths, status);
    report_others(status);
  }
  if (const auto* other = local()) {
    FilePaths local_paths(other->parts_.store, other->parts_.index, &paths);
    copies.counting |= other->is_scrubbing();
    if (!other->watch_.has_counted()) unfinished = &other->watch_;
    add_missing_files(other->watch_, local_paths, status);
    copies.local = {local_size_.amount().files, local_size_.amount().bytes, !local_size_.idle()};
  }
  std::ranges::sort(status.lost_files);
  std::ranges::sort(copies.unreachable_files);
  if (unfinished != nullptr) status.problems.push_back(not_counted_on(status.node.name, unfinished->has_failed()));
  add_copy_problems(status);
  // The history may keep the damaged block of a removed file for weeks. That needs no attention.
  const auto is_damaged = [this](const auto& entry) {
    return parts_.damage.has_damage_of(entry.second.file.version.tree->file_id);
  };
  if (std::ranges::none_of(watch_.findings(), is_damaged) && !watch_.is_in_doubt() && parts_.node.rows_waiting() == 0)
    std::erase_if(status.problems, [](const Problem& one) { return one.kind == Problem::Kind::kDamagedData; });
}

}  // namespace kinfs::daemon
