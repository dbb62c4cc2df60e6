#include "daemon/serve/lost_folders.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>

#include "cluster/core/backlog/withholding.h"
#include "cluster/net/pause_watch.h"
#include "fs/format/links.h"
#include "fs/format/place.h"
#include "fs/format/step.h"
#include "fs/format/tops.h"
#include "fs/merge/siblings.h"
#include "fs/settle/finder.h"
#include "storage/base/printable.h"
#include "storage/disk/raw_files.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

class LostFolders {
 public:
  LostFolders(const OfflineStore& store, Remains& remains, const SalvagedStore& kind,
              const std::function<void(const std::string&)>& says)
      : store_(store), remains_(remains), kind_(kind), says_(says) {}

  std::map<RowKey, Row> run(const std::function<void()>& goes_on) {
    for (std::uint16_t p = 0; p < kPartitions; ++p) {
      store_.each_row(partition_prefix(p), std::bind_front(&LostFolders::survey, this));
      goes_on();
    }
    renew_volumes();
    for (const auto& [id, place] : remains_.folders()) {
      if (!named_.contains(id) && !place_of(id).life.removed && is_hit(place)) add_folder(id);
    }
    while (!left_.empty()) {
      const auto id = left_.extract(left_.begin()).value();
      if (kind_.is_local && fs::is_local_top(id)) continue;  // its own rows are shared
      if (left_.size() % 1024 == 0) goes_on();
      if (!named_.contains(id)) give_name(id);
      check_attributes(id);
    }
    survey_hints();
    // Other hosts may have the name of a folder, and all that is in it.
    for (const auto& id : with_attributes_) {
      if (!folders_.contains(id) && !place_of(id).life.removed) check_attributes(id);
    }
    if (nameless_ != 0)
      says_(fmt::format("folders whose names this host lacks: {}; kinfs export writes their files", nameless_));
    return std::move(rows_);
  }

 private:
  static RowKey key_of(const fs::NamePlace& at) {
    return {kVolumeHome, fs::partition_key(at.first), fs::sort_key(at.second)};
  }
  bool is_alone() const { return kind_.other_hosts == 0; }
  bool is_only_here(const fs::NamePlace& at) { return !kind_.has_copies || kind_.is_unsent(remains_, key_of(at)); }
  bool keeps(const RowKey& key, const Row& row, Trust trust) {
    return trust == Trust::kSound || (kind_.keeps_doubtful_rows && remains_.keeps(key, row, trust));
  }
  bool is_hit(const fs::NamePlace& at) const { return store_.get(key_of(at)).second != Trust::kSound; }
  Row kept_row(const RowKey& key) {
    const auto [row, trust] = store_.get(key);
    return keeps(key, row, trust) ? row : Row{};
  }
  fs::DirectoryPlace place_of(const fs::DirectoryId& id) {
    return fs::merge_places(kept_row({kVolumeHome, fs::partition_key(id), fs::place_key()}));
  }
  void add_folder(const fs::DirectoryId& id) {
    if (folders_.insert(id).second) left_.insert(id);
  }
  void tell(const fs::NamePlace& at, std::string_view words) {
    says_(fmt::format("{} {}", printable(remains_.path_of(at)), words));
  }

  void survey(const RowKey& key, const Row& row, Trust trust) {
    const auto at = row.is_live() && keeps(key, row, trust) ? place_of_row(key) : std::nullopt;
    if (key.volume == kVolumeHome && key.partition_key == fs::kTopsPartition && keeps(key, row, trust))
      named_.insert(fs::top_of(key.sort_key));
    if (const auto own = key.sort_key.empty() && row.is_live() ? place_of_row(key) : std::nullopt)
      with_attributes_.insert(own->first);
    if (!at || at->second.empty()) return;
    if (at->second == fs::kBodyName) return renew_links(at->first, row);
    add_folder(at->first);
    for (const auto& id : fs::subdirectories_in(row)) {
      named_.insert(id);
      add_folder(id);
    }
  }

  void survey_hints() {
    for (const auto& [row, targets] : remains_.hinted_rows()) {
      const auto at = place_of_row(parse_row_key(row).value_or(RowKey{}));
      if (!at) continue;
      if (at->second.empty()) {
        with_attributes_.insert(at->first);
      } else if (!rows_.contains(key_of(*at)) && is_hit(*at) && is_only_here(*at)) {
        tell(*at, "may have lost a change that no other host has; check its content and its mode");
      }
    }
  }

