// Release 0.3.0 has ioctls of their own for local folders and for the history. These adapters translate them, since a
// mount or `kinfs web` of that release may still run after an upgrade. Nothing new goes here.
#pragma once

#include "fs/control/channel.h"

namespace kinfs::fs {

/// For call_mount(): makes a request about the history or a local folder as 0.3.0 does. Fails as call_mount() does.
Result<settle::Answer> call_older_mount(int directory, const settle::Request& request);

/// Whether an ioctl with this number and so many bytes is one of the two.
bool is_older_call(unsigned command, std::size_t bytes);
/// Takes the bytes of such an ioctl, and returns those for its caller. Fails with kInvalid if they are malformed.
Task<Result<Bytes>> answer_older_call(Bytes call, ControlChannel::Serve serve);

}  // namespace kinfs::fs
