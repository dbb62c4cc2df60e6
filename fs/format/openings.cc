#include "fs/format/openings.h"

#include <utility>

#include "fs/format/acl.h"

namespace kinfs::fs {

void add_gains(const DirectoryAttributes& before, const DirectoryAttributes& after, Opening* opening) {
  constexpr std::uint32_t kReadAndSearch = 055;  // for the group and for others
  const auto of_all = permissions_of_all({before.mode, before.acl}) * 011;
  const bool has_same_classes = before.gid == after.gid && before.acl == after.acl;
  opening->bits |= after.mode & kReadAndSearch & ~(has_same_classes ? before.mode : of_all);
  opening->has_new_owner |= before.uid != after.uid && (of_all & kReadAndSearch) != kReadAndSearch;
}

void add_opening(const Opening& opening, DirectoryAttributes* attributes) {
  constexpr std::size_t kMostOpenings = 8;
  auto& all = attributes->openings;
  all.push_back(opening);
  for (; all.size() > kMostOpenings; all.erase(all.begin())) {
    all.back().bits |= all.front().bits;
    all.back().has_new_owner |= all.front().has_new_owner;
  }
}

void take_over_pending_openings(DirectoryAttributes* attributes, CausalContext* context, Opening* heir) {
  for (const auto& opening : std::exchange(attributes->openings, {})) {
    if (context->covers(opening.event)) {
      attributes->openings.push_back(opening);
      continue;
    }
    context->add(opening.event);
    heir->bits |= opening.bits;
    heir->has_new_owner |= opening.has_new_owner;
  }
}

void undo_pending_openings(const CausalContext& context, DirectoryAttributes* attributes) {
  for (const auto& opening : attributes->openings) {
    if (context.covers(opening.event)) continue;
    attributes->mode &= ~opening.bits;
    if (opening.has_new_owner) attributes->uid = 0;
  }
}

}  // namespace kinfs::fs
