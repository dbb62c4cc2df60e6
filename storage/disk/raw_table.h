// Reads one of RocksDB's tables, in the format that rocks_options.cc asks for. See raw_files.h.
//
// A table has its entries in *pages* of about 4 KiB (RocksDB calls them blocks), each with a checksum. Filters, an
// index, properties and a footer follow. If these are damaged or cut off, the pages are found by their own structure.
//
// Calls fail as read_what_is_left() does. Threading: one thread at a time.
#pragma once

#include <memory>
#include <vector>

#include "storage/disk/raw_bytes.h"

namespace kinfs {

class RawTable {
 public:
  /// Bounds the entries of a table. By default they may be any.
  struct Scope {
    RawFamily family = RawFamily::kUnknown;
    Bytes first, last = key_beyond({});
    std::uint64_t sequence = UINT64_MAX;
  };
  /// The pages cover the whole scope: each has the keys after those of the one before, up to `last`.
  struct Place {
    Bytes last;
    std::uint64_t offset = 0, size = 0;  // without a size, it stands for pages that were not found
  };
  struct Page {
    std::vector<RawEntry> entries;  // ascending by key
    bool is_sound = false;          // else entries may be missing, and each byte of these may be wrong
  };

  /// `scope`: what the manifest says. A missing file makes a table of one damaged page.
  static Result<RawTable> open(std::string path, Scope scope);
  const Scope& scope() const { return scope_; }
  const std::vector<Place>& places() const { return places_; }
  bool has_index() const { return has_index_; }
  Result<std::shared_ptr<const Page>> page(std::size_t index) const;

 private:
  Result<Bytes> sound_bytes(RawFields handle) const;
  Result<void> read_tail();
  Result<void> read_index(RawFields handle, int levels, std::size_t key_tail);
  void find_pages(ByteView file);

  std::string path_;
  Scope scope_;
  std::vector<Place> places_;
  std::uint64_t data_bytes_ = UINT64_MAX;  // where the pages end
  bool has_index_ = false;
  mutable std::pair<std::size_t, std::shared_ptr<const Page>> cached_;
};

}  // namespace kinfs
