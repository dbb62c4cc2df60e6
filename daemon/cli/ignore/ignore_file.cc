#include "daemon/cli/ignore/ignore_file.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <set>
#include <sstream>

#include "daemon/base/numbers.h"
#include "fs/format/path_pattern.h"
#include "fs/merge/siblings.h"
#include "fs/settle/text_form.h"
#include "storage/base/printable.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostIgnoreBytes = 1 << 20;
constexpr std::size_t kMostAlternatives = 64;
/// Counts troubles and included files too. It is far above the patterns that a folder can have, because an import may
/// need only some of them.
constexpr std::size_t kMostIgnoreLines = 4096;

/// Returns the path that a line of Syncthing spells out; empty if the line has wildcards, or is for folders alone.
std::string literal_path_of(std::string_view line) {
  if (line.starts_with("**/") || line.starts_with('/')) line.remove_prefix(line.find('/') + 1);
  std::string out;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (std::string_view("*?[{").find(line[i]) != std::string_view::npos) return "";
    if (line[i] == '\\' && i + 1 < line.size()) ++i;
    out += line[i];
  }
  return out.ends_with('/') ? "" : out;
}

/// The name of a folder's icon on macOS ends with CR, so `Icon<CR><CR>` and `Icon[<CR>]` are meant as they stand.
bool has_lone_return(std::string_view line) {
  const auto is_line_end = [](char a, char b) { return a == '\r' && b != '\r' && b != ']'; };
  return std::ranges::adjacent_find(line, is_line_end) != line.end();
}

std::string in_both_cases(std::string_view pattern) {
  std::string out;
  for (const unsigned char c : pattern) {
    out += std::isalpha(c) != 0 ? fmt::format("[{:c}{:c}]", std::tolower(c), std::toupper(c))
                                : std::string(1, static_cast<char>(c));
  }
  return out;
}

/// Adds each pattern that {a,b} stands for, and stops beyond kMostAlternatives.
void expand_braces(const std::string& pattern, std::vector<std::string>& out) {
  const auto close = pattern.find('}'), open = pattern.rfind('{', close);
  if (close == std::string::npos || open == std::string::npos || pattern.find("\\{") != std::string::npos)
    return out.push_back(pattern);
  std::istringstream choices(pattern.substr(open + 1, close - open - 1) + ",");
  for (std::string one; out.size() <= kMostAlternatives && std::getline(choices, one, ',');)
    expand_braces(pattern.substr(0, open) + one + pattern.substr(close + 1), out);
}

class IgnoreReader {
 public:
  explicit IgnoreReader(IgnoreFile& out) : out_(out) {}
  Result<void> read(const std::filesystem::path& path);

 private:
  void refuse(const std::string& source, std::string_view why) {
    out_.troubles.push_back(fmt::format("{} ({})", source, why));
  }
  bool is_full() const { return out_.lines.size() + out_.troubles.size() + included_.size() > kMostIgnoreLines; }
  void add(const std::string& pattern, const std::string& source, const std::string& literal = "");
  void take_line(const std::filesystem::path& path, std::string line, const std::string& source);
  void take_git_line(std::string line, const std::string& source);
  void take_syncthing_line(std::string_view line, const std::string& source);
  void include(const std::filesystem::path& from, const std::string& name, const std::string& source);

  IgnoreFile& out_;
  std::set<std::filesystem::path> included_;
};

void IgnoreReader::add(const std::string& pattern, const std::string& source, const std::string& literal) {
  if (pattern.size() > fs::kMaxNameBytes) return refuse(source, "it is too long");
  if (!fs::is_valid_pattern(pattern)) return refuse(source, "no path can match it");
  out_.lines.push_back({pattern, source, literal});
}

void IgnoreReader::take_git_line(std::string line, const std::string& source) {
  const auto end = line.find_last_not_of(' ') + 1;
  const auto backslashes = end == 0 ? 0 : end - (line.find_last_not_of('\\', end - 1) + 1);
  line.resize(std::min(line.size(), end + backslashes % 2));
  if (!line.empty()) add(line, source);
}

