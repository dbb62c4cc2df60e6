#include "daemon/cli/conflicts/merge.h"

#include <fmt/format.h>
#include <sys/xattr.h>

#include <algorithm>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/conflicts/merge_editor.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

/// Returns all siblings as one text. `editor` is null if no person may be asked.
Result<Bytes> merged_text(const settle::File& file, MergeEditor* editor) {
  // All is read before a person begins to work.
  std::vector<fs::Text> texts;
  std::vector<std::optional<Bytes>> ancestors;
  for (const auto& sibling : file.siblings()) {
    auto text = read_text(file, sibling);
    if (!text) return pass(std::move(text));
    texts.push_back(std::move(*text));
    ancestors.emplace_back();
    if (texts.size() == 1) continue;
    auto ancestor =
        common_ancestor(path_of(file, file.siblings(static_cast<int>(sibling.nearest()))), path_of(file, sibling));
    if (!ancestor) complain(ancestor.error().text);
    if (ancestor && fs::is_text(*ancestor)) ancestors.back() = std::move(*ancestor);
  }
  auto& ours = texts.front();
  for (std::size_t i = 1; i < texts.size(); ++i) {
    auto merged = fs::merge_texts(ancestors[i], ours, texts[i]);
    if (!merged) return pass(std::move(merged));
    if (!merged->is_clean && editor == nullptr) {
      return fail(Errc::kCancelled, fmt::format("{}; merge it with $EDITOR or --tool",
                                                ancestors[i] ? "changes overlap" : "each difference needs a decision"));
    }
    auto text = merged->is_clean ? std::move(merged->bytes) : editor->edit(merged->bytes, ancestors[i], ours, texts[i]);
    if (!text) return text;
    ours = {"the versions merged so far", std::move(*text)};
  }
  return std::move(ours.bytes);
}

/// Fails with kFormat for what cannot be merged, and with kCancelled if a person has to decide.
Result<void> merge_conflict(const settle::Conflict& conflict, MergeEditor* editor) {
  if (conflict.kind() != settle::Conflict::FILE)
    return fail(Errc::kFormat, fmt::format("it is a {}", kind_name(conflict)));
  const auto& file = conflict.files(0);
  if (file.siblings_size() == 1) return fail(Errc::kFormat, "only one version is left");
  for (const auto& sibling : file.siblings()) {
    if (type_of(sibling) != fs::FileType::kRegular)
      return fail(Errc::kFormat, fmt::format("a version is a {}", type_name(sibling)));
  }
  if (!fs::may_merge(file)) return fail(Errc::kFormat, "a version is a hard link to another file");
  const Bytes any;
  if (auto allowed = decide(file, file.siblings(0), &any, /*only_checks=*/true); !allowed) return allowed;
  if (auto fits = DiscardedVersions().add(file, nullptr); !fits) return fits;
  auto text = merged_text(file, editor);
  if (!text) return pass(std::move(text));
  return decide(file, file.siblings(0), &*text, /*only_checks=*/false);
}

int merge_and_report(const settle::Conflict& conflict, const MergeOptions& options) {
  MergeEditor editor(options.tool, conflict.files(0).plain());
  const auto path = pasteable(conflict.path());
  const auto done = merge_conflict(conflict, !options.no_edit && editor.can_run() ? &editor : nullptr);
  if (done) {
    fmt::print("{}  merged the versions of {}\n", path, hosts_words(conflict));
    return kExitDone;
  }
  const auto code = done.error().code;
  complain(fmt::format("{} is not merged: {}", path, done.error().text));
  if (code == Errc::kFormat)
    complain(fmt::format("choose a host ({}) with: kinfs resolve --host HOST {}", hosts_words(conflict), path));
  if (const auto work = editor.keep_work()) complain("your text is kept in " + pasteable(*work));
  return code == Errc::kFormat || code == Errc::kCancelled ? kExitAttention : exit_code_of(code);
}

int merge_at(const std::string& path, const MergeOptions& options) {
  const auto found = with_stamp(conflicts_at(path), options.stamp);
  if (!found) return give_up(found.error());
  if (found->conflicts().empty()) complain(pasteable(path) + " has no conflict");
  int code = kExitDone;
  for (const auto& conflict : found->conflicts()) code = std::max(code, merge_and_report(conflict, options));
  return code;
}

int end_automatic(const OpenPath& folder, const std::string& top) {
  if (::fremovexattr(folder.fd(), fs::kAutoMerge) != 0 && errno != ENODATA && errno != EOPNOTSUPP) {
    return give_up(failure_at("change", folder.path()).value());
  }
  for (auto above = folder.path(); above.size() > top.size();) {
    above.erase(above.rfind('/'));
    if (::getxattr(above.c_str(), fs::kAutoMerge, nullptr, 0) < 0) continue;
    complain("a folder above still asks for merges; end that with: kinfs merge --auto --undo " + pasteable(above));
    return kExitAttention;
  }
  fmt::print("Files in {} are no longer merged automatically.\n", pasteable(folder.path()));
  return kExitDone;
}

int set_automatic(const std::string& typed, const MergeOptions& options) {
  const auto path = absolute_path(typed);
  const auto mount = mount_above(path);
  if (!mount) return give_up({Errc::kRefused, pasteable(path) + " lies in no mount of kinfs"});
  const auto folder = OpenPath::folder(path);
  if (!folder) return give_up(folder.error());
  if (options.undo) return end_automatic(*folder, mount->directory);
  if (::fsetxattr(folder->fd(), fs::kAutoMerge, "1", 1, XATTR_CREATE) != 0 && errno != EEXIST)
    return give_up(failure_at("change", path).value());
  if (::fsetxattr(folder->fd(), fs::kAutoMergeForCaller, "", 0, XATTR_REPLACE) != 0)
    return give_up(failure_at("change", path).value());
  fmt::print(
      "Text files in and below {} are merged automatically where no changes overlap, if you may write to them.\n",
      pasteable(path));
  auto session = Session::through_mount(path);
  if (const auto found = volume_conflicts(session, "", path, /*needs_index=*/true); !found) {
    complain(
        fmt::format("note: only other hosts can merge for now, since {}; see kinfs-conflicts(7)", found.error().text));
  }
  return kExitDone;
}

}  // namespace

int merge_files(const MergeOptions& options) {
  int code = kExitDone;
  for (const auto& path : options.paths)
    code = std::max(code, (options.automatic ? set_automatic : merge_at)(path, options));
  return code;
}

}  // namespace kinfs::daemon
