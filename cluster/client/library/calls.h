// The requests of kinfs-http(7) for the calls of a Client, and the results in their replies. Pure functions.
#pragma once

#include "client/library/kinfs/kv.h"

namespace kinfs::kv {

struct Call {
  /// Says whether the call may be sent again, after a host has got it and has not answered.
  enum class Repeat : std::uint8_t {
    kAlways,
    kUnlessSilent,  // a silent host may still do it, and so undo later writes
    kNever,
  };
  const char* method = "GET";
  std::string key;
  std::string query;
  std::string header;  // one line, or empty
  std::string body;
  Repeat repeat = Repeat::kAlways;

  bool reads() const { return method == std::string_view("GET"); }
  /// Returns the key and the query, as they end a URL.
  std::string target() const;
};

struct Reply {
  long status = 0;  // 0: no answer; then `body` says why
  std::string body;
  std::string context, layout;
  bool is_json = false;
  bool is_degraded = false;
  bool was_sent = false;
  bool was_silent = false;  // the time ran out
};

Call read_call(const std::string& key, const Options& options);
Call put_call(const std::string& key, std::string value, const Context& context, const Options& options);
Call remove_call(const std::string& key, const Context& context, const Options& options);
/// `op`: add, insert or erase.
Call change_call(const std::string& key, const std::string& op, std::string body, const Options& options);

/// Whether `text` can stand in a header as it is.
bool is_header_text(std::string_view text);
/// Returns the error for a reply that is no success.
Error error_in(const Reply& reply);
/// T: Got, Written, Count or Members.
template <class T>
Result<T> result_in(Reply reply);

}  // namespace kinfs::kv
