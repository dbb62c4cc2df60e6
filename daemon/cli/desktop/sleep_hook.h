// Lets the machine go to sleep while programs use a mount.
//
// Linux freezes all processes before it suspends, the mount among them. A program that waits for the mount cannot be
// frozen, and the kernel gives up after 20 seconds. So a hook of systemd-sleep(8) stops such programs first.
//
// A process of its own holds them with ptrace(2). A shell does not see that, as it would see SIGSTOP, and the kernel
// lets all of them go when the holder ends, however it ends.
#pragma once

#include <string_view>

namespace kinfs::daemon {

/// The installed hook runs `kinfs` with this option, and with the word that systemd gives it.
inline constexpr std::string_view kSleepHookOption = "--sleep-hook";

/// For "pre", returns when no program waits for a mount, or after some seconds. Any other `phase` lets the programs go
/// on, and so does a minute without sleep. Needs root, and a process with one thread. Returns an exit code.
int sleep_hook(std::string_view phase);

}  // namespace kinfs::daemon
