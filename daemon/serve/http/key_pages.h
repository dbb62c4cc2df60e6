// Reads a request for /v1/VOLUME, and gathers one page of its keys; see kinfs-http(7). No I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/serve/http/message.h"
#include "storage/model/volumes.h"

namespace kinfs::daemon {

class KeyPage {
 public:
  /// Fails with kInvalid for a malformed `query`.
  static Result<KeyPage> begin(Volume volume, std::string_view query);

  bool wants_more() const;
  /// Returns the arguments of the next kKeysCommand (kv/key_list.h).
  std::vector<std::string> next_arguments() const;
  /// Takes the answer to that command. Fails with kInternal if it is malformed.
  Result<void> take(const std::string& answer);
  HttpResponse response() const;

 private:
  static constexpr std::size_t kMostKeys = 1000;
  Result<void> go_to(std::string_view position);
  void go_after(Bytes key);

  Volume volume_;
  Bytes prefix_;
  std::size_t limit_ = kMostKeys;
  std::uint16_t partition_ = 0;  // kPartitions: the list has ended
  std::optional<Bytes> after_;
  std::vector<Bytes> keys_;
  int answers_ = 0;
};

}  // namespace kinfs::daemon
