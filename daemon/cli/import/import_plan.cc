#include "daemon/cli/import/import_plan.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <sstream>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/import/pattern_check.h"
#include "daemon/cli/local/local.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/local/per_host.h"
#include "fs/format/exclude_lines.h"
#include "fs/format/file_time.h"
#include "fs/merge/siblings.h"
#include "fs/merge/units.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kUncutNameBytes = 128;  // no sibling's name loses any of so many first bytes

/// A daemon adds lines to info/exclude of git as soon as the import has made a sibling. The file still has all of its
/// original then.
bool has_got_exclude_lines(const CopyItem& item) {
  const auto added = item.to.status(item.new_name).value_or(FileStatus{}).st_size - item.st.st_size;
  if (!S_ISREG(item.st.st_mode) || added == 0 || item.name != "exclude") return false;
  const auto text_of = [&item](const OpenPath& folder) {
    return folder.open(item.name, O_RDONLY).and_then([](const OpenPath& file) {
      return read_whole_file(fmt::format("/proc/self/fd/{}", file.fd()), 2 * fs::kMostExcludeBytes);
    });
  };
  const auto original = text_of(item.from), copy = text_of(item.to);
  return original && copy && fs::ExcludeText(*copy).rest == fs::with_exclude_lines(fs::ExcludeText(*original).rest);
}

/// Whether the file is a database of SQLite, or its log, while that log has commits or a transaction.
bool has_database_log(const OpenPath& folder, const std::string& name) {
  const std::string database(fs::database_of(name));
  const auto size_of = [&](const std::string& one) { return folder.status(one).value_or(FileStatus{}).st_size; };
  return size_of(database) > 0 && fs::may_be_database(fs::FileType::kRegular, size_of(database)) &&
         size_of(database + fs::kLogEnding) + size_of(database + fs::kJournalEnding) > 0;
}

/// Whether the repository `loose` has a ref as a file that `packed` has only in its list, with another commit. Git
/// prefers the file, so one of the two tips would vanish without a conflict.
bool hides_packed_ref(const OpenPath& loose, const OpenPath& packed) {
  constexpr std::size_t kMostRefBytes = 1 << 28;
  const auto text_of = [](const OpenPath& folder, const std::string& path) {
    const auto st = folder.status(path);
    return st && S_ISREG(st->st_mode) ? read_whole_file(folder.path_of(path), kMostRefBytes).value_or("") : "";
  };
  std::istringstream lines(text_of(packed, "packed-refs"));
  for (std::string line; std::getline(lines, line);) {
    const auto space = line.find(" refs/");
    if (space == std::string::npos || line.find("..") != std::string::npos) continue;
    const auto ref = line.substr(space + 1), tip = text_of(loose, ref);
    if (!tip.empty() && !tip.starts_with(line.substr(0, space)) && !packed.status(ref)) return true;
  }
  return false;
}

Result<void> check_may_add_to(const OpenPath& folder) {
  const auto owner = folder.status().value_or(FileStatus{}).st_uid;
  if (::geteuid() == 0 || owner == ::geteuid() || ::faccessat(folder.fd(), ".", W_OK, 0) == 0) return {};
  return stays(folder.path(),
               fmt::format("belongs to user {}, and you may not write in it; change that on another host, or "
                           "add `--same-person THERE:HERE` with your two logins if you are that user there",
                           owner));
}

class ImportPlanner {
 public:
  ImportPlanner(ImportPlan& out, const OpenPath& originals, const OpenPath& mount, const ImportRecord& record)
      : out_(out),
        originals_(originals),
        mount_(mount),
        record_(record),
        history_(PastPath{mount.path(), {}}.in("versions")) {}
  /// `to` is null if the mount has no such folder.
  Result<void> compare_folder(const OpenPath& from, const OpenPath* to, const std::string& below);

 private:
  std::string original_path(const OpenPath& from, const std::string& name) const {
    return from.path_of(name).substr(originals_.path_of("").size());
  }
  Result<void> compare(const OpenPath& from, const std::string& name, const OpenPath* to, const std::string& path);
  Result<void> compare_file(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to,
                            const std::string& path);
  bool has_only_equal_files(const OpenPath& from, const OpenPath& to, const std::string& below);
  Result<void> set_apart(const OpenPath& from, const OpenPath& parent, const std::string& name,
                         const std::string& path);
  void compare_rights(const OpenPath& original, const OpenPath& present, const std::string& path);

