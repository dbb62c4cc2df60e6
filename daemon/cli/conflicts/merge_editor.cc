#include "daemon/cli/conflicts/merge_editor.h"

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "daemon/cli/common/process.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/control/channel.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::pair<std::string_view, const char*> kMergeTools[] = {
    {"code", R"(--wait --merge "$REMOTE" "$LOCAL" "$BASE" "$MERGED")"},
    {"kdiff3", R"("$BASE" "$LOCAL" "$REMOTE" -o "$MERGED")"},
    {"meld", R"("$LOCAL" "$BASE" "$REMOTE" --output "$MERGED")"},
    {"vimdiff", R"("$MERGED" "$LOCAL" "$REMOTE")"}};

/// Paths reach the shell as variables, so no name of a file is ever read as a command.
std::string merge_command(const std::string& tool) {
  if (tool.empty()) {
    const auto editor = variable_or("VISUAL", variable_or("EDITOR", ::isatty(STDIN_FILENO) != 0 ? "editor" : ""));
    return editor.empty() ? "" : editor + R"( "$MERGED")";
  }
  for (const auto& [name, arguments] : kMergeTools) {
    if (tool.substr(tool.rfind('/') + 1) == name) return tool + " " + arguments;
  }
  const bool names_files = tool.find("$MERGED") != std::string::npos || tool.find("${MERGED") != std::string::npos;
  return names_files ? tool : tool + R"( "$LOCAL" "$BASE" "$REMOTE" "$MERGED")";
}

}  // namespace

MergeEditor::MergeEditor(const std::string& tool, std::string name)
    : command_(merge_command(tool)), name_(std::move(name)) {
  constexpr std::size_t kMostBytes = 200;  // editors add to the name for their swap files
  if (name_.size() > kMostBytes) name_.erase(0, name_.size() - kMostBytes);
}

MergeEditor::~MergeEditor() {
  std::error_code ignored;
  if (has_run() && !keeps_work_) std::filesystem::remove_all(folder_, ignored);
}

std::optional<std::string> MergeEditor::keep_work() {
  keeps_work_ = has_work_;
  return has_work_ ? std::optional(path_for("MERGED")) : std::nullopt;
}

Result<void> MergeEditor::run() const {
  // Editors have their own use for Ctrl-C.
  const auto before = std::signal(SIGINT, SIG_IGN);
  auto code = run_program({"/bin/sh", "-c", "trap : INT; " + command_, "sh"}, {.shares_input = true});
  std::signal(SIGINT, before);
  if (!code) return pass(std::move(code));
  if (*code == 0) return {};
  return fail(Errc::kCancelled, fmt::format("`{}` has failed", command_));
}

Result<Bytes> MergeEditor::edit(const Bytes& marked, const std::optional<Bytes>& ancestor, const fs::Text& ours,
                                const fs::Text& theirs) {
  if (!has_run()) {
    auto pattern = absolute_path(variable_or("TMPDIR", "/tmp")) + "/kinfs-merge-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr)
      return fail(Errc::kRefused, failure_at("make", pattern).value().text + "; set TMPDIR");
    folder_ = pattern;
  }
  const std::pair<const char*, ByteView> copies[] = {{"BASE", ancestor ? ByteView(*ancestor) : ""},
                                                     {"LOCAL", ours.bytes},
                                                     {"REMOTE", theirs.bytes},
                                                     {"MERGED", marked}};
  for (const auto& [role, bytes] : copies) {
    ::mkdir((folder_ + "/" + role).c_str(), 0700);
    if (auto written = write_whole_file(path_for(role), bytes, 0600); !written) return pass(std::move(written));
    ::setenv(role, path_for(role).c_str(), 1);
  }
  auto ran = run();
  auto text = read_whole_file(path_for("MERGED"), fs::kMostTextBytes);
  has_work_ |= text ? !text->empty() && *text != marked : text.error().code != Errc::kNotFound;
  if (!ran) return pass(std::move(ran));
  if (!text) return text;
  if (text->empty()) return fail(Errc::kCancelled, "the merged file is empty");
  if (fs::has_markers(*text, ours, theirs))
    return fail(Errc::kCancelled, "conflict markers are left in the merged file");
  return text;
}

}  // namespace kinfs::daemon
