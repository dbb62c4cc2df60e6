#include "cluster/net/unix_path.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>

namespace kinfs::cluster {

Result<sockaddr_un> unix_address(const std::string& path) {
  if (path.empty()) return fail(Errc::kInvalid, "the path of the socket is empty");
  if (path.size() > kMaxSocketPath) {
    return fail(Errc::kInvalid, fmt::format("the socket's path {} has {} bytes, and may have at most {}: choose "
                                            "another, in node.socket of the configuration and wherever it is named "
                                            "(--socket, KINFS_SOCKET, -o socket=PATH)",
                                            path, path.size(), kMaxSocketPath));
  }
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  return address;
}

Result<Descriptor> listen_beside(const std::string& path, int type) {
  constexpr int kMostWaiting = 64;
  const auto address = unix_address(path);
  if (!address) return tl::unexpected(address.error());
  if (struct stat old{}; ::lstat(path.c_str(), &old) == 0 && S_ISSOCK(old.st_mode)) ::unlink(path.c_str());
  Descriptor out(::socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!out || ::bind(out.get(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0 ||
      ::chmod(path.c_str(), 0660) != 0 || ::listen(out.get(), kMostWaiting) != 0) {
    return fail(Errc::kIo, std::strerror(errno));
  }
  return out;
}

}  // namespace kinfs::cluster
