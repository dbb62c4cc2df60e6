// Begins, serves and ends the connection to the kernel. See fuse_ops.h.
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <future>

#include "fs/mount/connection.h"
#include "fs/mount/control_ops.h"
#include "fs/mount/fuse_call.h"
#include "fs/mount/mount_table.h"
#include "fs/mount/past_ops.h"
#include "fs/mount/process_groups.h"
#include "fs/mount/raw_requests.h"
#include "fs/past/tree.h"

namespace kinfs::fs {
namespace {

constexpr std::chrono::seconds kWriteBackTime{10};
constexpr std::size_t kMostUnusedInodes = 250'000;  // about 100 MiB

void op_init(void* data, fuse_conn_info* conn) {
  auto& server = *static_cast<Server*>(data);
  conn->max_write = kMaxTransfer;
  if (server.ready) server.ready();
}

Result<fuse_session*> new_session(Server& server) {
  fuse_args args = FUSE_ARGS_INIT(0, nullptr);
  // The private mounts of a backup have a type of their own, so that no command takes them for those of people.
  const bool is_for_backup = server.options.past != nullptr && server.options.past->shows_hidden_files();
  std::string list = std::string("default_permissions,subtype=kinfs") + (is_for_backup ? "-backup" : "") +
                     ",fsname=" + server.options.source;
  if (server.options.allow_other) list += ",allow_other";
  for (const auto& option : server.options.kernel_options) list += "," + option;
  fuse_opt_add_arg(&args, "mount.kinfs");
  fuse_opt_add_arg(&args, "-o");
  fuse_opt_add_arg(&args, list.c_str());
  if (server.options.debug) fuse_opt_add_arg(&args, "-d");
  auto ops = operations();
  ops.init = op_init;
  if (server.options.past != nullptr) add_past_operations(&ops);
  if (server.options.control != nullptr) add_control_operations(&ops);
  auto* session = fuse_session_new(&args, &ops, sizeof ops, &server);
  fuse_opt_free_args(&args);
  if (session == nullptr) return fail(Errc::kInvalid, "the mount options are not understood: " + list);
  return session;
}

void pass_to_libfuse(Server& server, std::span<char> request) {
  server.clears_set_id = clears_set_id({request.data(), request.size()});
  fuse_buf buffer{};
  buffer.mem = request.data();
  buffer.size = request.size();
  fuse_session_process_buf(server.session, &buffer);
}

/// libfuse serves nothing before an INIT. The real one is answered here, or was by a process that has died since.
void repeat_init(Server& server) {
  auto request = init_for_libfuse();
  pass_to_libfuse(server, request);
}

}  // namespace

FuseServer::FuseServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {
  ::fcntl(requests(), F_SETFL, O_NONBLOCK);  // a request is taken back when its program is killed
  impl_->names.emplace(connection(), requests());
  impl_->pages.emplace(connection(), requests());
  impl_->waiting.emplace(requests(), [&server = *impl_](const auto& nodes, auto names) {
    server.drop_pages(nodes);
    for (auto& name : names) server.drop_name(std::move(name));
  });
  impl_->locks.emplace(impl_->filesystem.locks(), impl_->strand, impl_->session, *impl_->waiting, *impl_->names,
                       *impl_->pages);
}

FuseServer::~FuseServer() {
  unmount();
  impl_->names.reset();
  impl_->pages.reset();
  impl_->locks.reset();
  fuse_session_destroy(impl_->session);
  ::close(impl_->connection);
  std::free(impl_->request.mem);
}

Result<std::unique_ptr<FuseServer>> FuseServer::mount(Filesystem& filesystem, std::mutex& strand, FuseOptions options) {
  auto impl = std::make_unique<Impl>(filesystem, strand, std::move(options));
  auto session = new_session(*impl);
  if (!session) return pass(std::move(session));
  impl->session = *session;
  const auto& directory = impl->options.directory;
  if (fuse_session_mount(impl->session, directory.c_str()) != 0) {
    fuse_session_destroy(impl->session);
    const bool needs_permit = impl->options.allow_other && ::geteuid() != 0;
    return fail(Errc::kIo, "cannot mount at " + directory +
                               ": the kernel refused (is /dev/fuse there, and may this user mount?)" +
                               (needs_permit ? "; allow_other needs the line user_allow_other in /etc/fuse.conf" : ""));
  }
  impl->mounted = true;
  impl->options.device = mounted_at(directory).value_or(Mounted{}).device;
  impl->connection = clone_connection(fuse_session_fd(impl->session));
  auto server = std::unique_ptr<FuseServer>(new FuseServer(std::move(impl)));
  if (server->connection() < 0)
    return fail(Errc::kIo, "cannot mount: too many open files; raise the limit (ulimit -n)");
  return server;
}

Result<std::unique_ptr<FuseServer>> FuseServer::resume(Filesystem& filesystem, std::mutex& strand, FuseOptions options,
                                                       int connection) {
  auto impl = std::make_unique<Impl>(filesystem, strand, std::move(options));
  auto session = new_session(*impl);
  if (!session) return pass(std::move(session));
  impl->session = *session;
  impl->connection = connection;
  const int device = clone_connection(connection);
  if (device < 0 || fuse_session_mount(impl->session, ("/dev/fd/" + std::to_string(device)).c_str()) != 0) {
    fuse_session_destroy(impl->session);
    return fail(Errc::kIo, "the connection to the kernel cannot be continued");
  }
  impl->mounted = impl->resumed = true;
  return std::unique_ptr<FuseServer>(new FuseServer(std::move(impl)));
}

int FuseServer::connection() const { return impl_->connection; }

const std::string& FuseServer::device() const { return impl_->options.device; }

int FuseServer::requests() const { return fuse_session_fd(impl_->session); }

void FuseServer::begin(std::function<void()> ready) {
  impl_->ready = std::move(ready);
  if (impl_->resumed) repeat_init(*impl_);
  const std::lock_guard lock(impl_->strand);
  impl_->filesystem.tell(impl_.get());
  impl_->filesystem.check_groups([live = impl_->options.ids](const Caller& caller, std::uint32_t gid) {
    const auto& ids = live->now();
    return caller.uid == ids.users().stored(0) || caller.gid == ids.groups().stored(ids.groups().shown(gid)) ||
           std::ranges::count(groups_of_process(static_cast<pid_t>(caller.thread)), ids.groups().shown(gid)) != 0;
  });
  if (impl_->options.ids->now().hides_owners()) impl_->filesystem.local_folders().hide_owners();
  impl_->filesystem.locks().tell(&*impl_->locks);
}

bool FuseServer::serve_next() {
  const int size = fuse_session_receive_buf(impl_->session, &impl_->request);
  if (size == -EINTR || size == -EAGAIN) return true;
  if (size <= 0) return false;
  const ByteView request(static_cast<const char*>(impl_->request.mem), static_cast<std::size_t>(size));
  if (const auto reply = reply_to_init(request); !reply.empty()) {
    if (::write(requests(), reply.data(), reply.size()) < 0) return false;
    repeat_init(*impl_);
    return true;
  }
  const auto& gate = impl_->options.gate;
  const std::span bytes(static_cast<char*>(impl_->request.mem), request.size());
  if (gate && gate(bytes, requests())) return true;
  const std::lock_guard serving(impl_->serving);
  if (const std::lock_guard lock(impl_->strand); !impl_->waiting->admit(request)) return true;
  pass_to_libfuse(*impl_, bytes);
  return fuse_session_exited(impl_->session) == 0;
}

void FuseServer::end() {
  const std::lock_guard lock(impl_->strand);
  impl_->filesystem.tell(nullptr);
  impl_->locks->end();
}

void FuseServer::unmount() {
  if (!std::exchange(impl_->mounted, false)) return;
  // If the kernel has ended this mount already, another one may be in its place.
  pollfd device{requests(), 0, 0};
  const bool is_over = ::poll(&device, 1, 0) == 1 && (device.revents & POLLERR) != 0;
  // Not fuse_session_unmount(), which detaches whatever is at the path.
  if (!is_over) unmount_now(impl_->options.directory, impl_->options.device);
}

void FuseServer::invalidate(const std::vector<std::uint64_t>& nodes) {
  const std::lock_guard lock(impl_->strand);
  drop_stale_names(*impl_);
  impl_->drop_pages(nodes);
}

void FuseServer::forget_owners() {
  std::vector<std::uint64_t> nodes{kRootNode};
  const std::lock_guard lock(impl_->strand);
  for (const auto& [node, inode] : impl_->filesystem.shared().inodes.all()) nodes.push_back(node);
  impl_->pages->add([&server = *impl_, nodes = std::move(nodes)] {
    for (const auto node : nodes) server.drop_attributes(node);
  });
}

bool FuseServer::write_back_maps() {
  std::vector<std::uint64_t> nodes;
  {
    const std::lock_guard lock(impl_->strand);
    for (const auto& [handle, node] : impl_->mappable) nodes.push_back(node);
  }
  invalidate(nodes);  // the kernel writes a changed page before it drops it
  const auto done = std::make_shared<std::promise<void>>();
  const auto is_done = done->get_future();
  impl_->pages->add([done] { done->set_value(); });
  return is_done.wait_for(kWriteBackTime) == std::future_status::ready;
}

void FuseServer::limit_inodes() {
  const std::lock_guard lock(impl_->strand);
  const auto inodes = impl_->filesystem.shared().inodes.all().size();
  impl_->least_inodes = std::min(impl_->least_inodes, inodes);
  if (inodes < impl_->least_inodes + kMostUnusedInodes) return;
  impl_->least_inodes = inodes;
  impl_->names->add([&options = impl_->options] { forget_unused_files(options.directory, options.device); });
}

void FuseServer::end_dying() {
  const std::lock_guard serving(impl_->serving);
  std::unique_lock lock(impl_->strand);
  impl_->waiting->end_killed();
  while (auto request = impl_->waiting->admit_held()) {
    lock.unlock();
    pass_to_libfuse(*impl_, *request);
    lock.lock();
  }
}

std::vector<std::pair<std::string, std::uint64_t>> FuseServer::counters() const {
  std::vector<std::pair<std::string, std::uint64_t>> out;
  for (std::size_t i = 0; i < kKinds; ++i) {
    if (impl_->counts[i] != 0) out.emplace_back(kKindNames[i], impl_->counts[i]);
  }
  return out;
}

}  // namespace kinfs::fs
