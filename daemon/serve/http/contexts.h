// The contexts that programs get over HTTP. Pure functions.
//
// A context names the values that were shown, and their past. With the past, a write replaces these values also through
// a host that has not seen them. But an invented past would discard later writes, and make a host take its disk for an
// old copy. So the past counts only under a seal, which the hosts alone can make (AccessToken::seal_key).
#pragma once

#include "daemon/base/context_token.h"
#include "daemon/serve/kv/key_change.h"

namespace kinfs::daemon {

/// Leaves the oldest parts of the past out, so that the header stays small for years.
std::string context_text(const RowKey& row, const ShownValues& shown, ByteView seal_key);
/// The same for all hosts and tokens, as long as the values are.
std::string entity_tag(const RowKey& row, const ShownValues& shown);
/// Takes either text. The past is empty unless it was sealed with `seal_key`. Fails with kInvalid.
Result<ShownValues> shown_by(std::string_view text, const RowKey& row, ByteView seal_key);

/// The value of If-Match or If-None-Match.
struct TagList {
  bool is_any = false;  // *
  std::vector<ShownValues> states;
  bool has_foreign = false;  // a tag that is not of this key
};
/// Reads a list of entity tags (RFC 9110, section 13.1), among which contexts may stand without quotes. Leaves out the
/// tags that are not of this key, and weak ones unless `takes_weak`. Returns nullopt if the list is malformed or empty.
std::optional<TagList> tags_in(std::string_view text, bool takes_weak, const RowKey& row, ByteView seal_key);

}  // namespace kinfs::daemon
