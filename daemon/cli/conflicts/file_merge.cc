#include "daemon/cli/conflicts/file_merge.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <mutex>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/conflicts/merge_editor.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/ignore/ignored_copy.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/settle/finder.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

std::string nearest_path(const settle::File& file, const settle::Sibling& sibling) {
  return path_of(file, file.siblings(static_cast<int>(sibling.nearest())));
}

/// `editor` is null if no person may be asked.
Result<void> merge_as_text(const settle::File& file, MergeEditor* editor) {
  // All is read before a person begins to work.
  auto versions = read_versions(file);
  if (!versions) return pass(std::move(versions));
  // A user who names a tool wants it to see all that overlaps.
  if (const auto joined = editor != nullptr && editor->is_tool() ? std::nullopt : joined_additions(file, *versions))
    return decide(file, file.siblings(0), &*joined, /*only_checks=*/false);
  auto merge = fs::merge_until_overlap(*versions, versions->front().text.bytes, 1);
  while (merge && merge->count < versions->size()) {
    const auto& next = (*versions)[merge->count];
    const auto cause = next.ancestor ? "changes overlap" : next.no_ancestor + ", so each difference needs a decision";
    if (editor == nullptr || !editor->can_run())
      return fail(Errc::kCancelled, cause + "; merge it with $EDITOR, --tool or kinfs web");
    if (!next.ancestor) complain(cause);
    auto text = editor->edit(merge->marked, next.ancestor, merge->text, next.text);
    if (!text) return pass(std::move(text));
    merge = fs::merge_until_overlap(*versions, std::move(*text), merge->count + 1);
  }
  if (!merge) return pass(std::move(merge));
  return decide(file, file.siblings(0), &merge->text.bytes, /*only_checks=*/false);
}

/// A request to the mount holds no more than a text. So a larger result goes through a private file beside the
/// versions, and the mount copies it from there.
Result<void> save_large(const settle::File& file, const OpenPath& result) {
  static std::once_flag has_name;
  std::call_once(has_name, use_own_unfinished_name);
  auto folder = OpenPath::folder(file.folder());
  if (!folder) return pass(std::move(folder));
  remove_leftovers(*folder);
  const auto fill = [&](const OpenPath& copy) -> Result<void> {
    if (auto copied = copy_bytes(result, copy, path_of(file)); !copied) return copied;
    if (::fsync(copy.fd()) != 0) return failure_at("write", path_of(file));
    return {};
  };
  settle::Request request;
  auto& decision = *request.mutable_decision();
  *decision.mutable_file() = file;
  decision.set_keep(file.siblings(0).name());
  decision.set_content_of(unfinished_name());
  auto done = folder->open(unfinished_name(), O_WRONLY | O_CREAT | O_EXCL).and_then(fill);
  if (done) done = call_mount_at(file.folder(), request).map([](const settle::Answer&) {});
  remove_unfinished(*folder);
  return done;
}

/// Lets the tool merge the versions one after the other, whatever their size and content.
Result<void> merge_with_tool(const settle::File& file, MergeEditor& tool) {
  auto merged = open_regular(path_of(file, file.siblings(0)));
  for (int i = 1; merged && i < file.siblings_size(); ++i) {
    const auto theirs = path_of(file, file.siblings(i));
    const auto ancestor = ancestor_path(nearest_path(file, file.siblings(i)), theirs);
    if (!ancestor && tool.takes_ancestor()) complain(ancestor.error().text + ", so the tool gets an empty one");
    merged = tool.merge(ancestor && tool.takes_ancestor() ? *ancestor : "", *merged, theirs);
  }
  if (!merged) return pass(std::move(merged));
  auto bytes = read_whole_file(merged->path(), fs::kMostTextBytes);
  if (!bytes) return bytes.error().code == Errc::kTooLarge ? save_large(file, *merged) : pass(std::move(bytes));
  return decide(file, file.siblings(0), &*bytes, /*only_checks=*/false);
}

Result<void> merge_versions(const settle::File& file, MergeEditor& editor, bool asks) {
  if (!editor.is_tool() && is_keepass(file)) {
    if (auto chosen = editor.use_keepassxc(); !chosen) return chosen;
    if (asks) return merge_with_tool(file, editor);
    return fail(Errc::kCancelled, "a KeePass database needs its password; run `kinfs merge` for it in a terminal");
  }
  auto done = merge_as_text(file, asks ? &editor : nullptr);
  if (done || done.error().code != Errc::kFormat || editor.has_run()) return done;
  if (asks && editor.is_tool()) return merge_with_tool(file, editor);
  return fail(Errc::kFormat, done.error().text + "; if a program can merge such files, name it with --tool");
}

}  // namespace

Result<void> check_merge(const settle::Conflict& conflict) {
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
  return DiscardedVersions().add(file, nullptr);
}

Result<fs::TextVersions> read_versions(const settle::File& file) {
  fs::TextVersions out;
  for (const auto& sibling : file.siblings()) {
    auto text = read_text(file, sibling);
    if (!text) return pass(std::move(text));
    out.push_back({std::move(*text), sibling.time_ns(), sibling.nearest()});
    if (out.size() == 1) continue;
    auto ancestor = common_ancestor(nearest_path(file, sibling), path_of(file, sibling));
    if (ancestor && fs::is_text(*ancestor)) {
      out.back().ancestor = std::move(*ancestor);
    } else {
      out.back().no_ancestor = ancestor ? "the common ancestor is not text" : ancestor.error().text;
    }
  }
  return out;
}

std::optional<Bytes> joined_additions(const settle::File& file, const fs::TextVersions& versions) {
  std::error_code failed;
  const auto folder = std::filesystem::canonical(file.folder(), failed);
  return failed || working_tree_of(folder) ? std::nullopt : fs::join_additions(versions);
}

bool is_keepass(const settle::File& file) {
  constexpr ByteView kSignature = "\x03\xd9\xa2\x9a\x67\xfb\x4b\xb5";  // of KDBX, the format of KeePass 2
  return std::ranges::all_of(file.siblings(), [&](const settle::Sibling& sibling) {
    if (type_of(sibling) != fs::FileType::kRegular) return false;
    const auto opened = open_regular(path_of(file, sibling));
    Bytes head(kSignature.size(), '\0');
    return opened && ::read(opened->fd(), head.data(), head.size()) == std::ssize(head) && head == kSignature;
  });
}

Result<void> merge_file(const settle::Conflict& conflict, const MergeOptions& options, bool asks) {
  if (auto possible = check_merge(conflict); !possible) return possible;
  MergeEditor editor(options.tool, conflict.files(0).plain());
  auto done = merge_versions(conflict.files(0), editor, asks);
  if (const auto work = done ? std::nullopt : editor.keep_work()) complain("your work is kept in " + pasteable(*work));
  return done;
}

int merge_file_and_report(const settle::Conflict& conflict, const MergeOptions& options) {
  const auto path = pasteable(conflict.path());
  const auto done = merge_file(conflict, options, !options.no_edit);
  if (done) {
    fmt::print("{}  merged the versions of {}\n", path, hosts_words(conflict));
    return kExitDone;
  }
  const auto code = done.error().code;
  complain(fmt::format("{} is not merged: {}", path, done.error().text));
  if (code == Errc::kFormat)
    complain(fmt::format("choose a host ({}) with: kinfs resolve --host HOST {}", hosts_words(conflict), path));
  return code == Errc::kFormat || code == Errc::kCancelled ? kExitAttention : exit_code_of(code);
}

}  // namespace kinfs::daemon
