#include "sim/link_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "fs/format/keys.h"
#include "sim/enemy.h"
#include "sim/ledger.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::size_t kLinkHosts = 3;
constexpr std::size_t kFiles = 8;
constexpr std::int64_t kWorkUs = 5'000'000;
constexpr fs::Caller kUser{1000, 1000, 1};

/// A name is the letter of its file and a number that no other name has. Odd numbers lie in the subdirectory.
struct File {
  std::set<Bytes> links;  // that link(2) has made, and that no program has tried to take
  Lines lines, attributes;
  bool may_be_removed = false;
  bool is_in_doubt = false;  // a change of its names has ended without an answer
};

struct Seen {
  Lines lines, attributes;
  std::uint32_t links = 0, names = 0;
  bool operator==(const Seen&) const = default;
};
using Tree = std::map<Bytes, Seen>;

class LinkRun {
 public:
  explicit LinkRun(World& world);
  /// Returns the number of changes that programs have tried.
  std::uint64_t run();

 private:
  struct Name {
    std::uint64_t directory = 0;
    Bytes name;
  };
  File& file_of(const Bytes& name) { return files_.at(static_cast<std::size_t>(name.front() - 'a')); }
  Task<Result<Unit>> set_up();
  Task<Result<std::vector<Name>>> names_on(std::size_t host);
  Task<Unit> work(std::size_t host);
  Task<Result<Unit>> change_file(std::size_t host, Name name, std::uint64_t node);
  Task<Result<Unit>> change_name(std::size_t host, Name name, std::uint64_t node);
  Task<Result<Tree>> tree_of(std::size_t host);
  void judge(const Tree& tree);
  template <class T>
  std::optional<T> wait_for(Task<Result<T>> task);

  World& world_;
  std::vector<std::unique_ptr<SimMount>> mounts_;
  std::array<File, kFiles> files_;
  std::array<Lines, kLinkHosts> shown_;  // by host
  Lines may_go_;
  std::set<Bytes> extra_names_;  // all that link(2) was asked for
  std::uint64_t folder_ = 0;
  std::uint64_t number_ = 0;
  std::int64_t end_us_ = 0;
};

LinkRun::LinkRun(World& world) : world_(world) {
  for (std::size_t host = 0; host < kLinkHosts; ++host) {
    mounts_.push_back(std::make_unique<SimMount>(world, host, [this, host](const RowKey&, const Row& row) {
      for (const auto& version : row.versions) {
        if (const auto entry = fs::decode_entry(version.value)) shown_[host].merge(lines_of(entry->content));
      }
    }));
  }
}

template <class T>
std::optional<T> LinkRun::wait_for(Task<Result<T>> task) {
  const auto done = std::make_shared<std::optional<Result<T>>>();
  spawn(std::move(task), [done](Result<T> result) { *done = std::move(result); });
  world_.run_until([&] { return done->has_value(); }, 60'000'000);
  if (*done && **done) return ***done;
  world_.complaints.insert("links: " + (*done ? (*done)->error().text : "a call has no end"));
  return std::nullopt;
}

Task<Result<Unit>> LinkRun::set_up() {
  for (std::size_t i = 0; i < kFiles; ++i) {
    const auto name = fmt::format("{:c}0", 'a' + i);
    auto saved = co_await mounts_[0]->save(fs::kRootNode, name, name + "\n", kUser);
    if (!saved) co_return pass(std::move(saved));
    files_[i].lines.insert(name);
  }
  co_return co_await mounts_[0]->mkdir(fs::kRootNode, "sub", kUser);
}

Task<Result<std::vector<LinkRun::Name>>> LinkRun::names_on(std::size_t host) {
  auto folder = co_await mounts_[host]->find(fs::kRootNode, "sub", kUser);
  if (!folder) co_return pass(std::move(folder));
  if (*folder != 0) folder_ = *folder;
  const std::array directories{fs::kRootNode, *folder};
  std::vector<Name> out;
  for (const auto directory : directories) {
    auto listed = co_await mounts_[host]->list(directory);
    if (!listed) co_return pass(std::move(listed));
    for (const auto& one : *listed) {
      if (one.type != fs::FileType::kDirectory) out.push_back({directory, one.name});
    }
  }
  co_return out;
}

Task<Result<Unit>> LinkRun::change_file(std::size_t host, Name name, std::uint64_t node) {
  auto& file = file_of(name.name);
  const auto line = fmt::format("{}{}", name.name.front(), ++number_);
  if (world_.chance() < 0.5) {
    world_.trace(fmt::format("program on host{} appends {} to {}", host + 1, line, name.name));
    const auto has_name = co_await mounts_[host]->append(name.directory, name.name, line + "\n", kUser);
    if (has_name && *has_name) file.lines.insert(line);
    co_return has_name.map([](bool) { return Unit{}; });
  }
  world_.trace(fmt::format("program on host{} sets user.{} of {}", host + 1, line, name.name));
  const fs::XattrChange change{"user." + line, "1"};
  const auto done = co_await mounts_[host]->files().setxattr(node, change, kUser);
  if (done) file.attributes.insert(change.name);
  co_return done.map([](bool) { return Unit{}; });
}

