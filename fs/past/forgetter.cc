#include "fs/past/forgetter.h"

#include <algorithm>
#include <set>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/program_files.h"
#include "fs/past/control.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kRunsPerOrder = 500;
constexpr std::size_t kMostPoolMarks = 250;

bool is_swap_name(const std::string& file, const std::string& name) {
  return name.find(file) <= 1 && swap_names(file).contains(name);
}

/// Whether an editor has used the row `name` for its backups or swap files of `file`.
bool has_copies_of(const std::string& file, const std::string& name, const PastFolder::Versions& versions) {
  const auto is_backup = [](const auto& one) { return facts_of(one.second.version).is_backup; };
  return is_swap_name(file, name) || (is_backup_name(file, name) && std::ranges::any_of(versions, is_backup));
}

/// Collects the orders for one `kinfs forget`. They name the known past versions, and the ancestors of all known
/// versions and markers. They name no time, because clocks may be wrong.
class Forgetter {
 public:
  Forgetter(PastTree& tree, Viewer viewer, settle::History* answer)
      : reader_(tree.reader()),
        top_(tree.views().top_directory()),
        host_(tree.rows().client().host_id()),
        viewer_(std::move(viewer)),
        answer_(answer) {}

  Task<Result<Unit>> run(PastNode node, std::optional<std::string> path) {
    for (const auto& layer : node.layers) left_.emplace_back(layer.id, node.record.name);
    while (!left_.empty()) {
      const auto place = std::move(left_.back());
      left_.pop_back();
      if (!places_.insert(place).second) continue;
      auto taken = co_await take(place);
      if (!taken) co_return taken;
    }
    auto done = co_await follow_moves();
    if (!done) co_return done;
    std::vector<Snapshot> removed;  // their rows stay while their host is offline
    auto snapshots = co_await reader_.snapshots().list(top_, &removed);
    if (!snapshots) co_return pass(std::move(snapshots));
    const auto marks = co_await mark_pools(*snapshots);
    for (const auto& [layer, runs] : runs_) order_runs(layer.first, runs);
    for (auto& order : orders_) order.pools = marks;
    auto obstacles = co_await reader_.forget(std::move(orders_));
    if (!obstacles) co_return pass(std::move(obstacles));
    for (const auto& one : *obstacles) answer_->add_purge_obstacles(one);
    snapshots->insert(snapshots->end(), removed.begin(), removed.end());
    done = co_await forget_in_snapshots(*snapshots, std::move(path));
    answer_->set_forgotten(forgotten_.size());
    for (const auto& name : partial_) answer_->add_partial_snapshots(name);
    co_return done;
  }

 private:
  using Runs = std::map<std::uint64_t, RunPart>;

  /// Returns the marks for the records that this command can read. Daemons apply the orders to those that come later.
  Task<std::vector<PoolMark>> mark_pools(const std::vector<Snapshot>& all) {
    std::map<Bytes, std::map<std::uint64_t, bool>> pools;  // by serial: whether that snapshot has arrived
    Snapshots::Found found;
    for (const auto& one : all) {
      Result<bool> is_here = false;
      if (one.is_whole) is_here = co_await reader_.snapshots().has_arrived(one, Snapshots::Parts::kRows, &found);
      if (!is_here.value_or(false)) partial_.insert(one.name);
      pools[pool_of(one.key)].try_emplace(one.serial, true).first->second &= is_here.value_or(false);
    }
    std::vector<PoolMark> out;
    for (const auto& [pool, serials] : pools) {
      const auto end = std::ranges::find_if(serials, [](const auto& one) { return !one.second; });
      if (end != serials.begin() && out.size() < kMostPoolMarks)
        out.push_back({snapshot_tag(pool), std::prev(end)->first});
    }
    co_return out;
  }

  /// Whether an own folder of this host hides the shared name of a row. The user has not seen those files, and so
  /// cannot mean them. `folder` is the present one.
  bool spares(const DirectoryId& directory, const PastFolder& folder, const std::string& name) {
    if (!folder.own_folder(name, host_, kNeverNs) || folder.names_at(name, kNeverNs).empty()) return false;
    spared_.emplace(directory, name);
    answer_->set_has_covered_names(true);
    return true;
  }

