#include "daemon/cli/backup/shell_variables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kQuoteIt = "; put the value in single quotes";

class AssignmentReader {
 public:
  AssignmentReader(Environment variables, std::string_view text) : variables_(std::move(variables)), text_(text) {}
  Result<Environment> read(const std::string& file) &&;

 private:
  bool goes_on() const { return cause_.empty() && at_ < text_.size(); }
  bool is_next(std::string_view letters) const { return goes_on() && letters.find(text_[at_]) != std::string::npos; }
  bool is_in_word() const { return goes_on() && !is_next(" \t\n"); }
  bool take(std::string_view word);
  void refuse(std::size_t at, std::string cause);
  void skip_blanks();
  std::string take_name();
  void read_line();
  std::string read_value();
  std::string read_quoted(char quote);
  std::string read_expansion();
  std::string read_home();
  std::string value_of(const std::string& name);

  Environment variables_;
  const std::string_view text_;
  std::size_t at_ = 0;
  std::string cause_;  // once it is set, `at_` stays at the mistake
};

bool AssignmentReader::take(std::string_view word) {
  const bool is_there = goes_on() && text_.substr(at_).starts_with(word);
  if (is_there) at_ += word.size();
  return is_there;
}

void AssignmentReader::refuse(std::size_t at, std::string cause) {
  if (!cause_.empty()) return;
  at_ = at;
  cause_ = std::move(cause);
}

void AssignmentReader::skip_blanks() {
  while (take(" ") || take("\t") || take("\\\n")) {
  }
}

std::string AssignmentReader::take_name() {
  std::string name;
  const auto fits = [&name](unsigned char c) {
    return c == '_' || std::isalpha(c) != 0 || (std::isdigit(c) != 0 && !name.empty());
  };
  while (goes_on() && fits(text_[at_])) name += text_[at_++];
  return name;
}

std::string AssignmentReader::value_of(const std::string& name) {
  if (const auto found = variables_.find(name); found != variables_.end()) return found->second;
  // A shell would silently drop the rest of a password such as ab$cd.
  refuse(at_, fmt::format("has a $ or ~ that names no variable which is set{}", kQuoteIt));
  return {};
}

std::string AssignmentReader::read_expansion() {
  const bool has_braces = take("{");
  const auto name = take_name();
  if (name.empty() || (has_braces && !take("}")) || (!has_braces && take("\\\n")))
    refuse(at_, fmt::format("has a $ that is neither $NAME nor ${{NAME}}{}", kQuoteIt));
  return value_of(name);
}

std::string AssignmentReader::read_home() {
  if (is_in_word() && !is_next("/:")) refuse(at_, fmt::format("has a ~ that may name a user{}", kQuoteIt));
  return value_of("HOME");
}

std::string AssignmentReader::read_quoted(char quote) {
  const auto begin = at_;
  std::string out;
  while (goes_on() && text_[at_] != quote) {
    const char c = text_[at_++];
    if (quote == '\'' || (c != '\\' && c != '$' && c != '`')) {
      out += c;
    } else if (c == '$') {
      out += read_expansion();
    } else if (c == '`') {
      refuse(at_, fmt::format("has a `, which runs a command{}", kQuoteIt));
    } else if (!take("\n")) {
      out += is_next("$`\"\\") ? text_[at_++] : c;
    }
  }
  if (!take({&quote, 1})) refuse(begin, "has a quote that is never closed");
  return out;
}

std::string AssignmentReader::read_value() {
  std::string out;
  for (bool may_name_home = true; is_in_word();) {
    if (take("\\\n")) continue;
    if (is_next(";&|<>()`")) {
      refuse(at_, fmt::format("has one of ; & | < > ( ) `, which a shell takes for a command{}", kQuoteIt));
      break;
    }
    const char c = text_[at_++];
    if (c == '\'' || c == '"') {
      out += read_quoted(c);
    } else if (c == '$') {
      out += read_expansion();
    } else if (c == '~' && may_name_home) {
      out += read_home();
    } else if (c == '{') {  // bash expands braces after `export`, and dash does not
      refuse(at_, fmt::format("has a {{, which shells read in different ways{}", kQuoteIt));
    } else {
      out += c == '\\' && goes_on() ? text_[at_++] : c;
    }
    may_name_home = c == ':';
  }
  return out;
}

void AssignmentReader::read_line() {
  skip_blanks();
  const bool is_export = take("export ") || take("export\t");
  Environment exported;  // `export` sets its variables only after it has read all values
  bool has_value = false;
  for (skip_blanks(); is_in_word() && !is_next("#"); skip_blanks()) {
    const auto name = take_name();
    if (!name.empty() && take("=")) {
      auto value = read_value();
      (is_export ? exported : variables_)[name] = std::move(value);
      has_value = true;
    } else if (has_value) {
      refuse(at_, fmt::format("has a space in a value, where a shell ends the value{}", kQuoteIt));
    } else if (!is_export || name.empty() || is_in_word()) {
      refuse(at_, "is not of the form NAME=VALUE, without spaces around the =");
    }
  }
  for (auto& [name, value] : exported) variables_[name] = std::move(value);
  while (goes_on() && text_[at_++] != '\n') {
  }
}

Result<Environment> AssignmentReader::read(const std::string& file) && {
  if (const auto zero = text_.find('\0'); zero != std::string::npos) refuse(zero, "is no text; save it as UTF-8");
  if (take("\xEF\xBB\xBF")) refuse(0, "begins with a byte order mark; save the file as UTF-8 without one");
  if (const auto cr = text_.find('\r'); cr != std::string::npos)
    refuse(cr, "has a CR, which a shell takes for a part of the value; save the file with LF as its line ends");
  while (goes_on()) read_line();
  if (cause_.empty()) return std::move(variables_);
  const auto line = 1 + std::ranges::count(text_.substr(0, at_), '\n');
  return fail(Errc::kRefused, fmt::format("line {} of {} {}", line, printable(file), cause_));
}

}  // namespace

Result<Environment> with_shell_variables(Environment variables, std::string_view text, const std::string& file) {
  return AssignmentReader(std::move(variables), text).read(file);
}

}  // namespace kinfs::daemon
