#include "sim/scenario_files.h"

#include <fmt/format.h>

#include "fs/past/requests.h"
#include "fs/restore/restore.h"
#include "sim/reach.h"

namespace kinfs::sim {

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
  constexpr fs::Caller kRoot{0, 0, 1};
  auto& at = *mounts_[host];
  const auto is = [&](const char* what, std::size_t count) { return words.size() == count && words[2] == what; };
  const auto run = [this](auto task) { return run_to_end(world_, std::move(task)).map([](const auto&) {}); };
  const auto expect = [&](std::ptrdiff_t from, const std::string& found) -> Result<void> {
    if (found == fmt::format("{}", fmt::join(words.begin() + from, words.end(), " "))) return {};
    return fail(Errc::kInvalid, "it is: " + found);
  };
  if (is("save", 5)) return run(at.mount.save(fs::kRootNode, words[3], words[4], kRoot));
  if (is("write", 6))
    return run(
        at.mount.save_sparse(words[3], std::stoul(words[4]), words[5] == "spans" ? kSpanBytes : BlockTree::kLeafBytes));
  if (is("link", 5)) {
    return run_to_end(world_, at.mount.find(fs::kRootNode, words[3], kRoot)).and_then([&](std::uint64_t node) {
      return run(at.mount.files().link(node, fs::kRootNode, words[4], kRoot));
    });
  }
  if (is("snapshot", 4)) {
    settle::HistoryCall call;
    call.set_create_snapshot(words[3]);
    return run(fs::answer_history_call(at.past, fs::kPastBit, call, user_with(0)));
  }
  if (is("unmount", 3)) return at.mount.die(), Result<void>();
  if (is("remove", 4)) return run(at.mount.files().unlink(fs::kRootNode, words[3], kRoot));
  if (is("history", 4)) return run(at.past.reader().state({.days = std::stol(words[3])}, 0));
  if (is("restore", 4)) return at.begin_restore(words[3]), Result<void>();
  if (is("read", 5)) {
    const auto text = run_to_end(world_, at.mount.read(fs::kRootNode, words[3], kRoot));
    return expect(4, text ? *text : text.error().text);
  }
  if (words.size() > 3 && words[2] == "outcome") return expect(3, at.outcome);
  return fail(Errc::kInvalid, "no such command");
}

}  // namespace kinfs::sim
