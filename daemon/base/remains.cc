#include "daemon/base/remains.h"

#include <algorithm>

#include "daemon/base/index_keys.h"
#include "fs/past/records.h"
#include "fs/rows/folder_way.h"
#include "fs/settle/finder.h"
#include "storage/disk/raw_files.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

fs::DirectoryId leading_id(ByteView bytes) {
  fs::DirectoryId out{};
  std::ranges::copy(bytes.substr(0, out.size()), out.begin());
  return out;
}

/// The first fields of an entry in the journal of the history.
struct JournalHead {
  fs::DirectoryId directory{};
  fs::PastVersion record;
  static auto fields(auto& v) { return std::tie(v.directory, v.record); }
};

}  // namespace

std::optional<fs::NamePlace> place_of_row(const RowKey& key) {
  const auto directory = fs::directory_of(key.partition_key);
  const auto name = fs::name_of(key.sort_key);
  if (key.volume != kVolumeHome || !directory || fs::sort_key(name) != key.sort_key) return std::nullopt;
  return fs::NamePlace{*directory, name};
}

Trust Remains::trust_of(const RowKey& key, const Row& row, Trust said) {
  const auto place = said == Trust::kDoubtful && row.is_live() ? place_of_row(key) : std::nullopt;
  if (!place) return said;
  if (!departed_) {
    departed_.emplace();
    const auto add = [this](const fs::DirectoryId& directory, const fs::PastVersion& record, Trust trust) {
      if (trust != Trust::kDamaged && record.was_in_row())
        departed_->insert({{directory, record.name}, record.version.event});
    };
    store_.files().scan(RawFamily::kPast, "j", [&](ByteView, ByteView value, Trust trust) {
      if (const auto head = fs::unpack<JournalHead>(value)) add(head->directory, head->record, trust);
    });
    store_.files().scan(RawFamily::kPast, "v", [&](ByteView at, ByteView value, Trust trust) {
      if (const auto record = fs::unpack<fs::PastVersion>(value)) add(leading_id(at.substr(1)), *record, trust);
    });
  }
  const auto has_left = [&](const Version& one) { return one.tombstone || departed_->contains({*place, one.event}); };
  return std::ranges::all_of(row.versions, has_left) ? Trust::kOutdated : said;
}

bool Remains::keeps(const RowKey& key, const Row& row, Trust said) {
  if (const auto trust = trust_of(key, row, said); trust != Trust::kOutdated) return trust != Trust::kDamaged;
  const auto place = place_of_row(key);
  return place && (place->second.empty() || !fs::subdirectories_in(row).empty());
}

void Remains::read_names() {
  if (std::exchange(has_read_names_, true)) return;
  store_.files().scan(RawFamily::kRefs, {}, [this](ByteView, ByteView value, Trust trust) {
    const auto ref = decode_tree_ref(kVolumeHome, value);
    const auto place = ref && trust == Trust::kSound && ref->unused_since == 0 ? place_of_row(ref->row) : std::nullopt;
    if (place) names_[place->first].try_emplace(place->second);
  });
  store_.files().scan(RawFamily::kPast, kIndexNamesPrefix, [&](ByteView at, ByteView, Trust trust) {
    RawFields in(at.substr(kIndexNamesPrefix.size()));
    const auto id = leading_id(in.take(sizeof(fs::DirectoryId)));
    const auto place = place_of_row(parse_row_key(in.rest()).value_or(RowKey{}));
    if (!place || trust == Trust::kDamaged) return;
    names_[place->first][place->second] = id;
    places_[id] = *place;
  });
}

const Remains::Names& Remains::names_in(const fs::DirectoryId& directory) {
  read_names();
  return names_[directory];
}

void Remains::each_lost_name(const std::function<void(const fs::NamePlace&)>& visit) {
  read_names();
  for (const auto& [directory, names] : names_) {
    for (const auto& [name, id] : names) {
      if (store_.get({kVolumeHome, fs::partition_key(directory), fs::sort_key(name)}).second == Trust::kDamaged)
        visit({directory, name});
    }
  }
}

const std::map<fs::DirectoryId, fs::NamePlace>& Remains::folders() {
  read_names();
  return places_;
}

std::vector<RowKey> Remains::volume_rows() const {
  const auto prefix = index_prefix(IndexList::kVolumes);
  std::vector<RowKey> out;
  store_.files().scan(RawFamily::kPast, prefix, [&](ByteView at, ByteView, Trust trust) {
    const auto key = parse_row_key(at.substr(prefix.size()));
    if (key && trust != Trust::kDamaged) out.push_back(*key);
  });
  return out;
}

const std::map<Bytes, std::set<NodeId>>& Remains::hinted_rows() {
  if (!hinted_) {
    hinted_.emplace();
    has_all_hints_ = store_.files().scan(RawFamily::kHints, {}, [this](ByteView at, ByteView row, Trust trust) {
      const auto hint = parse_hint_order_key(HintKind::kRow, at);
      if (hint && trust != Trust::kDamaged) (*hinted_)[Bytes(row)].insert(hint->target);
    });
  }
  return *hinted_;
}

bool Remains::may_have_hint(NodeId target, const RowKey& key) {
  const auto row = row_key_bytes(key), hint = hint_index_key(HintKind::kRow, target, row);
  const auto& hinted = hinted_rows();
  if (const auto found = hinted.find(row); found != hinted.end() && found->second.contains(target)) return true;
  if (store_.files().has_damaged_put(RawFamily::kHints, row, hint.size() - row.size())) return true;
  if (has_all_hints_) return false;
  bool has_twin = false;
  const bool is_whole =
      store_.files().find(RawFamily::kHints, hint, [&](ByteView, ByteView, Trust) { has_twin = true; });
  return has_twin || !is_whole;
}

std::string Remains::path_of(const fs::NamePlace& place) {
  const auto way = fs::walk_up(place.first, [&known = folders()](const fs::DirectoryId& id) {
    return known.contains(id) ? std::optional(known.at(id)) : std::nullopt;
  });
  return way.path(way.is_whole() ? "" : fs::kUnknownFolders) + "/" + place.second;
}

}  // namespace kinfs::daemon
