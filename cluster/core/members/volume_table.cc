#include "cluster/core/members/volume_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kinfs::cluster {

Result<Volumes> VolumeTable::without(const Volume& named) {
  if (std::ranges::count(with_first_volumes({}), volume_key(named), volume_key) != 0)
    return fail(Errc::kRefused, fmt::format("each cluster has the volume {}, so it cannot be removed", named.name));
  auto out = known_;
  const auto found = std::ranges::find(out, volume_key(named), volume_key);
  if (found != out.end() && !std::exchange(found->is_removed, true)) found->changed = run_.now_said(found->changed);
  return out;
}

Result<Volumes> VolumeTable::changed(const VolumesRequest& request) {
  const bool creates = request.change == VolumesRequest::Change::kCreate;
  if (!is_volume_name(request.name)) {
    return fail(Errc::kRefused, request.name == "home" ? "volume home always exists, and holds files (kind fs)"
                                                       : "a volume cannot have that name");
  }
  Volume wanted{request.name, request.type, {}, {}};
  if (request.change == VolumesRequest::Change::kRemove) return without(wanted);
  const auto all = with_first_volumes(known_);
  const auto same =
      std::find_if(all.begin(), all.end(), [&](const Volume& v) { return volume_key(v) == volume_key(wanted); });
  const auto named = std::find_if(all.begin(), all.end(), [&](const Volume& v) { return v.name == request.name; });
  if (same != all.end() && same->type == request.type) return known_;  // also a retry, whose answer was lost
  if (creates && named != all.end()) {
    return fail(Errc::kExists, fmt::format("there is a volume {} already, with values of the type {}{}", request.name,
                                           crdt::name_of((same == all.end() ? named : same)->type),
                                           same == all.end() ? "" : ": change it with kinfs volume set"));
  }
  if (!creates && same == all.end()) {
    if (named == all.end()) return fail(Errc::kNotFound, "there is no volume " + request.name);
    return fail(
        Errc::kRefused,
        fmt::format("the values in volume {} are of the type {}, which cannot be changed: create another volume",
                    request.name, crdt::name_of(named->type)));
  }
  const auto removed = std::ranges::find(known_, volume_key(wanted), volume_key);
  if (creates && removed != known_.end()) wanted.changed = run_.now_said(removed->changed);
  if (creates && removed == known_.end() && known_.size() >= kMostVolumes) {
    return fail(Errc::kRefused,
                fmt::format("there are {} volumes, the most that can be made; removed ones count, so use "
                            "one of their names again",
                            known_.size()));
  }
  // Other hosts may have this volume, unknown here: creating it must not change theirs.
  if (creates) {
    wanted.created = run_.now_said({});
  } else {
    wanted.created = same->created;
    wanted.changed = run_.now_said(same->changed);
  }
  return kinfs::merge(known_, {wanted});
}

void VolumeTable::ask(const Asker& asker, const VolumesRequest& request) {
  const auto answer = [this, asker] { net_.answer(run_.new_id(), asker, VolumesAre{with_first_volumes(on_disk_)}); };
  if (request.change == VolumesRequest::Change::kNone) return answer();
  auto next = changed(request);
  if (!next) return net_.answer(run_.new_id(), asker, std::move(next).error());
  if (*next == known_ && known_ == on_disk_) return answer();
  known_ = std::move(*next);
  save([this, asker, answer](std::optional<Error> error) {
    if (error) {  // known_ keeps the change, and tick() saves it later
      return net_.answer(run_.new_id(), asker,
                         Error{Errc::kTimeout, "this host could not save it yet, and goes on trying: " + error->text});
    }
    const auto origin = run_.new_id();
    for (const auto node : ring_.peers.ids()) {
      Gossip news;
      news.volumes = on_disk_;
      net_.send(origin, node, run_.new_id(), run_.config.request_timeout_ms, std::move(news));
    }
    answer();
  });
}

void VolumeTable::heard(const Volumes& volumes) {
  if (volumes == known_) return;  // as nearly always
  auto next = run_.bug(PlantedBug::kAdoptPeersVolumes) ? volumes : kinfs::merge(known_, volumes);
  if (next == known_) return;
  known_ = std::move(next);
  save([](const auto&) {});
}

void VolumeTable::tick() {
  // The disk was full. The change is kept all the same: the client may ask for it again.
  if (known_ != on_disk_ && run_.now.mono_ms - saved_ms_ >= kSaveAgainMs) save([](const auto&) {});
}

void VolumeTable::save(const std::function<void(std::optional<Error>)>& done) {
  saved_ms_ = run_.now.mono_ms;
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [done](const Error& error) { done(error); });
  effects_.save(origin, {.meta = disk_.dots.with_volumes(this, known_)});
  effects_.after_sync(origin, [this, saved = known_, done] {
    on_disk_ = run_.bug(PlantedBug::kAdoptPeersVolumes) ? saved : kinfs::merge(on_disk_, saved);
    done(std::nullopt);
  });
}

}  // namespace kinfs::cluster
