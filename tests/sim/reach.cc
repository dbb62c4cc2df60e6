#include "sim/reach.h"

#include <fmt/format.h>
#include <unistd.h>

#include <sstream>

#include "daemon/host/commands.h"

namespace kinfs::sim {
namespace {

bool kernel_allows(const fs::Attr& attr, std::uint32_t uid, unsigned wanted) {
  const auto bits = attr.mode >> (attr.uid == uid ? 6 : attr.gid == uid ? 3 : 0);
  return uid == 0 || (bits & wanted) == wanted;
}

class TreeReader {
 public:
  TreeReader(World& world, std::uint32_t uid) : world_(world), uid_(uid) {}
  virtual ~TreeReader() = default;

  Result<void> walk(const fs::Attr& attr, const std::string& path) {
    const bool is_folder = attr.type == fs::FileType::kDirectory;
    if (attr.node == 0 || !kernel_allows(attr, uid_, is_folder ? R_OK | X_OK : R_OK)) return {};
    if (has_modes) texts[path] = fmt::format("{:o} ", attr.mode);
    if (!is_folder)
      return read(attr.node).map([&](const Bytes& text) { texts[path] = (has_modes ? texts[path] : "") + text; });
    auto names = list(attr.node);
    if (!names) return pass(std::move(names));
    for (const auto& one : *names) {
      if (one.name == "." || one.name == "..") continue;
      const auto below = path + "/" += one.name;
      const auto done =
          look_up(attr.node, one.name).and_then([&](const auto& found) { return walk(found.attr, below); });
      if (!done && uid_ == 0) return fail(done.error().code, below + ": " + done.error().text);
    }
    return {};
  }
  virtual Result<fs::Found> look_up(std::uint64_t folder, const std::string& name) = 0;
  Texts texts;
  bool has_modes = false;

 protected:
  virtual Result<std::vector<fs::Listed>> list(std::uint64_t folder) = 0;
  virtual Result<Bytes> read(std::uint64_t node) = 0;

  static constexpr std::size_t kWholeFile = 1 << 20;
  World& world_;
  const std::uint32_t uid_;
};

class LiveReader : public TreeReader {
 public:
  LiveReader(World& world, SimMount& mount, std::uint32_t uid) : TreeReader(world, uid), mount_(mount) {}
  Result<fs::Found> look_up(std::uint64_t folder, const std::string& name) override {
    return run_to_end(world_, mount_.files().lookup(folder, name, {uid_, uid_}));
  }

 private:
  Result<std::vector<fs::Listed>> list(std::uint64_t folder) override {
    return run_to_end(world_, mount_.list(folder));
  }
  Result<Bytes> read(std::uint64_t node) override {
    auto& files = mount_.files();
    return run_to_end(world_, files.open(node, {.read = true}, {uid_, uid_})).and_then([&](const fs::Opened& opened) {
      auto text = run_to_end(world_, files.read(opened.handle, 0, kWholeFile));
      files.release(opened.handle);
      return text;
    });
  }
  SimMount& mount_;
};

class HistoryReader : public TreeReader {
 public:
  HistoryReader(World& world, SimMount& mount, std::uint32_t uid)
      : TreeReader(world, uid),
        viewer_(user_with(world.bug() == kTrustPastRights ? 0 : uid)),
        tree_(mount.client(), mount.files().shared().env, mount.files().shared().rows,
              std::bind_front(&HistoryReader::ask, this, mount.client().home()), 0, 0, 0) {}
  Result<fs::Found> look_up(std::uint64_t folder, const std::string& name) override {
    return run_to_end(world_, tree_.lookup(folder, name, viewer_));
  }

 private:
  Task<Result<Bytes>> ask(std::size_t host, Bytes question) {
    return ask_daemon(world_, host, fs::kPastCommand, {std::move(question)});
  }
  Result<std::vector<fs::Listed>> list(std::uint64_t folder) override {
    const auto handle = run_to_end(world_, tree_.open(folder, viewer_, false));
    if (!handle) return tl::unexpected(handle.error());
    for (std::vector<fs::Listed> all;;) {
      auto page = run_to_end(world_, tree_.list(*handle, all.empty() ? 0 : all.back().cookie));
      if (!page) return page;
      if (page->empty()) return all;
      all.insert(all.end(), page->begin(), page->end());
    }
  }
  Result<Bytes> read(std::uint64_t node) override {
    return run_to_end(world_, tree_.open(node, viewer_, false)).and_then([this](std::uint64_t handle) {
      return run_to_end(world_, tree_.read(handle, 0, kWholeFile));
    });
  }
  const fs::Viewer viewer_;
  fs::PastTree tree_;
};

}  // namespace

settle::User user_with(std::uint32_t uid) {
  settle::User out;
  out.set_is_root(uid == 0);
  out.set_uid(uid);
  out.add_groups(uid);
  return out;
}

Task<Result<Bytes>> ask_daemon(World& world, std::size_t host, std::string command,
                               std::vector<std::string> arguments) {
  const Promise<std::optional<cluster::Answer>> answered;
  world.request(host, cluster::AdminRequest{std::move(command), std::move(arguments)}, 10'000,
                [answered](std::optional<cluster::Answer> answer) { answered.set(std::move(answer)); });
  auto answer = co_await answered;
  if (!answer) co_return fail(Errc::kTimeout, "the daemon does not answer");
  co_return daemon::to_result(std::move(*answer));
}

Result<Texts> read_files(World& world, SimMount& mount, std::uint32_t uid) {
  LiveReader reader(world, mount, uid);
  return run_to_end(world, mount.files().getattr(fs::kRootNode))
      .and_then([&](const fs::Attr& top) { return reader.walk(top, ""); })
      .map([&] { return std::move(reader.texts); });
}

Result<Texts> read_tree(World& world, SimMount& mount, const std::string& name) {
  LiveReader reader(world, mount, 0);
  reader.has_modes = true;
  return reader.look_up(fs::kRootNode, name)
      .and_then([&](const fs::Found& top) { return reader.walk(top.attr, name); })
      .map([&] { return std::move(reader.texts); });
}

Result<Texts> read_history(World& world, SimMount& mount, std::uint32_t uid, const std::vector<std::string>& views) {
  HistoryReader reader(world, mount, uid);
  for (const auto& view : views) {
    Result<fs::Found> found = fs::Found{{fs::kPastBit}};
    std::istringstream names(view);
    for (std::string name; found && found->attr.node != 0 && std::getline(names, name, '/');)
      found = reader.look_up(found->attr.node, name);
    auto done = found.and_then([&](const fs::Found& top) { return reader.walk(top.attr, view); });
    if (!done && uid == 0) return pass(std::move(done));
  }
  return std::move(reader.texts);
}

}  // namespace kinfs::sim
