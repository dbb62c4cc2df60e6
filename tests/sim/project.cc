#include "sim/project.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "fs/format/keys.h"

namespace kinfs::sim {
namespace {

const std::string kProjectTop = "work", kProjectCache = "cache";
const std::vector<std::string> kWayToCache{"app", "package", kProjectCache};

bool shows_line(const Texts& shown, const Bytes& line) {
  return std::ranges::any_of(shown, [&](const auto& one) { return one.second.ends_with(line); });
}

}  // namespace

Result<Unit> Project::set_up(SimMount& mount) {
  auto& files = mount.files();
  return run_to_end(world_, mount.mkdir(fs::kRootNode, kProjectTop, owner_))
      .and_then([&](Unit) {
        const auto anybody = [](std::uint32_t) { return true; };
        const fs::LocalRule rule{.name = kProjectCache, .at_any_depth = true};
        return run_to_end(world_, files.local_folders().set_rules(fs::kRootNode, {rule}, true, anybody));
      })
      .and_then([&](Unit) { return run_to_end(world_, files.fsync_directory(fs::kRootNode)); });
}

Task<Result<std::uint64_t>> Project::make_folders(SimMount& mount, std::vector<std::string> names, std::uint32_t mode) {
  auto folder = co_await mount.find(fs::kRootNode, kProjectTop, owner_);
  for (const auto& name : names) {
    if (folder.value_or(0) == 0) break;
    const auto made = co_await mount.files().mkdir(*folder, name, mode, owner_);
    if (!made && made.error().code != Errc::kExists) co_return tl::unexpected(made.error());
    if (has_power_cuts_) {
      const auto synced = co_await mount.files().fsync_directory(*folder);
      if (!synced) co_return tl::unexpected(synced.error());
    }
    folder = co_await mount.find(*folder, name, owner_);
  }
  if (folder && *folder == 0) co_return fail(Errc::kNotFound, "a folder of the project is gone");
  co_return folder;
}

Task<Unit> Project::build(SimMount& mount, std::uint64_t cache) {
  auto& files = mount.files();
  // A new mount that reaches no owner of the rule makes a shared folder.
  if (!fs::is_local(files.shared().directory_of(cache).value_or(fs::DirectoryId{}))) co_return Unit{};
  const auto name = fmt::format("object{}", ++files_), line = fmt::format("<built from source {}>", files_);
  const fs::OpenFlags flags{.write = true};
  const auto made = co_await files.create(cache, name, 0644, flags, owner_);
  if (!made) co_return Unit{};
  const auto handle = made->opened.handle;
  const auto written = co_await files.write(handle, 0, line, false);
  const auto synced = co_await files.fsync(handle);
  if (written && synced) built_[name] = {line, mount.client().home()};
  (void)co_await files.flush(handle);
  files.release(handle);
  co_return Unit{};
}

Task<Result<Unit>> Project::remove_below(SimMount& mount, std::uint64_t folder, std::string only) {
  const auto names = co_await mount.list(folder);
  if (!names) co_return tl::unexpected(names.error());
  for (const auto& one : *names) {
    if (one.name == "." || one.name == ".." || (!only.empty() && one.name != only)) continue;
    const auto node = co_await mount.find(folder, one.name, owner_);
    if (node.value_or(0) == 0) continue;
    Result<Unit> done;
    if (one.type == fs::FileType::kDirectory) {
      done = co_await remove_below(mount, *node);
      if (done) done = co_await mount.files().rmdir(folder, one.name);
    } else {
      built_.erase(one.name);
      done = co_await mount.files().unlink(folder, one.name, owner_);
    }
    if (!done) co_return done;
  }
  co_return Unit{};
}

Task<Unit> Project::work(SimMount& mount) {
  const auto dice = world_.chance();
  const bool builds = dice<0.55, removes = dice> 0.65;
  auto way = kWayToCache;
  const auto depth = builds ? way.size() : static_cast<std::size_t>(world_.between(0, 2));
  const auto next = builds ? std::string() : way[depth];
  way.resize(depth);
  // A folder with other rights is a new one, and takes the name of one that is kept for other hosts.
  const auto folder = co_await make_folders(mount, way, world_.chance() < 0.1 ? 0750 : 0755);
  if (!folder) co_return Unit{};
  if (world_.tracing()) {
    world_.trace(fmt::format("a program on {} {} in the project", mount.client().host(),
                             builds ? "builds" : (removes ? "removes " : "writes beside ") + next));
  }
  if (builds) co_return co_await build(mount, *folder);
  if (removes) {
    (void)co_await remove_below(mount, *folder, next);
  } else {
    const auto name = fmt::format("source{}", ++files_);
    (void)co_await mount.save(*folder, name, "<" + name + ">", owner_);
  }
  co_return Unit{};
}

std::vector<Texts> Project::judge_files(const std::vector<SimMount*>& mounts) {
  std::vector<Texts> out;
  std::set<std::set<Bytes>> sources;  // of each host
  for (auto* mount : mounts) {
    const auto shown = read_tree(world_, *mount, kProjectTop);
    if (!shown) world_.complaints.insert("the judge cannot read the project: " + shown.error().text);
    out.push_back(shown.value_or(Texts{}));
    for (const auto& [name, built] : built_) {
      if (shows_line(out.back(), built.line) != (built.host == mount->client().home()))
        world_.complaints.insert(built.line + " is not on its own host alone");
    }
    std::set<Bytes> own;
    for (const auto& [path, text] : out.back()) {
      if (text.find("<source") != Bytes::npos) own.insert(text);
    }
    sources.insert(std::move(own));
  }
  if (sources.size() > 1) world_.complaints.insert("the hosts show different shared files in the project");
  return out;
}

void Project::judge_folders(const Texts& shown) {
  for (const auto& one : shown) {
    const auto leads_to_file = [&](const auto& other) {
      return (other.first + "/").starts_with(one.first + "/") && other.first.find("/object") != std::string::npos;
    };
    if (one.first != kProjectTop && std::ranges::none_of(shown, leads_to_file))
      world_.complaints.insert(one.first + " was removed, and is back on a host that has nothing in it");
  }
}

void Project::judge(const std::vector<SimMount*>& mounts, const std::function<void()>& settle) {
  judge_files(mounts);
  const auto remover = static_cast<std::size_t>(world_.between(0, std::ssize(mounts) - 1));
  auto& mount = *mounts[remover];
  const auto removed = run_to_end(world_, make_folders(mount, {}, 0)).and_then([&](std::uint64_t top) {
    return run_to_end(world_, remove_below(mount, top));
  });
  if (!removed) world_.complaints.insert("the project cannot be removed: " + removed.error().text);
  settle();
  const auto shown = judge_files(mounts);
  if (shown[remover].size() > 1) world_.complaints.insert("the project is back on the host that has removed it");
  // A power cut may take a host's only file in a cache, and leave the host on its list.
  for (std::size_t i = 0; i < shown.size() && !has_power_cuts_; ++i) judge_folders(shown[i]);
  const auto made = run_to_end(world_, make_folders(mount, kWayToCache, 0755));
  if (!made) world_.complaints.insert("the project cannot be made again: " + made.error().text);
  settle();
  for (const auto& one : judge_files(mounts)) {
    if (!one.contains("work/app/package/cache")) world_.complaints.insert("a host does not show the new project");
  }
}

}  // namespace kinfs::sim
