#include "daemon/cli/conflicts/merge_editor.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>

#include "daemon/cli/common/process.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/control/channel.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::pair<std::string_view, const char*> kMergeTools[] = {
    {"code", R"(--wait --merge "$REMOTE" "$LOCAL" "$BASE" "$MERGED")"},
    {"kdiff3", R"("$BASE" "$LOCAL" "$REMOTE" -o "$MERGED")"},
    {"meld", R"("$LOCAL" "$BASE" "$REMOTE" --output "$MERGED")"},
    {"vimdiff", R"("$MERGED" "$LOCAL" "$REMOTE")"}};

constexpr const char* kKeepassxc = "keepassxc-cli";

/// Returns the way out after keepassxc-cli has failed, which has printed its own reason.
std::string keepassxc_failure() {
  return fmt::format(
      "{0} has failed; run the command again{1} with the password of the database. For a key file, or if the versions "
      "have different passwords, name the options: --tool '{0} merge OPTIONS'",
      kKeepassxc, ::isatty(STDIN_FILENO) != 0 ? "" : " in a terminal,");
}

}  // namespace

Result<OpenPath> open_regular(const std::string& path) {
  const std::filesystem::path whole(path);
  auto file = OpenPath::folder(whole.parent_path()).and_then([&](const OpenPath& folder) {
    return folder.open(whole.filename(), O_RDONLY);
  });
  if (!file) return file;
  auto status = file->status();
  if (!status) return pass(std::move(status));
  if (!S_ISREG(status->st_mode)) return stays(path, "is not a regular file");
  return file;
}

/// Paths reach the shell as variables, so no name of a file is ever read as a command.
void MergeEditor::use_tool(const std::string& tool) {
  is_tool_ = true;
  const bool names_files = tool.find("$MERGED") != std::string::npos || tool.find("${MERGED") != std::string::npos;
  is_keepassxc_ = !names_files && tool.find(kKeepassxc + std::string(" merge")) != std::string::npos;
  command_ = names_files ? tool : tool + R"( "$LOCAL" "$BASE" "$REMOTE" "$MERGED")";
  for (const auto& [name, arguments] : kMergeTools) {
    if (tool.substr(tool.rfind('/') + 1) == name) command_ = tool + " " + arguments;
  }
  // It does not write a database that has all entries already.
  if (is_keepassxc_) command_ = tool + R"( "$MERGED" "$REMOTE" && touch "$MERGED")";
}

Result<void> MergeEditor::use_keepassxc() {
  const auto program = find_in_path(kKeepassxc, variable_or("PATH", "/usr/bin"));
  if (!program)
    return fail(Errc::kFormat, fmt::format("a KeePass database needs {}; install the package keepassxc", kKeepassxc));
  ::setenv("KEEPASSXC_FOLDER", program->substr(0, program->rfind('/')).c_str(), 1);
  // It would read all of a pipe, and leave no password for the next version.
  const auto* one_line = ::isatty(STDIN_FILENO) != 0 ? "" : R"({ IFS= read -r line; printf '%s\n' "$line"; } | )";
  use_tool(fmt::format(R"({}"$KEEPASSXC_FOLDER"/{} merge --same-credentials)", one_line, kKeepassxc));
  return {};
}

MergeEditor::MergeEditor(const std::string& tool, std::string name) : name_(std::move(name)) {
  const auto editor = variable_or("VISUAL", variable_or("EDITOR", ::isatty(STDIN_FILENO) != 0 ? "editor" : ""));
  if (!editor.empty()) command_ = editor + R"( "$MERGED")";
  if (!tool.empty()) use_tool(tool.ends_with(kKeepassxc) ? tool + " merge --same-credentials" : tool);
  constexpr std::size_t kMostBytes = 200;  // editors add to the name for their swap files
  if (name_.size() > kMostBytes) name_.erase(0, name_.size() - kMostBytes);
}

MergeEditor::~MergeEditor() {
  std::error_code ignored;
  if (has_run() && !keeps_work_) std::filesystem::remove_all(folder_, ignored);
}

std::optional<std::string> MergeEditor::keep_work() {
  keeps_work_ = work_ != nullptr;
  return keeps_work_ ? std::optional(path_for(work_)) : std::nullopt;
}