  Task<Result<Unit>> take(NamePlace place) {
    auto folder = co_await reader_.folder(place.first, 0);
    if (!folder) co_return pass(std::move(folder));
    const auto is_meant = [&](const std::string& name) {
      return !name.empty() &&
             (place.second.empty() || name == place.second ||
              has_copies_of(place.second, name, (*folder)->versions(name))) &&
             !spares(place.first, **folder, name);
    };
    for (const auto& [name, markers] : (*folder)->markers()) {
      if (!is_meant(name)) continue;
      for (const auto& marker : markers) cover_ancestors(place.first, name, facts_of(marker));
    }
    std::vector<Task<Result<Unit>>> rows;
    for (const auto& [name, versions] : (*folder)->rows()) {
      if (is_meant(name)) rows.push_back(take_row({place.first, name}, *folder));
    }
    auto results = co_await when_all(std::move(rows));
    for (auto& result : results) {
      if (!result) co_return result;
    }
    co_return Unit{};
  }

  Task<Result<Unit>> take_row(NamePlace place, FolderPtr folder) {
    for (const auto& [event, record] : folder->versions(place.second)) {
      // A host that is away may have what the others have dropped.
      if (record.is_gap()) take_version(place.first, record, place);
      const auto entry = decode_entry(record.version.value);
      if (!entry || entry->type != FileType::kDirectory || is_local(entry->directory_id)) continue;
      if (record.fate == Fate::kLive || record.fate == Fate::kRemoved) left_.emplace_back(entry->directory_id, "");
      if (record.fate == Fate::kMoved) moved_directories_.insert(entry->directory_id);
    }
    auto line = co_await reader_.line(place, kNeverNs, 0);
    if (!line) co_return pass(std::move(line));
    std::set<NamePlace> earlier_names;
    for (const auto& one : *line) {
      take_version(one.directory, one.record, place);
      earlier_names.emplace(one.directory, one.record.name);
    }
    earlier_names_.insert(earlier_names.begin(), earlier_names.end());
    for (const auto& earlier : earlier_names) {
      if (earlier == place || places_.contains({earlier.first, ""})) continue;
      auto there = co_await reader_.folder(earlier.first, 0);
      if (!there) co_return pass(std::move(there));
      for (const auto& name : swap_names(earlier.second)) {
        if ((*there)->rows().contains(name)) left_.emplace_back(earlier.first, name);
      }
    }
    co_return Unit{};
  }

  /// Takes the same bytes under later names. Later edits there stay: they may be all the history of another document.
  Task<Result<Unit>> follow_moves() {
    for (std::set<EventId> seen; !moves_.empty();) {
      const auto moved = std::move(moves_.back());
      moves_.pop_back();
      const auto& to = moved.from;
      if (places_.contains(to) || earlier_names_.contains(to) || places_.contains({to.first, ""}) ||
          !seen.insert(moved.version.event).second)
        continue;
      auto there = co_await reader_.folder(to.first, 0);
      if (!there) co_return pass(std::move(there));
      take_copies(moved, (*there)->versions(to.second));
    }
    for (const auto& id : moved_directories_) {
      if (!places_.contains({id, ""})) answer_->set_has_later_names(true);
    }
    co_return Unit{};
  }

  /// A file that is moved over another one takes that one's identity, so only its bytes tell it.
  void take_copies(const PastVersion& moved, const PastFolder::Versions& versions) {
    std::vector files{facts_of(moved.version)};
    const auto digest = digest_of(moved);
    if (!moved.is_gap()) moved_contents_.emplace(moved.from, digest);
    for (const auto& identity : files.front().identity) moved_away_.emplace(identity, files.front().self);
    for (const auto& [event, record] : versions) {
      if (!record.was_in_row() || moved.is_gap() || record.is_gap() || digest_of(record) != digest) continue;
      files.push_back(facts_of(record.version));
      take_version(moved.from.first, record, {});
    }
    for (const auto& [event, record] : versions) {
      const auto is_of = std::bind_front(&Facts::is_same_file, facts_of(record.version));
      if (record.was_in_row() && !record.is_gap() && !forgotten_.contains(event) && std::ranges::any_of(files, is_of))
        answer_->set_has_later_names(true);
    }
  }

  /// The records of one pool that some snapshot has at or below the path. Others may have the same directories under
  /// another path, with further records.
  using Records = std::set<std::pair<NamePlace, EventId>>;
  struct Finds {
    Records records;
    SeenMembers seen;
  };

