#include "daemon/cli/kv/volumes.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <utility>
#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/common/volume_lookup.h"

namespace kinfs::daemon {
namespace {

using cluster::VolumesRequest;
using crdt::Type;

int change(const VolumeOptions& options, VolumesRequest::Change what, Type type) {
  if (auto good = check_name(options.name, "a volume's name"); !good) {
    complain(good.error().text);
    return kExitUsage;
  }
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  auto done = ask_volumes(*session, {what, options.name, type});
  return done ? kExitDone : give_up(done.error());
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
  const auto volumes = ask_volumes(*session, {});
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

}  // namespace kinfs::daemon
