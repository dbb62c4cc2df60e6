// Encodes and decodes volumes: only this file knows volumes.proto.
#include <utility>

#include "storage/model/volumes.h"
#include "storage/model/volumes.pb.h"

namespace kinfs {
namespace {

namespace pb = volumes_format;

tl::unexpected<Error> later() {
  return fail(Errc::kFormat, "a later version of kinfs made a volume in this cluster: upgrade this host");
}

template <class Message>
bool knows(const Message& m) {
  return m.GetReflection()->GetUnknownFields(m).empty();
}

}  // namespace

Bytes encode_volumes(const Volumes& volumes) {
  pb::Volumes p;
  for (const auto& volume : volumes) {
    auto& to = *p.add_volume();
    to.set_name(volume.name);
    to.set_type(static_cast<std::uint32_t>(volume.type));
    to.set_created_hlc(volume.created.hlc.value);
    to.set_created_by(static_cast<std::uint64_t>(volume.created.by));
    to.set_changed_hlc(volume.changed.hlc.value);
    to.set_changed_by(static_cast<std::uint64_t>(volume.changed.by));
    to.set_is_removed(volume.is_removed);
  }
  return p.SerializeAsString();
}

Result<Volumes> decode_volumes(ByteView bytes) {
  pb::Volumes p;
  if (!p.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return corrupt("this is no list of volumes");
  if (!knows(p)) return later();
  if (p.volume_size() > static_cast<int>(kMaxVolumes)) return corrupt("there are more volumes than are allowed");
  Volumes out;
  for (auto& v : *p.mutable_volume()) {
    if (!knows(v) || v.type() > static_cast<std::uint32_t>(crdt::Type::kRegister)) return later();
    if (!is_volume_name(v.name())) return corrupt("a volume has a name that none can have");
    Volume volume{std::move(*v.mutable_name()),
                  crdt::Type{static_cast<std::uint8_t>(v.type())},
                  {Hlc{v.created_hlc()}, NodeId{v.created_by()}},
                  {Hlc{v.changed_hlc()}, NodeId{v.changed_by()}},
                  v.is_removed()};
    if (!out.empty() && volume_key(out.back()) >= volume_key(volume)) return corrupt("volumes are out of order");
    out.push_back(std::move(volume));
  }
  return out;
}

}  // namespace kinfs
