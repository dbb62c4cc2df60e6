#include "daemon/host/tree/git_commits.h"

#include <zlib.h>

#include <algorithm>
#include <sstream>

#include "fs/git/refs.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostCommitBytes = 64 << 10;
constexpr std::size_t kMostCommitsWalked = 256;
constexpr int kMostDeltas = 64;  // git makes chains of up to 50

auto no_commit() { return fail(Errc::kNotFound, "a commit cannot be read"); }

/// Returns nothing if the stream is damaged, or too long.
Bytes inflated(ByteView packed) {
  Bytes out(kMostCommitBytes, '\0');
  uLongf size = out.size();
  const int status = ::uncompress(reinterpret_cast<Bytef*>(out.data()), &size,
                                  reinterpret_cast<const Bytef*>(packed.data()), packed.size());
  out.resize(status == Z_OK ? size : 0);
  return out;
}

/// Takes the first byte off `rest`; returns 0 at its end.
std::uint64_t take_byte(ByteView& rest) {
  const auto byte = rest.empty() ? 0 : static_cast<unsigned char>(rest.front());
  rest.remove_prefix(rest.empty() ? 0 : 1);
  return byte;
}

std::uint64_t big_endian_at(ByteView bytes, std::size_t at, std::size_t count) {
  std::uint64_t out = 0;
  for (bytes.remove_prefix(std::min(at, bytes.size())); count > 0; --count) out = out << 8 | take_byte(bytes);
  return out;
}

/// Returns nothing if the delta does not fit.
Bytes with_delta(ByteView base, ByteView delta) {
  for (int sizes = 0; sizes < 2;) sizes += take_byte(delta) < 0x80 ? 1 : 0;
  Bytes out;
  while (!delta.empty()) {
    const auto step = take_byte(delta);
    std::uint64_t range = 0;  // of a copy: four bytes of offset, and three of size
    for (int i = 0; step >= 0x80 && i < 7; ++i) range |= (step >> i & 1) != 0 ? take_byte(delta) << 8 * i : 0;
    if ((range & 0xffffffff) > base.size() || out.size() > kMostCommitBytes) return {};
    out += step >= 0x80 ? base.substr(range & 0xffffffff, range >> 32) : delta.substr(0, step);
    if (step < 0x80) delta.remove_prefix(std::min(step, delta.size()));
  }
  return out;
}

/// Returns the offset of an object in the pack whose index has this path.
Task<Result<std::uint64_t>> offset_in_pack(GitFolder& repository, std::string index, Bytes hash) {
  constexpr std::size_t kCountsAt = 8, kHashesAt = kCountsAt + 256 * std::size_t{4}, kLargeOffset = 1U << 31;
  auto counts = co_await repository.read(index, 0, kHashesAt);
  if (!counts) co_return pass(std::move(counts));
  if (big_endian_at(*counts, 4, 4) != 2) co_return no_commit();
  const auto below = [&](std::size_t byte) { return byte == 0 ? 0 : big_endian_at(*counts, 4 + 4 * byte, 4); };
  const auto byte = static_cast<unsigned char>(hash.front());
  const auto first = below(byte), all = below(256);
  auto hashes =
      co_await repository.read(index, kHashesAt + first * hash.size(), (below(byte + 1) - first) * hash.size());
  if (!hashes) co_return pass(std::move(hashes));
  const auto at = hashes->find(hash);
  if (at == Bytes::npos || at % hash.size() != 0) co_return no_commit();
  const auto offsets_at = kHashesAt + all * (hash.size() + 4);
  auto offset = co_await repository.read(index, offsets_at + 4 * (first + at / hash.size()), 4);
  if (const auto small = big_endian_at(offset.value_or(""), 0, 4); small >= kLargeOffset)
    offset = co_await repository.read(index, offsets_at + 4 * all + 8 * (small - kLargeOffset), 8);
  if (!offset) co_return pass(std::move(offset));
  co_return big_endian_at(*offset, 0, offset->size());
}

/// `pack` is a path without its ending.
Task<Result<Bytes>> packed_commit(GitFolder& repository, std::string pack, Bytes hash) {
  constexpr std::uint64_t kCommit = 1, kDeltaByOffset = 6, kDeltaByHash = 7;
  auto offset = co_await offset_in_pack(repository, pack + ".idx", hash);
  for (std::vector<Bytes> deltas; offset && deltas.size() <= kMostDeltas;) {
    auto bytes = co_await repository.read(pack + ".pack", *offset, kMostCommitBytes);
    if (!bytes) co_return bytes;
    ByteView rest = *bytes;
    auto byte = take_byte(rest);
    const auto type = byte >> 4 & 7;
    while (byte >= 0x80) byte = take_byte(rest);
    if (type == kCommit) {
      auto out = inflated(rest);
      for (; !deltas.empty(); deltas.pop_back()) out = with_delta(out, deltas.back());
      co_return out;
    }
    if (type == kDeltaByOffset) {
      auto back = (byte = take_byte(rest)) & 0x7f;
      while (byte >= 0x80) back = (back + 1) << 7 | ((byte = take_byte(rest)) & 0x7f);
      *offset -= std::min(back, *offset);
    } else if (type == kDeltaByHash && rest.size() > hash.size()) {
      const Bytes base(rest.substr(0, hash.size()));
      offset = co_await offset_in_pack(repository, pack + ".idx", base);
      rest.remove_prefix(hash.size());
    } else {
      break;
    }
    deltas.push_back(inflated(rest));
  }
  if (!offset) co_return pass(std::move(offset));
  co_return no_commit();
}

Task<Result<Bytes>> commit_text(GitFolder& repository, std::string hash) {
  const auto path = "objects/" + hash.substr(0, 2) + '/' + hash.substr(2);
  auto text = co_await repository.read(path, 0, kMostCommitBytes);
  if (text) {
    const auto loose = inflated(*text);
    co_return loose.starts_with("commit ") ? loose.substr(loose.find('\0') + 1) : "";
  }
  const auto names = repository.rows_in("objects/pack");
  for (const auto& name : names) {
    if (text || text.error().code != Errc::kNotFound) break;
    if (!name.ends_with(".idx")) continue;
    const auto pack = "objects/pack/" + name.substr(0, name.rfind('.'));
    text = co_await packed_commit(repository, pack, *from_hex(hash));
  }
  co_return text;
}

}  // namespace

Task<Result<GitCommit>> read_commit(GitFolder& repository, std::string hash) {
  if (!fs::is_git_hash(hash)) co_return no_commit();
  auto text = co_await commit_text(repository, hash);
  if (!text) co_return pass(std::move(text));
  GitCommit out;
  std::istringstream words(*text);
  std::string field, value;
  if (!(words >> field >> out.tree) || field != "tree") co_return no_commit();
  while (words >> field >> value && field == "parent") out.parents.push_back(value);
  co_return out;
}

Task<Result<bool>> is_merged_into(GitFolder& repository, std::string hash, std::string tip) {
  std::vector<std::string> met;
  met.push_back(std::move(tip));
  for (std::size_t i = 0; i < std::min(met.size(), kMostCommitsWalked) && std::ranges::count(met, hash) == 0; ++i) {
    auto commit = co_await read_commit(repository, met[i]);
    if (!commit && commit.error().code != Errc::kNotFound) co_return pass(std::move(commit));
    for (const auto& parent : commit.value_or(GitCommit()).parents) {
      if (std::ranges::count(met, parent) == 0) met.push_back(parent);
    }
  }
  co_return std::ranges::count(met, hash) != 0;
}

}  // namespace kinfs::daemon
