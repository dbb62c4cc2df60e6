// Copies the readable part of a damaged database (rocks_offline.h) to a new one. See damage.h, and
// RocksStore::salvage().
//
// Hints, references and the index of blocks are stored in two forms. An entry that one lacks comes from the other. The
// caller decides about rows that may be outdated. Other such entries are kept, since they can do no harm: a block is
// checked by its hash, a hint or reference too many costs only work or room, and the history obeys its orders anew.
//
// Threading: none.
#pragma once

#include "storage/disk/rocks_store.h"

namespace kinfs {

/// Makes db.new in the data directory `path`, which the caller has claimed. Changes nothing else.
Result<Salvaged> write_new_database(const std::string& path, const std::function<void()>& goes_on,
                                    const SalvageOptions& options);

}  // namespace kinfs
