#include "fs/git/index.h"

#include <linux/limits.h>

#include <algorithm>
#include <map>

namespace kinfs::fs {
namespace {

constexpr std::size_t kGitHashBytes[] = {20, 32};

/// After the first read beyond the end, each read gives nothing, and is_good() is false.
class IndexReader {
 public:
  explicit IndexReader(std::string_view bytes) : rest_(bytes) {}
  std::optional<GitIndex> read_index(std::size_t hash_bytes);
  /// Empties the path of each entry whose bit is set in a bitmap (EWAH). Returns false if that is cut off.
  bool clear_marked(std::vector<GitIndex::Entry>& entries);

 private:
  bool is_good() const { return is_good_; }
  std::string_view take(std::size_t count);
  std::uint64_t number(std::size_t bytes);
  GitIndex::Entry read_entry(std::uint64_t version, std::size_t hash_bytes, const std::string& previous);

  std::string_view rest_;
  bool is_good_ = true;
};

std::string_view IndexReader::take(std::size_t count) {
  is_good_ &= count <= rest_.size();
  const auto out = rest_.substr(0, is_good_ ? count : 0);
  rest_.remove_prefix(out.size());
  return out;
}

std::uint64_t IndexReader::number(std::size_t bytes) {
  std::uint64_t out = 0;
  for (const unsigned char byte : take(bytes)) out = out << 8 | byte;
  return out;
}

GitIndex::Entry IndexReader::read_entry(std::uint64_t version, std::size_t hash_bytes, const std::string& previous) {
  constexpr std::size_t kStatusBytes = 40, kModeAt = 24, kLongName = 0xfff, kHasMoreFlags = 0x4000;
  const auto before = rest_.size();
  take(kModeAt);
  Bytes staged(take(4));
  take(kStatusBytes - kModeAt - 4);
  staged += take(hash_bytes);
  const auto flags = number(2);
  staged += static_cast<char>(flags >> 12 & 3);
  constexpr std::size_t kAssumeUnchanged = 0x8000, kSkipWorktree = 0x4000;
  const auto more_flags = (flags & kHasMoreFlags) != 0 ? number(2) : 0;
  std::string path;
  if (version == 4) {  // begins like the previous path, less so many bytes
    auto byte = number(1), dropped = byte & 0x7f;
    while (byte > 0x7f && dropped <= previous.size()) {
      byte = number(1);
      dropped = (dropped + 1) << 7 | (byte & 0x7f);
    }
    is_good_ &= dropped <= previous.size();
    path = previous.substr(0, previous.size() - dropped);
  }
  path += take(rest_.find('\0'));
  take(version == 4 ? 1 : 8 - (before - rest_.size()) % 8);
  is_good_ &= std::min(path.size(), kLongName) == (flags & kLongName) && path.size() <= 4 * std::size_t{PATH_MAX};
  return {std::move(path), std::move(staged), (flags & kAssumeUnchanged) == 0 && (more_flags & kSkipWorktree) == 0};
}

std::optional<GitIndex> IndexReader::read_index(std::size_t hash_bytes) {
  if (take(4) != "DIRC") return std::nullopt;
  const auto version = number(4), count = number(4);
  if (version < 2 || version > 4) return std::nullopt;
  GitIndex out;
  while (is_good() && out.entries.size() < count)
    out.entries.push_back(read_entry(version, hash_bytes, out.entries.empty() ? "" : out.entries.back().path));
  while (is_good() && rest_.size() != hash_bytes) {
    const auto name = take(4), data = take(number(4));
    if (!is_good()) break;
    if (name == "link" && data.size() >= hash_bytes) {
      const auto hash = data.substr(0, hash_bytes);
      if (hash.find_first_not_of('\0') != std::string_view::npos) out.shared = to_hex(hash);
      out.removed = data.substr(hash_bytes);
    } else if (name == "TREE") {  // begins with the top folder: no name, a count that is -1 if it is outdated, a line
      if (data.size() > 1 && data[1] != '-') out.tree = to_hex(data.substr(data.find('\n') + 1, hash_bytes));
    } else if (name != "sdir" && (name[0] < 'A' || name[0] > 'Z')) {
      return std::nullopt;  // only an extension with a capital letter may be passed over
    }
  }
  return is_good() ? std::optional(std::move(out)) : std::nullopt;
}

bool IndexReader::clear_marked(std::vector<GitIndex::Entry>& entries) {
  constexpr std::size_t kWordBits = 64;
  if (rest_.empty()) return true;
  take(4);
  IndexReader words(take(number(4) * 8));
  std::size_t next = 0;
  const auto apply = [&](std::uint64_t word) {
    for (std::size_t bit = 0; bit < kWordBits && next < entries.size(); ++bit, ++next) {
      if ((word >> bit & 1) != 0) entries[next].path.clear();
    }
  };
  while (words.is_good() && !words.rest_.empty()) {
    // Bit 0 fills so many words as the next 32 bits say. The last 31 bits count the plain words that follow.
    const auto head = words.number(8);
    for (auto run = head >> 1 & 0xffffffff; run > 0 && next < entries.size(); --run) apply(0 - (head & 1));
    for (auto plain = head >> 33; plain > 0 && words.is_good(); --plain) apply(words.number(8));
  }
  return is_good() && words.is_good();
}

/// A path that is being merged has several entries.
std::map<std::string_view, Bytes> staged_by_path(const GitIndex& index) {
  std::map<std::string_view, Bytes> out;
  for (const auto& entry : index.entries) out[entry.path] += entry.staged;
  return out;
}

}  // namespace

/// The file does not say which hash it uses, but its entries and its end fit only one size.
std::optional<GitIndex> parse_git_index(ByteView bytes) {
  for (const auto hash_bytes : kGitHashBytes) {
    if (auto index = IndexReader(bytes).read_index(hash_bytes)) return index;
  }
  return std::nullopt;
}

std::optional<std::set<std::string>> tracked_paths(GitIndex own, GitIndex shared, bool only_watched) {
  if (!IndexReader(own.removed).clear_marked(shared.entries)) return std::nullopt;
  std::set<std::string> out;
  for (auto* entries : {&own.entries, &shared.entries}) {
    for (auto& [path, staged, is_watched] : *entries) {
      if (path.ends_with('/')) path.pop_back();
      if (!path.empty() && (is_watched || !only_watched)) out.insert(std::move(path));
    }
  }
  return out;
}

bool has_all_staged(const GitIndex& kept, const GitIndex& other, const std::optional<GitIndex>& ancestor) {
  if (!kept.tree.empty() && kept.tree == other.tree) return true;
  const auto& base = ancestor ? *ancestor : kept;
  if (!kept.shared.empty() || !other.shared.empty() || !base.shared.empty()) return false;
  auto ours = staged_by_path(kept), theirs = staged_by_path(other), before = staged_by_path(base);
  for (const auto& [path, staged] : before) theirs.try_emplace(path);
  return std::ranges::all_of(
      theirs, [&](const auto& one) { return one.second == before[one.first] || one.second == ours[one.first]; });
}

}  // namespace kinfs::fs
