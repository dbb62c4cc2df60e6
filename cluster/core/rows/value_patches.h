// Sends the value of a new version as its differences from a version that the rows had before.
//
// A small file lies in its row, so each appended line and each rename would send all of it again. The other owners
// nearly always have what the coordinator had. Rows are stored whole all the same.
//
// Threading: none.
#pragma once

#include <utility>
#include <vector>

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

/// Returns the patches that pay. `before` has the stored state of each row of `after`, in the same order.
std::vector<ValuePatch> make_value_patches(const std::vector<Row>& before,
                                           const std::vector<std::pair<Bytes, Row>>& after);

/// Replaces values in `write` by `patches`, which were made for its rows.
void pack_values(WriteRows& write, std::vector<ValuePatch> patches);

/// The reverse, by the rows that are stored here. Returns false if a base is missing or differs; `write` is useless
/// then.
bool unpack_values(const Run& run, OwnDisk& disk, WriteRows& write);

}  // namespace kinfs::cluster