void IgnoreReader::take_syncthing_line(std::string_view line, const std::string& source) {
  const auto takes = [&line](std::string_view prefix) {
    return line.starts_with(prefix) && (line.remove_prefix(prefix.size()), true);
  };
  bool is_exception = false, ignores_case = false;
  for (std::size_t before = 0; std::exchange(before, line.size()) != line.size();) {
    is_exception |= takes("!");
    ignores_case |= takes("(?i)");
    takes("(?d)");
  }
  if (line.size() > fs::kMaxNameBytes) return refuse(source, "it is too long");
  for (auto at = line.find("**"); at != std::string_view::npos; at = line.find("**", at + 2)) {
    if ((at > 0 && line[at - 1] != '/') || (at + 2 < line.size() && line[at + 2] != '/'))
      refuse(source, "** inside a name matches no slash here");
  }
  const bool is_plain = std::ranges::none_of(line, [](unsigned char c) { return c == '[' || c == '\\' || c > '~'; });
  if (ignores_case && !is_plain) refuse(source, "it holds only for these capital and small letters");
  if (is_exception && line.rfind('/') != 0) refuse(source, "an exception does not reach into a local folder");
  std::vector<std::string> patterns;
  expand_braces(ignores_case && is_plain ? in_both_cases(line) : std::string(line), patterns);
  if (patterns.size() > kMostAlternatives) return refuse(source, "it has too many alternatives");
  for (auto& one : patterns) {
    if (one.size() > 3 && one.ends_with("/**")) one.resize(one.size() - 2);  // a local folder keeps all its contents
    // Syncthing matches a path at any depth, unless it begins with a slash.
    if (!one.starts_with('/') && !one.starts_with("**/") && one.find('/') < one.size() - 1) one.insert(0, "**/");
    add((is_exception ? "!" : "") + one, source, is_exception ? "" : literal_path_of(line));
    if (!is_exception) continue;
    // Unlike that of git, this exception holds for all that is below the folder.
    if (one.ends_with('/')) one.pop_back();
    add((one.find('/') == std::string::npos ? "!**/" : "!") + one + "/**", source);
  }
}

/// Root may be reading the file of a user, and its lines become rules that all can list.
void IgnoreReader::include(const std::filesystem::path& from, const std::string& name, const std::string& source) {
  std::error_code ignored;
  const auto top = std::filesystem::canonical(from.parent_path() / ".", ignored);
  const auto path = std::filesystem::canonical(from.parent_path() / name, ignored);
  if (!path.string().starts_with(top.string() + "/")) return refuse(source, "this folder has no such file");
  struct stat own {};
  struct stat other {};
  if (::lstat(from.c_str(), &own) != 0 || ::lstat(path.c_str(), &other) != 0 || own.st_uid != other.st_uid)
    return refuse(source, "that file belongs to another user");
  if (!included_.insert(path).second) return;
  if (const auto done = read(path); !done) refuse(source, done.error().text);
}

void IgnoreReader::take_line(const std::filesystem::path& path, std::string line, const std::string& source) {
  constexpr std::string_view kInclude = "#include ";
  if (has_lone_return(line)) return refuse(source, "a lone CR ends no line; save the file with LF or CRLF");
  if (out_.is_of_syncthing) line.erase(line.find_last_not_of(" \t") + 1).erase(0, line.find_first_not_of(" \t"));
  if (line.empty() || line.starts_with(out_.is_of_syncthing ? "//" : "#")) return;
  if (fs::plain_text(line).form.encoding == fs::TextForm::Encoding::kOther)
    refuse(source, "it matches only names in its own encoding; save the file as UTF-8");
  if (!out_.is_of_syncthing) return take_git_line(std::move(line), source);
  if (line.starts_with(kInclude)) return include(path, line.substr(kInclude.size()), source);
  take_syncthing_line(line, source);
}

