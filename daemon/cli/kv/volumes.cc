#include "daemon/cli/kv/volumes.h"

#include <fmt/format.h>

#include <unistd.h>

#include <utility>
#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/kv/keys.h"
#include "daemon/cli/kv/tokens.h"
#include "daemon/cli/kv/writes.h"
#include "fs/mount/kept_ids.h"

namespace kinfs::daemon {
namespace {

using cluster::VolumesRequest;
using crdt::Type;

tl::unexpected<Error> volume_name_taken(const std::string& name, const char* holds) {
  return fail(Errc::kExists,
              fmt::format("there is a volume {} already, which holds {}; choose another name", name, holds));
}

/// Returns the attributes of a new top directory: it belongs to the caller, by the numbers that this host's mount
/// stores.
kinfs::fs::DirectoryAttributes top_of_caller(const std::string& socket) {
  const auto ids =
      kinfs::fs::ids_of_mount(socket, kinfs::fs::kHomeName, options_of_home(socket)).value_or(kinfs::fs::IdMap());
  // Other hosts may have this volume, unknown here. With the lowest clock, each chown(2) of theirs wins.
  return {.uid = ids.users().stored(::geteuid()), .gid = ids.groups().stored(::getegid()), .owner_set = Hlc{1}};
}

/// `known`: the volumes of kind fs.
Result<bool> create_for_files(Session& session, const std::string& socket, const std::string& name,
                              const std::vector<std::string>& known) {
  const RowKey listed{kVolumeHome, kinfs::fs::kTopsPartition, name};
  if (name == kinfs::fs::kHomeName) return false;
  // It may have the mark of a removal.
  if (std::ranges::count(known, name) != 0) return put_value(session, listed, "").map([] { return false; });
  if (name.starts_with('-'))
    return fail(Errc::kInvalid, "mount would take a name that begins with - for an option; choose another one");
  if (known.size() >= kinfs::fs::kMostFileVolumes) {
    return fail(Errc::kRefused, fmt::format("a cluster has at most {} volumes with files; use a folder in one of them",
                                            kinfs::fs::kMostFileVolumes));
  }
  auto others = ask_volumes(session, {});
  if (!others) return pass(std::move(others));
  if (std::ranges::count(*others, name, &Volume::name) != 0) return volume_name_taken(name, "keys");
  const RowKey top{kVolumeHome, kinfs::fs::partition_key(kinfs::fs::top_of(name)), ""};
  return put_value(session, top, encode(top_of_caller(socket)), /*only_new=*/true)
      .and_then([&] { return put_value(session, listed, ""); })
      .map([] { return true; });
}

int change(const VolumeOptions& options, VolumesRequest::Change what, Type type) {
  if (auto good = check_name(options.name, "a volume's name"); !good) return wrong_usage(good.error().text);
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  if (options.files) {
    const auto is_new = create_file_volume(*session, socket_path_of(options.socket), options.name);
    if (is_new.value_or(false))
      complain(fmt::format("volume {0} is ready. On each host that needs it, run: kinfs mount --keep {0} DIR",
                           options.name));
    return is_new ? kExitDone : give_up(is_new.error());
  }
  const auto with_files = file_volumes(*session);
  // The daemon knows of home itself.
  if (with_files && what == VolumesRequest::Change::kCreate &&
      std::count(with_files->begin() + 1, with_files->end(), options.name) != 0) {
    return give_up(volume_name_taken(options.name, "files").value());
  }
  auto done = ask_volumes(*session, {what, options.name, type});
  return done ? kExitDone : give_up(done.error());
}

Result<void> remove_for_files(Session& session, const VolumeOptions& options) {
  const auto& name = options.name;
  const auto refuse = [&](const std::string& why) {
    return fail(Errc::kRefused, fmt::format("volume {} {}", name, why));
  };
  if (name == kinfs::fs::kHomeName) return refuse("is part of each cluster, so it cannot be removed");
  auto is_used = has_files(session, name);
  if (!is_used) return pass(std::move(is_used));
  if (*is_used) return refuse("has files; remove them in a mount of it first");
  const auto socket = socket_path_of(options.socket);
  if (const auto mounted = mounted_volumes(socket); mounted.contains(name))
    return refuse(fmt::format("is mounted; run `kinfs umount {}` first", printable(mounted.at(name))));
  auto done = put_value(session, {kVolumeHome, kinfs::fs::kTopsPartition, name}, Bytes(kinfs::fs::kRemovedVolume));
  if (!done) return done;
  for (const auto& [directory, mount] : user_mounts(socket)) {
    if (mount.volume == name) forget_user_mount(socket, directory);
  }
  return {};
}

Result<void> remove_named(Session& session, const VolumeOptions& options) {
  auto with_files = file_volumes(session);
  auto with_keys = ask_volumes(session, {});
  if (!with_files || !with_keys) return tl::unexpected(with_files ? with_keys.error() : with_files.error());
  std::erase_if(*with_keys, [&](const Volume& one) { return one.name != options.name; });
  for (const auto& one : *with_keys) {
    if (auto empty = options.force ? Result<void>() : check_has_no_keys(session, one); !empty) return empty;
  }
  const bool is_of_files = std::ranges::count(*with_files, options.name) != 0;
  if (auto done = is_of_files ? remove_for_files(session, options) : Result<void>(); !done) return done;
  if (auto done = with_keys->empty() ? Result<void>() : revoke_tokens_of(options.socket, options.name); !done)
    return done;
  for (const auto& one : *with_keys) {
    if (auto done = ask_volumes(session, {VolumesRequest::Change::kRemove, one.name, one.type}); !done)
      return pass(std::move(done));
  }
  if (is_of_files || !with_keys->empty()) return {};
  return fail(Errc::kNotFound, fmt::format("there is no volume {}; see `kinfs volume list`", printable(options.name)));
}

}  // namespace

Result<bool> create_file_volume(Session& session, const std::string& socket, const std::string& name) {
  return file_volumes(session).and_then(
      [&](const auto& known) { return create_for_files(session, socket, name, known); });
}

int volume_create(const VolumeOptions& options) {
  const auto& word = options.type.empty() ? options.policy : options.type;
  return change(options, VolumesRequest::Change::kCreate, crdt::type_named(word).value_or(Type::kSiblings));
}

int volume_set(const VolumeOptions& options) {
  return change(options, VolumesRequest::Change::kSet, crdt::type_named(options.policy).value_or(Type::kSiblings));
}

int volume_remove(const VolumeOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  const auto done = session.and_then([&](Session& open) { return remove_named(open, options); });
  return done ? kExitDone : give_up(done.error());
}

int volume_list(const VolumeOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  const auto volumes = ask_volumes(*session, {});
  if (!volumes) return give_up(volumes.error());
  auto with_files = file_volumes(*session);
  if (!with_files) {
    complain("note: further volumes with files may exist: " + with_files.error().text);
    with_files = kinfs::fs::volumes_in({});
  }
  if (!options.json) {
    fmt::print("{:<24} {:<5} {}\n", "VOLUME", "KIND", "VALUES");
    for (const auto& name : *with_files) fmt::print("{:<24} {:<5} {}\n", name, "fs", "files");
    for (const auto& v : *volumes) fmt::print("{:<24} {:<5} {}\n", v.name, "kv", crdt::name_of(v.type));
    return kExitDone;
  }
  for (const auto& name : *with_files) {
    print_json({{"name", name}, {"kind", "fs"}, {"values", "files"}, {"created", nullptr}});
  }
  for (const auto& v : *volumes) {
    print_json({{"name", v.name},
                {"kind", "kv"},
                {"values", std::string(crdt::name_of(v.type))},
                {"created", v.created == Said{} ? Json() : Json(utc_time(v.created.hlc.physical_ms()))}});
  }
  return kExitDone;
}

}  // namespace kinfs::daemon
