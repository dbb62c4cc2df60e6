#include "cluster/queue/put_queue.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "cluster/wire/codec.h"
#include "storage/base/descriptor.h"

namespace kinfs::cluster {
namespace {

constexpr std::uint32_t kLengthBytes = 4;
constexpr mode_t kQueueMode = 0660;  // that of the socket

std::shared_ptr<PutQueue> map_queue(const Descriptor& file) {
  void* memory = ::mmap(nullptr, sizeof(PutQueue), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  if (memory == MAP_FAILED) return nullptr;
  return {static_cast<PutQueue*>(memory), [](PutQueue* queue) { ::munmap(queue, sizeof(PutQueue)); }};
}

}  // namespace

void PutQueue::write_bytes(Position at, ByteView bytes) {
  const auto first = bytes.substr(0, kBytes - at % kBytes);
  std::ranges::copy(first, ring_.begin() + at % kBytes);
  std::ranges::copy(bytes.substr(first.size()), ring_.begin());
}

Bytes PutQueue::read_bytes(Position at, std::size_t size) const {
  const ByteView all(ring_.data(), ring_.size());
  Bytes out(all.substr(at % kBytes, size));
  return out.append(all.substr(0, size - out.size()));
}

void PutQueue::close() {
  auto seen = state();
  while (seen.is_open() && !state_.compare_exchange_weak(seen, {seen.head, seen.epoch + 1})) {
  }
}

QueueTerms PutQueue::terms() const { return {owner_, {node_, first_}, end_, vouches_from_, Hlc{clock_limit_}}; }

std::optional<PutQueue::Position> PutQueue::add(State seen, const PutRequest& put) {
  const auto frame = encode(ClientFrame{.body = Request(put)}).header;
  const std::size_t used = seen.head - wiped_;
  if (!seen.is_open() || used + kLengthBytes + frame.size() > kBytes) return std::nullopt;
  Bytes length;
  append_be32(length, static_cast<std::uint32_t>(frame.size()));
  write_bytes(seen.head, length);
  write_bytes(seen.head + kLengthBytes, frame);
  const Position head = seen.head + kLengthBytes + static_cast<Position>(frame.size());
  if (state_.compare_exchange_strong(seen, {head, seen.epoch})) return head;
  write_bytes(head - static_cast<Position>(frame.size()), Bytes(frame.size(), '\0'));
  return std::nullopt;
}

void PutQueue::open(const QueueTerms& terms) {
  node_ = terms.first.node;
  first_ = terms.first.counter;
  renew(terms);
  const auto closed = state();
  state_ = {closed.head, closed.epoch | 1U};
}

void PutQueue::renew(const QueueTerms& terms) {
  end_ = terms.end;
  vouches_from_ = terms.vouches_from;
  clock_limit_ = terms.clock_limit.value;
}

Result<PutRequest> PutQueue::read(Position* at) const {
  const auto head = state().head;
  const auto begin = std::exchange(*at, head);
  const std::size_t left = head - begin, size = read_be32(read_bytes(begin, kLengthBytes));
  if (left > kBytes || kLengthBytes + size > left) return fail(Errc::kCorrupt, "its length is wrong");
  *at = begin + kLengthBytes + static_cast<Position>(size);
  auto frame = decode_client_frame(read_bytes(begin + kLengthBytes, size), nullptr);
  if (!frame) return fail(Errc::kCorrupt, frame.error().text);
  auto* put = std::get_if<PutRequest>(std::get_if<Request>(&frame->body));
  if (put == nullptr) return fail(Errc::kCorrupt, "it is no put");
  return std::move(*put);
}

void PutQueue::finish(Position end) {
  const Position begin = wiped_;
  done_ = end;  // first, so that a daemon which is killed here leaves only whole puts to its next start
  write_bytes(begin, Bytes(std::min(end - begin, kBytes), '\0'));
  wiped_ = end;
}

void PutQueue::retire() {
  close();
  is_retired_ = true;
}

Result<std::shared_ptr<PutQueue>> PutQueue::make_file(const std::string& path, ClientId owner) {
  ::unlink(path.c_str());
  const Descriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, kQueueMode));
  // A write to the memory must not need room on the disk, since the lack of that would end the process.
  int error = file && ::fchmod(file.get(), kQueueMode) == 0 ? 0 : errno;
  if (error == 0) error = ::posix_fallocate(file.get(), 0, sizeof(PutQueue));
  auto queue = error == 0 ? map_queue(file) : nullptr;
  if (!queue)
    return fail(Errc::kIo, fmt::format("cannot make {}: {}", path, std::strerror(error != 0 ? error : errno)));
  std::construct_at(queue.get(), owner);
  return queue;
}

std::shared_ptr<PutQueue> PutQueue::open_file(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
  struct stat st {};
  if (!file || ::fstat(file.get(), &st) != 0 || st.st_size != sizeof(PutQueue)) return nullptr;
  auto queue = map_queue(file);
  return queue && queue->layout_ == kLayout ? queue : nullptr;
}

}  // namespace kinfs::cluster
