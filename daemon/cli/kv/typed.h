// kinfs counter and kinfs set: values that merge when hosts changed them apart from each other (storage/model/crdt.h).
#pragma once

#include <cstdint>
#include <string>

namespace kinfs::daemon {

struct TypedOptions {
  std::string socket;
  std::string volume;  // empty: "counters" or "sets"
  std::string key;
  std::int64_t amount = 1;  // counter add
  std::string event;        // counter add: the event of an earlier try, so that the amount counts once
  std::string member;       // set add, remove
  bool json = false;        // counter get, set list
};
int counter_add(const TypedOptions& options);
int counter_get(const TypedOptions& options);
int set_add(const TypedOptions& options);
/// Returns kExitAttention when the set has no such member.
int set_remove(const TypedOptions& options);
int set_list(const TypedOptions& options);
/// Deletes what this command read. Changes made elsewhere at the same time stay. Returns kExitAttention when there
/// is no such key.
int counter_del(const TypedOptions& options);
int set_del(const TypedOptions& options);

}  // namespace kinfs::daemon
