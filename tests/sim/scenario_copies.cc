#include "sim/scenario_copies.h"

#include <fmt/format.h>

#include <span>

#include "daemon/host/checkpoint.h"
#include "sim/copy_checker.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

using Intent = daemon::CountRequest::Intent;
using StepWords = std::span<const std::string>;

std::size_t numbered_host(const World& world, const std::string& word) {
  const auto host = std::stoul(word) - 1;
  if (host >= world.hosts()) throw std::out_of_range(word);
  return host;
}

Result<TrueFile> file_at(const World& world, const std::string& path) {
  for (const auto& file : files_on_disks(world, members_of(world))) {
    if (file.paths.contains(path)) return file;
  }
  return fail(Errc::kInvalid, "no disk has " + path);
}

Result<void> rot_on(World& world, const TrueFile::Block& block, StepWords words) {
  auto hosts = block.holders;
  if (hosts.empty()) return fail(Errc::kInvalid, "no disk has the block");
  if (words.back() == "one") hosts.erase(hosts.begin());
  if (words.front() != "all") {
    hosts.clear();
    for (const auto& word : words) hosts.insert(numbered_host(world, word));
  }
  if (!std::ranges::includes(block.holders, hosts)) return fail(Errc::kInvalid, "a host lacks the block");
  for (const auto host : hosts) world.damage_block(host, block.key);
  return {};
}

Result<void> expect_copies(const World& world, const TrueFile& file, std::size_t copies, bool is_split) {
  const auto all = members_of(world);
  if (file.copies_on(all) == copies && file.is_split_among(all) == is_split) return {};
  return fail(Errc::kInvalid,
              fmt::format("they have {}{}", file.copies_on(all), file.is_split_among(all) ? " split" : ""));
}

Result<void> announce(World& world, StepWords hosts, Intent intent, std::uint64_t at_stake) {
  const auto reports = std::make_shared<std::vector<Result<daemon::CountReport>>>();
  for (const auto& word : hosts) {
    const auto host = numbered_host(world, word);
    spawn(count_on(world, host, {.without = {world.member(host).name}, .intent = intent}),
          [reports](Result<daemon::CountReport> report) { reports->push_back(std::move(report)); });
  }
  if (!world.run_until([&] { return reports->size() == hosts.size(); }, 60'000'000))
    return fail(Errc::kInvalid, "a count has no end");
  for (auto& report : *reports) {
    if (!report) return pass(std::move(report));
    const auto found = report->sum(&daemon::CopyTally::at_stake).files;
    if (found != at_stake) return fail(Errc::kInvalid, fmt::format("a host finds {} files at stake", found));
  }
  return {};
}

Result<void> expect_count(World& world, std::size_t host, const std::string& path, std::uint32_t copies) {
  auto report = run_to_end(world, count_on(world, host, {.path = path}));
  if (!report) return pass(std::move(report));
  const auto found = report->named.at(0).copies;
  return found == copies ? Result<void>() : fail(Errc::kInvalid, fmt::format("it counts {}", found));
}

void count_on_each(World& world) {
  Counts counts;
  for (const auto host : members_of(world)) {
    if (world.up(host)) counts[host] = {host};
  }
  check_copies(world, counts);
}

}  // namespace

std::optional<Result<void>> step_of_copies(World& world, const std::vector<std::string>& words) {
  const StepWords w(words);
  const auto is = [&](const char* what, std::size_t least) { return w[0] == what && w.size() >= least; };
  if (is("scrub", 1)) return scrub_disks(world), Result<void>();
  if (is("count", 1)) return count_on_each(world), Result<void>();
  if (is("rot", 5)) {
    return file_at(world, w[1]).and_then([&](const TrueFile& file) {
      return rot_on(world, file.blocks.at(std::stoul(w[2])), w.subspan(4));
    });
  }
  if (is("disks", 5)) {
    return file_at(world, w[4]).and_then([&](const TrueFile& file) {
      return expect_copies(world, file, std::stoul(w[2]), w.back() == "split");
    });
  }
  if (is("counted", 6)) return expect_count(world, numbered_host(world, w[5]), w[3], std::stoul(w[1]));
  if (is("give-up", 4)) return announce(world, w.subspan(1, w.size() - 3), Intent::kGiveUp, std::stoul(w.back()));
  if (is("keep-disk", 2)) return announce(world, w.subspan(1), Intent::kStay, 0);
  if (!is("checkpoint", 3)) return std::nullopt;
  const bool has_one = daemon::Checkpoint::read(world.store(numbered_host(world, w[1]))).has_value();
  return w[2] == (has_one ? "yes" : "no") ? Result<void>() : fail(Errc::kInvalid, "that is not so");
}

}  // namespace kinfs::sim
