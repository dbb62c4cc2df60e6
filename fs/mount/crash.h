// Lets a crash of the process that serves look like a kill to the guardian (guardian.h).
//
// Before the kernel dumps core it waits for all threads, and it closes the descriptors only afterwards. A notice thread
// may wait for the lock of a directory, which a program holds while it waits for an answer of this very process. On
// Linux 6.1 and 6.12 nothing ends that circle, and the mount hangs for good. Closing the descriptors first does: the
// kernel ends the requests under way, and the guardian sees that its child is gone.
#pragma once

namespace kinfs::fs {

/// From now on each signal that dumps core closes all descriptors, and then has its usual effect. Leaves the handlers
/// of a sanitizer in place. Call it on the main thread.
void close_descriptors_on_crash();

/// Gives the calling thread a stack on which the handler runs when the usual one has overflowed. Further calls on a
/// thread do nothing.
void reserve_crash_stack();

}  // namespace kinfs::fs
