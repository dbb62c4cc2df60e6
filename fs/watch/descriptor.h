// The name under which the feed of names and the page know Descriptor.
#pragma once

#include "storage/base/descriptor.h"

namespace kinfs::fs {
using kinfs::Descriptor;
}  // namespace kinfs::fs
