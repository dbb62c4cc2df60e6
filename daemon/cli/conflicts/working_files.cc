#include "daemon/cli/conflicts/working_files.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/settle/finder.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr const char *kLinkMode = "120000", *kSubmoduleMode = "160000", *kFileMode = "100644", *kProgramMode = "100755";

auto stays_as_it_is() { return fail(Errc::kFormat, "it cannot be merged"); }

/// Returns `path` as git reads it from a line.
std::string quoted_for_git(const std::string& path) {
  std::string out = "\"";
  for (const unsigned char c : path)
    out += c < ' ' || c == '"' || c == '\\' ? fmt::format("\\{:03o}", c) : std::string(1, static_cast<char>(c));
  return out + "\"\n";
}

}  // namespace

bool WorkingFiles::has_way_to(const std::string& path) const {
  for (auto slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1)) {
    struct stat st {};
    if (::lstat((checkout_.top + '/' + path.substr(0, slash)).c_str(), &st) != 0) return errno == ENOENT;
    if (!S_ISDIR(st.st_mode)) return false;
  }
  return true;
}

Result<void> WorkingFiles::find_files(const Git::Index& index) {
  for (const auto& tree : trees_.of_sides) {
    for (const auto& [path, blob] : changed_files(tree, trees_.target)) {
      files_[path].versions = {{path, ""}};
      if (blob.is_absent()) moved_.insert(tree.at(path).hash);
    }
  }
  auto found = conflicts_at(checkout_.top);
  if (!found) return pass(std::move(found));
  for (const auto& conflict : found->conflicts()) {
    if (conflict.kind() == settle::Conflict::REPOSITORY || !conflict.path().starts_with(checkout_.top + '/')) continue;
    const auto path = conflict.path().substr(checkout_.top.size() + 1);
    const auto& contested = conflict.files(0);
    if (!files_.contains(path) && !trees_.target.contains(path) && !index.files.contains(path)) continue;
    files_.erase(path);
    if (index.marks.contains(path)) continue;  // its edits are not for git
    if (conflict.kind() != settle::Conflict::FILE || !fs::may_merge(contested) ||
        contested.siblings(0).name() != contested.plain())
      continue;
    auto& file = files_[path] = {contested};
    for (const auto& one : contested.siblings())
      file.versions.push_back({path.substr(0, path.rfind('/') + 1) + one.name(), one.host()});
  }
  std::erase_if(files_, [this](const auto& one) {
    const auto is_submodule = [&](const GitFiles& tree) { return blob_at(tree, one.first).mode == kSubmoduleMode; };
    return is_submodule(trees_.target) || std::ranges::any_of(trees_.of_sides, is_submodule);
  });
  return {};
}

Result<void> WorkingFiles::hash_versions() {
  std::vector<Version*> regular;
  std::string paths;
  for (auto& [path, file] : files_) {
    for (auto& version : file.versions) {
      const auto whole = checkout_.top + '/' + version.path;
      struct stat st {};
      if (!has_way_to(path)) continue;
      if (::lstat(whole.c_str(), &st) != 0 && errno != ENOENT) return failure_at("read", whole);
      if (S_ISREG(st.st_mode)) {
        version.blob.mode = (st.st_mode & S_IXUSR) != 0 ? kProgramMode : kFileMode;
        regular.push_back(&version);
        paths += quoted_for_git(version.path);
      } else if (S_ISLNK(st.st_mode)) {
        std::error_code ignored;
        auto hash = checkout_.git.line({"hash-object", "--stdin"}, {std::filesystem::read_symlink(whole, ignored)});
        if (!hash) return pass(std::move(hash));
        version.blob = {kLinkMode, *hash};
      }
    }
  }
  auto said = checkout_.git.run({"-c", "core.safecrlf=false", "hash-object", "--stdin-paths"}, {paths});
  if (!said) return pass(std::move(said));
  const auto hashes = split_at(*said, '\n');
  for (std::size_t i = 0; i < regular.size(); ++i) regular[i]->blob.hash = hashes.at(i);
  return {};
}

