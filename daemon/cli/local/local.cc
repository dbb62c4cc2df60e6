#include "daemon/cli/local/local.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/local/local_surprises.h"
#include "daemon/cli/local/per_host.h"
#include "daemon/cli/tree/tree_move.h"
#include "fs/format/path_pattern.h"

namespace kinfs::daemon {
namespace {

/// Call it for a local folder.
void note_if_trash(const std::filesystem::path& path) {
  if (!fs::is_trash_name(path.filename().native()) || !fs::mounted_at(path.parent_path())) return;
  complain(
      fmt::format("note: no shared file can be moved to the trash while it is local; to share it, run: kinfs "
                  "local --undo {}",
                  pasteable(path.native())));
}

// --- listing ---

void print_description(const OpenPath& folder, const settle::Folder& about, bool json) {
  if (about.is_local()) {
    const bool is_top = about.is_top();
    if (json)
      return print_json({{"path", folder.path()}, {"kind", is_top ? "folder" : "inside"}, {"hosts", about.holders()}});
    const auto contents =
        about.holders().empty() ? "empty" : fmt::format("files on {}", fmt::join(about.holders(), ", "));
    return fmt::print("{} ({})\n", printable(folder.path()), is_top ? printable(contents) : "inside a local folder");
  }
  for (const auto& pattern : about.patterns()) {
    if (json) print_json({{"path", folder.path()}, {"kind", "pattern"}, {"pattern", pattern}});
    if (!json) fmt::print("{} (pattern for new folders: {})\n", printable(folder.path()), printable(pattern));
  }
  for (const auto& one : about.host_patterns()) {
    const bool is_own = one.host() == about.own_host();
    if (json) {
      print_json({{"path", folder.path()},
                  {"kind", "pattern"},
                  {"pattern", one.pattern()},
                  {"host", one.host_name()},
                  {"is_own", is_own}});
    } else {
      fmt::print("{} (pattern for new folders of {}: {})\n", printable(folder.path()),
                 is_own ? "this host" : printable(one.host_name()), printable(one.pattern()));
    }
  }
  for (const auto& name : about.covered()) {
    if (json) print_json({{"path", folder.path_of(name)}, {"kind", "covered"}});
    if (!json)
      fmt::print("{} (other hosts share this name; --undo shows their files)\n", printable(folder.path_of(name)));
  }
  for (const auto& rule : about.rules()) {
    if (rule.at_any_depth()) {
      if (json) print_json({{"path", folder.path()}, {"kind", "rule"}, {"name", rule.name()}});
      if (!json)
        fmt::print("{} (each new folder named {} below it)\n", printable(folder.path()), printable(rule.name()));
    } else if (!folder.status(rule.name())) {
      if (json) print_json({{"path", folder.path_of(rule.name())}, {"kind", "absent"}});
      if (!json) fmt::print("{} (not there now)\n", printable(folder.path_of(rule.name())));
    }
  }
}

Result<void> print_folder(const OpenPath& folder, bool json) {
  return full_description_of(folder).map([&](const settle::Folder& about) {
    print_description(folder, about, json);
    print_file_rules(folder, about, json);
    if (about.is_local() && !json) note_if_trash(folder.path());
  });
}

int list_and_check(const std::string& path, bool json) {
  const auto print = [json](const OpenPath& folder) { return print_folder(folder, json); };
  const int code = visit_shared_folders(OpenPath::folder(path), print);
  if (json || code != kExitDone) return code;
  const auto surprises = LocalSurprises::all_below(path);
  if (!surprises) complain("note: the local folders were not checked: " + surprises.error().text);
  for (const auto& words : surprises.value_or(std::vector<std::string>())) complain("note: " + words);
  return code;
}

// --- changing ---

/// Returns the rule that --undo means. One for all hosts goes first, so that a host can keep the same as its own.
std::optional<fs::LocalRule> rule_to_withdraw(const settle::Folder& about, const fs::LocalRule& typed,
                                              const std::optional<std::string>& host) {
  const auto present = rules_of(about);
  if (!host && present.has(typed)) return typed;
  const fs::LocalRule other_kind{typed.name, typed.is_pattern, !typed.is_pattern};
  if (!host && present.has(other_kind)) return other_kind;
  for (const auto& rule : present.all()) {
    if (rule.name != typed.name || rule.host == fs::kAllHosts) continue;
    if (rule.host == NodeId{about.own_host()} ? !host : host == rule.host_name) return rule;
  }
  return std::nullopt;
}

int change_rules(const std::string& path, const LocalOptions& options) {
  const auto folder = OpenPath::folder(path);
  const auto about = folder.and_then(description_of);
  if (!about) return give_up(about.error());
  for (const auto& name : options.names) {
    // Brackets alone make no pattern: web projects have folders such as [id].
    const bool is_pattern =
        name.find_first_of("*?") != std::string::npos || name.starts_with('/') || name.ends_with('/');
    const fs::LocalRule typed{name, !is_pattern, is_pattern};
    const auto meant = options.undo ? rule_to_withdraw(*about, typed, options.host) : typed;
    if (!meant) {
      return give_up(
          {Errc::kNotFound, fmt::format("{} has no rule for {}; `kinfs local --list` shows the rules, and only "
                                        "those of other hosts need --host",
                                        printable(path), printable(name))});
    }
    const auto& rule = *meant;
    const auto done = set_local_rule(*folder, path, rule, !options.undo);
    if (!done) return give_up(done.error());
    if (rule.is_exception()) {
      fmt::print("The exception {} below {} {}.\n", printable(name), printable(path),
                 options.undo ? "is gone" : "holds");
      continue;
    }
    fmt::print("New folders {} {} below {} are {}. To change one that exists, run: kinfs local {}FOLDER\n",
               rule.is_pattern ? "that match" : "named", printable(name), printable(path),
               options.undo ? "shared" : "local", options.undo ? "--undo " : "");
    const fs::LocalRule own{.name = name, .is_pattern = true, .host = NodeId{about->own_host()}};
    if (options.undo && own.host != rule.host && rules_of(*about).has(own))
      complain("note: this host has the same pattern for its own new folders, and that one still holds");
    if (!options.undo && !is_pattern && (name.starts_with('!') || name.find('[') != std::string::npos))
      complain(fmt::format("note: that name counts letter by letter; for a pattern, write '{}/'", printable(name)));
  }
  return kExitDone;
}

int withdraw_ignore_file(const OpenPath& folder, const settle::Folder& about, const IgnoreFile& file,
                         const std::string& name) {
  const auto patterns = file.patterns();
  const NodeId self{about.own_host()};
  const auto present = rules_of(about);
  // Beside an own pattern, the same one for all hosts is not of this file, and other hosts rely on it.
  auto of_all = patterns;
  std::erase_if(of_all, [&](const std::string& one) {
    return (file.is_of_syncthing || !one.starts_with('!')) &&
           present.has({.name = one, .is_pattern = true, .host = self});
  });
  const auto done = change_patterns(folder, patterns, self, /*hold=*/false).and_then([&] {
    return change_patterns(folder, of_all, fs::kAllHosts, /*hold=*/false);
  });
  if (!done) return give_up(done.error());
  fmt::print("Patterns withdrawn below {} from {}: {}\n", printable(folder.path()), printable(name), patterns.size());
  auto of_files = file.literal_files();
  std::erase_if(of_files, [&](const std::string& one) {
    return std::ranges::count(about.file_rules(), one, &settle::HostPattern::pattern) == 0;
  });
  return end_file_rules(folder, of_files);
}

int take_ignore_file(const std::string& path, const LocalOptions& options) {
  const auto file = read_ignore_file(*options.from);
  const auto folder = OpenPath::folder(path);
  const auto about = folder.and_then(description_of);
  if (!file || !about) return give_up(file ? about.error() : file.error());
  if (options.undo) return withdraw_ignore_file(*folder, *about, *file, *options.from);
  auto found = find_ignored(*folder, *file);
  std::erase_if(found.folders, [&](const std::string& below) {
    return OpenPath::folder(folder->path_of(below)).and_then(description_of).value_or(settle::Folder()).is_local();
  });
  if (const auto set = set_local_patterns(*folder, found.patterns[""]); !set) return give_up(set.error());
  fmt::print("Patterns for new local folders below {} from {}: {}\n", printable(path), printable(*options.from),
             file->patterns().size());
  found.print_patterns();
  for (const auto& name : folder->names().value_or(std::vector<std::string>())) {
    if (fs::is_trash_name(name) && folder->open_folder(name).and_then(check_is_local))
      note_if_trash(folder->path_of(name));
  }
  std::vector<std::string> of_files;
  for (const auto& line : file->lines) {
    const bool has_rule = std::ranges::count(found.file_rules[""], line.pattern) != 0;
    if (!line.pattern.ends_with('/') && !line.pattern.starts_with('!') && !has_rule) of_files.push_back(line.source);
  }
  of_files.erase(std::unique(of_files.begin(), of_files.end()), of_files.end());
  for (const auto& [below, wanted] : found.patterns) {
    const auto inner = OpenPath::folder(folder->path_of(below));
    const auto set = inner ? set_local_patterns(*inner, wanted) : tl::unexpected(inner.error());
    if (!set) found.troubles.push_back(set.error().text);
  }
  if (const auto set = set_file_rules(*folder, found.file_rules[""], Scope::kAllHosts); !set)
    found.troubles.push_back(set.error().text);
  std::erase_if(found.others, [&](const std::string& one) { return found.own_files.contains(one); });
  print_paths(
      "These lines hold only for folders, as they have a wildcard or an exception, or match no file; a single file "
      "that matches is shared",
      of_files, SIZE_MAX);
  print_paths("kinfs cannot honour these", found.troubles, SIZE_MAX);
  print_paths("These folders exist, and stay shared; `kinfs local FOLDER` would take one from all other hosts",
              found.folders);
  print_paths(
      "These are ignored, but stay shared; `kinfs per-host FILE` gives each host its own. Move each secret out, or "
      "into a local folder",
      found.others);
  return found.troubles.empty() && found.folders.empty() && found.others.empty() ? kExitDone : kExitAttention;
}

/// Makes one folder local or shared. Each step looks at what is there, so a second run continues the first.
class SideChange {
 public:
  SideChange(const OpenPath& parent, const std::string& name, bool to_local)
      : parent_(parent),
        name_(name),
        old_name_(name + (to_local ? ".kinfs-shared" : kLocalSuffix)),
        path_(parent.path_of(name)),
        to_local_(to_local) {}
  /// Returns the exit code.
  Result<int> run() const;