Task<Result<Unit>> LinkRun::change_name(std::size_t host, Name name, std::uint64_t node) {
  auto& files = mounts_[host]->files();
  auto& file = file_of(name.name);
  const Name to{++number_ % 2 == 0 ? fs::kRootNode : folder_, fmt::format("{}{}", name.name.front(), number_)};
  const auto dice = world_.chance();
  if (dice < 0.35) {
    world_.trace(fmt::format("program on host{} links {} to {}", host + 1, name.name, to.name));
    file.links.insert(to.name);
    extra_names_.insert(to.name);
    const auto linked = co_await files.link(node, to.directory, to.name, kUser);
    if (!linked) file.links.erase(to.name);
    co_return linked.map([](const auto&) { return Unit{}; });
  }
  file.links.erase(name.name);
  // Every second file keeps its first name, or the names to which that is moved.
  const bool is_extra = extra_names_.contains(name.name);
  if (dice < 0.6 || (!is_extra && name.name.front() % 2 == 0)) {
    world_.trace(fmt::format("program on host{} moves {} to {}", host + 1, name.name, to.name));
    const fs::RenameFlags flags;
    co_return co_await files.rename(name.directory, name.name, to.directory, to.name, flags, kUser);
  }
  world_.trace(fmt::format("program on host{} removes {}", host + 1, name.name));
  file.may_be_removed |= !is_extra;
  auto done = co_await files.unlink(name.directory, name.name);
  for (const auto& line : shown_[host]) {
    if (line.front() == name.name.front()) may_go_.insert(line);
  }
  co_return done;
}

Task<Unit> LinkRun::work(std::size_t host) {
  while (world_.now_us() < end_us_) {
    co_await rest(world_, world_.between(1'000, 300'000));
    auto names = co_await names_on(host);
    if (names) std::erase_if(*names, [](const Name& one) { return fs::parse_sibling_name(one.name).has_value(); });
    if (!names || names->empty()) continue;
    const auto name = (*names)[static_cast<std::size_t>(world_.between(0, std::ssize(*names) - 1))];
    const auto node = co_await mounts_[host]->find(name.directory, name.name, kUser);
    if (!node || *node == 0) continue;
    const bool changes_name = world_.chance() < 0.65;
    auto call = changes_name ? change_name(host, name, *node) : change_file(host, name, *node);
    const auto done = co_await call;
    if (done) continue;
    world_.trace(fmt::format("program on host{} fails at {}: {}", host + 1, name.name, done.error().text));
    file_of(name.name).is_in_doubt |= changes_name && done.error().code != Errc::kNotFound;
  }
  co_return Unit{};
}

Task<Result<Tree>> LinkRun::tree_of(std::size_t host) {
  auto& mount = *mounts_[host];
  auto names = co_await names_on(host);
  if (!names) co_return pass(std::move(names));
  Tree out;
  std::map<std::uint64_t, std::vector<Bytes>> by_node;
  for (const auto& name : *names) {
    auto text = co_await mount.read(name.directory, name.name, kUser);
    if (!text) co_return pass(std::move(text));
    auto found = co_await mount.files().lookup(name.directory, name.name, kUser);
    if (!found) co_return pass(std::move(found));
    auto attributes = co_await mount.files().listxattr(found->attr.node);
    if (!attributes) co_return pass(std::move(attributes));
    out[name.name] = {lines_of(*text), {attributes->begin(), attributes->end()}, found->attr.links};
    by_node[found->attr.node].push_back(name.name);
  }
  for (const auto& [node, all] : by_node) {
    for (const auto& name : all) out[name].names = static_cast<std::uint32_t>(all.size());
  }
  co_return out;
}

void LinkRun::judge(const Tree& tree) {
  Lines there;
  for (const auto& [name, seen] : tree) {
    there.insert(seen.lines.begin(), seen.lines.end());
    there.insert(seen.attributes.begin(), seen.attributes.end());
    if (seen.links < seen.names || (seen.links > seen.names && !file_of(name).is_in_doubt)) {
      world_.complaints.insert(fmt::format("{} has {} links and {} names", name, seen.links, seen.names));
    }
  }
  for (const auto& file : files_) {
    for (const auto& name : file.links) {
      if (!tree.contains(name)) world_.complaints.insert("the link " + name + " is lost");
    }
    for (const auto& line : file.lines) {
      if (there.contains(line) || (file.may_be_removed && may_go_.contains(line))) continue;
      world_.complaints.insert("the line " + line + " is lost");
    }
    for (const auto& name : file.attributes) {
      if (!there.contains(name) && !file.may_be_removed) world_.complaints.insert(name + " is lost");
    }
  }
}

std::uint64_t LinkRun::run() {
  wait_for(set_up());
  world_.run_until(world_.now_us() + 1'000'000);
  end_us_ = world_.now_us() + kWorkUs;
  std::size_t done = 0;
  for (std::size_t host = 0; host < kLinkHosts; ++host) spawn(work(host), [&done](Unit) { ++done; });
  Enemy enemy(world_, /*cuts_power=*/false);
  enemy.run_until(end_us_);
  world_.after(world_.between(0, kWorkUs / 2), [&enemy] { enemy.cut_off(); });
  if (!world_.run_until([&] { return done == kLinkHosts; }, 120'000'000)) world_.complaints.insert("a call has no end");
  world_.calm();
  for (int round = 0; round < 2; ++round) {
    if (!world_.run_until([&] { return world_.idle() && world_.services_idle(); }, 600'000'000)) {
      world_.complaints.insert("mending of links has no end");
    }
    world_.run_until(world_.now_us() + 6'000'000);
  }
  const auto first = wait_for(tree_of(0));
  for (std::size_t host = 1; host < kLinkHosts; ++host) {
    if (wait_for(tree_of(host)) != first)
      world_.complaints.insert(fmt::format("host1 and host{} show other links", host + 1));
  }
  if (first) judge(*first);
  for (auto& mount : mounts_) mount->die();
  world_.run_until(world_.now_us() + 4'000'000);
  return number_;
}

}  // namespace

RunResult run_links(const RunOptions& options) {
  return run_in_world(world_with_mounts(options, kLinkHosts),
                      [](World& world, RunResult* result) { result->operations = LinkRun(world).run(); });
}

}  // namespace kinfs::sim
