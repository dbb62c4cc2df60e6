#include "fs/mount/directory_log.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace kinfs::fs {
namespace {

// One record: the length of what follows, the node, and unless the kernel has forgotten it: the directory's id, its
// parent's id, the name of its row, and the name that the row shows for it.

void put_text(Bytes& out, const std::string& text) {
  append_be16(out, static_cast<std::uint16_t>(text.size()));
  out += text;
}

Bytes record_of(std::uint64_t node, const Place* place) {
  Bytes body;
  append_be64(body, node);
  if (place != nullptr) {
    body.append(bytes_view(place->id)).append(bytes_view(place->at.directory));
    put_text(body, place->at.name);
    put_text(body, place->name);
  }
  Bytes out;
  append_be64(out, body.size());
  return out + body;
}

/// The record of a file's locks begins with the node 0, which no directory has.
Bytes record_of_locks(std::uint64_t node, const Bytes& locks) {
  Bytes out;
  append_be64(out, 2 * sizeof node + locks.size());
  append_be64(out, 0);
  append_be64(out, node);
  return out + locks;
}

/// Takes the parts of a record from its front.
class Reader {
 public:
  explicit Reader(ByteView bytes) : left_(bytes) {}
  ByteView take(std::size_t size) {
    good_ = good_ && size <= left_.size();
    if (!good_) return {};
    const auto out = left_.substr(0, size);
    left_.remove_prefix(size);
    return out;
  }
  Digest128 id() {
    Digest128 out{};
    const auto bytes = take(out.size());
    std::copy(bytes.begin(), bytes.end(), out.begin());
    return out;
  }
  std::string text() {
    const auto size = take(2);
    if (!good_) return {};
    return std::string(take(read_be16(size)));
  }
  ByteView rest() const { return left_; }
  bool at_end() const { return left_.empty(); }
  bool good() const { return good_; }

 private:
  ByteView left_;
  bool good_ = true;
};

}  // namespace

std::map<std::uint64_t, Place> DirectoryLog::read(std::map<std::uint64_t, Bytes>* locks) const {
  struct stat st {};
  if (::fstat(file_, &st) != 0) return {};
  Bytes all(static_cast<std::size_t>(st.st_size), '\0');
  const auto got = ::pread(file_, all.data(), all.size(), 0);
  all.resize(static_cast<std::size_t>(std::max<ssize_t>(0, got)));
  std::map<std::uint64_t, Place> out;
  constexpr std::size_t kNumber = 8;
  for (Reader log(all); !log.at_end();) {
    const auto size = log.take(kNumber);
    Reader record(log.good() ? log.take(read_be64(size)) : ByteView());
    const auto number = record.take(kNumber);
    if (!log.good() || !record.good()) break;  // the process died while it wrote this record
    const auto node = read_be64(number);
    if (node == 0) {
      const auto file = record.take(kNumber);
      if (locks != nullptr && record.good()) (*locks)[read_be64(file)] = record.rest();
      continue;
    }
    if (record.at_end()) {
      out.erase(node);
      continue;
    }
    Place place;
    place.type = FileType::kDirectory;
    place.id = record.id();
    place.at.directory = record.id();
    place.at.name = record.text();
    place.name = record.text();
    if (record.good()) out[node] = std::move(place);
  }
  return out;
}

void DirectoryLog::append(const Bytes& records) {
  const auto written = ::pwrite(file_, records.data(), records.size(), static_cast<off_t>(size_));
  if (written > 0) size_ += static_cast<std::uint64_t>(written);
}

void DirectoryLog::note(std::uint64_t node, const Place* place) {
  append(record_of(node, place));
  if (size_ >= shorten_at_) shorten();
}

void DirectoryLog::note_locks(std::uint64_t node, const Bytes& locks) {
  append(record_of_locks(node, locks));
  if (size_ >= shorten_at_) shorten();
}

void DirectoryLog::shorten() {
  Bytes all;
  std::map<std::uint64_t, Bytes> locks;
  for (const auto& [node, place] : read(&locks)) all += record_of(node, &place);
  for (const auto& [node, held] : locks) {
    if (!held.empty()) all += record_of_locks(node, held);
  }
  if (::ftruncate(file_, 0) != 0) return;
  size_ = 0;
  append(all);
  shorten_at_ = std::max<std::uint64_t>(shorten_at_, 2 * size_);
}

}  // namespace kinfs::fs