 private:
  enum class State { kAbsent, kOldSide, kNewSide };
  Result<State> state_of(const std::string& name) const;
  Result<void> set_rule(bool holds) const { return set_local_rule(parent_, path_, {name_, false}, holds); }
  Result<void> check_owner(const std::string& name) const;
  Result<void> set_aside(bool had_rule) const;
  Result<int> make_anew() const;
  Result<int> move_over(const OpenPath& old) const;

  const OpenPath& parent_;
  const std::string name_, old_name_, path_;
  const bool to_local_;
};

Result<SideChange::State> SideChange::state_of(const std::string& name) const {
  auto about = parent_.open_folder(name).and_then(description_of);
  if (about) return about->is_local() == to_local_ ? State::kNewSide : State::kOldSide;
  if (about.error().code == Errc::kNotFound) return State::kAbsent;
  return pass(std::move(about));
}

/// Another user could not give the new folder its owner.
Result<void> SideChange::check_owner(const std::string& name) const {
  auto st = parent_.status(name);
  if (!st) return pass(std::move(st));
  if (::geteuid() == 0 || ::geteuid() == st->st_uid) return {};
  return fail(Errc::kAccess, fmt::format("{} belongs to another user; only its owner, or root, may change it",
                                         printable(parent_.path_of(name))));
}

Result<void> SideChange::set_aside(bool had_rule) const {
  if (auto allowed = check_owner(name_); !allowed) return allowed;
  if (auto set = set_rule(to_local_); !set) return set;
  if (::renameat2(parent_.fd(), name_.c_str(), parent_.fd(), old_name_.c_str(), RENAME_NOREPLACE) == 0) return {};
  Result<void> failure = failure_at("rename", path_);
  if (const auto back = set_rule(had_rule); !back) complain(back.error().text);
  return failure;
}

/// In the folder of another user, only the owner of an existing folder may set its rule.
Result<int> SideChange::make_anew() const {
  if (::faccessat(parent_.fd(), ".", W_OK, 0) != 0) return failure_at("make", path_);
  if (check_owner(".")) {
    if (auto set = set_rule(true); !set) return pass(std::move(set));
  }
  if (::mkdirat(parent_.fd(), name_.c_str(), ACCESSPERMS) != 0) return failure_at("make", path_);
  return run();
}

Result<int> SideChange::move_over(const OpenPath& old) const {
  if (::flock(old.fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return fail(Errc::kBusy,
                fmt::format("another `kinfs local` is at work on {}; wait until it has finished", printable(path_)));
  }
  if (!parent_.status(name_)) {
    Keeping all(Keep::kAll);
    if (auto made =
            to_local_ ? make_folder_in_place(old, parent_, name_, all) : make_folder_like(old, parent_, name_, all);
        !made)
      return pass(std::move(made));
  }
  auto folder = parent_.open_folder(name_);
  if (!folder) return pass(std::move(folder));
  const auto owner = [](const OpenPath& one) { return one.status().map([](const auto& st) { return st.st_uid; }); };
  if (state_of(name_) != State::kNewSide || owner(old) != owner(*folder)) {
    return fail(Errc::kExists,
                fmt::format("{} was made by another user or program; move the files by hand", printable(path_)));
  }
  if (::fsync(parent_.fd()) != 0) return failure_at("sync", parent_.path());
  if (!move_contents(old, *folder)) return kExitAttention;
  if (::unlinkat(parent_.fd(), old_name_.c_str(), AT_REMOVEDIR) != 0 && errno != ENOENT)
    return failure_at("remove", old.path());
  return kExitDone;
}

Result<int> SideChange::run() const {
  auto above = full_description_of(parent_);
  if (!above) return pass(std::move(above));
  if (above->is_local()) {
    return fail(Errc::kRefused,
                fmt::format("{} lies in a local folder, and is local with it; `kinfs local --list` names that folder",
                            printable(path_)));
  }
  const bool had_rule = rules_of(*above).has({name_, false});
  const bool uncovers = !to_local_ && std::ranges::count(above->covered(), name_) != 0;
  auto now = state_of(name_);
  auto old = state_of(old_name_);
  if (!now || !old) return pass(std::move(now ? old : now));
  if (*old != State::kAbsent && (*now == State::kOldSide || *old == State::kNewSide)) {
    return fail(Errc::kExists, fmt::format("{} is in the way; rename it", printable(parent_.path_of(old_name_))));
  }
  if (above->hides_owners() && (*now == State::kOldSide || *old != State::kAbsent)) {
    return fail(Errc::kRefused, fmt::format("the mount option uid= or gid= hides the owners in {}, so a copy would "
                                            "lose them; use a mount without it, or remove the folder first",
                                            printable(path_)));
  }
  if (to_local_ && (*now == State::kOldSide || *old != State::kAbsent)) {
    auto whole = parent_.open_folder(*now == State::kOldSide ? name_ : old_name_).and_then(check_shows_all_files);
    if (!whole) return pass(std::move(whole));
  }
  if (*now == State::kOldSide) {
    if (auto done = set_aside(had_rule); !done) return pass(std::move(done));
    if (auto shown = uncovers ? set_rule(false) : Result<void>(); !shown) {
      complain(fmt::format("this host's files are in {}", printable(parent_.path_of(old_name_))));
      return pass(std::move(shown));
    }
  } else if (*now == State::kAbsent && *old == State::kAbsent && to_local_) {
    return make_anew();
  } else if (had_rule != to_local_ || uncovers) {
    if (auto set = set_rule(to_local_); !set) return pass(std::move(set));
  } else if (*old == State::kAbsent && !to_local_) {
    return fail(Errc::kNotFound,
                fmt::format("{} is not a local folder; `kinfs local --list` shows them", printable(path_)));
  }
  if (*now != State::kOldSide && *old == State::kAbsent) return kExitDone;
  const auto moved = check_owner(old_name_)
                         .and_then([&] { return parent_.open_folder(old_name_); })
                         .and_then([&](const OpenPath& folder) { return move_over(folder); });
  const int code = moved ? *moved : give_up(moved.error());
  if (code != kExitDone)
    complain(fmt::format("the files that were not moved are in {}; the same command continues the move",
                         printable(parent_.path_of(old_name_))));
  return code;
}

int change_side(const std::filesystem::path& path, bool to_local) {
  if (fs::mounted_at(path))
    return give_up(
        {Errc::kRefused, fmt::format("{} is the top of a mount; name a folder in it", printable(path.native()))});
  const auto parent = OpenPath::folder(path.parent_path());
  if (!parent) return give_up(parent.error());
  if (const auto st = parent->status(path.filename()); st && !S_ISDIR(st->st_mode)) {
    return give_up({Errc::kRefused, printable(path.native()) + ": Not a directory; for a file, use `kinfs per-host`"});
  }
  const auto code = SideChange(*parent, path.filename(), to_local).run();
  if (!code) return give_up(code.error());
  if (*code != kExitDone) return *code;
  const auto shown = printable(path.native());
  if (to_local)
    fmt::print("{} is local: each host has its own files in it, and no other host has a copy of them.\n", shown);
  if (to_local) note_if_trash(path);
  if (!to_local)
    fmt::print(
        "{0} is shared. If other hosts have local files in it, these stay there or in {0}.kinfs-local until you run "
        "this "
        "command on those hosts.\n",
        shown);
  if (std::error_code error; std::filesystem::current_path(error).empty())
    fmt::print("The working directory was replaced. To enter the new one, run: cd \"$PWD\"\n");
  return kExitDone;
}

}  // namespace

int local(const LocalOptions& options) {
  if (options.from) {
    const auto path =
        resolved_in_mount(options.path.value_or(std::filesystem::path(*options.from).parent_path() / "."));
    return path ? take_ignore_file(*path, options) : give_up(path.error());
  }
  if (options.list)
    return at_path_or_mounts(options.path, [&](const std::string& top) { return list_and_check(top, options.json); });
  if (!options.path) return wrong_usage("local needs a folder in a mount, or --list");
  const auto path = resolved_in_mount(*options.path);
  if (!path) return give_up(path.error());
  return options.names.empty() ? change_side(*path, !options.undo) : change_rules(*path, options);
}

}  // namespace kinfs::daemon
