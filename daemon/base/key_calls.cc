#include "daemon/base/key_calls.h"

namespace kinfs::daemon {

Result<KeysRequest> KeysCall::decode_request(const std::vector<Bytes>& arguments) {
  auto out = PackedCall::decode_request(arguments);
  if (out && (!is_volume_name(out->volume.name) || out->volume.type > crdt::Type::kRegister || out->from.is_end()))
    return fail(Errc::kInvalid, "keys takes a volume, its type, a prefix, a partition and perhaps a key");
  return out;
}

}  // namespace kinfs::daemon
