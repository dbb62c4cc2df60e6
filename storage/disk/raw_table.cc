#include "storage/disk/raw_table.h"

#include <lz4.h>
#include <xxhash.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <map>

namespace kinfs {
namespace {

// page   = { shared key bytes, own key bytes, value bytes (varints), own key, value } { restart (4) } restarts (4)
// stored = ( page | size of the page (varint), the page in LZ4 ) compression (1) checksum (4)
constexpr std::size_t kTrailerBytes = 5;
constexpr char kPlainPage = 0, kLz4Page = 4;
constexpr std::uint64_t kEntriesPerRestart = 16;
constexpr ByteView kFirstRestart{"\0\0\0\0", 4};  // no entry begins like this
// A page has few restarts, and LZ4 leaves the last bytes as they are.
constexpr ByteView kEndOfPage{"\0\0\0", 3}, kEndOfLz4Page{"\0\0\0\4", 4};

bool matches_checksum(ByteView stored) {
  if (stored.size() <= kTrailerBytes) return false;
  const auto size = stored.size() - kTrailerBytes;
  const auto of_type = static_cast<std::uint8_t>(stored[size]) * 0x6b9083d9U;
  return RawFields(stored.substr(size + 1)).fixed(4) ==
         (static_cast<std::uint32_t>(XXH3_64bits(stored.data(), size)) ^ of_type);
}

/// A damaged page is unpacked as far as that goes, and has zeros from there on.
Bytes unpack_page(ByteView stored) {
  constexpr std::uint64_t kBestRatio = 256;
  if (stored.size() <= kTrailerBytes) return {};
  RawFields in(stored.substr(0, stored.size() - kTrailerBytes));
  if (stored[in.rest().size()] != kLz4Page) return Bytes(in.rest());
  Bytes out(std::min({in.varint(), stored.size() * kBestRatio, std::uint64_t{LZ4_MAX_INPUT_SIZE}}), '\0');
  const auto packed = in.rest();
  (void)LZ4_decompress_safe(packed.data(), out.data(), static_cast<int>(packed.size()), static_cast<int>(out.size()));
  return out;
}

/// Visits keys and values until `goes_on` returns false. Returns the size of the entries; 0 if it has not reached their
/// end. In an index, a value is two varints, and has no length.
std::size_t each_page_entry(ByteView page, bool is_index, const std::function<bool(ByteView, ByteView)>& goes_on) {
  Bytes key;
  RawFields in(page);
  while (!in.rest().starts_with(kFirstRestart)) {
    const auto shared = in.varint(), own = in.varint(), value_bytes = is_index ? 0 : in.varint();
    const auto suffix = in.take(own), after_key = in.rest();
    in.take(value_bytes);
    for (int i = 0; is_index && i < 2; ++i) in.varint();
    if (!in.ok() || shared > key.size()) return 0;
    key.erase(shared).append(suffix);
    if (!goes_on(key, after_key.substr(0, after_key.size() - in.rest().size()))) return 0;
  }
  return page.size() - in.rest().size();
}

bool has_key_tail(ByteView key) {
  return key.size() > kRawKeyTail &&
         static_cast<RawEntry::Kind>(key[key.size() - kRawKeyTail]) <= RawEntry::Kind::kMerge;
}

RawTable::Page parse_page(ByteView stored) {
  RawTable::Page out{{}, matches_checksum(stored)};
  const auto size = each_page_entry(unpack_page(stored), false, [&out](ByteView key, ByteView value) {
    if (has_key_tail(key)) {
      RawFields in(key);
      auto& entry = out.entries.emplace_back(RawEntry{Bytes(in.take(key.size() - kRawKeyTail)), Bytes(value)});
      entry.kind = static_cast<RawEntry::Kind>(in.fixed(1));
      entry.sequence = in.fixed(kRawKeyTail - 1);
    } else {
      out.is_sound = false;
    }
    return true;
  });
  out.is_sound &= size != 0;
  return out;
}

/// Returns the stored page with which `bytes` begin; nothing if there is none that matches its checksum.
ByteView leading_page(ByteView bytes) {
  constexpr int kMostFalseEnds = 64;
  constexpr std::uint64_t kLargestPage = 16 << 20;
  if (bytes.starts_with(kPlainPage)) {  // the first key shares nothing
    std::uint64_t entries = 0;
    const auto size = each_page_entry(bytes, false, [&](ByteView key, ByteView) {
      ++entries;
      return has_key_tail(key);
    });
    const auto restarts = (entries + kEntriesPerRestart - 1) / kEntriesPerRestart;
    const auto stored = bytes.substr(0, size + 4 * (restarts + 1) + kTrailerBytes);
    return size != 0 && matches_checksum(stored) ? stored : ByteView();
  }
  const auto unpacked_bytes = RawFields(bytes).varint();
  if (unpacked_bytes > kLargestPage) return {};
  bytes = bytes.substr(0, unpacked_bytes + kTrailerBytes);
  auto end = bytes.find(kEndOfLz4Page);
  for (int i = 0; i < kMostFalseEnds && end != ByteView::npos; ++i, end = bytes.find(kEndOfLz4Page, end + 1)) {
    const auto stored = bytes.substr(0, end + kEndOfPage.size() + kTrailerBytes);
    if (matches_checksum(stored)) return stored;
  }
  return {};
}

std::map<Bytes, Bytes> named_values(ByteView page) {
  std::map<Bytes, Bytes> out;
  each_page_entry(page, false, [&out](ByteView key, ByteView value) { return out.emplace(key, value).second; });
  return out;
}

}  // namespace

Result<RawTable> RawTable::open(std::string path, Scope scope) {
  RawTable table;
  table.path_ = std::move(path);
  table.scope_ = std::move(scope);
  table.has_index_ = table.read_tail().has_value();
  if (!table.has_index_) {
    auto file = read_what_is_left(table.path_, 0, table.data_bytes_);
    if (!file) return pass(std::move(file));
    table.find_pages(*file);
  }
  if (table.scope_.first.empty() && !table.places_.empty()) {
    if (const auto first = table.page(0); first && (*first)->is_sound) table.scope_.first = (*first)->entries[0].key;
  }
  return table;
}

/// `handle` has an offset and a size.
Result<Bytes> RawTable::sound_bytes(RawFields handle) const {
  const auto offset = handle.varint(), size = handle.varint();
  auto stored = read_what_is_left(path_, offset, size + kTrailerBytes);
  if (stored && !matches_checksum(*stored)) return corrupt(path_ + " is damaged");
  return stored.map(unpack_page);
}

/// The footer has no checksum. Its first byte is followed by the handles of a list of contents and of the index.
Result<void> RawTable::read_tail() {
  constexpr std::uint64_t kFooterBytes = 53, kTwoLevels = 2;
  std::error_code ignored;
  const auto footer = read_what_is_left(path_, std::filesystem::file_size(path_, ignored) - kFooterBytes + 1);
  if (!footer) return tl::unexpected(footer.error());
  RawFields handles(*footer);
  auto contents = named_values(sound_bytes(handles).value_or(Bytes()));
  auto properties = sound_bytes(RawFields(contents["rocksdb.properties"])).map(named_values);
  if (!properties) return pass(std::move(properties));
  const auto number = [&](const char* name) { return RawFields((*properties)[name]).varint(); };
  scope_.family = raw_family(number("rocksdb.column.family.id"));
  data_bytes_ = number("rocksdb.data.size");
  if (data_bytes_ == 0) return {};
  for (int i = 0; i < 2; ++i) handles.varint();
  return read_index(handles, number("rocksdb.block.based.table.index.type") == kTwoLevels ? 2 : 1,
                    number("rocksdb.index.key.is.user.key") != 0 ? 0 : kRawKeyTail);
}

Result<void> RawTable::read_index(RawFields handle, int levels, std::size_t key_tail) {
  const auto size = each_page_entry(sound_bytes(handle).value_or(Bytes()), true, [&](ByteView key, ByteView value) {
    RawFields below(value);
    if (levels > 1) return read_index(below, levels - 1, key_tail).has_value();
    places_.push_back({Bytes(key.substr(0, key.size() - key_tail)), below.varint(), below.varint() + kTrailerBytes});
    return true;
  });
  return size != 0 ? Result<void>() : corrupt(path_ + " has a damaged index");
}

void RawTable::find_pages(ByteView file) {
  places_.clear();
  Bytes last;           // of the last sound page
  std::size_t end = 0;  // likewise
  for (std::size_t at = 0; at < file.size() && last != scope_.last;) {
    const bool may_begin =
        at == end || (at > end + kTrailerBytes && file.substr(0, at - kTrailerBytes).ends_with(kEndOfPage));
    const auto stored = may_begin ? leading_page(file.substr(at)) : ByteView();
    const auto found = stored.empty() ? Page() : parse_page(stored);
    if (!found.is_sound || found.entries.front().key < last || found.entries.back().key > scope_.last) {
      ++at;
      continue;
    }
    if (at != end) places_.push_back({found.entries.front().key});
    last = found.entries.back().key;
    places_.push_back({last, at, stored.size()});
    end = at += stored.size();
  }
  if (end != data_bytes_ && last != scope_.last) places_.push_back({scope_.last});
}

Result<std::shared_ptr<const RawTable::Page>> RawTable::page(std::size_t index) const {
  if (cached_.second && cached_.first == index) return cached_.second;
  const auto& place = places_[index];
  auto out = read_what_is_left(path_, place.offset, place.size).map(parse_page);
  if (!out) return pass(std::move(out));
  if (!out->is_sound) {
    const auto& first = index == 0 ? scope_.first : places_[index - 1].last;
    std::erase_if(out->entries, [&](const RawEntry& one) {
      return one.key < first || one.key > place.last || one.sequence > scope_.sequence ||
             one.kind != RawEntry::Kind::kPut;
    });
    std::ranges::stable_sort(out->entries, {}, &RawEntry::key);
  }
  cached_ = {index, std::make_shared<const Page>(std::move(*out))};
  return cached_.second;
}

}  // namespace kinfs