  ImportPlan& out_;
  const OpenPath &originals_, &mount_;
  const ImportRecord& record_;
  const std::filesystem::path history_;
  TwinSearch twins_;
  std::uint64_t arrivals_ = 0;  // names so far that would come into the mount
};

void ImportPlanner::compare_rights(const OpenPath& original, const OpenPath& present, const std::string& path) {
  const auto attribute = differing_attribute(original, present).value_or("attributes");
  if (!attribute.empty() && attribute != kDifferingTime)
    out_.other_rights.push_back(fmt::format("{} ({})", path.empty() ? "./" : path, attribute));
}

Result<void> ImportPlanner::compare_file(const OpenPath& from, const std::string& name, const FileStatus& st,
                                         const OpenPath& to, const std::string& path) {
  auto plain = to.status(name);
  if (!plain) return pass(std::move(plain));
  const std::pair pair(change_stamp_of(st), change_stamp_of(*plain));
  auto twin = out_.equal_pairs.contains(pair) ? name : twins_.find(from, name, st, to);
  if (!twin) return pass(std::move(twin));
  if (*twin == name) out_.equal_pairs.insert(pair);
  // SQLite would apply a log to whichever version has the plain name.
  if (*twin != name && (has_database_log(from, name) || has_database_log(to, name))) {
    return stays(from.path_of(name),
                 "is a part of a database that differs, and has a log here or in the cluster; open "
                 "and close both with their program, or move this one's files to another folder");
  }
  auto original = from.open(name, O_PATH), present = to.open(twin->empty() ? name : *twin, O_PATH);
  if (!original || !present) return pass(std::move(original ? present : original));
  if (!twin->empty()) {
    *twin == name ? out_.equal.add(1, st.st_size) : out_.like_siblings.push_back(path);
    compare_rights(*original, *present, path);
    return {};
  }
  if (fs::parse_sibling_name(name))
    return stays(from.path_of(name), "has the name of a sibling, and differs from the cluster's; rename it");
  ++arrivals_;
  if (auto may = check_may_add_to(to); !may) return may;
  if (plain->st_nlink == 1 && (out_.local.own_files.contains(path) || file_rule_above(to.path_of(name)))) {
    out_.own.push_back(path);
    return {};
  }
  if (check_is_local(to)) out_.local_siblings.push_back(path);
  return present->status().map([&](const FileStatus& other) {
    (fs::stored_time(other.st_mtim) < fs::stored_time(st.st_mtim) ? out_.newer : out_.older).push_back(path);
  });
}

Result<void> ImportPlanner::compare(const OpenPath& from, const std::string& name, const OpenPath* to,
                                    const std::string& path) {
  auto st = from.status(name);
  auto other = to != nullptr ? to->status(name) : fail(Errc::kNotFound, name);
  if (!st || (!other && other.error().code != Errc::kNotFound)) return pass(std::move(st ? other : st));
  const bool is_folder = S_ISDIR(st->st_mode);
  const auto key = ImportRecord::key_of(original_path(from, name), *st);
  if (out_.local.trashes.contains(path + "/")) {
    auto there = to != nullptr ? to->open_folder(name + kLocalSuffix) : fail(Errc::kNotFound, name);
    if (!there && there.error().code != Errc::kNotFound) return pass(std::move(there));
    return from.open_folder(name).and_then([&](const OpenPath& inner) {
      return compare_folder(inner, there ? &*there : nullptr, path + kLocalSuffix + "/");
    });
  }
  if (to != nullptr && record_.is_set_apart(key)) {
    std::erase(out_.local.folders, path + "/");
    return from.open_folder(name).and_then([&](const OpenPath& inner) { return set_apart(inner, *to, name, path); });
  }
  if (other ? !is_folder && record_.has_arrived(key, true)
            : record_.has_all_arrived(from, name, original_path(from, name)))
    return {};
  if (other && S_ISDIR(other->st_mode) != is_folder)
    return stays(from.path_of(name), "and the cluster's thing of that name are a folder and a file; rename one");
  if (!other) {
    ++arrivals_;
    if (auto may = to != nullptr ? check_may_add_to(*to) : Result<void>(); !may) return may;
    // The history also has the own files of other hosts.
    if (to != nullptr && !out_.local.own_files.contains(path) && ::access((history_ / path).c_str(), F_OK) == 0)
      out_.removed.push_back(path + (is_folder ? "/" : ""));
    if (!is_folder) out_.added.add(1, st->st_size);
  }
  if (!is_folder) return other ? compare_file(from, name, *st, *to, path) : Result<void>();
  auto inner = from.open_folder(name);
  if (!inner) return pass(std::move(inner));
  if (!other) return compare_folder(*inner, nullptr, path + "/");
  auto there = to->open_folder(name);
  if (!there) return pass(std::move(there));
  if (out_.local.own_folders.contains(path + "/")) {
    auto about = description_of(*there);
    if (!about) return pass(std::move(about));
    if (!about->is_local()) {
      std::erase(out_.local.folders, path + "/");
      if (!has_only_equal_files(*inner, *there, path + "/")) return set_apart(*inner, *to, name, path);
      out_.only_equal.insert(path + "/");
    }
  }
  return compare_folder(*inner, &*there, path + "/");
}

