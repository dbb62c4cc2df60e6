#include "daemon/cli/conflicts/resolve.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/conflicts/choice.h"
#include "daemon/cli/conflicts/repository_merge.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/ignore/ignored_copy.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

bool is_folder(const settle::Sibling& sibling) { return type_of(sibling) == fs::FileType::kDirectory; }

Result<void> check_discard(const OpenPath& folder, const settle::Sibling& sibling) {
  if (!is_folder(sibling)) {
    auto now = folder.status(sibling.name());
    if (!now) return pass(std::move(now));
    if (static_cast<std::uint64_t>(now->st_size) == sibling.size()) return {};
    return fail(Errc::kNotFound, "it has changed meanwhile; run the command again");
  }
  // The files of a folder are no versions of anything that stays.
  auto names = folder.open_folder(sibling.name()).and_then([](const OpenPath& inner) { return inner.names(); });
  if (!names) return pass(std::move(names));
  if (names->empty()) return {};
  return fail(Errc::kNotEmpty,
              fmt::format("the folder {} is not empty; move its files out, or give it another name with mv",
                          pasteable(folder.path_of(sibling.name()))));
}

/// For siblings that are things of their own: folders and hard links.
Result<void> settle_by_names(const Choice& choice, bool only_checks) {
  const auto& [file, kept] = choice;
  auto folder = OpenPath::folder(file->folder());
  if (!folder) return pass(std::move(folder));
  const int fd = folder->fd();
  if (::faccessat(fd, ".", W_OK, 0) != 0) return failure_at("change", folder->path());
  // The plain name goes last, because the siblings of a linked file depend on it.
  for (auto it = file->siblings().rbegin(); it != file->siblings().rend(); ++it) {
    if (&*it == kept) continue;
    if (auto good = check_discard(*folder, *it); !good) return good;
    const bool is_replaced = kept != nullptr && it->name() == file->plain() && is_folder(*it) == is_folder(*kept);
    if (!only_checks && !is_replaced && ::unlinkat(fd, it->name().c_str(), is_folder(*it) ? AT_REMOVEDIR : 0) != 0) {
      return failure_at("remove", path_of(*file, *it));
    }
  }
  if (only_checks || kept == nullptr || ::renameat(fd, kept->name().c_str(), fd, file->plain().c_str()) == 0) return {};
  return failure_at("rename", path_of(*file, *kept));
}

Result<void> take_steps(const std::vector<Choice>& steps, bool only_checks) {
  for (const auto& step : steps) {
    auto done = step.kept == nullptr || step.file->is_mixed() ? settle_by_names(step, only_checks)
                                                              : decide(*step.file, *step.kept, nullptr, only_checks);
    if (!done) return done;
  }
  return {};
}

/// Fails unless the version that stays can be read whole.
Result<void> check_kept(const Choice& choice) {
  if (choice.kept == nullptr || choice.kept->size() == 0) return {};
  settle::Request request;
  request.mutable_read()->set_plain(choice.file->plain());
  *request.mutable_read()->add_siblings() = *choice.kept;
  const auto answer = call_mount_at(choice.file->folder(), request);
  if (answer) return {};
  return fail(answer.error().code, fmt::format("cannot keep {}: {}", sibling_words(*choice.kept), answer.error().text));
}

void print_choice(const Choice& choice, bool dry_run) {
  fmt::print("{}", pasteable(path_of(*choice.file)));
  if (choice.kept != nullptr) fmt::print("  {} {}", dry_run ? "would keep" : "kept", sibling_words(*choice.kept));
  for (const auto& sibling : choice.file->siblings()) {
    if (&sibling != choice.kept) fmt::print("  {} {}", dry_run ? "would discard" : "discarded", sibling_words(sibling));
  }
  fmt::print("\n");
}

Result<void> resolve_conflict(const settle::Conflict& conflict, const Preference& preference, bool dry_run,
                              DiscardedVersions& discarded) {
  auto steps = choose(conflict, preference);
  if (!steps) return pass(std::move(steps));
  const auto takes_sibling = std::ranges::find_if(
      *steps, [](const Choice& step) { return step.kept != nullptr && step.kept->name() != step.file->plain(); });
  const auto new_host = takes_sibling != steps->end() ? takes_sibling->kept->host() : "";
  const bool is_git = is_git_conflict(conflict);
  if (is_git) std::erase_if(*steps, [&](const Choice& step) { return is_resolved_by_git(conflict, *step.file); });
  // No file of a unit changes unless all can.
  auto done = take_steps(*steps, /*only_checks=*/true);
  for (const auto& step : *steps) done = done.and_then([&] { return check_kept(step); });
  for (const auto& step : *steps) done = done.and_then([&] { return discarded.add(*step.file, step.kept); });
  if (done && is_git) done = resolve_repository(conflict, new_host, dry_run);
  if (done && !dry_run) done = take_steps(*steps, /*only_checks=*/false);
  if (!done) return done;
  for (const auto& step : *steps) print_choice(step, dry_run);
  if (!dry_run && conflict.kind() == settle::Conflict::REPOSITORY && !new_host.empty()) {
    complain("note: the working files are as they were; look at the repository's status before the next commit");
  }
  return {};
}

