#include "daemon/cli/kv/volumes.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <utility>
#include <vector>

#include "daemon/base/config.h"

namespace kinfs::daemon {
namespace {

using cluster::VolumesRequest;
using crdt::Type;

Result<Volumes> ask(Session& session, VolumesRequest request) {
  return session.call([&](cluster::SocketClient& c) { return c.volumes(std::move(request)); });
}

int change(const VolumeOptions& options, VolumesRequest::Change what, Type type) {
  if (auto good = check_name(options.name, "a volume's name"); !good) {
    complain(good.error().text);
    return kExitUsage;
  }
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  auto done = ask(*session, {what, options.name, type});
  return done ? kExitDone : give_up(done.error());
}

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

std::string created(const Volume& volume) {
  if (volume.created == Said{}) return "";
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(volume.created.hlc.physical_ms() / 1000));
}

}  // namespace

int volume_create(const VolumeOptions& options) {
  const auto& word = options.type.empty() ? options.policy : options.type;
  return change(options, VolumesRequest::Change::kCreate, crdt::type_named(word).value_or(Type::kSiblings));
}

int volume_set(const VolumeOptions& options) {
  return change(options, VolumesRequest::Change::kSet, crdt::type_named(options.policy).value_or(Type::kSiblings));
}

int volume_list(const VolumeOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  const auto volumes = ask(*session, {});
  if (!volumes) return give_up(volumes.error());
  if (!options.json) {
    fmt::print("{:<24} {:<5} {}\n{:<24} {:<5} {}\n", "VOLUME", "KIND", "VALUES", "home", "fs", "files");
    for (const auto& v : *volumes) fmt::print("{:<24} {:<5} {}\n", v.name, "kv", crdt::name_of(v.type));
    return kExitDone;
  }
  print_json({{"name", "home"}, {"kind", "fs"}, {"values", "files"}, {"created", nullptr}});
  for (const auto& v : *volumes) {
    const auto time = created(v);
    print_json({{"name", v.name},
                {"kind", "kv"},
                {"values", std::string(crdt::name_of(v.type))},
                {"created", time.empty() ? Json() : Json(time)}});
  }
  return kExitDone;
}

Result<Volume> find_volume(Session& session, const std::string& name, Holds what) {
  if (name == "home") {
    return fail(Errc::kRefused,
                "volume home is of kind fs: its rows are files, and this command would tear them apart; mount it with "
                "`kinfs mount home DIR`, or use another --volume, see `kinfs volume list`");
  }
  auto volumes = ask(session, {});
  if (!volumes) return pass(std::move(volumes));
  std::vector<std::string> names = {"home"};
  const Volume* other = nullptr;
  for (const auto& v : *volumes) {
    if (v.name == name && holds(v, what)) return v;
    if (v.name == name) other = &v;
    names.push_back(v.name);
  }
  if (other != nullptr) {
    return fail(Errc::kRefused, fmt::format("the values in volume {} are of the type {}, which is for {}", name,
                                            crdt::name_of(other->type), commands_for(other->type)));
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