bool ImportPlanner::has_only_equal_files(const OpenPath& from, const OpenPath& to, const std::string& below) {
  ImportPlan trial;
  trial.equal_pairs.swap(out_.equal_pairs);
  ImportPlanner planner(trial, originals_, mount_, record_);
  const auto done = planner.compare_folder(from, &to, below);
  trial.equal_pairs.swap(out_.equal_pairs);
  return done && trial.obstacles.empty() && planner.arrivals_ == 0;
}

Result<void> ImportPlanner::set_apart(const OpenPath& from, const OpenPath& parent, const std::string& name,
                                      const std::string& path) {
  const auto below = path + kLocalSuffix + "/";
  auto& local = out_.local;
  out_.set_apart.insert(path + "/");
  local.folders.insert(std::ranges::lower_bound(local.folders, below), below);
  local.patterns[path.substr(0, path.size() - name.size())][pattern_for(name + kLocalSuffix)] = Scope::kThisHost;
  auto there = parent.open_folder(name + kLocalSuffix);
  if (!there && there.error().code != Errc::kNotFound) return pass(std::move(there));
  if (!there) ++arrivals_;
  if (there || originals_.status(path + kLocalSuffix)) out_.merged.insert(path + "/");
  return compare_folder(from, there ? &*there : nullptr, below);
}

Result<void> ImportPlanner::compare_folder(const OpenPath& from, const OpenPath* to, const std::string& below) {
  if (to != nullptr && std::ranges::binary_search(out_.local.folders, below)) {
    if (auto is_local = check_is_local(*to); !is_local) return is_local;
  }
  auto names = from.names();
  if (!names) return pass(std::move(names));
  const auto before = arrivals_;
  for (const auto& name : *names) {
    const auto done = compare(from, name, to, below + name);
    if (!done && (out_.obstacles.empty() || out_.obstacles.back() != done.error().text))
      out_.obstacles.push_back(done.error().text);
  }
  if (to == nullptr) return {};
  if (below.empty() && is_untouched(*to)) return {};
  compare_rights(from, *to, below);
  const auto owner_of = [](const OpenPath& folder) { return folder.status().value_or(FileStatus{}).st_uid; };
  if (const std::pair owners(owner_of(*to), owner_of(from));
      owners.first != owners.second && owners.first != 0 && owners.second != 0)
    out_.other_owners.try_emplace(owners, "./" + below);
  // Once a part of a repository has moved, the rest would seem to differ.
  if (from.status("HEAD") && !record_.has_all_arrived(from, "HEAD", original_path(from, "HEAD")) &&
      (hides_packed_ref(from, *to) || hides_packed_ref(*to, from)))
    return stays(from.path(),
                 "has a branch that would hide the cluster's, or be hidden by it; run `git pack-refs --all` "
                 "in both copies of the repository");
  if (arrivals_ == before) return {};
  return check_keeps_private(from, *to);
}

}  // namespace

