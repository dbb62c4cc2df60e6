#include "daemon/cli/import/import_seed.h"

#include <fcntl.h>
#include <unistd.h>

#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/cli/common/tree_walk.h"
#include "daemon/cli/common/waiting.h"
#include "fs/format/fields.h"
#include "fs/format/use_note.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

void defer_blocks(Session& session, bool defers) { (void)session.admin("defer-blocks", {defers ? "yes" : "no"}); }

class FileSeed {
 public:
  /// Calls `at_work` again and again.
  FileSeed(Session& session, const OpenPath& file, Bytes file_id, std::function<void()> at_work)
      : session_(session), file_(file), file_id_(std::move(file_id)), at_work_(std::move(at_work)) {}
  bool has_root(const BlockTree& tree) const {
    const auto own = own_block(tree.level, 0);
    return (own.empty() ? cluster::kHole : sha256(own)) == tree.root;
  }
  Result<void> seed(const cluster::Subtree& top);

 private:
  BlockKey key_of(const cluster::Subtree& part) const {
    return {kVolumeHome, file_id_, cluster::span_of(part.level, part.index), part.hash};
  }
  Bytes own_leaf(std::uint64_t index) const;
  Bytes own_block(std::uint8_t level, std::uint64_t index) const;
  Result<void> store(const cluster::Subtree& part, const Bytes& bytes);

  Session& session_;
  const OpenPath& file_;
  const Bytes file_id_;
  const std::function<void()> at_work_;
};

/// These two return blocks as fs/content/content_tree.h makes them.
Bytes FileSeed::own_leaf(std::uint64_t index) const {
  Bytes out(fs::kBlockBytes, '\0');
  out.resize(std::max<ssize_t>(0, ::pread(file_.fd(), out.data(), out.size(), static_cast<off_t>(index * out.size()))));
  out.resize(out.find_last_not_of('\0') + 1);
  return out;
}

Bytes FileSeed::own_block(std::uint8_t level, std::uint64_t index) const {
  at_work_();
  if (level == 0) return own_leaf(index);
  const auto child_bytes = level == 1 ? fs::kBlockBytes : cluster::spans_below(level - 1) * kSpanBytes;
  Bytes out;
  for (std::uint64_t i = 0; i < fs::kFanOut; ++i) {
    const auto begin = (index * fs::kFanOut + i) * child_bytes;
    const auto data = ::lseek(file_.fd(), static_cast<off_t>(begin), SEEK_DATA);
    if (data < 0) break;
    const auto child =
        std::cmp_less(data, begin + child_bytes) ? own_block(level - 1, index * fs::kFanOut + i) : Bytes();
    if (child.empty()) continue;
    out.resize(i * sizeof(Digest256));
    out += bytes_view(sha256(child));
  }
  return out;
}

Result<void> FileSeed::store(const cluster::Subtree& part, const Bytes& bytes) {
  std::vector<std::string> arguments{block_key_bytes(key_of(part))};
  for (std::size_t at = 0; at < bytes.size(); at += kMaxKeyBytes) arguments.push_back(bytes.substr(at, kMaxKeyBytes));
  return session_.admin("seed-block", std::move(arguments)).map([](const Json&) {});
}

/// An equal file of up to one span needs no round trip to another host.
Result<void> FileSeed::seed(const cluster::Subtree& top) {
  const auto own = top.level <= 1 ? own_block(top.level, top.index) : Bytes();
  const bool is_equal = sha256(own) == top.hash;
  if (auto stored = is_equal ? store(top, own) : Result<void>(); !stored || top.level == 0) return stored;
  auto node =
      is_equal ? Result<SharedBytes>(share(own)) : session_.call([&](auto& c) { return c.get_block(key_of(top)); });
  if (!node) return pass(std::move(node));
  for (const auto& below : cluster::children(top, **node)) {
    if (below.level == 0 && cluster::child(own, below.index % fs::kFanOut) != below.hash) continue;
    if (auto done = below.level == 0 ? store(below, own_leaf(below.index)) : seed(below); !done) return done;
  }
  return {};
}

Result<OpenPath> open_regular_below(const OpenPath& top, const std::string& path) {
  return open_folder_of(top, path).and_then([name = last_name_of(path)](const OpenPath& folder) {
    const auto st = folder.status(name);
    return st && S_ISREG(st->st_mode) ? folder.open(name, O_RDONLY) : fail(Errc::kNotFound, name);
  });
}

bool begins_with_bytes(const OpenPath& file, const Bytes& content) {
  Bytes own(content.size(), '\0');
  return ::pread(file.fd(), own.data(), own.size(), 0) == std::ssize(own) && own == content;
}