/// Returns a name such as "plan (laptop 2).txt". It is no longer than that of a sibling with such a tag.
std::string separate_name(const settle::File& file, const settle::Sibling& sibling, int number) {
  const auto host = fs::host_label(sibling.host());
  const auto tag = number == 1 ? std::string() : fmt::format(" {}", number);
  const auto label = fmt::format(".+{}-{}", host, tag);
  auto name = fs::sibling_name(file.plain(), host, tag);
  return name.replace(name.rfind(label), label.size(), fmt::format(" ({}{})", host, tag));
}

Result<void> keep_as_separate_files(const settle::Conflict& conflict, bool dry_run) {
  if (conflict.kind() != settle::Conflict::FILE)
    return fail(Errc::kRefused, fmt::format("the files of a {} belong together; use --host", kind_name(conflict)));
  const auto& file = conflict.files(0);
  auto folder = OpenPath::folder(file.folder());
  if (!folder) return pass(std::move(folder));
  for (const auto& sibling : file.siblings()) {
    if (sibling.name() == file.plain()) continue;
    int number = 1;
    while (folder->status(separate_name(file, sibling, number))) ++number;
    const auto name = separate_name(file, sibling, number);
    if (auto hidden = dry_run ? Result<void>() : ignore_copy_too(*folder, file.plain(), name, is_folder(sibling));
        !hidden)
      return hidden;
    if (!dry_run &&
        ::renameat2(folder->fd(), sibling.name().c_str(), folder->fd(), name.c_str(), RENAME_NOREPLACE) != 0)
      return failure_at("rename", path_of(file, sibling));
    fmt::print("{}  {} {} as {}\n", pasteable(path_of(file)), dry_run ? "would keep" : "kept", sibling_words(sibling),
               pasteable(name));
  }
  return {};
}

int resolve_at(const std::string& path, const ResolveOptions& options) {
  const auto found = with_stamp(conflicts_at(path), options.stamp);
  if (!found) return give_up(found.error());
  if (found->conflicts().empty()) complain(pasteable(path) + " has no conflict");
  Preference preference{options.host, options.keep};
  if (const std::filesystem::path keep = options.keep;
      !keep.empty() && (keep.has_parent_path() || options.paths.empty())) {
    const auto whole = absolute_path(keep.parent_path() / ".") + "/" + keep.filename().string();
    if (::faccessat(AT_FDCWD, whole.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) == 0) preference.name = whole;
  }
  const auto inside = absolute_path(path) + "/";
  DiscardedVersions discarded;
  int code = kExitDone, passed = 0;
  // From the bottom up: a decision about a folder may change the paths below it.
  std::vector<const settle::Conflict*> order;
  for (const auto& conflict : found->conflicts()) order.push_back(&conflict);
  std::ranges::stable_sort(order, std::greater(),
                           [](const auto* one) { return std::ranges::count(one->files(0).folder(), '/'); });
  for (const auto* conflict : order) {
    if (!options.recursive && conflict->path().starts_with(inside)) {
      ++passed;
    } else if (const auto done = options.both ? keep_as_separate_files(*conflict, options.dry_run)
                                              : resolve_conflict(*conflict, preference, options.dry_run, discarded);
               !done) {
      code = std::max(code, give_up({done.error().code, fmt::format("{} is not resolved: {}",
                                                                    pasteable(conflict->path()), done.error().text)}));
    }
  }
  if (passed == 0) return code;
  complain(fmt::format("conflicts below the folder {} stay ({}); add -r to resolve them", pasteable(path), passed));
  return std::max<int>(code, kExitAttention);
}

}  // namespace

int resolve(const ResolveOptions& options) {
  auto own = options;
  while (own.keep.size() > 1 && own.keep.ends_with('/')) own.keep.pop_back();
  int code = own.paths.empty() ? resolve_at(own.keep, own) : kExitDone;
  for (const auto& path : own.paths) code = std::max(code, resolve_at(path, own));
  return code;
}

}  // namespace kinfs::daemon