Result<void> WorkingFiles::plan(const Git::Index& index) {
  if (auto done = find_files(index).and_then([this] { return hash_versions(); }); !done) return done;
  DiscardedVersions discarded;
  for (auto& [path, file] : files_) {
    auto wanted = content_for(path, file);
    if (!wanted && wanted.error().code != Errc::kFormat) return pass(std::move(wanted));
    if (!wanted && !trees_.overlaps.contains(path)) overlaps_.erase(path);
    if (!wanted) continue;
    file.wanted = std::move(*wanted);
    if (!file.contested) continue;
    const auto& text = file.wanted->text;
    auto allowed = decide(*file.contested, file.contested->siblings(0), text ? &*text : nullptr, /*only_checks=*/true);
    if (allowed && text) allowed = discarded.add(*file.contested, nullptr);
    if (!allowed) return fail(allowed.error().code, fmt::format("{}: {}", pasteable(path), allowed.error().text));
  }
  return {};
}

bool WorkingFiles::is_committed(const std::string& path, const File& file, const GitBlob& blob) const {
  if (trees_.of_sides.size() == 1) return false;
  // Without a sibling, a host has gone back to the old bytes on purpose, unless `git restore` writes them now.
  if (!file.contested && blob.hash == blob_at(trees_.fork, path).hash && blob.hash != blob_at(trees_.head, path).hash)
    return false;
  const auto has_it = [&](const GitFiles& tree) { return blob_at(tree, path).hash == blob.hash; };
  return has_it(trees_.target) || std::ranges::any_of(trees_.of_sides, has_it) || moved_.contains(blob.hash);
}

/// Whether the history has the bytes of HEAD later than those of `other`.
bool WorkingFiles::was_restored(const std::string& path, const GitBlob& other) const {
  const auto head = blob_at(trees_.head, path);
  const auto past = past_path(checkout_.top + '/' + path);
  if (head == other || !head.is_regular() || !past) return false;
  const auto last_came_ns = [&](const GitBlob& blob) {
    const auto text = text_of(path, {}, {blob});
    std::int64_t out = 0;
    std::error_code ignored;
    for (const auto& version : std::filesystem::directory_iterator(past->in("versions"), ignored)) {
      const auto note = text ? version_note(version.path()) : std::nullopt;
      if (note && note->size == text->size() && read_whole_file(version.path(), note->size) == text)
        out = std::max(out, note->came_ns);
    }
    return out;
  };
  const auto other_ns = last_came_ns(other);
  return other_ns != 0 && other_ns < last_came_ns(head);
}

std::optional<std::size_t> WorkingFiles::side_of(const std::string& path, const File& file, std::size_t version) const {
  const auto& trees = trees_.of_sides;
  const auto side_with = [&](const GitBlob& blob) {
    const auto has_it = [&](const GitFiles& tree) { return blob_at(tree, path) == blob; };
    return (std::ranges::find_if(trees, has_it) - trees.begin()) % trees.size();
  };
  if (!file.contested) {
    // A host that commits a file or checks it out writes it. Any edit of another host would be a sibling.
    const auto before = blob_at(trees_.fork, path);
    for (const auto& tree : trees) {
      const auto own = blob_at(tree, path);
      if (!own.is_absent() && own != before)
        return side_with(was_restored(path, own) ? blob_at(trees_.head, path) : own);
    }
    return side_with(before);
  }
  const auto side = sides_of(*file.contested, checkout_)[version];
  if (!side || !trees[*side].contains(path)) return std::nullopt;  // the version may have followed a rename
  if (version == 0 || checkout_.fork.empty()) return side;
  // Its host may have gone on with the plain name since the hosts met, and committed that.
  const auto& sibling = file.versions[version];
  const auto commits =
      checkout_.git.line({"log", "-1", "--format=%H", "--no-show-signature", "--find-object=" + sibling.blob.hash,
                          checkout_.fork + ".." + checkout_.sides[*side].commit, "--"});
  const bool is_outdated = sibling.blob.hash != trees[*side].at(path).hash && !commits.value_or("").empty();
  return is_outdated || sibling.host == file.versions[0].host ? std::nullopt : side;
}

