#include "sim/scenario_files.h"

#include <fmt/format.h>

#include <set>
#include <span>

#include "fs/past/requests.h"
#include "fs/restore/restore.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

constexpr fs::Caller kScenarioRoot{0, 0, 1};

/// A name in the folder with this node.
struct NameInFolder {
  std::uint64_t folder = fs::kRootNode;
  std::string name;
};

Task<Result<NameInFolder>> last_name_of(SimMount& mount, std::string path) {
  NameInFolder out{.name = std::move(path)};
  for (auto slash = out.name.find('/'); slash != std::string::npos; slash = out.name.find('/')) {
    const auto name = out.name.substr(0, slash);
    auto node = co_await mount.find(out.folder, name, kScenarioRoot);
    if (!node) co_return pass(std::move(node));
    if (*node == 0) co_return fail(Errc::kNotFound, name + " is not there");
    out = {*node, out.name.substr(slash + 1)};
  }
  co_return out;
}

Task<Result<Unit>> move_by_steps(SimMount& mount, NameInFolder from, std::string path, int steps) {
  auto to = co_await last_name_of(mount, std::move(path));
  if (!to) co_return pass(std::move(to));
  for (; steps >= 0; --steps) {
    auto next = steps == 0 ? *to : NameInFolder{from.folder, fmt::format("step{}", steps)};
    (void)co_await mount.find(from.folder, from.name, kScenarioRoot);  // as the kernel does
    auto moved = co_await mount.files().rename(from.folder, from.name, next.folder, next.name, {}, kScenarioRoot);
    if (!moved) co_return moved;
    from = std::move(next);
  }
  co_return Unit{};
}

/// Returns the names in a folder, sorted, and with spaces between them.
Task<Result<std::string>> listing_of(SimMount& mount, NameInFolder at) {
  Result<std::uint64_t> node = at.folder;
  if (at.name != ".") node = co_await mount.find(at.folder, at.name, kScenarioRoot);
  if (!node) co_return pass(std::move(node));
  auto listed = co_await mount.list(*node);
  if (!listed) co_return pass(std::move(listed));
  std::set<std::string> names;
  for (const auto& one : *listed) names.insert(one.name);
  co_return fmt::format("{}", fmt::join(names, " "));
}

Result<void> check_words(const std::string& text, std::span<const std::string> words) {
  std::size_t from = 0;
  for (const auto& word : words) {
    const auto at = text.find(word);
    if (at == std::string::npos || at < from || at != text.rfind(word)) return fail(Errc::kInvalid, "it is: " + text);
    from = at;
  }
  return {};
}

/// Each letter stands for a hash, and for a time.
std::string reflog_of(std::span<const std::string> letters) {
  std::string out, before(40, '0');
  for (const auto& letter : letters) {
    const std::string hash(before.size(), letter.front());
    out += fmt::format("{} {} a <a> {} +0000\tto-{}\n", std::exchange(before, hash), hash, +letter.front(), letter);
  }
  return out;
}

}  // namespace

struct ScenarioFiles::Mounted {
  Mounted(World& world, std::size_t host)
      : mount(world, host, [](const RowKey&, const Row&) {}),
        past(
            mount.client(), mount.files().shared().env, mount.files().shared().rows,
            [&world, host](const Bytes& question) { return ask_daemon(world, host, fs::kPastCommand, {question}); }, 0,
            0, 0) {}

  /// Returns the number of names that came back.
  Task<Result<std::uint64_t>> restore(std::string name) {
    auto called = co_await past.reader().call_hosts();
    if (!called) co_return pass(std::move(called));
    const auto root = user_with(0);
    settle::RestoreCall call;
    call.set_path(std::move(name));
    for (;;) {
      auto told = co_await restores.answer(call, root);
      if (!told) co_return pass(std::move(told));
      if (told->plan() == 0) co_return told->restored();
      call.set_plan(told->plan());
    }
  }

  void begin_restore(const std::string& name) {
    outcome = "waits";
    const auto mark = past.reader().mark();
    spawn(restore(name), [this, mark](const Result<std::uint64_t>& count) {
      outcome = count ? fmt::format("restored {}", *count) : "failed";
      for (const auto& silent : past.reader().unheard(mark)) outcome += " without " + silent;
    });
  }

  SimMount mount;
  fs::PastTree past;
  fs::Restores restores{mount.files(), &past};
  std::string outcome;
};

