#include "daemon/cli/conflicts/git.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "daemon/cli/common/process.h"
#include "daemon/cli/tree/open_path.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

/// kinfs may have been started by git, for another repository.
Git::Words environment_for_git(const std::string& folder, Git::Words own) {
  constexpr std::array<std::string_view, 6> kPlaces{
      "GIT_DIR=", "GIT_WORK_TREE=", "GIT_INDEX_FILE=", "GIT_COMMON_DIR=", "GIT_OBJECT_DIRECTORY=", "GIT_NAMESPACE="};
  own.insert(own.end(), {"GIT_LITERAL_PATHSPECS=1", "GIT_OPTIONAL_LOCKS=0",
                         "GIT_CEILING_DIRECTORIES=" + std::filesystem::path(folder).parent_path().string()});
  const auto given = own;
  for (char** next = environ; *next != nullptr; ++next) {
    const std::string_view variable = *next, name = variable.substr(0, variable.find('=') + 1);
    const auto replaces = [&](const std::string& one) { return one.starts_with(name); };
    if (std::ranges::count(kPlaces, name) == 0 && std::ranges::none_of(given, replaces)) own.emplace_back(variable);
  }
  return own;
}

/// Takes records of the form "MODE HASH STAGE", a tab and a path.
void add_index_records(const std::vector<std::string>& records, Git::Index& out) {
  for (const auto& record : records) {
    const auto tab = record.find('\t');
    if (tab == std::string::npos) continue;
    const auto fields = split_at(record.substr(0, tab) + ' ', ' ');
    const auto path = record.substr(tab + 1);
    const int stage = fields.at(2).front() - '0';
    if (stage != 0) out.overlaps[path][stage] = {fields[0], fields[1]};
    if (stage == 0 || stage == 2) out.files[path] = {fields[0], fields[1]};
  }
}

}  // namespace

ScratchIndex::ScratchIndex(const std::string& folder)
    : path_(fmt::format("{}/tmp_index_{}", folder, wall_clock_ns())) {}

ScratchIndex::~ScratchIndex() { ::unlink(path_.c_str()); }

GitBlob blob_at(const GitFiles& files, const std::string& path) {
  const auto found = files.find(path);
  return found == files.end() ? GitBlob() : found->second;
}

GitFiles changed_files(const GitFiles& before, const GitFiles& after) {
  GitFiles out;
  for (const auto* files : {&before, &after}) {
    for (const auto& [path, blob] : *files) {
      if (blob_at(files == &before ? after : before, path) != blob) out[path] = blob_at(after, path);
    }
  }
  return out;
}

std::vector<std::string> split_at(std::string_view text, char end) {
  std::vector<std::string> out;
  for (auto at = text.find(end); at != std::string_view::npos; text.remove_prefix(at + 1), at = text.find(end))
    out.emplace_back(text.substr(0, at));
  return out;
}

Result<std::string> Git::run_up_to(int most_code, Words words, const Terms& terms) const {
  const auto program = find_in_path("git", variable_or("PATH", "/usr/bin"));
  if (!program) return fail(Errc::kRefused, "git is not installed; install it, or use a host that has it");
  const Descriptor input(::memfd_create("input", MFD_CLOEXEC)), errors(::memfd_create("errors", MFD_CLOEXEC));
  if (!errors || ::pwrite(input.get(), terms.input.data(), terms.input.size(), 0) != std::ssize(terms.input))
    return failure_at("start", *program);
  const auto command =
      *std::ranges::find_if(words, [](const auto& word) { return word[0] != '-' && word.find('=') == word.npos; });
  words.insert(words.begin(),
               {*program, "-C", folder_, "-c", "core.hooksPath=/dev/null", "-c", "core.fsmonitor=false"});
  auto variables = terms.variables;
  if (!may_fetch_) variables.insert(variables.end(), {"GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=none"});
  std::string out;
  auto code = run_program(words, {.output = [&](std::string_view piece) { out += piece; },
                                  .environment = environment_for_git(folder_, variables),
                                  .input = input.get(),
                                  .errors = errors.get()});
  if (!code) return pass(std::move(code));
  if (*code <= most_code) return out;
  auto said = read_small(fmt::format("/proc/self/fd/{}", errors.get()));
  std::ranges::replace_if(
      said, [](char c) { return c == '\n' || c == '\t'; }, ' ');
  said.erase(said.find_last_not_of(' ') + 1);
  return fail(Errc::kRefused, fmt::format("git {} has failed: {}", command, printable(said)));
}

