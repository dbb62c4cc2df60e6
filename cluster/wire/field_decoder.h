// Decodes the fields that many messages have, and checks their bounds. Private to codec.cc.
//
// Strings are moved out of the parsed header: a value is copied once, from the bytes that came.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "cluster/wire/codec.h"
#include "cluster/wire/wire.pb.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster::decoding {

inline constexpr std::size_t kMaxScanBytes = 4 << 20;  // with one more row of the largest size it still fits a header
inline constexpr std::size_t kMaxScanRows = 64 << 10;
inline constexpr int kMaxRows = 64 << 10;  // in one put, page, or batch of hints
inline constexpr int kMaxAdded = 64;       // new versions of one row in one put
inline constexpr int kMaxDots = 64 << 10;
inline constexpr int kMaxMembers = 4096;
inline constexpr int kMaxArguments = 256;
inline constexpr std::size_t kMaxNameBytes = 255;
inline constexpr std::size_t kMaxAddressBytes = 512;
inline constexpr std::size_t kPublicKeyBytes = 32;
inline constexpr int kMaxSums = 4 * kPartitions;  // rows and blocks, with room
inline constexpr int kMaxItems = 64 << 10;
inline constexpr int kMaxTrees = 4096;
inline constexpr std::size_t kMaxItemKeyBytes = 3 * kMaxKeyBytes + 64;  // an escaped partition key and a sort key

/// Reads one header. The first thing that is wrong is kept; what is read after it means nothing and is thrown away.
class FieldDecoder {
 public:
  FieldDecoder(std::optional<std::uint32_t> declared, SharedBytes payload) {
    const auto size = payload ? payload->size() : 0;
    require(size <= kMaxBlockBytes, "a payload of {} bytes; at most {} are allowed", size, kMaxBlockBytes);
    require(size == declared.value_or(0), "a payload of {} bytes where the header announces {}", size,
            declared.value_or(0));
    if (declared) payload_ = payload ? std::move(payload) : share({});
  }

  const std::optional<Error>& error() const { return error_; }

  NodeId node(std::uint64_t id) {
    require(id != 0, "a node without an id");
    return NodeId{id};
  }

  /// At the end: a payload that no part of the message asked for.
  void finish() { require(payload_ == nullptr, "a payload where the message has none"); }

 protected:
  template <class... Args>
  void require(bool holds, fmt::format_string<Args...> text, Args&&... args) {
    if (!holds && !error_) error_ = Error{Errc::kCorrupt, fmt::format(text, std::forward<Args>(args)...)};
  }

  void unknown(std::string_view what) {
    if (!error_) {
      error_ =
          Error{Errc::kFormat, fmt::format("a {} of a kind that this version of kinfs does not know: upgrade", what)};
    }
  }

  template <class T>
  T taken(Result<T> result) {
    if (result) return std::move(*result);
    if (!error_) error_ = std::move(result).error();
    return T{};
  }

  Bytes bounded(std::string* in, std::size_t most, std::string_view what) {
    require(in->size() <= most, "{} of {} bytes; at most {} are allowed", what, in->size(), most);
    return std::move(*in);
  }

  Bytes key(std::string* in) { return bounded(in, kMaxKeyBytes, "a key"); }

  void length(int size, int most, std::string_view what) {
    require(size <= most, "a list of {} {}; at most {} are allowed", size, what, most);
  }

  SharedBytes take_payload() { return std::exchange(payload_, nullptr); }

  SharedBytes needed_payload() {
    require(payload_ != nullptr, "a message with a block, but without its payload");
    return take_payload();
  }

  BlockKey block_key(wire::BlockKey& in) {
    BlockKey out;
    out.volume = VolumeId{in.volume()};
    out.file_id = bounded(in.mutable_file_id(), kMaxFileIdBytes, "a file id");
    out.span = in.span();
    out.hash = block_hash(in.hash());
    return out;
  }

  Digest256 block_hash(const std::string& in) {
    Digest256 out{};
    require(in.size() == out.size(), "a block's hash of {} bytes", in.size());
    std::copy_n(in.begin(), std::min(in.size(), out.size()), out.begin());
    return out;
  }

  std::vector<NewBlock> new_blocks(google::protobuf::RepeatedPtrField<wire::NewBlock>& in) {
    length(in.size(), static_cast<int>(kMaxBlocksOfCommit), "blocks");
    std::vector<NewBlock> out;
    for (auto& one : in) {
      if (error_) break;
      NewBlock block{.key = block_key(*one.mutable_key()), .checksum = Checksum{one.checksum()}};
      (one.is_patch() ? block.patch : block.bytes) = share(bounded(one.mutable_payload(), kMaxBlockBytes, "a block"));
      out.push_back(std::move(block));
    }
    return out;
  }

