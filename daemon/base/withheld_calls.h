// The requests of `kinfs accept` to the daemon (daemon/host/tree/withheld.h).
#pragma once

#include <string>
#include <vector>

#include "daemon/base/packed_call.h"
#include "storage/model/key.h"

namespace kinfs::daemon {

struct WithheldChange {
  RowKey row;        // that of a linked file comes once for each of its names
  std::string path;  // as fs::split_volume() takes it; empty if none leads to the row
  static auto fields(auto& v) { return std::tie(v.row.volume, v.row.partition_key, v.row.sort_key, v.path); }
};
struct WithheldRequest {
  std::uint64_t after = 0;  // WithheldPage::next of the page before
  static auto fields(auto& v) { return std::tie(v.after); }
};
struct WithheldPage {
  std::vector<WithheldChange> changes;
  std::uint64_t next = 0;  // 0: this is the last page
  static auto fields(auto& v) { return std::tie(v.changes, v.next); }
};

/// Lists one page of the withheld rows.
struct WithheldCall : PackedCall<WithheldRequest, WithheldPage> {
  static constexpr const char* kName = "withheld";
};

/// The command that accepts one row. It takes row_key_bytes() in hexadecimal, and fails with kRefused if the row has
/// siblings.
inline constexpr const char* kAcceptCommand = "accept";

}  // namespace kinfs::daemon
