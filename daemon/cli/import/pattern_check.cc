#include "daemon/cli/import/pattern_check.h"

#include <unistd.h>

#include <cerrno>

#include "fs/format/rule_chain.h"

namespace kinfs::daemon {
namespace {

class PatternCheck {
 public:
  /// The rules for all hosts, before and after the import.
  struct Rules {
    fs::RuleChain before, after;
    bool differ = false;
  };
  PatternCheck(std::vector<std::string>& out, IgnoredFiles& ignored) : out_(out), ignored_(ignored) {}
  Result<void> check(const OpenPath& folder, const std::string& below, const Rules& above);

 private:
  Rules enter(const settle::Folder& about, const std::string& below, const Rules& above) const;
  Result<void> check_name(const OpenPath& folder, const std::string& name, const std::string& below,
                          const Rules& rules);
  /// Confines the lines by which a new folder at `path` would become local.
  void judge(const std::string& path, const Rules& rules);

  std::vector<std::string>& out_;
  IgnoredFiles& ignored_;
};

PatternCheck::Rules PatternCheck::enter(const settle::Folder& about, const std::string& below,
                                        const Rules& above) const {
  const auto before = rules_of(about);
  auto after = before;
  if (ignored_.patterns.contains(below)) {
    for (const auto& [pattern, scope] : ignored_.patterns.at(below)) {
      if (scope == Scope::kAllHosts) after.set({.name = pattern, .is_pattern = true}, true, {});
    }
  }
  return {above.before.with(below, before), above.after.with(below, after), above.differ || before != after};
}

void PatternCheck::judge(const std::string& path, const Rules& rules) {
  if (rules.before.cause_of(path, fs::kAllHosts) || !rules.after.cause_of(path, fs::kAllHosts)) return;
  for (const auto& [below, file] : ignored_.files) {
    if (!path.starts_with(below)) continue;
    for (const auto& line : file.lines_against(path.substr(below.size()))) {
      if (ignored_.patterns.contains(below) && ignored_.patterns[below].contains(line.pattern))
        ignored_.patterns[below][line.pattern] = Scope::kThisHost;
    }
  }
}

Result<void> PatternCheck::check_name(const OpenPath& folder, const std::string& name, const std::string& below,
                                      const Rules& rules) {
  const auto path = below + name + "/";
  const auto next = ignored_.patterns.lower_bound(path);
  const bool leads_to_patterns = next != ignored_.patterns.end() && next->first.starts_with(path);
  if (!leads_to_patterns && !rules.differ) return {};
  auto st = folder.status(name);
  if (!st) return pass(std::move(st));
  if (!S_ISDIR(st->st_mode)) return {};
  if (::faccessat(folder.fd(), name.c_str(), R_OK | X_OK, 0) != 0 && errno == EACCES) {
    judge(below + name, rules);
    return {};
  }
  return folder.open_folder(name).and_then([&](const OpenPath& inner) { return check(inner, path, rules); });
}

Result<void> PatternCheck::check(const OpenPath& folder, const std::string& below, const Rules& above) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  if (about->is_local()) return {};
  auto names = folder.names();
  if (!names) return pass(std::move(names));
  if (!below.empty()) judge(below.substr(0, below.size() - 1), above);
  const auto rules = enter(*about, below, above);
  for (const auto& name : *names) {
    const auto done = check_name(folder, name, below, rules);
    if (!done && done.error().code != Errc::kNotFound) out_.push_back(done.error().text);
  }
  return {};
}

}  // namespace

std::vector<std::string> confine_patterns(IgnoredFiles& ignored, const OpenPath& mount) {
  std::vector<std::string> out;
  if (ignored.patterns.empty()) return out;
  const auto done = PatternCheck(out, ignored).check(mount, "", {});
  if (!done) out.push_back(done.error().text);
  return out;
}

}  // namespace kinfs::daemon
