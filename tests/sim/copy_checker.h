// Holds the count of copies and the status against the disks (disk_truth.h). At rest, and once a scrub has read all
// damage, it must hold that:
//  - a count has each file once, with its true copies, hosts and standing, and its sums are those of these files;
//  - an absent host never counts for more than it has, nor makes it safe to give up a copy;
//  - no host is green while a file is lost, and each host with the file's row names it;
//  - no host calls a file lost that the members have, nor out of reach if the hosts in its reach have it;
//  - no host misses copies while each owner has its blocks.
//
// The disk of an absent host must be as it was at its last word. The findings go to World::complaints.
//
// Threading: none; these run the World until they are done.
#pragma once

#include "cluster/client/task.h"
#include "daemon/base/copy_count.h"
#include "sim/disk_truth.h"

namespace kinfs::sim {

/// Counts to the end, as a command does. The report has the names of all its calls.
Task<Result<daemon::CountReport>> count_on(World& world, std::size_t host, daemon::CountRequest request);

/// Has each running host read its whole disk.
void scrub_disks(World& world);

/// The hosts that are to count, each with those that it leaves out (CountRequest::without).
using Counts = std::map<std::size_t, HostSet>;
/// Waits for rest, and checks these counts and the status of each running host. Returns the files on the disks.
std::vector<TrueFile> check_copies(World& world, const Counts& counts);

}  // namespace kinfs::sim
