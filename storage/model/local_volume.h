// The volume under which a mount asks for the contents of local folders.
#pragma once

#include <variant>

#include "storage/model/key.h"

namespace kinfs {

/// No ring has this volume. Requests for it go to the own daemon alone, which serves them from a store of their own.
inline constexpr VolumeId kVolumeLocal{3};

/// Returns the field that names the volume in a variant of requests; null if the request has none.
template <class... Requests>
VolumeId* volume_in(std::variant<Requests...>& request) {
  const auto find = [](auto& one) -> VolumeId* {
    if constexpr (requires { one.volume; }) return &one.volume;
    if constexpr (requires { one.key.volume; }) return &one.key.volume;
    if constexpr (requires { one.blocks.volume; }) return &one.blocks.volume;
    return nullptr;
  };
  return std::visit(find, request);
}

template <class... Requests>
bool is_for_local_volume(std::variant<Requests...>& request) {
  const auto* volume = volume_in(request);
  return volume != nullptr && *volume == kVolumeLocal;
}

}  // namespace kinfs