  /// Notes what must stay in a directory that take() has not been in: it may have another path by now.
  Task<Result<Unit>> look_at_present(DirectoryId id, FolderPtr then) {
    if (places_.contains({id, ""})) co_return Unit{};
    auto present = co_await reader_.folder(id, 0);
    if (!present) co_return pass(std::move(present));
    for (const auto& [name, versions] : then->rows()) {
      spares(id, **present, name);
      for (const auto& [event, record] : (*present)->versions(name)) {
        if (record.fate == Fate::kLive) live_events_.insert(event);
      }
    }
    co_return Unit{};
  }

  /// Adds the rows of one snapshot to `out`. It reads only the records that the earlier ones lacked.
  Task<Result<Unit>> find_in_snapshot(const Snapshot& snapshot, std::vector<std::string> path, Finds* out) {
    if (!out->seen.add_root(snapshot.root)) co_return Unit{};
    for (std::vector<std::pair<DirectoryId, std::size_t>> left(1, {top_, 0}); !left.empty();) {
      const auto id = left.back().first;
      const auto depth = left.back().second;
      left.pop_back();
      const auto only = depth < path.size() ? path[depth] : "";
      const Snapshots::Filter is_wanted = [&](const SnapshotMember& member) {
        const std::string name(member.name());
        if (name.empty() || (depth + 1 == path.size() && is_swap_name(only, name))) return true;
        // The names on the path are read each time: the rights of their folders differ from one snapshot to the next.
        return only.empty() ? out->seen.add(member) : name == only;
      };
      auto folder = co_await reader_.snapshots().part(snapshot.key, id, is_wanted);
      if (!folder && folder.error().code == Errc::kUnavailable) {
        if (!snapshot.name.empty()) partial_.insert(snapshot.name);  // else it is removed, and so are its rows
        out->seen = {};
        continue;
      }
      if (!folder) co_return pass(std::move(folder));
      const auto rights = (*folder)->rights_at(kNeverNs);
      if (!only.empty() && rights.is_known && !Permission(viewer_, id, rights.attributes).allows(X_OK)) continue;
      auto looked = co_await look_at_present(id, *folder);
      if (!looked) co_return looked;
      for (const auto& [name, versions] : (*folder)->rows()) {
        for (const auto& [event, record] : versions) {
          if (depth + 1 >= path.size()) out->records.emplace(NamePlace(id, name), event);
        }
        if (name.empty() || (!only.empty() && name != only) || spared_.contains({id, name})) continue;
        for (const auto& one : (*folder)->names_at(name, kNeverNs)) {
          if (const auto below = directory_below(*one.record)) left.emplace_back(*below, depth + 1);
        }
      }
    }
    co_return Unit{};
  }

  bool goes_from_snapshot(const Records& found, const DirectoryId& directory, PastVersion record) {
    if (spared_.contains({directory, record.name})) return false;
    const bool is_at_path = found.contains({{directory, record.name}, record.version.event}) ||
                            places_.contains({directory, ""}) || places_.contains({directory, record.name});
    const auto facts = facts_of(record.version);
    const auto is_earlier = [&](const EventId& identity) {
      const auto [first, end] = moved_away_.equal_range(identity);
      return identities_.contains(identity) &&
             std::none_of(first, end, [&](const auto& one) { return facts.has_seen(one.second); });
    };
    if (!is_at_path && std::ranges::none_of(facts.identity, is_earlier) &&
        !moved_contents_.contains({{directory, record.name}, digest_of(record)}))
      return false;
    if (live_events_.contains(record.version.event)) return false;  // later snapshots share its record
    if (live_contents_.contains(digest_of(record)) || !record.drop_content()) return false;
    if (!acts_as(viewer_, record.uid)) {
      answer_->set_has_others(true);
      return false;
    }
    forgotten_.insert(record.version.event);
    return true;
  }

  Task<Result<Unit>> forget_in_snapshots(const std::vector<Snapshot>& all, std::optional<std::string> path) {
    std::map<Bytes, Finds> pools;
    for (const auto& snapshot : all) {
      auto& found = pools[pool_of(snapshot.key)];
      if (!path) continue;
      auto walked = co_await find_in_snapshot(snapshot, names_in_path(*path), &found);
      if (!walked) co_return walked;
    }
    for (auto& [pool, found] : pools) {
      const Snapshots::Choice is_meant =
          std::bind_front(&Forgetter::goes_from_snapshot, this, std::move(found.records));
      auto done = co_await reader_.snapshots().forget(pool, is_meant, std::nullopt);
      if (!done) co_return pass(std::move(done));
    }
    co_return Unit{};
  }

