// Extended attributes. Each has its own clock, also after its removal, so changes of different ones merge.
//
// The access ACL is not among them: it changes with the mode, and merges with it (acl.h). Pure functions.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::fs {

inline constexpr const char* kAccessAcl = "system.posix_acl_access";
inline constexpr const char* kDefaultAcl = "system.posix_acl_default";
inline constexpr const char* kCapability = "security.capability";

inline bool is_acl(std::string_view name) { return name == kAccessAcl || name == kDefaultAcl; }

struct Xattr {
  std::optional<Bytes> value;  // nullopt: it was removed
  Hlc set;
  bool operator==(const Xattr&) const = default;
};
using Xattrs = std::map<std::string, Xattr, std::less<>>;  // by name

/// Returns null if there is no such attribute.
const Bytes* find_xattr(const Xattrs& all, std::string_view name);
/// Sets or removes an attribute, with a clock beyond its last one. Only the latest removals are remembered.
void set_xattr(const std::string& name, Xattr xattr, Xattrs* all);
/// Gives each attribute its later value.
void merge_xattrs(const Xattrs& other, Xattrs* all);
/// Fails with kNoSpace if the attributes would be too large with `value` under `name`.
Result<void> check_room(const Xattrs& all, std::string_view name, ByteView value);

}  // namespace kinfs::fs
