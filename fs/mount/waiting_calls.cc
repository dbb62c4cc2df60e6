#include "fs/mount/waiting_calls.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>

#include "fs/mount/system_env.h"
#include "storage/base/whole_file.h"

namespace kinfs::fs {
namespace {

/// Reads a struct of the kernel's protocol, and takes it off `rest`.
template <class Part>
Part take_part(ByteView& rest) {
  Part part{};
  const auto size = std::min(sizeof part, rest.size());
  std::memcpy(&part, rest.data(), size);
  rest.remove_prefix(size);
  return part;
}

std::string take_name(ByteView& rest) {
  std::string name(rest.substr(0, rest.find('\0')));
  rest.remove_prefix(std::min(name.size() + 1, rest.size()));
  return name;
}

bool is_listing(std::uint32_t opcode) { return opcode == FUSE_READDIR || opcode == FUSE_READDIRPLUS; }

bool is_visible(std::uint32_t thread) { return path_exists("/proc/" + std::to_string(thread)); }

}  // namespace

WaitingCalls::Request WaitingCalls::parse(ByteView request) {
  const auto header = take_part<fuse_in_header>(request);
  Request out{.number = header.unique, .opcode = header.opcode, .thread = header.pid, .node = header.nodeid};
  switch (header.opcode) {
    case FUSE_SETLK:
    case FUSE_SETLKW:
      out.changes = Changes::kLocks;
      return out;
    case FUSE_OPEN:
      if ((take_part<fuse_open_in>(request).flags & O_TRUNC) != 0) out.changes = Changes::kNode;
      return out;
    case FUSE_SETATTR:
    case FUSE_WRITE:
    case FUSE_FALLOCATE:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR:
      out.changes = Changes::kNode;
      return out;
    case FUSE_MKNOD:
      take_part<fuse_mknod_in>(request);
      break;
    case FUSE_MKDIR:
      take_part<fuse_mkdir_in>(request);
      break;
    case FUSE_CREATE:
      take_part<fuse_create_in>(request);
      break;
    case FUSE_LINK:
      out.other_node = take_part<fuse_link_in>(request).oldnodeid;
      break;
    case FUSE_RENAME:
      out.other_node = take_part<fuse_rename_in>(request).newdir;
      break;
    case FUSE_RENAME2:
      out.other_node = take_part<fuse_rename2_in>(request).newdir;
      break;
    case FUSE_SYMLINK:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
      break;
    default:
      return out;
  }
  out.changes = Changes::kNames;
  out.names.push_back({out.node, take_name(request)});
  if (out.opcode == FUSE_RENAME || out.opcode == FUSE_RENAME2)
    out.names.push_back({out.other_node, take_name(request)});
  return out;
}

bool WaitingCalls::must_follow(const Request& later, const Request& abandoned) {
  // Calls rely on the kernel to keep their nodes, and a listing to keep its handle.
  if (later.opcode == FUSE_FORGET || later.opcode == FUSE_BATCH_FORGET) return true;
  if (abandoned.changes == Changes::kNothing) {
    return later.opcode == FUSE_RELEASEDIR && later.node == abandoned.node && is_listing(abandoned.opcode);
  }
  // A request does not name the directory that it removes or replaces, so any two changes of names may meet.
  if (later.changes == Changes::kNames && abandoned.changes == Changes::kNames) return true;
  if (later.node != abandoned.node && (later.node != abandoned.other_node || later.node == 0)) return false;
  // Only the close ends the handle and the locks that the abandoned call uses.
  if (later.opcode == FUSE_FLUSH || later.opcode == FUSE_RELEASE) return true;
  // A lock waits for the kernel's pages, and a write that is held back keeps these.
  if (abandoned.changes == Changes::kLocks) return false;
  return later.changes == Changes::kNode || later.changes == Changes::kNames || later.opcode == FUSE_LOOKUP ||
         later.opcode == FUSE_OPEN || later.opcode == FUSE_FSYNC || is_listing(later.opcode);
}

bool WaitingCalls::is_killed(const Request& request) {
  // A program that is exiting has taken its signal already, so no interrupt comes when it closes its files.
  if (!request.is_interrupted && request.opcode != FUSE_FLUSH) return false;
  if (is_visible(request.thread)) return is_dying(static_cast<pid_t>(request.thread));
  // The program may survive and repeat its call. That must not append twice.
  return request.is_interrupted && request.changes == Changes::kNothing;
}

bool WaitingCalls::is_blocked(const Request& request) const {
  return std::ranges::any_of(abandoned_, [&](const auto& one) { return must_follow(request, one.second); });
}

/// Returns whether libfuse must hear of the interrupt too: any signal ends the wait for a lock.
bool WaitingCalls::note_interrupt(std::uint64_t number) {
  for (auto* requests : {&waiting_, &held_}) {
    const auto found = requests->find(number);
    if (found == requests->end()) continue;
    found->second.is_interrupted = true;
    return found->second.opcode == FUSE_SETLKW;
  }
  return false;
}

void WaitingCalls::reply_early(const Request& request) {
  const fuse_out_header reply{sizeof(fuse_out_header), -EINTR, request.number};
  (void)!::write(device_, &reply, sizeof reply);  // fails only if the kernel waits no more
  killed_.insert(request.thread);
}

bool WaitingCalls::admit(ByteView request) {
  admitted_ = parse(request);
  if (admitted_.opcode == FUSE_INTERRUPT) {
    take_part<fuse_in_header>(request);
    return note_interrupt(take_part<fuse_interrupt_in>(request).unique);
  }
  // A program may have many files to close.
  if (killed_.contains(admitted_.thread) && is_killed(admitted_)) reply_early(admitted_);
  if (!is_blocked(admitted_)) return true;
  admitted_.held = request;
  held_.emplace(admitted_.number, std::move(admitted_));
  return false;
}

std::uint64_t WaitingCalls::begin() {
  const auto number = admitted_.number;
  waiting_.emplace(number, std::move(admitted_));
  return number;
}

void WaitingCalls::end(std::uint64_t number) {
  waiting_.erase(number);
  const auto found = abandoned_.extract(number);
  if (!found) return;
  auto& request = found.mapped();
  if (request.changes != Changes::kNode && request.changes != Changes::kNames) return;
  std::vector<std::uint64_t> nodes{request.node};
  if (request.other_node != 0) nodes.push_back(request.other_node);
  outdated_(nodes, std::move(request.names));
}

void WaitingCalls::end_killed() {
  std::erase_if(killed_, [](std::uint32_t thread) { return !is_visible(thread); });
  for (auto* requests : {&waiting_, &held_}) {
    for (auto it = requests->begin(); it != requests->end();) {
      auto& request = (it++)->second;
      if (!std::exchange(request.has_waited, true) || !is_killed(request)) continue;
      reply_early(request);
      // A close is still served: it publishes the program's earlier writes, and ends its locks.
      if (requests == &held_ && request.opcode == FUSE_FLUSH) continue;
      auto ended = requests->extract(request.number);
      if (requests == &waiting_) abandoned_.insert(std::move(ended));
    }
  }
}

std::optional<Bytes> WaitingCalls::admit_held() {
  const auto found = std::ranges::find_if(held_, [this](const auto& one) { return !is_blocked(one.second); });
  if (found == held_.end()) return std::nullopt;
  admitted_ = std::move(held_.extract(found).mapped());
  return std::exchange(admitted_.held, {});
}

}  // namespace kinfs::fs
