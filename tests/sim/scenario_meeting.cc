#include "sim/scenario_meeting.h"

#include "daemon/host/host.h"

namespace kinfs::sim {

Result<void> meet(World& world, std::size_t host, std::size_t inviter) {
  constexpr std::int64_t kPatienceUs = 20'000'000, kPauseUs = 200'000;
  for (const auto until_us = world.now_us() + kPatienceUs; world.now_us() < until_us;) {
    // A paused host takes its input later.
    const auto met = std::make_shared<Result<bool>>(false);
    world.wake(host);
    world.input(host, [met, id = world.id_of(inviter)](daemon::Host& asked) { *met = asked.node().meet(id); });
    if (!*met) return tl::unexpected(met->error());
    if (**met) return {};
    world.run_until(world.now_us() + kPauseUs);
  }
  return fail(Errc::kTimeout, "the two hosts have not met");
}

/// As `kinfs join` does before the meeting, if the inviter has never heard of that laptop.
static Result<void> admit_stranger(World& world, std::size_t laptop, std::size_t inviter) {
  const auto answer = std::make_shared<std::optional<cluster::Answer>>();
  const cluster::AdmitRequest request{world.member(laptop), /*roams=*/true, /*only_asks=*/true,
                                      world.node(laptop).floor_limit()};
  world.request(inviter, request, 8000, [answer](std::optional<cluster::Answer> got) { *answer = std::move(got); });
  if (!world.run_until([&answer] { return answer->has_value(); }, 10'000'000)) return fail(Errc::kTimeout, "no answer");
  if (const auto* error = std::get_if<Error>(&answer->value())) return tl::unexpected(*error);
  return {};
}

std::optional<Result<void>> step_of_meeting(World& world, const std::vector<std::string>& words) {
  if (words[0] == "vouch-for" && words.size() == 4)
    return admit_stranger(world, std::stoul(words[1]) - 1, std::stoul(words[3]) - 1);
  if (words[0] != "meet" || (words.size() != 4 && words.size() != 8)) return std::nullopt;
  const auto met = meet(world, std::stoul(words[1]) - 1, std::stoul(words[3]) - 1);
  if (words.size() == 4) return met;
  if (!met && met.error().code == Errc::kRefused && met.error().text.find(words[7]) != std::string::npos)
    return Result<void>();
  return Result<void>(fail(Errc::kInvalid, met ? "they have met" : met.error().text));
}

}  // namespace kinfs::sim