Result<void> WorkingFiles::stash_edits(RepositoryNotes& notes) const {
  std::map<std::pair<std::size_t, std::string>, GitFiles> edits;  // by side, and by host where that is known
  for (const auto& [path, file] : files_) {
    for (std::size_t i = 0; i < file.versions.size(); ++i) {
      const auto& [name, host, blob] = file.versions[i];
      if (!blob.is_regular() || is_committed(path, file, blob)) continue;
      auto hash = checkout_.git.line({"-c", "core.safecrlf=false", "hash-object", "-w", "--path=" + path, "--", name});
      if (!hash) return pass(std::move(hash));
      auto side = side_of(path, file, i).value_or(0);
      while (edits[{side, host}].contains(path)) ++side;
      edits[{side, host}][path] = {blob.mode, *hash};
    }
  }
  for (const auto& [key, files] : edits) {
    const auto& commit = checkout_.sides[key.first % checkout_.sides.size()].commit;
    const auto what = "uncommitted edits" + (key.second.empty() ? "" : " of " + key.second);
    if (auto done = stash_files(checkout_, commit, files, what, notes); !done) return done;
  }
  return {};
}

Result<void> WorkingFiles::stash_all_edits(RepositoryNotes& notes) {
  auto index = checkout_.git.index_at(checkout_.folder + "/index");
  if (!index) return pass(std::move(index));
  auto edited = checkout_.git.run({"ls-files", "--modified", "-z"});
  if (!edited) return pass(std::move(edited));
  for (const auto& path : split_at(*edited, '\0')) files_[path].versions = {{path, ""}};
  if (auto found = find_files(*index); !found) return found;
  std::erase_if(files_, [&](const auto& one) { return !one.second.contested && index->overlaps.contains(one.first); });
  return hash_versions().and_then([&] { return stash_edits(notes); });
}

Result<WorkingFiles::Content> WorkingFiles::content_for(const std::string& path, const File& file) {
  std::vector<std::size_t> edits;
  for (std::size_t i = 0; i < file.versions.size(); ++i) {
    if (!is_committed(path, file, file.versions[i].blob)) edits.push_back(i);
  }
  Result<Content> out = Content{blob_at(trees_.target, path)};
  if (!edits.empty() && trees_.overlaps.contains(path)) {
    if (!file.contested) return stays_as_it_is();  // the user may have merged it already
    if (file.versions.size() == 2) return with_both_sides(path, file);
  }
  if (trees_.of_sides.size() == 1 && file.contested) {
    // A host that has stashed its edits has not undone the commit that another host has made of them.
    const auto is_stashed = [&](std::size_t i) {
      const auto has_it = [&](const GitFiles& tree) { return blob_at(tree, path).hash == file.versions[i].blob.hash; };
      return !has_it(trees_.target) && std::ranges::any_of(trees_.stashed_on, has_it);
    };
    if (!std::ranges::all_of(edits, is_stashed)) std::erase_if(edits, is_stashed);
    out = Content{file.versions[edits.front()].blob, edits.front()};
    edits.erase(edits.begin());
  }
  for (const auto edit : edits)
    out = out.and_then([&](Content ours) { return with_edit(path, file, edit, std::move(ours)); });
  return out;
}

