#include "daemon/cli/files/import_seed.h"

#include <fcntl.h>
#include <unistd.h>

#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/cli/common/tree_walk.h"
#include "daemon/cli/common/waiting.h"
#include "daemon/cli/files/file_count.h"
#include "fs/format/fields.h"
#include "fs/format/use_note.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

/// The daemon of an older release refuses, and gets the blocks from other hosts.
void defer_blocks(Session& session, bool defers) { (void)session.admin("defer-blocks", {defers ? "yes" : "no"}); }

class FileSeed {
 public:
  FileSeed(Session& session, const OpenPath& file, Bytes file_id)
      : session_(session), file_(file), file_id_(std::move(file_id)) {}
  Result<void> seed(const cluster::Subtree& top);

 private:
  BlockKey key_of(const cluster::Subtree& part) const {
    return {kVolumeHome, file_id_, cluster::span_of(part.level, part.index), part.hash};
  }
  Bytes own_leaf(std::uint64_t index) const;
  Bytes own_node(std::uint64_t index) const;
  Result<void> store(const cluster::Subtree& part, const Bytes& bytes);

  Session& session_;
  const OpenPath& file_;
  const Bytes file_id_;
};

/// These two return blocks as fs/content/content_tree.h makes them.
Bytes FileSeed::own_leaf(std::uint64_t index) const {
  Bytes out(fs::kBlockBytes, '\0');
  out.resize(std::max<ssize_t>(0, ::pread(file_.fd(), out.data(), out.size(), static_cast<off_t>(index * out.size()))));
  out.resize(out.find_last_not_of('\0') + 1);
  return out;
}

Bytes FileSeed::own_node(std::uint64_t index) const {
  const auto size = static_cast<std::uint64_t>(std::max<off_t>(0, ::lseek(file_.fd(), 0, SEEK_END)));
  Bytes out;
  for (std::uint64_t i = 0; i < fs::kFanOut && (index * fs::kFanOut + i) * fs::kBlockBytes < size; ++i) {
    const auto leaf = own_leaf(index * fs::kFanOut + i);
    if (leaf.empty()) continue;
    out.resize(i * sizeof(Digest256));
    out += bytes_view(sha256(leaf));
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
  defer_blocks(session_, true);
  const auto own = top.level == 0 ? own_leaf(top.index) : top.level == 1 ? own_node(top.index) : Bytes();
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

Result<OpenPath> open_regular_below(const OpenPath& folder, const std::string& path) {
  if (const auto slash = path.find('/'); slash != std::string::npos) {
    return folder.open_folder(path.substr(0, slash)).and_then([&](const OpenPath& next) {
      return open_regular_below(next, path.substr(slash + 1));
    });
  }
  const auto st = folder.status(path);
  return st && S_ISREG(st->st_mode) ? folder.open(path, O_RDONLY) : fail(Errc::kNotFound, path);
}

/// A folder that this host does not know yet would be made a second time.
Left left_of_names(const Status& status, Session& session, std::vector<std::string>& since) {
  if (auto paused = pause_words(status); !paused.empty()) return {std::move(paused), true, true};
  if (others_up(status).empty()) return {"the import needs another host to compare with", true};
  defer_blocks(session, true);
  if (auto stage = first_copy_stage(status); !stage.is_over()) return under_way(std::move(stage));
  const auto answer = session.admin("catch-up", since);
  if (!answer) return {answer.error().text, true};
  since = {answer->at("since").get<std::string>()};
  if (answer->contains("obstacle")) return {obstacle_of(*answer), true, true};
  return answer->at("left").empty() ? Left{} : Left{"fetching the cluster's names"};
}

}  // namespace

int seed_from(const OpenPath& originals, const std::string& mount, const std::function<Result<void>()>& choose) {
  const auto start = start_of_walk({.path = mount});
  auto session = start.and_then([](const WalkStart& at) { return Session::open(at.socket); });
  const auto status = session.and_then([](Session& open) { return open.admin("status"); });
  if (!status) return give_up(status.error());
  if (!status->at("node").value("roaming", false)) return defer_blocks(*session, false), kExitDone;
  std::vector<std::string> since;
  const auto names = [&since](const Status& now, Session& open) { return left_of_names(now, open, since); };
  if (const int code = wait_for_all(by_socket(start->socket), {names}, "comparing your files with the cluster's");
      code != kExitDone)
    return code;
  FileCount count("reading large files");
  Result<void> seeded;
  const auto visit = [&](const fs::View& view, const std::string& folder, std::string_view name) {
    for (const auto& shown : view.names) {
      const auto tree = fs::tree_of(shown.entry);
      if (!tree || tree->root == cluster::kHole) continue;
      const auto file = open_regular_below(originals, join_path(folder, name).substr(1));
      if (!file) continue;
      (void)session->admin(kUsesCommand,
                           {fs::pack(std::vector{fs::UseNote{fs::UseNote::Kind::kImport, shown.entry.file_id}})});
      if (auto done = FileSeed(*session, *file, tree->file_id).seed({tree->level, 0, tree->root}); !done) seeded = done;
      count.add(1, shown.entry.size);
    }
  };
  const auto walked = TreeWalk(*session, visit).tree(fs::top_of(start->volume), "/");
  if (!walked) return give_up(walked.error());
  if (!seeded) complain("note: some large files will come from the other hosts: " + seeded.error().text);
  const auto chosen = choose();
  defer_blocks(*session, false);
  return chosen ? kExitDone : give_up(chosen.error());
}

}  // namespace kinfs::daemon
