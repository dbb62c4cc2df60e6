// Asks the node of this daemon from a coroutine.
//
// Threading: the loop's thread.
#pragma once

#include "daemon/host/service.h"

namespace kinfs::daemon {

/// Returns the answer to `request`, which must be a T or an Error. Fails with kTimeout after five seconds.
template <class T>
Task<Result<T>> ask_node(NodeAccess& access, cluster::Request request) {
  auto answer = co_await access.ask(std::move(request));
  if (auto* error = std::get_if<Error>(&answer)) co_return tl::unexpected(std::move(*error));
  if (auto* wanted = std::get_if<T>(&answer)) co_return std::move(*wanted);
  co_return fail(Errc::kInternal, "the answer does not fit the request");
}

/// See GetRequest. Fails with kUnavailable in place of kTimeout, since a read changes nothing.
inline Task<Result<GetResult>> get_row(NodeAccess& access, RowKey key, std::uint32_t r = 0, bool wants_lease = false) {
  cluster::Request request =
      cluster::GetRequest{key.volume, std::move(key.partition_key), std::move(key.sort_key), r, wants_lease};
  auto got = co_await ask_node<GetResult>(access, std::move(request));
  if (!got && got.error().code == Errc::kTimeout)
    co_return fail(Errc::kUnavailable, "the read got no answer in time; try another host");
  co_return got;
}

}  // namespace kinfs::daemon