  BlockSet block_set(wire::BlockSet& in) {
    BlockSet out{VolumeId{in.volume()}, bounded(in.mutable_file_id(), kMaxFileIdBytes, "a file id"), in.span(), {}};
    length(in.hashes_size(), static_cast<int>(kMaxBlocksOfSet), "blocks");
    require(in.hashes_size() > 0, "a set of no blocks");
    if (error_) return out;
    out.hashes.reserve(static_cast<std::size_t>(in.hashes_size()));
    for (const auto& hash : in.hashes()) out.hashes.push_back(block_hash(hash));
    return out;
  }

  ScanLimit limit(const wire::Limit& in) {
    require(in.bytes() <= kMaxScanBytes && in.rows() > 0 && in.rows() <= kMaxScanRows,
            "a page limit of {} bytes and {} rows; allowed are {} bytes and 1 to {} rows", in.bytes(), in.rows(),
            kMaxScanBytes, kMaxScanRows);
    return {in.bytes(), in.rows()};
  }

  PartitionStat stat(const wire::Stat& in) { return {{in.last_hlc()}, in.last_time_ns()}; }

  Row row(const std::string& in) { return taken(decode_row(in)); }

  template <class Rows>
  std::vector<std::pair<Bytes, Row>> rows(Rows& in, bool ascending) {
    length(in.size(), kMaxRows, "rows");
    std::vector<std::pair<Bytes, Row>> out;
    out.reserve(static_cast<std::size_t>(in.size()));
    for (auto& r : in) {
      if (error_) break;
      require(!ascending || out.empty() || out.back().first < r.sort_key(), "a page whose rows are not ascending");
      auto sort_key = key(r.mutable_sort_key());
      out.emplace_back(std::move(sort_key), row(r.row()));
    }
    return out;
  }

  Member member(wire::Member& m) {
    require(m.public_key().size() == kPublicKeyBytes, "a public key of {} bytes", m.public_key().size());
    require(m.weight() <= kMaxWeight, "a member's weight of {}; at most {} is allowed", m.weight(), kMaxWeight);
    Member out;
    out.node = node(m.node());
    out.name = bounded(m.mutable_name(), kMaxNameBytes, "a member's name");
    out.address = bounded(m.mutable_address(), kMaxAddressBytes, "a member's address");
    out.public_key = std::move(*m.mutable_public_key());
    out.weight = m.weight();
    out.zone = bounded(m.mutable_zone(), kMaxNameBytes, "a zone's name");
    require(m.incarnation() <= kMaxSequenceNumber, "a member's incarnation that is far too large");
    out.incarnation = m.incarnation();
    require(m.client_key().empty() || m.client_key().size() == kPublicKeyBytes, "a client key of {} bytes",
            m.client_key().size());
    out.client_key = std::move(*m.mutable_client_key());
    return out;
  }

  std::vector<Member> members(google::protobuf::RepeatedPtrField<wire::Member>& in) {
    length(in.size(), kMaxMembers, "members");
    std::vector<Member> out;
    for (auto& m : in) {
      if (error_) break;
      out.push_back(member(m));
    }
    return out;
  }

  BlockTree tree(Bytes file_id, std::uint32_t level, const std::string& root) {
    require(level <= BlockTree::kMostLevels, "a tree of blocks with {} levels", level);
    return {std::move(file_id), static_cast<std::uint8_t>(level), block_hash(root)};
  }

  LockRange lock_range(const wire::LockRange& in) {
    require(in.first() <= in.last() && in.last() <= kFlockByte, "a lock from byte {} to {}", in.first(), in.last());
    return {in.first(), in.last(), in.is_exclusive()};
  }

  LockCall lock_call(wire::LockCall& in) {
    require(in.verb() <= static_cast<std::uint32_t>(LockCall::Verb::kDeliver), "a lock call of the kind {}", in.verb());
    require(in.sequence() != 0, "a lock call without a number");
    length(std::max(in.held_size(), in.awaited_size()), static_cast<int>(kMaxLockRanges), "locks");
    length(in.rows_size(), static_cast<int>(kMaxLockRows), "rows of a lock");
    LockCall out{VolumeId{in.volume()}, key(in.mutable_file_id()), in.holder(), in.sequence()};
    if (error_) return out;
    out.verb = static_cast<LockCall::Verb>(in.verb());
    out.wish = {lock_range(in.wish().range()), in.wish().ticket()};
    for (const auto& range : in.held()) out.held.push_back(lock_range(range));
    for (const auto& wish : in.awaited()) out.awaited.push_back({lock_range(wish.range()), wish.ticket()});
    for (auto& row : *in.mutable_rows())
      out.rows.push_back({out.volume, key(row.mutable_partition_key()), key(row.mutable_sort_key())});
    out.laptop = NodeId{in.laptop()};
    return out;
  }

  Error failure(wire::Failure& in) {
    const std::uint32_t code = in.code() - 1;
    require(code <= static_cast<std::uint32_t>(Errc::kInternal), "an error of an unknown kind, {}", in.code());
    return {error_ ? Errc::kInternal : static_cast<Errc>(code),
            bounded(in.mutable_text(), kMaxErrorTextBytes, "an error's text")};
  }

 private:
  SharedBytes payload_;
  std::optional<Error> error_;
};

}  // namespace kinfs::cluster::decoding