  void check_attributes(const fs::DirectoryId& id) {
    if (!has_lost_attributes(id)) return;
    if (!kind_.confirms_alone && !is_only_here({id, ""}))
      return tell({id, ""}, "has lost its last mode and owner, and gets those that the other hosts have; check them");
    close(id);
    tell({id, ""}, "is closed to other users: its last mode and owner are lost; set them with chmod and chown");
  }

  void renew_volumes() {
    for (const auto& key : remains_.volume_rows()) {
      if (store_.get(key).second == Trust::kSound || !named_.insert(fs::top_of(key.sort_key)).second) continue;
      add(row_at(key), {}, {.kind = fs::Step::Kind::kNoName});
      says_(fmt::format("the volume {} is kept: its record is made anew", printable(key.sort_key)));
    }
  }

  void renew_links(const fs::DirectoryId& body, const Row& row) {
    const auto view = fs::view_of(row, fs::kBodyName);
    for (const auto& [dot, link] : view.links) {
      const auto& at = link.place;
      if (view.names.empty() || !is_hit(at) || !is_only_here(at) ||
          std::ranges::any_of(kept_row(key_of(at)).versions, fs::is_pointer))
        continue;
      const auto pointer = fs::pointer_to(body, view.names.front().entry.type, link.id);
      add(row_at(key_of(at)), fs::encode(pointer), {.after = &pointer});
      add_folder(at.first);
      tell(at, "is kept: the record of this hard link is made anew");
    }
  }

  /// A top has no row until somebody sets its attributes.
  bool has_lost_attributes(const fs::DirectoryId& id) {
    const auto key = key_of({id, ""});
    const auto [row, trust] = store_.get(key);
    if (store_.files().has_damaged_put(RawFamily::kRows, row_key_bytes(key))) return true;
    return !keeps(key, row, trust) || remains_.trust_of(key, row, trust) >= Trust::kOutdated ||
           (is_alone() && !row.is_live() && !fs::is_top(id));
  }

  /// Returns kAllHosts also if the host is no member any more.
  NodeId own_host_of(const fs::DirectoryId& id) {
    const auto known = fs::merge_attributes(store_.get(key_of({id, ""})).first).own_host;
    if (known != fs::kAllHosts) return known;
    if (fs::as_own_top(id, kind_.self) == id) return kind_.self;
    for (const auto& layout : kind_.layouts) {
      for (const auto host : layout.preference(0)) {
        if (fs::as_own_top(id, host) == id) return host;
      }
    }
    return fs::kAllHosts;
  }

  void give_name(const fs::DirectoryId& id) {
    if (fs::is_own_top(id) && own_host_of(id) == fs::kAllHosts) return;  // its files have left with their host
    if (fs::is_top(id)) {
      if (is_alone())
        says_("a volume has lost its name; `kinfs volume create NAME --files` brings it back with its files");
      return;
    }
    const auto place = place_of(id);
    const auto* moved = place.now();
    const auto indexed = remains_.folders().find(id);
    if (moved != nullptr || (indexed != remains_.folders().end() && is_hit(indexed->second))) {
      const auto at = moved != nullptr ? fs::NamePlace(moved->parent, moved->name) : indexed->second;
      add_folder(at.first);
      if (!is_hit(at)) return;  // a mender was about to decide
      put_name(at, id, moved != nullptr ? moved->clock : is_alone() ? put_place(at, id) : Hlc{});
      tell(at, "is kept: the record of this folder is made anew");
    } else if (is_alone() && (found_ || make_found())) {
      const fs::NamePlace at{*found_, to_hex(bytes_view(id))};
      put_name(at, id, put_place(at, id));
    } else {
      ++nameless_;
    }
  }

  /// Returns false if no local folder is known that could take it.
  bool make_found() {
    fs::NamePlace at{fs::root_directory(), "kinfs-found"};
    if (kind_.is_local) {
      const auto top = std::ranges::find_if(folders_, fs::is_local_top);
      if (top == folders_.end()) return false;
      at.first = *top;
    }
    for (int number = 2; !kept_row(key_of(at)).empty(); ++number) at.second = fmt::format("kinfs-found.{}", number);
    found_ = fs::directory_id(at.first, at.second, writer_);
    close(*found_);
    put_name(at, *found_);
    tell(at, "holds folders whose names are not known, and is closed to other users; move them to their places");
    if (kind_.is_local)
      says_("It lies in one of the folders of `kinfs local --list`. Empty it before a build cleans that folder.");
    return true;
  }