/// The overlaps of the commits and those of the edits share their markers.
Result<WorkingFiles::Content> WorkingFiles::with_both_sides(const std::string& path, const File& file) {
  auto stages = trees_.overlaps.at(path);
  const std::size_t own = blob_at(trees_.of_sides[side_of(path, file, 0).value_or(0)], path) == stages[3] ? 1 : 0;
  const auto side = [&](std::size_t i) {
    return text_of(path, file, {file.versions[i].blob, i}).map([&](Bytes text) {
      return fs::Text{file.versions[i].host, std::move(text)};
    });
  };
  auto ours = side(own), theirs = side(1 - own);
  auto base = stages[1].is_absent() ? Bytes() : text_of(path, file, {stages[1]});
  if (!ours || !theirs) return pass(std::move(ours ? theirs : ours));
  if (!base) return pass(std::move(base));
  return merged(path, stages[1].is_absent() ? std::nullopt : std::optional(*base), *ours, *theirs);
}

Result<WorkingFiles::Content> WorkingFiles::with_edit(const std::string& path, const File& file, std::size_t edit,
                                                      Content ours) {
  const auto& version = file.versions[edit];
  if (version.blob.is_absent()) return stays_as_it_is();
  const auto side = side_of(path, file, edit);
  const auto base = side ? std::optional(blob_at(trees_.of_sides[*side], path)) : std::nullopt;
  const bool is_unchanged =
      ours.blob.is_absent() || ours.blob.hash == version.blob.hash || (base && ours.blob.hash == base->hash);
  if (!ours.text && is_unchanged) return Content{version.blob, edit};
  std::optional<Bytes> before;
  if (!base) {
    const auto& contested = *file.contested;
    const auto& sibling = contested.siblings(std::max(1, static_cast<int>(edit)));
    auto found = common_ancestor(path_of(contested, contested.siblings(static_cast<int>(sibling.nearest()))),
                                 path_of(contested, sibling));
    if (found && fs::is_text(*found)) before = std::move(*found);
  } else if (!base->is_absent()) {
    auto text = text_of(path, file, {*base});
    if (!text) return pass(std::move(text));
    before = std::move(*text);
  }
  auto one = text_of(path, file, ours), other = text_of(path, file, {version.blob, edit});
  if (!one || !other) return pass(std::move(one ? other : one));
  const auto own_label = ours.version ? file.versions[*ours.version].host : ours.text ? "the edits so far" : "HEAD";
  return merged(path, before, {printable(own_label), std::move(*one)},
                {version.host.empty() ? "uncommitted edit" : printable(version.host), std::move(*other)});
}

/// Stores the sides of an overlap in git, so that `git mergetool` and `git checkout --theirs` have them.
Result<WorkingFiles::Content> WorkingFiles::merged(const std::string& path, const std::optional<Bytes>& base,
                                                   const fs::Text& ours, const fs::Text& theirs) {
  auto out = fs::merge_texts(base, ours, theirs);
  if (!out) return pass(std::move(out));
  if (out->is_clean && !trees_.overlaps.contains(path)) return Content{{}, {}, std::move(out->bytes)};
  const auto target = blob_at(trees_.target, path);
  auto& stages = overlaps_[path] = {};
  for (const auto& [stage, text] : {std::pair(1, base ? &*base : nullptr), {2, &ours.bytes}, {3, &theirs.bytes}}) {
    if (text == nullptr) continue;
    auto hash = store(path, *text);
    if (!hash) return pass(std::move(hash));
    stages[stage] = {target.is_regular() ? target.mode : kFileMode, *hash};
  }
  return Content{{}, {}, std::move(out->bytes)};
}

Result<std::string> WorkingFiles::store(const std::string& path, const Bytes& text) const {
  return checkout_.git.line({"-c", "core.safecrlf=false", "hash-object", "-w", "--stdin", "--path=" + path}, {text});
}

