#include "daemon/serve/lost_folders.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>

#include "cluster/net/pause_watch.h"
#include "fs/format/links.h"
#include "fs/format/place.h"
#include "fs/format/step.h"
#include "fs/format/tops.h"
#include "fs/settle/finder.h"
#include "storage/base/printable.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

class LostFolders {
 public:
  LostFolders(const OfflineStore& store, Remains& remains, SalvagedStore kind, const std::string& host)
      : store_(store), remains_(remains), kind_(kind), host_(host) {}

  std::map<RowKey, Row> run() {
    for (std::uint16_t p = 0; p < kPartitions; ++p)
      store_.each_row(partition_prefix(p), std::bind_front(&LostFolders::survey, this));
    for (const auto& [id, place] : remains_.folders()) {
      if (!named_.contains(id) && !place_of(id).life.removed && is_hit(place)) add_folder(id);
    }
    while (!left_.empty()) {
      const auto id = left_.extract(left_.begin()).value();
      if (kind_ == SalvagedStore::kOfLocalFolders && fs::is_local_top(id)) continue;  // its own rows are shared
      const bool lacks_rights = has_lost_attributes(id);
      if (lacks_rights && kind_ == SalvagedStore::kWithCopies) {
        tell({id, ""}, "has lost its last mode and owner, and may be open to all if no other host has them; check it");
        continue;
      }
      if (!fs::is_top(id) && !named_.contains(id)) give_name(id);
      if (!lacks_rights) continue;
      close(id);
      tell({id, ""}, "is closed to other users: its last mode and owner are lost; set them with chmod and chown");
    }
    if (nameless_ != 0)
      fmt::print("folders whose names this host lacks: {}; kinfs export writes their files\n", nameless_);
    return std::move(rows_);
  }

 private:
  static RowKey key_of(const fs::NamePlace& at) {
    return {kVolumeHome, fs::partition_key(at.first), fs::sort_key(at.second)};
  }
  bool is_alone() const { return kind_ >= SalvagedStore::kOfLoneHost; }
  bool is_hit(const fs::NamePlace& at) const { return store_.get(key_of(at)).second != Trust::kSound; }
  Row kept_row(const RowKey& key) {
    const auto [row, trust] = store_.get(key);
    return remains_.keeps(key, row, trust) ? row : Row{};
  }
  fs::DirectoryPlace place_of(const fs::DirectoryId& id) {
    return fs::merge_places(kept_row({kVolumeHome, fs::partition_key(id), fs::place_key()}));
  }
  void add_folder(const fs::DirectoryId& id) {
    if (folders_.insert(id).second) left_.insert(id);
  }
  void tell(const fs::NamePlace& at, std::string_view words) {
    fmt::print("{} {}\n", printable(remains_.path_of(at)), words);
  }

  void survey(const RowKey& key, const Row& row, Trust trust) {
    const auto at = row.is_live() && remains_.keeps(key, row, trust) ? place_of_row(key) : std::nullopt;
    if (!at || at->second.empty() || at->second == fs::kBodyName) return;
    add_folder(at->first);
    for (const auto& id : fs::subdirectories_in(row)) {
      named_.insert(id);
      add_folder(id);
    }
  }

  /// A top has no row until somebody sets its attributes.
  bool has_lost_attributes(const fs::DirectoryId& id) {
    const auto key = key_of({id, ""});
    const auto [row, trust] = store_.get(key);
    return remains_.trust_of(key, row, trust) >= Trust::kOutdated || (is_alone() && !row.is_live() && !fs::is_top(id));
  }

  void give_name(const fs::DirectoryId& id) {
    const auto place = place_of(id);
    const auto* moved = place.now();
    const auto indexed = remains_.folders().find(id);
    if (moved != nullptr || (indexed != remains_.folders().end() && is_hit(indexed->second))) {
      const auto at = moved != nullptr ? fs::NamePlace(moved->parent, moved->name) : indexed->second;
      add_folder(at.first);
      if (!is_hit(at)) return;  // a mender was about to decide
      put_name(at, id, moved != nullptr ? moved->clock : Hlc{});
      tell(at, "is kept: the record of this folder is made anew");
    } else if (is_alone() && (found_ || make_found())) {
      put_name({*found_, to_hex(bytes_view(id))}, id);
    } else {
      ++nameless_;
    }
  }

