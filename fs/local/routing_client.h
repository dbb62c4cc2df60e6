// Sends the contents of local folders to kVolumeLocal, and everything else to the volume that was asked for. Rows go by
// the id of their directory, and blocks by the id of their file (fs/format/keys.h).
//
// The top directory of a local folder lies in both volumes. Its attributes, its place and its holders are shared, so it
// is moved, removed and mended like any directory. Its names are local.
//
// Threading: see Client.
#pragma once

#include <functional>
#include <utility>

#include "fs/files/forwarding_client.h"

namespace kinfs::fs {

class RoutingClient final : public ForwardingClient {
 public:
  /// `inner` must live for as long as calls are made. `is_elsewhere` says whether it uses another host's daemon now.
  RoutingClient(Client& inner, std::function<bool()> is_elsewhere)
      : ForwardingClient(inner), is_elsewhere_(std::move(is_elsewhere)) {}

  Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) override;
  /// Leaves out the row of the holders.
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) override;
  /// Fails with kInternal if a version has its blocks in the other volume, where nothing would keep them. A put that
  /// has rows of both volumes is not atomic, so it may only sync: it fails in the same way if it adds a version.
  Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                              PutOptions options) override;
  /// Takes only the rows of shared folders.
  std::optional<PutResult> put_ahead(VolumeId volume, const Bytes& partition_key, std::vector<RowPut>& rows,
                                     const std::vector<const Row*>& known) override;
  Task<Result<Unit>> put_block(BlockKey key, SharedBytes bytes, PutOptions options) override;
  Task<Result<Unit>> put_new_block(NewBlock block, PutOptions options) override;
  Task<Result<bool>> sync_blocks(BlockSet blocks) override;
  Task<Result<SharedBytes>> get_block(BlockKey key) override;
  Task<Result<BlockPart>> get_range(BlockKey key, BlockRange range) override;
  Task<Result<LockResult>> lock(Bytes partition_key, LockCall call) override;
  Task<Result<std::uint32_t>> hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) override;
  Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) override;

 private:
  Task<Result<GetResult>> get_top(VolumeId volume, Bytes partition_key);
  Task<Result<ScanResult>> scan_top(VolumeId volume, Bytes partition_key, ScanLimit limit);
  Task<Result<PutResult>> put_in_both(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                      PutOptions options);

  const std::function<bool()> is_elsewhere_;
};

}  // namespace kinfs::fs
