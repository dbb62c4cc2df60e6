// One end of a lane (lanes.h): encrypted frames over a non-blocking stream socket.
//
// A frame is the lengths of its header and its payload (4 bytes each, big-endian), both parts encrypted, and the tag.
// Each end begins with an empty frame, which proves that it has the key. Nothing is allocated for the other end, and
// nothing more is sent to it, before that proof. The first frame that does not open breaks the lane for good.
//
// Threading: one thread. The owner watches descriptor().
#pragma once

#include <optional>

#include "cluster/net/frame_stream.h"
#include "cluster/net/lane_cipher.h"
#include "storage/base/descriptor.h"

namespace kinfs::cluster {

class Lane {
 public:
  static constexpr std::size_t kMostHeaderBytes = 64 << 10;

  /// Takes over `fd`, which may still be connecting. The first flush() sends the proof.
  Lane(Descriptor fd, const Bytes& key, LaneCipher::Kind kind, bool has_dialled);

  int descriptor() const { return fd_.get(); }
  /// Whether the other end has proven itself, and nothing has gone wrong since.
  bool stands() const { return is_proven_ && !is_broken_; }
  /// Whether the socket has failed or ended, or brought bytes that do not open.
  bool is_broken() const { return is_broken_; }
  /// Whether the socket has taken all that was sent.
  bool is_flushed() const { return written_ == out_.size(); }

  /// Whether the last flush() has left something that the socket did not take.
  bool is_full() const { return is_full_; }
  /// Whether the last read has taken all that the socket had.
  bool is_drained() const { return is_drained_; }

  /// Returns false, and takes nothing, if the lane does not stand or is full. Small frames gather until flush().
  bool send(ByteView header, ByteView payload);
  void flush();
  /// Returns the next frame if all of it has come. One read may bring several frames, which the descriptor does not
  /// announce again: call this until it returns none.
  std::optional<Frame> receive(bool may_read = true);

 private:
  static constexpr std::size_t kBatchBytes = 16 << 10;

  void seal(ByteView header, ByteView payload);
  bool fill(bool may_read);

  const Descriptor fd_;
  LaneCipher sealer_, opener_;
  bool is_proven_ = false, is_broken_ = false, is_full_ = false, is_drained_ = false;
  Bytes out_;
  std::size_t written_ = 0;
  // The frame that is coming. The last three are empty until the lengths are known.
  Bytes lengths_ = Bytes(8, '\0'), header_, payload_, tag_;
  std::size_t filled_ = 0;
  Bytes buffer_ = Bytes(kBatchBytes, '\0');
  ByteView ahead_;  // in `buffer_`: came after the parts that were known
};

}  // namespace kinfs::cluster
