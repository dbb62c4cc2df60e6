#include "daemon/cli/export/export.h"

#include <fmt/format.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>

#include "cluster/core/layout/layout.h"
#include "daemon/base/config.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/export/tree_export.h"
#include "daemon/cli/people/register.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/mount/kept_ids.h"
#include "storage/disk/raw_files.h"

namespace kinfs::daemon {
namespace {

/// Fails if the store itself shows that it may lack names.
Result<void> check_has_all_names(const OfflineStore& store, const std::string& path) {
  const auto doubt = [&](const std::string& why) { return stays(path, "may lack files or changes: " + why); };
  if (store.files().has_lost_writes()) return doubt("its database is damaged");
  const auto meta = store.meta();
  if (!meta) return doubt("it has no readable record of its host");
  if (meta->incomplete.find_first_not_of('\0') != Bytes::npos)
    return doubt("its host was still fetching data from the other hosts");
  if (meta->layouts.base.id.number == 0) return {};
  const cluster::Layout layout(meta->layouts.base);
  for (std::uint16_t partition = 0; partition < kPartitions; ++partition) {
    if (meta->all_files_since_ms ? layout.keeps(meta->node, ItemKind::kRow, file_shard(partition))
                                 : layout.had_files(meta->node, partition))
      continue;
    return doubt("its host was still joining, had left, or stored only a part of a large cluster");
  }
  return {};
}

/// The folder is closed to other users until the tree is written, so that none can redirect a path in it.
Result<OpenPath> open_destination(const ExportOptions& options) {
  const auto path = absolute_path(options.destination);
  auto sources = options.also;
  sources.push_back(options.data_dir);
  for (const auto& source : sources) {
    if ((path + "/").starts_with(absolute_path(source) + "/"))
      return stays(path, "lies in the data directory; name a folder elsewhere");
  }
  if (::mkdir(path.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    return fail(Errc::kRefused, failure_at("make", path).value().text);
  auto folder = OpenPath::folder(path);
  if (!folder) return folder;
  auto names = folder->names();
  if (!names) return pass(std::move(names));
  if (!names->empty()) return stays(path, "is not empty; name a new or empty folder");
  // File systems without owners or ACLs refuse these calls.
  (void)!::fchown(folder->fd(), ::geteuid(), ::getegid());
  ::fchmod(folder->fd(), S_IRWXU);
  for (const auto* inherited : {fs::kAccessAcl, fs::kDefaultAcl}) ::fremovexattr(folder->fd(), inherited);
  return folder;
}

/// A data directory from another machine, or one that was set aside, has only its host's row to go by.
Result<fs::IdMap> ids_of_store(const OfflineStore& store, const std::string& data_dir) {
  for (const auto& one : instances()) {
    const auto config = load_config(one.config_file);
    if (config && absolute_path(config->data_dir) == absolute_path(data_dir))
      return fs::ids_of_mount(config->socket, fs::kHomeName, {});
  }
  const auto host = host_people_in(
      store.get({kVolumeHome, kPeoplePartition, id_in_hex(store.meta().value_or(NodeMeta()).node)}).first);
  fs::IdMap out;
  if (!host || !host->goes_by_names) return out;
  return fs::People::parse(host->people).map([&out](const fs::People& people) {
    out.go_by_names(people, fs::Accounts::of_this_machine());
    return out;
  });
}

int report_export(const TreeExport::Outcome& outcome, const std::string& destination) {
  fmt::print("exported {} to {}\n", outcome.whole.words(), printable(destination));
  if (outcome.siblings != 0) fmt::print("siblings among them, named like report.+HOST-TAG.txt: {}\n", outcome.siblings);
  if (outcome.other_owners != 0) {
    fmt::print("files and folders whose owner could not be kept, which takes root: {}\n", outcome.other_owners);
  }
  if (outcome.problems == 0) return kExitDone;
  (void)std::fflush(stdout);
  complain(fmt::format("the export is incomplete; problems named above: {}", outcome.problems));
  if (outcome.incomplete_files != 0)
    complain("another host may have the missing contents: add its data directory with --also");
  return kExitAttention;
}

}  // namespace

int export_files(const ExportOptions& options) {
  auto shared = OfflineStore::open(options.data_dir);
  if (!shared) return give_up(shared.error());
  ExportSources sources{std::move(*shared)};
  auto ids = ids_of_store(*sources.shared, options.data_dir);
  if (!ids) return give_up(ids.error());
  sources.ids = std::move(*ids);
  for (const auto& path : options.also) {
    auto other = OfflineStore::open(path);
    if (!other) return give_up(other.error());
    sources.others.push_back(std::move(*other));
  }
  const auto to = open_destination(options);
  if (!to) return give_up(to.error());
  TreeExport all(sources);
  all.note(check_has_all_names(*sources.shared, options.data_dir));
  if (const auto path = options.data_dir + "/local"; ::access(path.c_str(), F_OK) == 0) {
    auto local = OfflineStore::open(path);
    if (local) sources.local = std::move(*local);
    all.note(local ? check_has_all_names(*sources.local, path)
                   : corrupt("local folders are left empty: " + local.error().text));
  }
  all.everything(*to, options.with_snapshots);
  if (::syncfs(to->fd()) != 0) all.note(failure_at("sync", to->path()));
  return report_export(all.outcome(), to->path());
}

}  // namespace kinfs::daemon
