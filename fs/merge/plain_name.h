// Decides which branch of a row gets the plain name. Pure functions.
//
// view_of() gives the name to a directory, else to a database with a log, else to the branch with the highest rank
// (Branch::hlc). A rank begins as the clock of the branch's first save. Code that needs another order states a Claim.
#pragma once

#include <cstdint>

#include "fs/merge/siblings.h"

namespace kinfs::fs {

/// The place that a branch is to have beside a rival, from the highest to the lowest.
enum class Claim : std::uint8_t {
  kWinsWithForks,  // above the rival, as are the branches that later fork from this one
  kWins,           // just above the rival
  kForks,          // just below the rival, from which it has forked
  kLoses,          // below each branch that a program has saved; the rival does not count
  kLosesToAll,     // below those with kLoses too
};

/// Returns the rank that gives a branch its place beside one of the rank `rival`. Each reader of a row works out
/// kForks for itself, so that result must be the same in all releases.
Hlc rank_for(Claim claim, Hlc rival = {});

/// Returns the rival of a branch that is to win over all of `view`; zero if the row shows no name.
Hlc highest_rank(const View& view);

}  // namespace kinfs::fs