  /// The place tells a mkdir(2) of an earlier name that this id is taken. Returns the clock of the move.
  Hlc put_place(const fs::NamePlace& at, const fs::DirectoryId& id) {
    auto& row = row_at({kVolumeHome, fs::partition_key(id), fs::place_key()});
    add(row, fs::encode(fs::DirectoryPlace{.moves = {{clock_, at.first, at.second}}}),
        {.kind = fs::Step::Kind::kNoName});
    return clock_;
  }

  /// The generation must exceed the lost one, or a later mkdir(2) of this name could get the id of a living folder.
  void put_name(const fs::NamePlace& at, const fs::DirectoryId& id, Hlc moved = {}) {
    const fs::Entry entry{.type = fs::FileType::kDirectory,
                          .directory_id = id,
                          .generation = static_cast<std::uint64_t>(clock_.physical_ms()),
                          .own_host = own_host_of(id)};
    add(row_at(key_of(at)), fs::encode(entry), {.kind = fs::Step::Kind::kRenewal, .after = &entry, .placed = moved});
  }

  /// The user who runs a salvage can read all files anyway.
  void close(const fs::DirectoryId& id) {
    auto& row = row_at(key_of({id, ""}));
    auto attributes = fs::merge_attributes(row);  // outdated rules for local folders are better than none
    attributes.own_host = own_host_of(id);
    attributes.mode = S_IRWXU;
    attributes.uid = kind_.ids.users().stored(::geteuid());
    attributes.gid = kind_.ids.groups().stored(::getegid());
    attributes.mode_set = attributes.owner_set = clock_;
    attributes.uid_set = attributes.gid_set = std::nullopt;
    attributes.openings.clear();
    row.versions.clear();
    add(row, fs::encode(attributes), {});
  }

  /// Also moves the clock beyond that row.
  Row& row_at(const RowKey& key) {
    auto& row = rows_.try_emplace(key, kept_row(key)).first->second;
    clock_.value = std::max(clock_, row.latest()).value + 1;
    return row;
  }

  void add(Row& row, Bytes value, const fs::Step& step) {
    Version version{{}, {ClientId{writer_}, 1, ++writes_}, clock_, now_ns_, kind_.host};
    version.value = std::move(value);
    fs::FactWriter().write(step, &version);
    add_version(row, std::move(version), {NodeId{writer_}, writes_});
  }

  const OfflineStore& store_;
  Remains& remains_;
  const SalvagedStore& kind_;
  const std::function<void(const std::string&)>& says_;
  const Result<NodeMeta> meta_ = store_.meta();
  const std::int64_t now_ns_ = std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
  // Above all floors, which may have passed an outdated record.
  Hlc clock_ = std::max(meta_ ? meta_->hlc_reserved : Hlc{},
                        meta_.has_value() && store_.has_latest_meta() ? Hlc{} : Hlc::from_ms(now_ns_ / 1'000'000));
  const std::uint64_t writer_ = cluster::fresh_random();  // the record of this host's own numbers may be outdated
  std::uint64_t writes_ = 0, nameless_ = 0;
  std::set<fs::DirectoryId> folders_, left_;  // all that should be there, and those that are yet to be checked
  std::set<fs::DirectoryId> named_{fs::root_directory()};  // a kept row leads to these
  std::set<fs::DirectoryId> with_attributes_;              // this host had their own rows
  std::optional<fs::DirectoryId> found_;
  std::map<RowKey, Row> rows_;
};

}  // namespace

bool SalvagedStore::is_unsent(Remains& remains, const RowKey& key) const {
  const auto lacks = [&](NodeId one) { return one == self || remains.may_have_hint(one, key); };
  if (remains.may_have_hint(kJournal, key) || remains.may_have_hint(cluster::kWithheld, key)) return true;
  return std::ranges::any_of(layouts, [&](const cluster::Layout& layout) {
    // The only owner has its copies on the hosts that roam.
    const auto shard = shard_of(key.volume, key.partition_key);
    return std::ranges::all_of(layout.replicas() > 1 ? layout.owners(shard) : layout.keepers(ItemKind::kRow, shard),
                               lacks);
  });
}

std::map<RowKey, Row> renew_lost_folders(const OfflineStore& store, Remains& remains, const SalvagedStore& kind,
                                         const std::function<void(const std::string&)>& says,
                                         const std::function<void()>& goes_on) {
  return LostFolders(store, remains, kind, says).run(goes_on);
}

}  // namespace kinfs::daemon
