#include "daemon/cli/conflicts/diff.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/conflicts/repository_merge.h"
#include "daemon/cli/conflicts/siblings.h"
#include "fs/past/times.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

/// Prints the changes that lead to `to`: from `other`, or with `base` from the ancestor of both.
Result<void> print_changes(const settle::File& file, const settle::Sibling& other, const settle::Sibling& to,
                           bool base) {
  const auto read = [&](const settle::Sibling& sibling) {
    auto text = read_text(file, sibling);
    if (text)
      text->label = fmt::format("{}\t{}, {}", printable(path_of(file, sibling)), printable(sibling.host()),
                                fs::local_time(sibling.time_ns()));
    return text;
  };
  auto after = read(to);
  if (!after) return pass(std::move(after));
  const auto as_text = [&](const Bytes& bytes) {
    return fs::Text{printable(path_of(file)) + "\tcommon ancestor", bytes};
  };
  auto before = base ? common_ancestor(path_of(file, other), path_of(file, to)).map(as_text) : read(other);
  if (!before) return pass(std::move(before));
  if (!fs::is_text(before->bytes)) return fail(Errc::kFormat, "the common ancestor is not text");
  auto changes = fs::diff_texts(*before, *after);
  if (!changes) return pass(std::move(changes));
  print_data(*changes);
  return {};
}

int diff_file(const settle::File& file, bool base) {
  if (file.siblings_size() == 1) {
    fmt::print("{} was removed; {} is left\n", pasteable(path_of(file)), sibling_words(file.siblings(0)));
    return kExitAttention;
  }
  for (int i = base ? 0 : 1; i < file.siblings_size(); ++i) {
    const auto &other = file.siblings(i == 0 ? 1 : 0), &to = file.siblings(i);
    const auto done = print_changes(file, other, to, base);
    if (done) continue;
    if (done.error().code != Errc::kFormat) return give_up(done.error());
    if (i > 0)
      fmt::print("In {}, {} and {} differ; {}\n", pasteable(file.folder()), sibling_words(other), sibling_words(to),
                 done.error().text);
  }
  return kExitAttention;
}

/// Lists the commits that only one host has on a branch. Returns false if git fails.
bool print_commits(const settle::Conflict& conflict) {
  const auto repository = read_repository(conflict.path(), /*may_fetch=*/false);
  if (!repository) return false;
  fmt::print("{}: {}\n", pasteable(conflict.path()), repository_words(conflict));
  for (const auto& [name, ref] : repository->refs) {
    for (const auto& tip : ref.tips()) {
      const auto own = repository->git.run(ref.own_commits(tip, {"rev-list", "--oneline"})).value_or("");
      if (!own.empty()) fmt::print("{} of {}:\n", printable(short_ref(name)), printable(tip.host));
      for (const auto& line : split_at(own, '\n')) fmt::print("  {}\n", printable(line));
    }
  }
  return true;
}

}  // namespace

int diff(const DiffOptions& options) {
  const auto found = conflicts_at(options.path);
  if (!found) return give_up(found.error());
  if (found->conflicts().empty()) complain(pasteable(options.path) + " has no conflict");
  int code = kExitDone;
  for (const auto& conflict : found->conflicts()) {
    const bool is_told = is_git_conflict(conflict) && print_commits(conflict);
    if (is_told) code = std::max<int>(code, kExitAttention);
    for (const auto& file : conflict.files()) {
      if (!is_told || !is_resolved_by_git(conflict, file)) code = std::max(code, diff_file(file, options.base));
    }
  }
  return code;
}

}  // namespace kinfs::daemon
