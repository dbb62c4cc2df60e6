// The key pair of one host, on disk.
//
// It has two lines, `public-key HEX` and `secret-key HEX`, with 64 digits each. Any program that can read the file can
// speak as the host. So a file that other users may read is refused, not repaired: they may have read it already.
#pragma once

#include <string>

#include "cluster/wire/key_pair.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Fails with kRefused for a file of the wrong mode, owner or kind, with kNotFound when there is none, and with
/// kCorrupt when it is no key file.
Result<cluster::KeyPair> read_key_file(const std::string& path);
/// Makes a pair and writes it with mode 0600. The file is on disk when this returns. Fails with kExists when there is a
/// file already: a key is never overwritten.
Result<cluster::KeyPair> make_key_file(const std::string& path);

}  // namespace kinfs::daemon
