// The requests of `kinfs accept` to the daemon (daemon/host/tree/withheld.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/base/result.h"
#include "storage/model/key.h"

namespace kinfs::daemon {

/// Lists one page of the withheld rows. See daemon/host/endpoint.h.
struct WithheldCall {
  static constexpr const char* kName = "withheld";
  using Request = std::uint64_t;  // Response::next of the page before; 0 at first
  struct Change {
    RowKey row;        // that of a linked file comes once for each of its names
    std::string path;  // as fs::split_volume() takes it; empty if none leads to the row
  };
  struct Response {
    std::vector<Change> changes;
    std::uint64_t next = 0;  // 0: this is the last page
  };
  static std::vector<std::string> encode_request(Request after);
  static Result<Request> decode_request(const std::vector<std::string>& arguments);
  static Bytes encode_response(const Response& page);
  static Result<Response> decode_response(ByteView bytes);
};

/// The command that accepts one row. It takes row_key_bytes() in hexadecimal, and fails with kRefused if the row has
/// siblings.
inline constexpr const char* kAcceptCommand = "accept";
/// Reads such an argument; nullopt if it is malformed.
std::optional<RowKey> row_key_in_hex(const std::string& word);

}  // namespace kinfs::daemon
