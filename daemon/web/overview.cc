#include "daemon/web/overview.h"

#include <algorithm>
#include <array>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/backup_password.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/history_notices.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/other_shares.h"
#include "daemon/cli/common/verdict.h"
#include "daemon/cli/common/volume_lookup.h"

namespace kinfs::daemon {
namespace {

std::string mount_of(const ShownTree& tree) { return mount_above(tree.top).value_or(fs::Mounted{}).directory; }

/// Beside other shares, the volume home goes by the name of its share.
std::string first_name(const ShownTree& tree) {
  const auto volume = volume_at(mount_of(tree));
  return tree.has_all_shares && volume == fs::kHomeName ? own_instance_name() : volume;
}

void add_mounted_volumes(const std::vector<ShownTree>& trees, Json& out) {
  std::string stamps;
  std::optional<int> count = 0;
  for (const auto& tree : trees) {
    auto session = Session::through_mount(tree.top);
    const auto found = volume_conflicts(session, "", tree.top, /*needs_index=*/true);
    out["volumes"].push_back({{"name", tree.volume.empty() ? first_name(tree) : tree.volume},
                              {"top", printable(tree.top)},
                              {"path", tree.for_page(tree.top)},
                              {"conflicts", found ? Json(found->conflicts_size()) : Json()}});
    count = found && count ? std::optional(*count + found->conflicts_size()) : std::nullopt;
    if (!found) continue;
    for (const auto& conflict : found->conflicts()) stamps += conflict.path() + conflict_stamp(conflict);
  }
  if (count) out["conflicts"] = {{"count", *count}, {"stamp", to_hex(bytes_view(short_sha256(stamps)))}};
}

void add_other_volumes(Session& daemon, const std::string& shown, Json& volumes) {
  for (const auto& name : file_volumes(daemon).value_or(std::vector<std::string>())) {
    if (name == volume_at(shown) ||
        std::ranges::any_of(volumes, [&](const Json& one) { return one.at("name") == name; }))
      continue;
    const auto found = volume_conflicts(daemon, name, "", /*needs_index=*/true);
    volumes.push_back({{"name", name}, {"conflicts", found ? Json(found->conflicts_size()) : Json()}});
  }
}

void add_choices(const std::vector<ShownTree>& trees, Json& out) {
  out["pins"] = out["evictions"] = Json::array();
  for (const auto& tree : trees) {
    const auto choices = choices_in(tree.top).value_or(settle::Choices());
    for (const auto& one : choices.all())
      out[one.is_eviction() ? "evictions" : "pins"].push_back(tree.for_page(tree.top + one.path()));
  }
}

Json verdict_for_page(const Verdict& verdict) {
  Json out{{"tone", std::array{"good", "calm", "warn"}.at(static_cast<std::size_t>(verdict.tone))},
           {"headline", verdict.headline},
           {"files", verdict.files},
           {"notes", verdict.notes},
           {"problems", Json::array()}};
  for (const auto& one : verdict.problems) out["problems"].push_back({{"words", one.words}, {"way_out", one.way_out}});
  return out;
}

}  // namespace

PageOverview::PageOverview(ShownTree first) : first_(std::move(first)) { changes_in({first_}); }

Json PageOverview::changes_in(const std::vector<ShownTree>& trees) {
  const std::lock_guard lock(mutex_);
  std::uint64_t serial = 0;
  std::string trouble;
  std::vector<Json> list;
  for (const auto& tree : trees) {
    const auto one = changes_.try_emplace({tree.volume, tree.top}, tree).first->second.shown();
    serial += one.at("serial").get<std::uint64_t>();
    if (trouble.empty()) trouble = one.at("trouble");
    list.insert(list.end(), one.at("list").begin(), one.at("list").end());
  }
  if (trees.size() > 1)
    std::ranges::stable_sort(list, std::greater(), [](const Json& one) { return one.at("time").get<std::int64_t>(); });
  return {{"serial", serial}, {"trouble", trouble}, {"list", list}};
}

Result<Json> PageOverview::now() {
  const auto& tree = first_;
  const auto mount = mount_above(tree.top);
  if (!mount) return fail(Errc::kUnavailable, printable(tree.top) + " is not mounted any more; mount it again");
  auto session = Session::through_mount(tree.top);
  auto status = counted_status(session, 0);
  if (!status) return pass(std::move(status));
  const auto socket = socket_of(tree);
  add_mount_status(*status, socket);
  add_pin_status(*status);
  add_unsent_files(*status);
  add_backup_password_status(*status, socket);
  add_history_notices(*status);
  if (tree.has_all_shares) add_other_shares(*status, socket, /*covers=*/true);
  const auto trees = with_other_volumes(tree);
  Json out{
      {"top", printable(tree.top)}, {"verdict", verdict_for_page(verdict_on(*status))}, {"changes", changes_in(trees)}};
  out["status"] = json_of(std::move(*status));
  add_mounted_volumes(trees, out);
  add_choices(trees, out);
  auto daemon = Session::open(socket);
  out["has_socket"] = daemon.has_value();
  if (daemon && mount->directory == tree.top) add_other_volumes(*daemon, tree.top, out["volumes"]);
  return out;
}

}  // namespace kinfs::daemon