Result<std::string> Git::run(Words words, const Terms& terms) const { return run_up_to(0, std::move(words), terms); }

Result<std::string> Git::line(Words words, const Terms& terms) const {
  auto out = run(std::move(words), terms);
  if (out && out->ends_with('\n')) out->pop_back();
  return out;
}

Result<void> Git::call(Words words, const Terms& terms) const {
  return run(std::move(words), terms).map([](const std::string&) {});
}

bool Git::is_ancestor(const std::string& commit, const std::string& of) const {
  return commit == of || call({"merge-base", "--is-ancestor", commit, of}).has_value();
}

Result<GitFiles> Git::files_of(const std::string& tree) const {
  auto listed = tree.empty() ? "" : run({"ls-tree", "-r", "-z", "--full-tree", tree});
  if (!listed) return pass(std::move(listed));
  GitFiles out;
  for (const auto& record : split_at(*listed, '\0')) {  // "MODE TYPE HASH", a tab and a path
    const auto tab = record.find('\t'), hash_at = record.rfind(' ', tab) + 1;
    out[record.substr(tab + 1)] = {record.substr(0, record.find(' ')), record.substr(hash_at, tab - hash_at)};
  }
  return out;
}

Result<Git::Index> Git::index_at(const std::string& path) const {
  auto listed = run({"ls-files", "--stage", "-v", "-z"}, with_index(path));
  if (!listed) return pass(std::move(listed));
  Index out;
  auto records = split_at(*listed, '\0');
  for (auto& record : records) {  // begins with a letter for its marks
    const auto name = record.substr(record.find('\t') + 1);
    if (record[0] == 'S' || record[0] == 's') out.marks[name].emplace_back("--skip-worktree");
    if (record[0] == 'h' || record[0] == 's') out.marks[name].emplace_back("--assume-unchanged");
    record.erase(0, 2);
  }
  add_index_records(records, out);
  return out;
}

Result<void> Git::change_index(const std::string& path, const GitFiles& files, const GitOverlaps& overlaps) const {
  if (files.empty() && overlaps.empty()) return {};
  auto none = line({"hash-object", "--stdin"});  // a removal needs a hash of the right length
  if (!none) return pass(std::move(none));
  std::string removals, additions;
  const auto add = [&](const std::string& name, const GitBlob& blob, int stage) {
    if (blob.is_absent()) removals += fmt::format("0 {} 0\t{}{}", *none, name, '\0');
    if (!blob.is_absent()) additions += fmt::format("{} {} {}\t{}{}", blob.mode, blob.hash, stage, name, '\0');
  };
  for (const auto& [name, blob] : files) {
    if (!overlaps.contains(name)) add(name, blob, 0);
  }
  for (const auto& [name, stages] : overlaps) {
    add(name, {}, 0);
    for (const auto& [stage, blob] : stages) add(name, blob, stage);
  }
  return call({"update-index", "-z", "--index-info"}, {removals + additions, with_index(path).variables});
}

Result<Git::Merge> Git::merge(const std::string& ours, const std::string& theirs) const {
  auto said = run_up_to(
      1, {"merge-tree", "--write-tree", "--allow-unrelated-histories", "--no-messages", "-z", ours, theirs}, {});
  if (!said) return pass(std::move(said));
  const auto records = split_at(*said, '\0');
  if (records.empty()) return fail(Errc::kRefused, "git merge-tree has failed");
  Index index;
  add_index_records(records, index);
  return Merge{records.front(), std::move(index.overlaps)};
}

Result<std::string> Git::commit(const std::string& tree, const Words& parents, const std::string& message) const {
  Words latest{"rev-list", "--no-walk", "-1", "--no-commit-header", "--date=raw", "--format=%cn%n%ce%n@%cd"};
  Words words{"commit-tree", "--no-gpg-sign", "-m", message, tree};
  for (const auto& parent : parents) {
    latest.push_back(parent);
    words.insert(words.end(), {"-p", parent});
  }
  latest.emplace_back("--");
  auto said = run(latest);
  if (!said) return said;
  auto values = split_at(*said, '\n');
  values.resize(3);
  Terms terms;
  for (const std::string role : {"GIT_AUTHOR_", "GIT_COMMITTER_"}) {
    terms.variables.insert(terms.variables.end(),
                           {role + "NAME=" + values[0], role + "EMAIL=" + values[1], role + "DATE=" + values[2]});
  }
  return line(words, terms);
}

}  // namespace kinfs::daemon