Result<void> IgnoreReader::read(const std::filesystem::path& path) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  std::error_code ignored;
  if (const auto status = std::filesystem::symlink_status(path, ignored); exists(status) && !is_regular_file(status))
    return fail(Errc::kRefused, printable(path.string()) + " is no regular file; name the ignore file itself");
  auto text = read_whole_file(path, kMostIgnoreBytes);
  if (!text && text.error().code == Errc::kTooLarge) return fail(Errc::kRefused, text.error().text + "; shorten it");
  if (!text) return pass(std::move(text));
  if (text->find('\0') != std::string::npos)
    return fail(Errc::kRefused, printable(path.string()) + " is no text; save it as UTF-8");
  std::istringstream lines(text->substr(text->starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
  std::size_t number = 0;
  for (std::string line; !is_full() && std::getline(lines, line);) {
    if (line.ends_with('\r')) line.pop_back();
    const auto shown = line.size() > fs::kMaxNameBytes ? line.substr(0, fs::kMaxNameBytes) + "..." : line;
    take_line(path, line, fmt::format("{}:{}: {}", path.string(), ++number, shown));
  }
  if (!is_full()) return {};
  return fail(Errc::kTooLarge, fmt::format("{} has more than {} patterns up to line {}{}; shorten it",
                                           printable(path.string()), kMostIgnoreLines, number,
                                           out_.is_of_syncthing ? ", with those of braces and included files" : ""));
}

}  // namespace

std::optional<bool> IgnoreFile::ignores(std::string_view path, bool is_folder, bool folds_case) const {
  const auto folded = folds_case ? in_small_letters(path) : "";
  const auto last = std::find_if(lines.rbegin(), lines.rend(), [&](const Line& line) {
    if (!is_folder && line.pattern.ends_with('/')) return false;
    return folds_case ? fs::matches_pattern(in_small_letters(line.pattern), folded)
                      : fs::matches_pattern(line.pattern, path);
  });
  return last == lines.rend() ? std::nullopt : std::optional(!last->pattern.starts_with('!'));
}

std::vector<IgnoreFile::Line> IgnoreFile::lines_against(std::string_view path) const {
  std::vector<Line> out;
  std::ranges::copy_if(lines, std::back_inserter(out), [&](const Line& line) {
    return !line.pattern.starts_with('!') && fs::matches_pattern(line.pattern, path);
  });
  return out;
}

std::vector<std::string> IgnoreFile::patterns() const {
  std::set<std::string> all;
  for (const auto& line : lines) all.insert(line.pattern);
  return {all.begin(), all.end()};
}

std::vector<std::string> IgnoreFile::literal_files() const {
  std::set<std::string> out;
  std::vector<std::string_view> exceptions;  // of earlier lines
  for (auto line = lines.rbegin(); line != lines.rend(); ++line) {
    if (line->pattern.starts_with('!') && !line->pattern.ends_with('/')) exceptions.push_back(line->pattern);
    const auto overrides = [&line](std::string_view exception) {
      return fs::matches_pattern(exception, line->literal) ||
             fs::matches_pattern(line->pattern, exception.substr(exception.find_first_not_of('/', 1)));
    };
    if (!line->literal.empty() && std::ranges::none_of(exceptions, overrides)) out.insert(line->pattern);
  }
  return {out.begin(), out.end()};
}

Result<IgnoreFile> read_exclude_file(const std::string& path) {
  std::error_code error;
  const auto target = std::filesystem::canonical(path, error);
  IgnoreFile out;
  return IgnoreReader(out).read(error ? std::filesystem::path(path) : target).map([&] { return std::move(out); });
}

Result<IgnoreFile> read_ignore_file(const std::string& path) {
  const std::string name = std::filesystem::path(path).filename();
  IgnoreFile out;
  out.is_of_syncthing = name.find("stignore") != std::string::npos || name.find("stglobalignore") != std::string::npos;
  if (auto done = IgnoreReader(out).read(path); !done) return pass(std::move(done));
  if (out.is_of_syncthing) std::ranges::reverse(out.lines);  // there, the first line that matches counts
  return out;
}

}  // namespace kinfs::daemon
