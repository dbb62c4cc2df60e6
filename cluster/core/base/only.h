// Names the owners of a piece of shared state, and has the compiler hold that.
#pragma once

#include <concepts>

namespace kinfs::cluster {

/// The first parameter of a function that only methods of `Owners` may call. They pass `this`.
template <class... Owners>
struct Only {
  template <class Caller>
  Only(const Caller* /*caller*/) {
    static_assert((std::same_as<Caller, Owners> || ...), "this state belongs to another part");
  }
};

}  // namespace kinfs::cluster
