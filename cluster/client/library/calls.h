// The requests of kinfs-http(7) for the calls of a Client, and the results in their replies. Pure functions.
#pragma once

#include "client/library/kinfs/kv.h"

namespace kinfs::kv {

struct Call {
  const char* method = "GET";
  std::string key;
  std::string query;
  std::string header;  // one line, or empty
  std::string body;
  /// The call must not be sent again if a host may have done it: it would count twice, or undo a later write.
  bool goes_once = false;
  bool has_token = true;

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
  bool is_refused = false;  // kinfsd itself, and no proxy, says that it has changed nothing
  int times_sent = 0;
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
