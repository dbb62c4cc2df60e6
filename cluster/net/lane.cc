#include "cluster/net/lane.h"

#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace kinfs::cluster {

Lane::Lane(Descriptor fd, const Bytes& key, LaneCipher::Kind kind, bool has_dialled)
    : fd_(std::move(fd)),
      sealer_(key, has_dialled ? LaneCipher::Direction::kFromDialler : LaneCipher::Direction::kToDialler, kind),
      opener_(key, has_dialled ? LaneCipher::Direction::kToDialler : LaneCipher::Direction::kFromDialler, kind) {
  seal({}, {});
}

void Lane::seal(ByteView header, ByteView payload) {
  Bytes lengths;
  append_be32(lengths, static_cast<std::uint32_t>(header.size()));
  append_be32(lengths, static_cast<std::uint32_t>(payload.size()));
  out_.erase(0, std::exchange(written_, 0));
  out_ += lengths;
  is_broken_ |= !sealer_.seal(lengths, header, payload, out_);
}

bool Lane::send(ByteView header, ByteView payload) {
  if (!stands() || is_full_) return false;
  seal(header, payload);
  if (out_.size() >= kBatchBytes) flush();
  return !is_broken_;
}

void Lane::flush() {
  if (is_broken_ || is_flushed()) return;
  const auto n = ::send(fd_.get(), &out_[written_], out_.size() - written_, MSG_NOSIGNAL);
  if (n >= 0) written_ += static_cast<std::size_t>(n);
  is_full_ = !is_flushed();
  is_broken_ = n < 0 && errno != EAGAIN && errno != EINTR;
}

/// Takes what was read ahead, and reads the rest straight into the parts of the frame. Returns whether these are full.
bool Lane::fill(bool may_read) {
  std::array<iovec, 5> parts{};
  std::size_t count = 0, size = 0;
  for (auto* part : {&lengths_, &header_, &payload_, &tag_}) {
    const auto had = std::clamp(filled_, size, size + part->size()) - size;
    const auto taken = ahead_.copy(part->data() + had, part->size() - had);
    ahead_.remove_prefix(taken);
    filled_ += taken;
    parts[count++] = {part->data() + had + taken, part->size() - had - taken};
    size += part->size();
  }
  if (filled_ == size || !may_read) return filled_ == size;
  parts.back() = {buffer_.data(), buffer_.size()};
  const auto n = ::readv(fd_.get(), parts.data(), parts.size());
  is_broken_ = n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
  const auto all = filled_ + static_cast<std::size_t>(std::max<ssize_t>(n, 0));
  filled_ = std::min(all, size);
  ahead_ = {buffer_.data(), all - filled_};
  is_drained_ = ahead_.size() < buffer_.size();
  return filled_ == size;
}

std::optional<Frame> Lane::receive(bool may_read) {
  while (!is_broken_ && fill(may_read)) {
    if (tag_.empty()) {
      const auto both = read_be64(lengths_), header_bytes = both >> 32, payload_bytes = both & 0xffff'ffff;
      is_broken_ = is_proven_ ? header_bytes > kMostHeaderBytes || payload_bytes > kMaxBlockBytes : both != 0;
      if (is_broken_) break;
      header_.resize(header_bytes);
      payload_.resize(payload_bytes);
      tag_.resize(LaneCipher::kTagBytes);
      continue;
    }
    filled_ = 0;
    is_broken_ = !opener_.open(lengths_, header_, payload_, std::exchange(tag_, {}));
    if (is_broken_ || !std::exchange(is_proven_, true)) continue;
    return Frame{std::exchange(header_, {}), payload_.empty() ? nullptr : share(std::exchange(payload_, {}))};
  }
  return std::nullopt;
}

}  // namespace kinfs::cluster
