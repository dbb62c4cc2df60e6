#include "daemon/cli/common/volume_lookup.h"

#include <fmt/format.h>
#include <utility>
#include <vector>
#include "daemon/base/config.h"
#include "daemon/cli/common/mounts.h"
#include "fs/merge/siblings.h"
#include "fs/mount/mount_table.h"

namespace kinfs::daemon {
namespace {

using crdt::Type;

bool holds(const Volume& volume, Holds what) {
  switch (what) {
    case Holds::kValues:
      return volume.type == Type::kSiblings || volume.type == Type::kLww;
    case Holds::kCounters:
      return volume.type == Type::kCounter;
    case Holds::kSets:
      return volume.type == Type::kSet;
    case Holds::kAnything:
      return true;
  }
  return false;
}

std::string commands_for(Type type) {
  if (type == Type::kCounter) return "kinfs counter add and kinfs counter get";
  if (type == Type::kSet) return "kinfs set add, remove and list";
  if (type == Type::kMap || type == Type::kRegister) return "a later version of kinfs";
  return "kinfs get and kinfs put";
}

}  // namespace

Result<Volumes> ask_volumes(Session& session, cluster::VolumesRequest request) {
  return session.call([&](cluster::SocketClient& c) { return c.volumes(std::move(request)); });
}

Result<bool> has_files(Session& session, const std::string& volume) {
  const auto top = kinfs::fs::partition_key(kinfs::fs::top_of(volume));
  for (Bytes from;;) {
    auto page = session.call([&](auto& c) { return c.scan(kVolumeHome, top, from, {}); });
    if (!page) return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      const auto name = kinfs::fs::name_of(key);
      if (!name.empty() && !kinfs::fs::view_of(row, name).names_of_all_hosts().empty()) return true;
    }
    if (page->complete || page->rows.empty()) return false;
    from = page->rows.back().first + '\0';
  }
}

Result<std::vector<std::string>> file_volumes(Session& session) {
  auto page = session.call([](auto& c) { return c.scan(kVolumeHome, kinfs::fs::kTopsPartition, "", {}); });
  if (!page) return pass(std::move(page));
  std::erase_if(page->rows, [&](const auto& row) {
    const auto removes = [](const Version& one) { return one.value == kinfs::fs::kRemovedVolume; };
    return std::ranges::all_of(row.second.versions, removes) && !has_files(session, row.first).value_or(true);
  });
  return kinfs::fs::volumes_in(page->rows);
}

std::string volume_at(const std::string& directory) {
  const auto mount = kinfs::fs::mounted_at(directory);
  return mount && mount->type == kinfs::fs::kMountType ? mount->source : kinfs::fs::kHomeName;
}

std::map<std::string, std::string> mounted_volumes(const std::string& socket) {
  std::map<std::string, std::string> out;
  for (const auto& directory : mounted_through(socket)) out.try_emplace(volume_at(directory), directory);
  return out;
}

std::string top_path(const std::string& volume, const std::map<std::string, std::string>& mounted) {
  return mounted.contains(volume) ? mounted.at(volume) : kinfs::fs::path_prefix_of(volume);
}

Result<Volume> find_volume(Session& session, const std::string& name, Holds what) {
  auto volumes = ask_volumes(session, {});
  if (!volumes) return pass(std::move(volumes));
  std::vector<std::string> names = {"home"};
  const Volume* other = nullptr;
  for (const auto& v : *volumes) {
    if (v.name == name && holds(v, what)) return v;
    if (v.name == name) other = &v;
    names.push_back(v.name);
  }
  if (other != nullptr) {
    return fail(Errc::kRefused, fmt::format("the values in volume {} are of the type {}; use {}", name,
                                            crdt::name_of(other->type), commands_for(other->type)));
  }
  if (name == kinfs::fs::kHomeName ||
      std::ranges::count(file_volumes(session).value_or(std::vector<std::string>()), name) != 0) {
    return fail(Errc::kRefused, fmt::format("volume {0} is of kind fs: it holds files, not keys; mount it with `kinfs "
                                            "mount {0} DIR`, or use another --volume, see `kinfs volume list`",
                                            name));
  }
  const auto near = nearest_name(name, names);
  return fail(Errc::kRefused,
              fmt::format("there is no volume {}{}; see `kinfs volume list`, or make it with `kinfs volume create`",
                          printable(name), near.empty() ? "" : fmt::format(" (did you mean {}?)", near)));
}

Result<RowKey> row_in(const Volume& volume, const std::string& key) {
  if (const auto most = most_key_bytes(volume); key.size() > most) {
    return fail(Errc::kNameTooLong, fmt::format("the key has {} bytes; a key has at most {}", key.size(), most));
  }
  return row_key_of(volume, key);
}

}  // namespace kinfs::daemon
