#include "fs/format/facts.h"

#include <algorithm>

#include "fs/format/format.pb.h"
#include "fs/format/lineage.h"
#include "fs/format/links.h"
#include "fs/format/parse.h"

namespace kinfs::fs {
namespace {

using StoredSaves = google::protobuf::RepeatedPtrField<format::Save>;

void write_save(const Save& in, const EventId& own, format::Save& out) {
  if (in.event.client != own.client || in.event.boot != own.boot) {
    out.set_client(static_cast<std::uint64_t>(in.event.client));
    out.set_boot(in.event.boot);
  }
  out.set_sequence(in.event.sequence);
  out.set_run_length(in.event.sequence - in.run);
  out.set_hlc(in.hlc.value);
}

Save read_save(const format::Save& in, EventId own) {
  if (in.has_client()) own = {ClientId{in.client()}, in.boot(), 0};
  return {{own.client, own.boot, in.sequence()}, in.sequence() - in.run_length(), Hlc{in.hlc()}};
}

void write_saves(const std::vector<Save>& in, const EventId& own, StoredSaves* out) {
  for (const auto& save : in) write_save(save, own, *out->Add());
}

std::vector<Save> read_saves(const StoredSaves& in, const EventId& own) {
  std::vector<Save> out;
  out.reserve(static_cast<std::size_t>(in.size()));
  for (const auto& save : in) out.push_back(read_save(save, own));
  return out;
}

bool is_well_formed(const format::Facts& in) {
  const bool has_origin = in.origin() >= format::Facts::NEW && in.origin() <= format::Facts::RENEWED;
  return has_origin && in.rights_size() <= kAttributes &&
         (in.origin() != format::Facts::CONTINUED || in.recent_size() > 0) &&
         in.place_directory().size() == (in.place_name().empty() ? 0 : sizeof(DirectoryId)) &&
         (in.last_content().empty() || in.last_content().size() == sizeof(Digest256)) &&
         (in.directory().empty() || in.directory().size() == sizeof(DirectoryId)) &&
         std::all_of(in.changed().begin(), in.changed().end(),
                     [](const auto& c) { return c.attribute() < kAttributes; });
}

}  // namespace

AttributeValues attributes_of(const Entry& entry) {
  return {entry.mode, entry.uid, entry.gid, entry.mtime_ns, entry.atime_ns};
}

void set_attribute_values(const AttributeValues& values, Entry* entry) {
  entry->mode = static_cast<std::uint32_t>(values[kMode]);
  entry->uid = static_cast<std::uint32_t>(values[kOwner]);
  entry->gid = static_cast<std::uint32_t>(values[kGroup]);
  entry->mtime_ns = values[kModified];
  entry->atime_ns = values[kAccessed];
}

bool Facts::drops_link() const { return unlinked && unlinked->second != kBodyName; }

bool Facts::has_seen(const Save& save) const {
  return std::any_of(seen.begin(), seen.end(), [&](const Save& last) {
    return last.first_of_run() == save.first_of_run() && last.event.sequence >= save.event.sequence;
  });
}

bool Facts::passes_over(const Save& save) const {
  const auto is_of_run = [&](const Save& one) { return one.first_of_run() == save.first_of_run(); };
  const auto* child = &self;
  for (const auto& parent : recent) {
    if (is_of_run(parent) && is_of_run(*child) && parent.event < save.event && save.event < child->event) return true;
    child = &parent;
  }
  return false;
}

bool Facts::lists_other_clock(const Save& save) const {
  // The attributes of a directory list its first event without a clock.
  return std::ranges::any_of(
      recent, [&](const Save& one) { return one.event == save.event && one.hlc != save.hlc && one.hlc != Hlc{}; });
}

bool Facts::descends_from(const Save& save) const {
  return (has_seen(save) && !passes_over(save)) ||
         std::any_of(undone.begin(), undone.end(), [&](const Save& u) { return u.event == save.event; });
}

bool Facts::is_from_undone(const Facts& other) const {
  return std::any_of(other.undone.begin(), other.undone.end(), [this](const Save& u) { return has_seen(u); });
}

bool Facts::is_same_file(const Facts& other) const {
  return std::find_first_of(identity.begin(), identity.end(), other.identity.begin(), other.identity.end()) !=
         identity.end();
}

void Facts::see(const Facts& other) {
  const auto add = [this](const Save& save) {
    const auto run = std::find_if(seen.begin(), seen.end(),
                                  [&](const Save& last) { return last.first_of_run() == save.first_of_run(); });
    if (run == seen.end()) {
      seen.push_back(save);
    } else if (run->event.sequence < save.event.sequence) {
      *run = save;
    }
  };
  add(other.self);
  for (const auto& save : other.seen) add(save);
  if (seen.size() <= kMostRuns) return;
  std::stable_sort(seen.begin(), seen.end(), [](const Save& a, const Save& b) { return b.hlc < a.hlc; });
  seen.resize(kMostRuns);
}

Bytes encode(const Facts& facts) {
  const auto& own = facts.self.event;
  format::Facts out;
  out.set_origin(static_cast<format::Facts::Origin>(facts.origin));
  out.set_run_length(own.sequence - facts.self.run);
  for (const auto& event : facts.identity) {
    if (event != own || facts.identity.size() > 1) write_event(event, *out.add_identity());
  }
  write_saves(facts.seen, own, out.mutable_seen());
  write_saves(facts.recent, own, out.mutable_recent());
  if (facts.content != std::vector{facts.self}) write_saves(facts.content, own, out.mutable_content());
  write_saves(facts.undone, own, out.mutable_undone());
  for (std::uint32_t attribute = 0; attribute < kAttributes; ++attribute) {
    if (!facts.changed[attribute]) continue;
    auto& change = *out.add_changed();
    change.set_attribute(attribute);
    write_save(*facts.changed[attribute], own, *change.mutable_save());
  }
  out.set_placed(facts.placed.value);
  if (facts.place) {
    out.set_place_directory(Bytes(bytes_view(facts.place->first)));
    out.set_place_name(facts.place->second);
  }
  if (facts.went) out.set_went(facts.went->value);
  if (facts.last_content) out.set_last_content(Bytes(bytes_view(*facts.last_content)));
  if (facts.directory) out.set_directory(Bytes(bytes_view(*facts.directory)));
  out.set_is_removal(facts.is_removal);
  out.set_outlasts_name(facts.outlasts_name);
  out.set_is_logged(facts.is_logged);
  if (facts.logged) write_save(*facts.logged, own, *out.mutable_logged());
  out.set_is_restored(facts.is_restored);
  out.set_is_imported(facts.is_imported);
  out.set_is_renumbered(facts.is_renumbered);
  out.set_has_strict_run(facts.has_strict_run);
  out.set_is_blank(facts.is_blank);
  out.set_is_backup(facts.is_backup);
  out.set_set_aside(facts.set_aside.value);
  out.mutable_rights()->Add(facts.rights.begin(), facts.rights.end());
  if (facts.unlinked) write_place(*facts.unlinked, *out.mutable_unlinked());
  if (facts.writer) out.set_writer(static_cast<std::uint64_t>(*facts.writer));
  return out.SerializeAsString();
}

Result<Facts> decode_facts(const Version& version) {
  format::Facts in;
  if (auto ok = parse(in, version.facts, "the past of a file"); !ok) return pass(std::move(ok));
  if (!is_well_formed(in)) return corrupt("the facts of a file contradict each other");
  const auto& own = version.event;
  Facts out;
  out.origin = static_cast<Facts::Origin>(in.origin());
  out.self = {own, own.sequence - in.run_length(), version.hlc};
  for (const auto& event : in.identity()) out.identity.push_back(read_event(event));
  if (out.identity.empty()) out.identity = {own};
  out.seen = read_saves(in.seen(), own);
  out.recent = read_saves(in.recent(), own);
  out.content = in.content().empty() ? std::vector{out.self} : read_saves(in.content(), own);
  out.undone = read_saves(in.undone(), own);
  for (const auto& change : in.changed()) out.changed[change.attribute()] = read_save(change.save(), own);
  out.placed = Hlc{in.placed()};
  if (!in.place_name().empty()) {
    out.place.emplace(DirectoryId{}, in.place_name());
    std::copy(in.place_directory().begin(), in.place_directory().end(), out.place->first.begin());
  }
  if (in.has_went()) out.went = Hlc{in.went()};
  if (!in.last_content().empty()) {
    std::copy(in.last_content().begin(), in.last_content().end(), out.last_content.emplace().begin());
  }
  if (!in.directory().empty()) std::ranges::copy(in.directory(), out.directory.emplace().begin());
  out.is_removal = in.is_removal();
  out.outlasts_name = in.outlasts_name();
  out.is_logged = in.is_logged();
  if (in.has_logged()) out.logged = read_save(in.logged(), own);
  out.is_restored = in.is_restored();
  out.is_imported = in.is_imported();
  out.is_renumbered = in.is_renumbered();
  out.has_strict_run = in.has_strict_run();
  out.is_blank = in.is_blank();
  out.is_backup = in.is_backup();
  out.set_aside = Hlc{in.set_aside()};
  out.rights.assign(in.rights().begin(), in.rights().end());
  out.unlinked = read_place(in.unlinked());
  if (in.has_writer()) out.writer = ClientId{in.writer()};
  return out;
}

Facts facts_of(const Version& version) {
  if (version.facts.empty()) return read_lineage(version);
  auto facts = decode_facts(version);
  return facts ? std::move(*facts) : read_lineage(version);
}

bool is_restored(const Version& version) {
  constexpr ByteView kField = "\xc0\x01\x01";
  return version.facts.find(kField) != Bytes::npos && facts_of(version).is_restored;
}

std::optional<NamePlace> moved_to(const Version& marker) {
  return marker.tombstone ? facts_of(marker).place : std::nullopt;
}

}  // namespace kinfs::fs