  /// The result is the same whether the record is abridged or not.
  static Digest256 digest_of(const PastVersion& record) {
    auto entry = decode_entry(record.version.value).value_or(Entry{});
    if (entry.type == FileType::kRegular && !entry.root && !record.is_abridged) {
      entry.content = bytes_view(sha256(entry.content));
      entry.size = entry.content.size();
    }
    return content_digest(entry);
  }

  /// `asked` is the row that has led to the version; for a later name, it is empty.
  void take_version(const DirectoryId& directory, const PastVersion& record, const NamePlace& asked) {
    const auto facts = facts_of(record.version);
    const auto own = RunPart::of(record.name, facts.self);
    if (!asked.second.empty()) identities_.insert(facts.identity.begin(), facts.identity.end());
    if (record.fate == Fate::kLive) {
      live_contents_.insert(digest_of(record));
      auto& first = first_live_.try_emplace(own.run, own.first).first->second;
      first = std::min(first, own.first);
    } else if (acts_as(viewer_, record.uid)) {
      if (!record.is_gap()) forgotten_.insert(record.version.event);
      asked.second.empty() ? cover_alone(directory, own) : cover(directory, own);
      if (record.fate == Fate::kMoved && !record.from.second.empty()) moves_.push_back(record);
    } else if (!record.is_gap()) {
      answer_->set_has_others(true);
    }
    // An earlier name may have belonged to other files before, which count as ancestors too.
    if (NamePlace(directory, record.name) != asked && record.name != kBodyName) return;
    cover_ancestors(directory, record.name, facts);
  }

  void cover_ancestors(const DirectoryId& directory, const std::string& name, const Facts& facts) {
    for (const auto& save : facts.seen) cover(directory, {RunPart::of(name, save).run, 0, save.event.sequence});
  }

  void cover(const DirectoryId& directory, const RunPart& part) {
    auto& all = runs_[{directory, 0}].try_emplace(part.run, part).first->second;
    all = {part.run, std::min(all.first, part.first), std::max(all.last, part.last)};
  }

  void cover_alone(const DirectoryId& directory, const RunPart& part) {
    for (int layer = 1; runs_[{directory, layer}].try_emplace(part.run, part).first->second != part;) ++layer;
  }

  void order_runs(const DirectoryId& directory, const Runs& runs) {
    std::size_t count = 0;
    for (auto [run, part] : runs) {
      if (count++ % kRunsPerOrder == 0)
        orders_.push_back({{directory, ""}, 0, 0, viewer_.is_root() || viewer_.owns_all(), viewer_.uid()});
      if (const auto live = first_live_.find(run); live != first_live_.end())
        part.last = std::min(part.last, live->second - 1);
      orders_.back().runs.push_back(part);
    }
  }

  PastReader& reader_;
  const DirectoryId top_;
  const NodeId host_;
  const Viewer viewer_;
  settle::History* const answer_;
  std::vector<NamePlace> left_;
  std::vector<PastVersion> moves_;  // forgotten versions that went to another name
  std::set<DirectoryId> moved_directories_;
  std::vector<Forgetting> orders_;
  std::map<std::pair<DirectoryId, int>, Runs> runs_;  // an order has one part of each run, so others take a layer
  std::set<NamePlace> earlier_names_;
  std::set<std::pair<NamePlace, Digest256>> moved_contents_;  // with the later names
  std::multimap<EventId, Save> moved_away_;                   // by identity
  std::map<std::uint64_t, std::uint64_t> first_live_;  // a sequence for each RunPart::run
  std::set<NamePlace> places_, spared_;
  std::set<EventId> forgotten_, identities_, live_events_;
  std::set<Digest256> live_contents_;
  std::set<std::string> partial_;  // the names of snapshots
};

}  // namespace

Task<Result<Unit>> forget_versions(PastTree& tree, PastNode node, std::optional<std::string> path, Viewer viewer,
                                   settle::History* answer) {
  Forgetter forgetter(tree, std::move(viewer), answer);
  co_return co_await forgetter.run(std::move(node), std::move(path));
}

}  // namespace kinfs::fs