/// A folder that this host does not know yet would be made a second time.
Left left_of_names(const Status& status, Session& session, std::vector<std::string>& since) {
  if (auto paused = pause_words(status); !paused.empty()) return {std::move(paused), true, true};
  if (others_up(status).empty()) return {"the import needs another host to compare with", true};
  if (auto stage = first_copy_stage(status); !stage.is_over()) return under_way(std::move(stage));
  const auto answer = session.admin("catch-up", since);
  if (!answer) return {answer.error().text, true};
  since = {answer->at("since").get<std::string>()};
  if (answer->contains("obstacle")) return {obstacle_of(*answer), true, true};
  return answer->at("left").empty() ? Left{} : Left{"fetching the cluster's names"};
}

}  // namespace

void ImportSeed::keep_deferring() {
  constexpr std::int64_t kAgainMs = 30'000;
  if (!stores_ || detail::mono_now_ms() < defer_again_ms_) return;
  defer_again_ms_ = detail::mono_now_ms() + kAgainMs;
  defer_blocks(session_, roams_);
}

int ImportSeed::compare(const OpenPath& originals, const std::string& socket, const std::string& volume) {
  const auto status = session_.status();
  if (!status) return give_up(status.error());
  roams_ = status->node.roaming;
  keep_deferring();
  std::vector<std::string> since;
  const auto names = [&](const Status& now, Session& open) {
    keep_deferring();
    return left_of_names(now, open, since);
  };
  if (const int code =
          roams_ ? wait_for_all(by_socket(socket), {names}, "comparing your files with the cluster's") : kExitDone;
      code != kExitDone)
    return code;
  const auto visit = [&](const fs::View& view, const std::string& folder, std::string_view name) {
    keep_deferring();
    compare_file(originals, join_path(folder, name).substr(1), view);
  };
  const auto walked = walk_tree(session_, fs::top_of(volume), visit);
  return walked ? kExitDone : give_up(walked.error());
}

void ImportSeed::compare_file(const OpenPath& originals, const std::string& path, const fs::View& view) {
  const auto file = open_regular_below(originals, path);
  const auto st = file.and_then([](const OpenPath& open) { return open.status(); });
  if (!st) return;
  // Without root, a copy would belong to this user, and to one of the user's groups.
  const auto user = ::geteuid() == 0 ? st->st_uid : ::geteuid();
  const auto group = ::geteuid() == 0 || ::group_member(st->st_gid) != 0 ? st->st_gid : ::getegid();
  bool is_read_by_plan = false;
  for (const auto& shown : view.names) {
    const auto& entry = shown.entry;
    if (entry.type != fs::FileType::kRegular) continue;
    const auto tree = fs::tree_of(entry);
    const bool has_size = std::cmp_equal(entry.size, st->st_size);
    const bool is_equal =
        has_size && (tree ? FileSeed(session_, *file, {}, [this] { keep_deferring(); }).has_root(*tree)
                          : begins_with_bytes(*file, entry.content));
    // The empty files of two people are equal too.
    auto& owners = is_equal && entry.size != 0 ? equal_owners_ : other_owners_;
    owners.users.try_emplace({entry.uid, user}, path);
    owners.groups.try_emplace({entry.gid, group}, path);
    if (is_equal && shown.plain)
      equal_bytes_ += std::min(st->st_size, st->st_blocks * 512) / std::max<nlink_t>(1, st->st_nlink);
    if (!tree || tree->root == cluster::kHole) continue;
    if (is_equal && shown.plain) equal_.emplace_back(path, change_stamp_of(*st));
    if (stores_ && roams_) unseeded_.emplace(path, std::pair(entry.file_id, *tree));
    is_read_by_plan |= has_size && !(is_equal && shown.plain);
  }
  if (is_read_by_plan) seed(originals, path);
  count_.add(1, st->st_size);
}

EqualPairs ImportSeed::equal_pairs(const OpenPath& mount) const {
  EqualPairs out;
  for (const auto& [path, stamp] : equal_) {
    if (const auto st = mount.status(path)) out.emplace(stamp, change_stamp_of(*st));
  }
  return out;
}

void ImportSeed::seed(const OpenPath& originals, const std::string& path) {
  keep_deferring();
  while (const auto next = unseeded_.extract(path)) {
    const auto file = open_regular_below(originals, path);
    if (!file) continue;
    const auto& [id, tree] = next.mapped();
    (void)session_.admin(kUsesCommand, {fs::pack(std::vector{fs::UseNote{fs::UseNote::Kind::kImport, id}})});
    const auto done =
        FileSeed(session_, *file, tree.file_id, [this] { keep_deferring(); }).seed({tree.level, 0, tree.root});
    if (!done && !std::exchange(has_failed_, true))
      complain("note: some large files will come from the other hosts: " + done.error().text);
  }
}

void ImportSeed::finish() { defer_blocks(session_, false); }

}  // namespace kinfs::daemon
