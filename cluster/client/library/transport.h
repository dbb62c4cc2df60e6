// Sends requests over HTTP, and keeps the connections: the adapter for libcurl.
//
// Threading: any threads. Callbacks run on a thread that the Transport owns.
#pragma once

#include "client/library/calls.h"

namespace kinfs::kv {

class Transport {
 public:
  /// `settings` must outlive this object.
  explicit Transport(const Settings& settings);
  /// Ends the requests of start(), and runs what was posted. No call of send() may be under way.
  ~Transport();

  /// Blocks the calling thread, and wakes no other one.
  Reply send(const std::string& url, const Call& call);
  /// Runs `work` on the own thread.
  void post(std::function<void()> work);
  /// Only on the own thread. `call` must live until `done` is called.
  void start(const std::string& url, const Call& call, std::function<void(Reply)> done);

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace kinfs::kv
