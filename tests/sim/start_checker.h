// Holds what a start would believe without reading the store against the whole store.
#pragma once

#include <set>
#include <string>

#include "sim/mem_store.h"

namespace kinfs::sim {

/// Returns a complaint for each kind of work that the checkpoint or the index of rows hides. Changes nothing.
std::set<std::string> check_start(MemStore& disk);

}  // namespace kinfs::sim