Result<Bytes> WorkingFiles::text_of(const std::string& path, const File& file, const Content& content) const {
  if (content.text) return *content.text;
  if (!content.blob.is_regular()) return stays_as_it_is();
  auto out = content.version
                 ? read_whole_file(checkout_.top + '/' + file.versions[*content.version].path, fs::kMostTextBytes)
                 : checkout_.git.run({"cat-file", "--filters", "--path=" + path, content.blob.hash});
  if (out ? !fs::is_text(*out) : out.error().code == Errc::kTooLarge) return stays_as_it_is();
  return out;
}

Result<void> WorkingFiles::change(const std::string& path, const File& file, GitFiles& to_check_out) const {
  const auto& wanted = *file.wanted;
  const auto equal =
      std::ranges::find(file.versions, wanted.blob.hash, [](const Version& one) { return one.blob.hash; });
  const auto kept = wanted.version.value_or(equal == file.versions.end() ? 0 : equal - file.versions.begin());
  if (file.contested) {
    auto done = decide(*file.contested, file.contested->siblings(static_cast<int>(kept)),
                       wanted.text ? &*wanted.text : nullptr, /*only_checks=*/false);
    if (!done) return fail(done.error().code, fmt::format("{}: {}", pasteable(path), done.error().text));
  } else if (wanted.text) {
    return store(path, *wanted.text).map([&](std::string hash) {
      to_check_out[path] = {file.versions[0].blob.mode, std::move(hash)};
    });
  }
  const auto& now = file.versions[kept].blob;
  if (wanted.text || wanted.version || now == wanted.blob) return {};
  const auto has_it = [&](const GitFiles& tree) { return blob_at(tree, path) == now; };
  if (now.hash == wanted.blob.hash && std::ranges::none_of(trees_.of_sides, has_it)) return {};  // an uncommitted chmod
  to_check_out[path] = wanted.blob;
  return {};
}

Result<void> WorkingFiles::remove_absent(const GitFiles& files) const {
  std::string names;
  for (const auto& [path, blob] : files) names += blob.is_absent() ? "./" + path + '\0' : "";
  if (names.empty()) return {};
  // `git rm --cached` takes a file out of git, and leaves it to its user.
  const auto said =
      checkout_.git.run({"--no-literal-pathspecs", "check-ignore", "--no-index", "-z", "--stdin"}, {names});
  const auto listed = split_at(said.value_or(""), '\0');
  const std::set<std::string> ignored(listed.begin(), listed.end());
  for (const auto& [path, blob] : files) {
    if (!blob.is_absent() || ignored.contains("./" + path)) continue;
    auto whole = std::filesystem::path(checkout_.top) / path;
    if (::unlink(whole.c_str()) != 0) return failure_at("remove", whole);
    for (whole = whole.parent_path(); whole != checkout_.top && ::rmdir(whole.c_str()) == 0;)
      whole = whole.parent_path();
  }
  return {};
}

std::vector<std::string> WorkingFiles::paths(bool only_contested) const {
  std::vector<std::string> out;
  for (const auto& [path, file] : files_) {
    if (file.wanted && (file.contested || !only_contested)) out.push_back(path);
  }
  return out;
}

Result<void> WorkingFiles::apply() {
  GitFiles to_check_out;
  for (const auto& [path, file] : files_) {
    if (!file.wanted) continue;
    if (auto done = change(path, file, to_check_out); !done) return done;
  }
  if (auto removed = remove_absent(to_check_out); !removed) return removed;
  // git would remove whatever is in the way.
  std::erase_if(to_check_out, [this](const auto& one) {
    std::error_code ignored;
    return one.second.is_absent() || !has_way_to(one.first) ||
           is_directory(std::filesystem::symlink_status(checkout_.top + '/' + one.first, ignored));
  });
  if (to_check_out.empty()) return {};
  const ScratchIndex index(checkout_.folder);
  return checkout_.git.change_index(index.path(), to_check_out).and_then([&] {
    return checkout_.git.call({"checkout-index", "--force", "--all"}, with_index(index.path()));
  });
}

}  // namespace kinfs::daemon
