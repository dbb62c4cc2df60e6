#include "daemon/cli/common/conflict_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/format/keys.h"
#include "fs/merge/units.h"
#include "fs/settle/permission.h"
#include "fs/settle/ring_search.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kArrivalMs = 2000;  // to wait for changes that are on their way

Result<settle::Findings> search_mount(const std::string& directory, const settle::Search& search) {
  settle::Request request;
  *request.mutable_search() = search;
  auto answer = call_mount_at(directory, request);
  if (!answer) return pass(std::move(answer));
  return std::move(*answer->mutable_findings());
}

/// Follows a symbolic link at the end only if it lies outside of the mounts: a link may have siblings too.
std::string path_in_mount(const std::string& typed) {
  const auto slash = typed.rfind('/');
  const auto name = typed.substr(slash + 1);
  const auto folder = absolute_path(slash == std::string::npos ? "." : typed.substr(0, slash + 1));
  const bool is_name = !name.empty() && name != "." && name != "..";
  return is_name && mount_above(folder) ? folder + "/" + name : absolute_path(typed);
}

Result<settle::Findings> search_at(std::string path) {
  const auto mount = mount_above(path);
  if (!mount) return fail(Errc::kRefused, fmt::format("{} lies in no mount of kinfs", printable(path)));
  const auto& top = mount->directory;
  const int error = is_there(path) ? 0 : errno;
  const Error absent{Errc::kNotFound, fmt::format("there is no {}", printable(path))};
  if (error == ENOTDIR) return fail(Errc::kNotDirectory, fmt::format("a part of {} is not a folder", printable(path)));
  const auto unit =
      fs::unit_of(path, [&](const std::string& other) { return other.starts_with(top + "/") && is_there(other); });
  const auto asked = path;
  if (unit && unit->path.size() >= top.size()) path = unit->path;
  const auto slash = path.rfind('/');
  const auto parent = path.substr(0, slash);
  const bool begins_inside = path == top || (::access(parent.c_str(), R_OK) != 0 && is_there(path + "/"));
  settle::Search search;
  search.set_folder(begins_inside ? path : parent);
  if (!begins_inside) search.set_only(path.substr(slash + 1));
  Result<settle::Findings> found;
  wait_until(kArrivalMs, [&] { return !(found = search_mount(search.folder(), search)) || !found->is_behind(); });
  if (!found) return found;
  // Siblings may have outlived their plain name. A mistyped name must not stand for its unit.
  const auto has_name = [&](const settle::Conflict& conflict) {
    return std::any_of(conflict.files().begin(), conflict.files().end(),
                       [&](const auto& file) { return file.folder() + "/" + file.plain() == asked; });
  };
  if (error == ENOENT && std::none_of(found->conflicts().begin(), found->conflicts().end(), has_name))
    return tl::unexpected(absent);
  if (found->conflicts().empty() && is_there(path + "/") && ::access(path.c_str(), R_OK | X_OK) != 0) {
    return fail(Errc::kAccess, fmt::format("cannot list {}: {}", printable(path), std::strerror(errno)));
  }
  return found;
}

}  // namespace

Result<settle::Findings> conflicts_at(const std::string& path) {
  if (path.empty()) return fail(Errc::kInvalid, "the path is empty; name a file or folder in a mount");
  const auto own = path_in_mount(path);
  auto found = search_at(own);
  if (!found || !found->conflicts().empty()) return found;
  const auto target = absolute_path(path);
  return target != own && mount_above(target) ? search_at(target) : found;
}

Result<settle::Findings> volume_conflicts(Session& session, const std::string& volume, const std::string& top,
                                          bool needs_index) {
  settle::Search search;
  search.set_folder(top);
  search.set_needs_index(needs_index);
  if (!session.mount().empty()) return search_mount(top, search);
  // A user who may use the socket can read all rows anyway.
  search.set_directory(fs::partition_key(fs::top_of(volume)));
  *search.mutable_user() = fs::root_user();
  return session.call([&](cluster::SocketClient& client) {
    return fs::search_conflicts(client, std::bind_front(&cluster::SocketClient::admin, &client), search);
  });
}

Result<std::map<std::string, std::string>> volumes_to_search(Session& session) {
  if (const auto& mount = session.mount(); !mount.empty()) {
    auto out = mounted_volumes(socket_of_mount(mount, ""));
    std::erase_if(out, [](const auto& one) { return ::access(one.second.c_str(), R_OK) != 0; });
    out[volume_at(mount)] = mount;
    return out;
  }
  const auto names = file_volumes(session);
  if (!names) return fail(names.error().code, "cannot list the volumes to search for conflicts: " + names.error().text);
  std::map<std::string, std::string> out;
  for (const auto& name : *names) out[name] = fs::path_prefix_of(name);
  return out;
}

Result<settle::Findings> all_conflicts(Session& session) {
  auto volumes = volumes_to_search(session);
  if (!volumes) return pass(std::move(volumes));
  settle::Findings all;
  for (const auto& [volume, top] : *volumes) {
    auto found = volume_conflicts(session, volume, top, /*needs_index=*/true);
    if (!found) return found;
    all.MergeFrom(*found);
  }
  return all;
}

void note_gaps(const settle::Findings& found) {
  if (found.is_degraded()) complain("note: too few hosts answered, so there may be more conflicts");
  if (found.is_behind()) complain("note: changes of other hosts are still arriving; `kinfs sync` waits for them");
}

std::string conflicts_words(int count) {
  return count == 1 ? "1 conflict waits for a decision; `kinfs conflicts` shows it"
                    : fmt::format("{} conflicts wait for a decision; `kinfs conflicts` lists them", count);
}

std::string pasteable(std::string_view text) {
  const bool is_printable = printable(text) == text;
  const auto is_plain = [](unsigned char c) {
    return c >= 0x80 || std::isalnum(c) != 0 || std::strchr("/._-+,:@%", c) != nullptr;
  };
  if (is_printable && !text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  std::string out;
  for (const char c : text) {
    if (c == '\'') {
      out += is_printable ? "'\\''" : "\\x27";
    } else {
      out.append(c == '\\' && !is_printable ? 2 : 1, c);
    }
  }
  return (is_printable ? "'" : "$'") + printable(out) + "'";
}

}  // namespace kinfs::daemon
