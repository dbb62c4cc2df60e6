#include "daemon/host/status/unsent.h"

#include <algorithm>
#include <map>
#include <set>

#include "daemon/base/status.h"
#include "daemon/host/copies/file_paths.h"
#include "fs/format/fields.h"
#include "fs/format/links.h"
#include "fs/settle/finder.h"
#include "fs/settle/permission.h"

namespace kinfs::daemon {
namespace {

constexpr ByteView kUnsentSinceKey = "cu";

/// Finds the paths of the folders that a user can reach by listing, from the directory of a call.
class ListedFolders {
 public:
  ListedFolders(const Reader& store, const RowIndex& index, const settle::UnsentCall& call)
      : store_(store), paths_(store, index), call_(call) {}

  /// Returns a path without a slash at its end; nullopt if the user cannot list the folder, or one on the way.
  std::optional<std::string> path_of(const fs::DirectoryId& id) {
    constexpr std::size_t kMostDepth = 64;  // bounds the work for each row
    const auto up = [this](const fs::DirectoryId& one) {
      return known_.contains(one) || is_start(one) ? std::nullopt : paths_.name_of(one);
    };
    const auto way = fs::walk_up(id, up, kMostDepth);
    if (!known_.contains(way.top) && is_start(way.top) && may_list(way.top)) known_[way.top] = "";
    auto path = known_[way.top];
    for (const auto& [folder, name] : way.folders) {
      path = path && may_list(folder) ? std::optional(*path + "/" + name) : std::nullopt;
      known_[folder] = path;
    }
    return path;
  }

 private:
  bool is_start(const fs::DirectoryId& id) const { return fs::partition_key(id) == call_.directory(); }
  bool may_list(const fs::DirectoryId& id) const {
    const auto own = store_.get({kVolumeHome, fs::partition_key(id), ""});
    return own && fs::Permission(call_.user(), id, fs::attributes_of_folder(id, *own)).allows(R_OK | X_OK);
  }

  const Reader& store_;
  const FilePaths paths_;
  const settle::UnsentCall& call_;
  std::map<fs::DirectoryId, std::optional<std::string>> known_;
};

/// Returns the names under which `self` shows the file of a row; none for folders, removals and all other rows.
std::vector<fs::NamePlace> places_of_file(const Reader& store, const RowKey& key, NodeId self) {
  const auto directory = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  const auto name = fs::name_of(key.sort_key);
  if (!directory || name.empty() || name == fs::kHoldersName) return {};
  // Other parts of the status tell of a row that cannot be read.
  const auto view = fs::view_of(store.get(key).value_or(Row()), name, {}, self);
  std::vector<fs::NamePlace> out;
  for (const auto& [dot, link] : view.links) out.push_back(link.place);
  if (name == fs::kBodyName) return out;
  for (const auto& shown : view.names) {
    if (shown.entry.type != fs::FileType::kDirectory) out.emplace_back(*directory, shown.name);
  }
  return out;
}

}  // namespace

UnsentWork::UnsentWork(const cluster::Node& node, Store& store, const RowIndex& index, fs::Env& env)
    : node_(node), store_(store), index_(index), env_(env) {
  const auto found = store.past(kUnsentSinceKey, {}, {.rows = 1}).value_or(PastEntries());
  if (!found.empty()) stored_ms_ = fs::unpack<std::optional<std::int64_t>>(found.front().second).value_or(std::nullopt);
  if (node.only_here() != 0) since_ms_ = stored_ms_;
}

std::vector<Command> UnsentWork::commands() {
  const auto handler = answer_with(std::bind_front(&UnsentWork::answer, this));
  return {{fs::kUnsentCommand, Access::kUsers, handler, Command::When::kAtOnce}};
}

void UnsentWork::tick() {
  const auto now_ms = env_.wall_ns() / 1'000'000;
  if (node_.only_here() == 0) {
    since_ms_.reset();
  } else {
    // A time from a clock that was ahead must not keep the notice away until then.
    since_ms_ = std::min(since_ms_.value_or(now_ms), now_ms);
  }
  // Most changes leave within a moment, and are worth no write.
  if (since_ms_ == stored_ms_ || (since_ms_ && !node_.journal_waits())) return;
  if (store_.usage().full) return;  // a batch without rows takes the space that the store keeps for removals
  Batch batch;
  if (since_ms_) {
    batch.put_past.emplace_back(kUnsentSinceKey, fs::pack(since_ms_));
  } else {
    batch.drop_past.emplace_back(kUnsentSinceKey);
  }
  if (store_.apply(batch)) stored_ms_ = since_ms_;
}

void UnsentWork::report(Status& status) const {
  if (status.only_here == 0) return;
  const auto now_ms = env_.wall_ns() / 1'000'000;
  const auto since_ms = std::min(since_ms_.value_or(now_ms), now_ms);
  status.unsent.since = utc_time(since_ms);
  status.unsent.age_s = (now_ms - since_ms) / 1000;
}

Result<Bytes> UnsentWork::answer(const Arguments& arguments) const {
  settle::UnsentCall call;
  if (arguments.size() != 1 || !call.ParseFromString(arguments.front()))
    return fail(Errc::kInvalid, "unsent takes one call");
  auto entries = store_.hints(kJournal, 0, kMostRows + 1);
  if (!entries) return pass(std::move(entries));
  settle::UnsentFiles out;
  out.set_has_more(entries->size() > kMostRows || !index_.is_built());
  entries->resize(std::min(entries->size(), kMostRows));
  ListedFolders folders(store_, index_, call);
  std::set<std::string> paths;
  for (const auto& entry : *entries) {
    for (const auto& [folder, name] : places_of_file(store_, entry.key, node_.self())) {
      const auto above = folders.path_of(folder);
      if (!above) continue;
      const auto [path, is_new] = paths.insert(*above + "/" + name);
      if (is_new && paths.size() <= Status::Unsent::kMostNamed) out.add_paths(*path);
    }
  }
  out.set_count(paths.size());
  return out.SerializeAsString();
}

}  // namespace kinfs::daemon
