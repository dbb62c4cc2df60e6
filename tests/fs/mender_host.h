// The daemon of a mender in a test: the first owner of all rows.
#pragma once

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/mend/mender.h"
#include "sim/mem_store.h"

namespace kinfs::fs::test {

class MenderDaemon : public MenderHost {
 public:
  const Reader& store() override { return rows; }
  std::vector<RowId> names_of(const DirectoryId& directory) override {
    std::vector<RowId> out;
    for (const auto& key : rows.row_keys()) {
      const auto parent = directory_of(key.partition_key);
      const std::string name(name_of(key.sort_key));
      const auto leads = [&](const Shown& one) {
        return one.entry.type == FileType::kDirectory && one.entry.directory_id == directory;
      };
      if (parent && !name.empty() && std::ranges::any_of(view_of(rows.get(key).value(), name).names, leads))
        out.push_back({*parent, name});
    }
    return out;
  }
  std::optional<std::size_t> turn(std::uint16_t /*partition*/) override { return 0; }
  std::vector<ReadingHost> members() override { return hosts; }
  void ask_others(bool /*on*/) override {}

  Result<void> save(const Batch& batch, Mender& mender) {
    for (const auto& [key, row] : batch.rows) mender.changing(key, rows.get(key).value(), row);
    return rows.apply(batch).map([&] { mender.saved(batch); });
  }

  MemStore rows;
  std::vector<ReadingHost> hosts{{NodeId{1}, "host1"}, {NodeId{2}, "host2"}, {NodeId{3}, "host3"}};
};

}  // namespace kinfs::fs::test
