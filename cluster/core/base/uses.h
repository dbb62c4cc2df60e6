// Gives a part the shared state that it names, and no other (core.h lists all of it).
//
// `class Part : Uses<Run, const Ring>` has the references `run_` and `ring_`, and is built as `Part part{{run, ring}}`.
// Each shared class names its reference in a member template Ref.
#pragma once

namespace kinfs::cluster {

template <class... Shared>
struct Uses : Shared::template Ref<Shared>... {
  /// All of these must outlive the part.
  Uses(Shared&... shared) : Shared::template Ref<Shared>{shared}... {}
};

}  // namespace kinfs::cluster
