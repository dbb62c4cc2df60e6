#include "storage/disk/raw_log.h"

#include <algorithm>

namespace kinfs {
namespace {

/// Returns `bytes` from the first fragment on that matches its checksum; nothing if there is none.
ByteView from_next_fragment(ByteView bytes) {
  for (; !bytes.empty(); bytes.remove_prefix(1)) {
    RawFields in(bytes);
    const auto crc = in.fixed(4);
    if (const auto typed = in.take(in.fixed(2) + 1); in.ok() && crc == masked_crc(typed)) break;
  }
  return bytes;
}

}  // namespace

ByteView without_padding(ByteView file) {
  constexpr std::size_t kSectorBytes = 512;
  const auto end = file.find_last_not_of('\0') + 1;
  if (end == 0) return {};
  const auto begin = (end - 1) / kLogPageBytes * kLogPageBytes;
  const auto page = file.substr(begin, kLogPageBytes);
  for (RawFields in(page); in.ok();) {
    const auto crc = in.fixed(4);
    const auto typed = in.take(in.fixed(2) + 1);
    const auto reached = begin + page.size() - in.rest().size();
    if (!in.ok() || reached < end) continue;
    if (crc == masked_crc(typed)) return file.substr(0, reached);
    break;
  }
  return file.substr(0, (end + kSectorBytes - 1) / kSectorBytes * kSectorBytes);
}

/// A log is made of pages. A record lies in one or more fragments, each with a checksum (4), a length (2) and a type
/// (1) before it.
bool each_log_record(ByteView file, const std::function<bool(ByteView, bool)>& takes, Bytes* skipped) {
  constexpr std::size_t kHeadBytes = 7;
  enum Type : std::uint8_t { kFull = 1, kFirst, kMiddle, kLast };
  bool is_whole = true, is_in_record = false;
  Bytes record;
  const auto end = file.find_last_not_of('\0') + 1;  // a power cut may leave zeros
  for (std::size_t at = 0; at < end; at += kLogPageBytes) {
    const auto page = file.substr(at, kLogPageBytes);
    for (RawFields in(page); in.rest().size() >= kHeadBytes && at + page.size() - in.rest().size() < end;) {
      const auto crc = in.fixed(4), size = in.fixed(2) + 1;
      const bool fits_page = page.size() - in.rest().size() + size <= kLogPageBytes;
      const auto rest = in.rest(), typed = in.take(size);
      // A later fragment shows that the length is damaged. It is not used: it may be the content of a user's file.
      if (!in.ok() && fits_page) return is_whole && from_next_fragment(rest).empty();
      if (!in.ok() || crc != masked_crc(typed)) {
        if (skipped != nullptr) skipped->append(is_in_record ? record : "").append(in.ok() ? typed.substr(1) : rest);
        is_whole = is_in_record = false;
        continue;
      }
      if (typed[0] == kFull || typed[0] == kFirst) {
        record.clear();
        is_in_record = true;
      }
      is_whole &= is_in_record;
      if (skipped != nullptr && !is_in_record) skipped->append(typed.substr(1));
      record.append(typed.substr(1));
      if ((typed[0] == kFull || typed[0] == kLast) && std::exchange(is_in_record, false))
        is_whole &= takes(record, !is_whole);
    }
  }
  return is_whole;
}

namespace {

RawTable::Scope take_new_table(RawFields& in) {
  constexpr std::uint64_t kLastField = 1;
  const auto without_tail = [](ByteView key) { return key.substr(0, key.size() - kRawKeyTail); };
  RawTable::Scope out;
  in.varint();  // its size
  out.first = without_tail(in.sized());
  out.last = without_tail(in.sized());
  in.varint();  // its least sequence
  out.sequence = in.varint();
  while (in.ok() && in.varint() != kLastField) in.sized();
  return out;
}

/// The tags of a record in the manifest. From kSized on, a field has its length before it.
enum class EditTag : std::uint64_t {
  kComparator = 1,
  kFirstLog = 2,
  kNextFile = 3,
  kLastSequence = 4,
  kDropTable = 6,
  kPreviousLog = 9,
  kOldestLog = 10,
  kNewTable = 103,
  kFamily = 200,
  kNewFamily = 201,
  kLastFamily = 203,
  kSized = 8192,
  kNewLog = 8199,
  kDropLogs = 8200,
};

bool apply_edit(ByteView record, RawManifest& manifest, std::uint64_t& oldest_log) {
  using enum EditTag;
  auto family = RawFamily::kPast;  // its tag follows the fields that it is meant for
  std::vector<std::uint64_t> added;
  std::uint64_t first_log = 0;
  RawFields in(record);
  while (!in.rest().empty()) {
    const auto tag = static_cast<EditTag>(in.varint());
    if (tag == kNewTable || tag == kDropTable) {
      in.varint();  // its level
      const auto number = in.varint();
      manifest.tables.erase(number);
      if (tag == kNewTable) manifest.tables[added.emplace_back(number)] = take_new_table(in);
    } else if (tag == kFamily) {
      family = raw_family(in.varint());
    } else if (tag == kFirstLog) {
      first_log = in.varint();
    } else if (tag == kNewLog) {
      manifest.logs.insert(RawFields(in.sized()).varint());
    } else if (tag == kOldestLog || tag == kDropLogs) {
      oldest_log = std::max(oldest_log, tag == kOldestLog ? in.varint() : RawFields(in.sized()).varint());
    } else if (tag == kNextFile || tag == kLastSequence || tag == kPreviousLog || tag == kLastFamily) {
      in.varint();
    } else if (tag == kComparator || tag == kNewFamily || tag >= kSized) {
      in.sized();
    } else {
      return false;
    }
  }
  for (const auto number : added) manifest.tables[number].family = family;
  manifest.first_logs[family] = std::max(manifest.first_logs[family], first_log);
  return in.ok();
}

}  // namespace

bool parse_raw_log(ByteView file, const std::function<void(RawBatch)>& visit, Bytes* skipped) {
  constexpr std::uint64_t kNamesFamily = 4, kDeleteRange = 14;  // the first is a bit of a tag, beside the kind
  return each_log_record(
      without_padding(file),
      [&](ByteView batch, bool) {
        RawFields in(batch);
        RawBatch out;
        out.sequence = out.next_sequence = in.fixed(8);
        for (auto left = in.fixed(4); left > 0; --left) {
          const auto tag = in.fixed(1);
          const auto family = (tag & kNamesFamily) != 0 ? raw_family(in.varint()) : RawFamily::kPast;
          RawEntry entry{Bytes(in.sized()), {}, out.next_sequence++, static_cast<RawEntry::Kind>(tag & ~kNamesFamily)};
          if (entry.kind != RawEntry::Kind::kDelete) entry.value = in.sized();
          if (tag == kDeleteRange) continue;  // only of the sums, before they are made anew
          if (!in.ok() || entry.kind > RawEntry::Kind::kMerge) return false;
          out.entries.emplace_back(family, std::move(entry));
        }
        if (in.ok()) visit(std::move(out));
        return in.ok();
      },
      skipped);
}

std::optional<RawManifest> parse_raw_manifest(ByteView file) {
  RawManifest out;
  std::uint64_t oldest_log = 0;
  const bool is_whole =
      each_log_record(file, [&](ByteView record, bool) { return apply_edit(record, out, oldest_log); });
  if (!is_whole || !out.first_logs.contains(RawFamily::kSums)) return std::nullopt;
  out.logs.erase(out.logs.begin(), out.logs.lower_bound(oldest_log));
  return out;
}

}  // namespace kinfs