ScenarioFiles::ScenarioFiles(World& world) : world_(world) {
  world.observe(nullptr);  // the checkers of rows know only the writes that a scenario puts itself
  for (std::size_t host = 0; host < world.hosts(); ++host) mounts_.push_back(std::make_unique<Mounted>(world, host));
}

ScenarioFiles::~ScenarioFiles() {
  for (const auto& one : mounts_) one->mount.die();
  world_.run_until(world_.now_us() + 15'000'000);  // until their requests have ended
}

Result<void> ScenarioFiles::step(std::size_t host, const std::vector<std::string>& words) {
  auto& at = *mounts_[host];
  const auto is = [&](const char* what, std::size_t count) { return words.size() == count && words[2] == what; };
  const auto run = [this](auto task) { return run_to_end(world_, std::move(task)).map([](const auto&) {}); };
  const auto expect = [&](std::ptrdiff_t from, const std::string& found) -> Result<void> {
    if (found == fmt::format("{}", fmt::join(words.begin() + from, words.end(), " "))) return {};
    return fail(Errc::kInvalid, "it is: " + found);
  };
  const auto last = run_to_end(world_, last_name_of(at.mount, words.size() > 3 ? words[3] : ""));
  if (!last) return tl::unexpected<Error>(last.error());
  if (is("save", 5)) return run(at.mount.save(last->folder, last->name, words[4], kScenarioRoot));
  if (words.size() > 4 && words[2] == "reflog")
    return run(at.mount.save(last->folder, last->name, reflog_of(std::span(words).subspan(4)), kScenarioRoot));
  if (is("mkdir", 4)) return run(at.mount.mkdir(last->folder, last->name, kScenarioRoot));
  if (is("move", 5) || is("move", 6))
    return run(move_by_steps(at.mount, *last, words[4], words.size() == 6 ? std::stoi(words[5]) : 0));
  if (words.size() > 3 && words[2] == "list")
    return run_to_end(world_, listing_of(at.mount, *last)).and_then(std::bind_front(expect, 4));
  if (words.size() > 4 && words[2] == "find") {
    return run_to_end(world_, at.mount.read(last->folder, last->name, kScenarioRoot)).and_then([&](const Bytes& text) {
      return check_words(text, std::span(words).subspan(4));
    });
  }
  if (is("lacks", 5)) {
    return run_to_end(world_, at.mount.read(last->folder, last->name, kScenarioRoot)).and_then([&](const Bytes& text) {
      return text.find(words[4]) == Bytes::npos ? Result<void>() : fail(Errc::kInvalid, "it is: " + text);
    });
  }
  if (is("write", 6))
    return run(
        at.mount.save_sparse(words[3], std::stoul(words[4]), words[5] == "spans" ? kSpanBytes : BlockTree::kLeafBytes));
  if (is("holds", 6)) {
    return run_to_end(world_, at.mount.read(last->folder, last->name, kScenarioRoot)).and_then([&](const Bytes& text) {
      return expect(4, fmt::format("{} blocks", text.size() / BlockTree::kLeafBytes + 1));
    });
  }
  if (is("link", 5)) {
    return run_to_end(world_, at.mount.find(fs::kRootNode, words[3], kScenarioRoot)).and_then([&](std::uint64_t node) {
      return run(at.mount.files().link(node, fs::kRootNode, words[4], kScenarioRoot));
    });
  }
  if (is("snapshot", 4)) {
    settle::HistoryCall call;
    call.set_create_snapshot(words[3]);
    const auto daemon = std::bind_front(ask_daemon, std::ref(world_), at.mount.client().home());
    return run(fs::create_snapshot(at.past, at.mount.files(), daemon, call, user_with(0)));
  }
  if (is("unmount", 3)) return at.mount.die(), Result<void>();
  if (is("remove", 4)) return run(at.mount.files().unlink(last->folder, last->name, kScenarioRoot));
  if (is("history", 4)) return run(at.past.reader().state({.days = std::stol(words[3])}, 0));
  if (is("restore", 4)) return at.begin_restore(words[3]), Result<void>();
  if (is("read", 5)) {
    const auto text = run_to_end(world_, at.mount.read(last->folder, last->name, kScenarioRoot));
    return expect(4, text ? *text : text.error().text);
  }
  if (words.size() > 3 && words[2] == "outcome") return expect(3, at.outcome);
  return fail(Errc::kInvalid, "no such command");
}

}  // namespace kinfs::sim
