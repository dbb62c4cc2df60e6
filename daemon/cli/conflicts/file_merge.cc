#include "daemon/cli/conflicts/file_merge.h"

#include <fmt/format.h>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/conflicts/merge_editor.h"
#include "daemon/cli/conflicts/siblings.h"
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

}  // namespace

Result<void> merge_file(const settle::Conflict& conflict, const MergeOptions& options, bool asks) {
  MergeEditor editor(options.tool, conflict.files(0).plain());
  auto done = merge_conflict(conflict, asks && editor.can_run() ? &editor : nullptr);
  if (const auto work = done ? std::nullopt : editor.keep_work()) complain("your text is kept in " + pasteable(*work));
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