Result<void> MergeEditor::run() const {
  // Editors have their own use for Ctrl-C.
  const auto before = std::signal(SIGINT, SIG_IGN);
  auto code = run_program({"/bin/sh", "-c", "trap : INT; " + command_, "sh"}, {.shares_input = true});
  std::signal(SIGINT, before);
  if (!code) return pass(std::move(code));
  if (*code == 0) return {};
  return fail(Errc::kCancelled, is_keepassxc_ ? keepassxc_failure() : fmt::format("`{}` has failed", command_));
}

Result<void> MergeEditor::prepare(const char* role) {
  if (!has_run()) {
    auto pattern = absolute_path(variable_or("TMPDIR", "/tmp")) + "/kinfs-merge-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr)
      return fail(Errc::kRefused, failure_at("make", pattern).value().text + "; set TMPDIR");
    folder_ = pattern;
  }
  ::mkdir((folder_ + "/" + role).c_str(), 0700);
  ::setenv(role, path_for(role).c_str(), 1);
  return {};
}

Result<void> MergeEditor::copy_as(const char* role, const OpenPath* from) {
  if (auto prepared = prepare(role); !prepared) return prepared;
  ::unlink(path_for(role).c_str());
  auto copy = OpenPath::folder(folder_ + "/" + role).and_then([&](const OpenPath& folder) {
    return folder.open(name_, O_WRONLY | O_CREAT | O_EXCL);
  });
  if (!copy) return pass(std::move(copy));
  auto done = from != nullptr ? copy_bytes(*from, *copy, copy->path()) : Result<void>();
  if (done || !done.error().text.starts_with("cannot write")) return done;
  return fail(Errc::kRefused, done.error().text + "; set TMPDIR to a folder with more space");
}

Result<OpenPath> MergeEditor::merge(const std::string& ancestor, const OpenPath& ours, const std::string& theirs) {
  const auto copy_path_as = [this](const char* role, const std::string& path) {
    if (path.empty()) return copy_as(role, nullptr);
    return open_regular(path).and_then([&](const OpenPath& from) { return copy_as(role, &from); });
  };
  auto ready = copy_as("LOCAL", &ours);
  if (ready && work_ != nullptr) work_ = "LOCAL";
  if (ready) ready = copy_as("MERGED", &ours);
  if (ready) ready = copy_path_as("REMOTE", theirs);
  if (ready) ready = copy_path_as("BASE", ancestor);
  if (!ready) return pass(std::move(ready));
  // Some tools change MERGED in place, so it begins as one version. If that stayed unnoticed, the other would be lost.
  constexpr std::time_t kUnwritten = 1'000'000'000;  // FAT can store this time
  const std::array<timespec, 2> times{{{kUnwritten, 0}, {kUnwritten, 0}}};
  if (::utimensat(AT_FDCWD, path_for("MERGED").c_str(), times.data(), 0) != 0)
    return failure_at("change", path_for("MERGED"));
  auto ran = run();
  auto result = open_regular(path_for("MERGED"));
  const auto status = result ? result->status() : tl::unexpected(result.error());
  const bool is_written = status && status->st_size > 0 && status->st_mtime != kUnwritten;
  if (is_written) work_ = "MERGED";
  if (!ran) return pass(std::move(ran));
  if (!is_written) return fail(Errc::kCancelled, fmt::format("`{}` has written no result to $MERGED", command_));
  return result;
}

Result<Bytes> MergeEditor::edit(const Bytes& marked, const std::optional<Bytes>& ancestor, const fs::Text& ours,
                                const fs::Text& theirs) {
  const std::pair<const char*, ByteView> copies[] = {{"BASE", ancestor ? ByteView(*ancestor) : ""},
                                                     {"LOCAL", ours.bytes},
                                                     {"REMOTE", theirs.bytes},
                                                     {"MERGED", marked}};
  for (const auto& [role, bytes] : copies) {
    auto written = prepare(role);
    if (written) written = write_whole_file(path_for(role), bytes, 0600);
    if (!written) return pass(std::move(written));
  }
  auto ran = run();
  auto text = read_whole_file(path_for("MERGED"), fs::kMostTextBytes);
  if (work_ != nullptr) work_ = "LOCAL";
  if (text ? !text->empty() && *text != marked : text.error().code != Errc::kNotFound) work_ = "MERGED";
  if (!ran) return pass(std::move(ran));
  if (!text) return text;
  if (text->empty()) return fail(Errc::kCancelled, "the merged file is empty");
  if (fs::has_markers(*text, ours, theirs))
    return fail(Errc::kCancelled, "conflict markers are left in the merged file");
  return text;
}

}  // namespace kinfs::daemon