bool is_untouched(const OpenPath& top) {
  const auto st = top.status();
  const auto names = top.names();
  if (!st || !names || !names->empty()) return false;
  const auto mode = st->st_mode & ALLPERMS;
  return (mode == 0755 || mode == S_IRWXU) && st->st_uid == ::geteuid();
}

ChangeStamp change_stamp_of(const FileStatus& st) { return {st.st_ino, st.st_ctim.tv_sec, st.st_ctim.tv_nsec}; }

Result<std::string> TwinSearch::find(const OpenPath& from, const std::string& name, const FileStatus& st,
                                     const OpenPath& to) {
  const auto is_same = has_same_content({from, name, st, to, name});
  if (!is_same || *is_same) return is_same.map([&](bool) { return name; });
  if (has_got_exclude_lines({from, name, st, to, name})) return name;
  const auto [known, is_new] = siblings_.try_emplace(to.path());
  auto names = is_new ? to.names() : std::vector<std::string>();
  if (!names) return pass(std::move(names));
  for (const auto& one : *names) {
    if (const auto parsed = fs::parse_sibling_name(one))
      known->second.emplace(parsed->plain_name.substr(0, kUncutNameBytes), one);
  }
  const auto [first, end] = known->second.equal_range(name.substr(0, kUncutNameBytes));
  const auto twin = std::find_if(first, end, [&](const auto& one) {
    return has_same_content({from, name, st, to, one.second}).value_or(false);
  });
  return twin == end ? std::string() : twin->second;
}

bool ImportPlan::differs(const std::string& path) const {
  return std::ranges::binary_search(newer, path) || std::ranges::binary_search(older, path) ||
         std::ranges::binary_search(own, path);
}

bool ImportPlan::lists_the_same(const ImportPlan& other) const {
  const auto lists = [](const ImportPlan& plan) {
    return std::tie(plan.newer, plan.older, plan.removed, plan.other_rights, plan.obstacles, plan.set_apart,
                    plan.merged, plan.like_siblings, plan.local.patterns, plan.own);
  };
  return lists(*this) == lists(other);
}

void ImportPlan::print() const {
  fmt::print("Equal here and in the cluster: {}\nOnly here, and to be added: {}\n", equal.words(), added.words());
  print_paths("Newer here; the cluster's version becomes a sibling", newer);
  print_paths("Newer in the cluster; this version becomes a sibling", older);
  print_paths("Different, and this host's own; other hosts keep their version", own);
  print_paths("Equal to a sibling in the cluster; this version stays a sibling, and the other keeps the name",
              like_siblings, SIZE_MAX);
  print_paths("Removed or moved in the cluster; the import brings them back", removed, SIZE_MAX);
  print_paths("With other attributes here; the cluster's stay", other_rights);
  std::vector<std::string> moves;
  moves.reserve(set_apart.size());
  for (const auto& path : set_apart) {
    moves.push_back(fmt::format("{0}/ -> {0}{1}/{2}", path.substr(0, path.size() - 1), kLocalSuffix,
                                merged.contains(path) ? " (exists; the two are merged)" : ""));
  }
  print_paths("Ignored here, but shared by the cluster; this host's files go to a local folder beside it", moves,
              SIZE_MAX);
  print_paths("Ignored here, but the cluster has all of their files; they stay shared",
              {only_equal.begin(), only_equal.end()}, SIZE_MAX);
  local.print_patterns();
}

ImportPlan plan_import(const OpenPath& originals, const OpenPath& mount, const IgnoredFiles& local,
                       const ImportRecord& record, EqualPairs known) {
  ImportPlan out;
  out.equal_pairs = std::move(known);
  out.local = local;
  out.obstacles = confine_patterns(out.local, mount);
  const auto done = ImportPlanner(out, originals, mount, record).compare_folder(originals, &mount, "");
  if (!done) out.obstacles.push_back(done.error().text);
  std::ranges::sort(out.newer);
  std::ranges::sort(out.older);
  std::ranges::sort(out.own);
  return out;
}

}  // namespace kinfs::daemon