  /// Returns false if no local folder is known that could take it.
  bool make_found() {
    fs::NamePlace at{fs::root_directory(), "kinfs-found"};
    if (kind_ == SalvagedStore::kOfLocalFolders) {
      const auto top = std::ranges::find_if(folders_, fs::is_local_top);
      if (top == folders_.end()) return false;
      at.first = *top;
    }
    for (int number = 2; !kept_row(key_of(at)).empty(); ++number) at.second = fmt::format("kinfs-found.{}", number);
    found_ = fs::directory_id(at.first, at.second, writer_);
    close(*found_);
    put_name(at, *found_);
    tell(at, "holds folders whose names are not known, and is closed to other users; move them to their places");
    if (kind_ == SalvagedStore::kOfLocalFolders)
      fmt::print(
          "It lies in one of the folders of `kinfs local --list`. Empty it before a build cleans that folder.\n");
    return true;
  }

  /// The generation must exceed the lost one, or a later mkdir(2) of this name could get the id of a living folder.
  void put_name(const fs::NamePlace& at, const fs::DirectoryId& id, Hlc moved = {}) {
    const fs::Entry entry{.type = fs::FileType::kDirectory,
                          .directory_id = id,
                          .generation = static_cast<std::uint64_t>(clock_.physical_ms()),
                          .own_host = fs::merge_attributes(kept_row(key_of({id, ""}))).own_host};
    add(row_at(at), fs::encode(entry), {.kind = fs::Step::Kind::kRenewal, .after = &entry, .placed = moved});
  }

  /// The user who runs a salvage can read all files anyway.
  void close(const fs::DirectoryId& id) {
    auto& row = row_at({id, ""});
    auto attributes = fs::merge_attributes(row);  // outdated rules for local folders are better than none
    attributes.mode = S_IRWXU;
    attributes.uid = ::geteuid();
    attributes.gid = ::getegid();
    attributes.mode_set = attributes.owner_set = clock_;
    attributes.uid_set = attributes.gid_set = std::nullopt;
    row.versions.clear();
    add(row, fs::encode(attributes), {});
  }

  /// Also moves the clock beyond that row.
  Row& row_at(const fs::NamePlace& at) {
    auto& row = rows_.try_emplace(key_of(at), kept_row(key_of(at))).first->second;
    clock_.value = std::max(clock_, row.latest()).value + 1;
    return row;
  }

  void add(Row& row, Bytes value, const fs::Step& step) {
    Version version{{}, {ClientId{writer_}, 1, ++writes_}, clock_, now_ns_, host_};
    version.value = std::move(value);
    fs::FactWriter().write(step, meta_ ? meta_->level : FormatLevel::kLineages, &version);
    add_version(row, std::move(version), {NodeId{writer_}, writes_});
  }

  const OfflineStore& store_;
  Remains& remains_;
  const SalvagedStore kind_;
  const std::string& host_;
  const Result<NodeMeta> meta_ = store_.meta();
  const std::int64_t now_ns_ = std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
  Hlc clock_ = meta_ ? meta_->hlc_reserved : Hlc::from_ms(now_ns_ / 1'000'000);  // above all floors
  const std::uint64_t writer_ = cluster::fresh_random();  // the record of this host's own numbers may be outdated
  std::uint64_t writes_ = 0, nameless_ = 0;
  std::set<fs::DirectoryId> folders_, left_;  // all that should be there, and those that are yet to be checked
  std::set<fs::DirectoryId> named_;           // a kept row leads to these
  std::optional<fs::DirectoryId> found_;
  std::map<RowKey, Row> rows_;
};

}  // namespace

std::map<RowKey, Row> renew_lost_folders(const OfflineStore& store, Remains& remains, SalvagedStore kind,
                                         const std::string& host) {
  return LostFolders(store, remains, kind, host).run();
}

}  // namespace kinfs::daemon
