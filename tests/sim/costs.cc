#include "sim/costs.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace kinfs::sim {
namespace {

void want_lease(World& world, std::size_t host) {
  world.request(host, cluster::GetRequest{kVolumeHome, "any", "", 0, true}, 1000, [](const auto&) {});
}

/// Calls `act` once a second. Returns the messages that each host sends and receives in a second, after a first while.
std::vector<double> message_rates(World& world, const std::function<void()>& act) {
  constexpr int kSeconds = 60;
  std::vector<double> out(world.hosts());
  for (const double sign : {-1, 1}) {
    for (int second = 0; second < kSeconds; ++second) {
      act();
      world.run_until(world.now_us() + 1'000'000);
    }
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      const auto& counters = world.node(host).counters();
      out[host] += sign * static_cast<double>(counters.messages_in + counters.messages_out) / kSeconds;
    }
  }
  return out;
}

}  // namespace

Result<void> check_costs(World& world, const RowKey& key, std::size_t writer, double most) {
  world.observe(nullptr);
  const auto at_rest = message_rates(world, [] {});
  std::uint64_t sent = 0, done = 0;
  auto at_work = message_rates(world, [&] {
    if (key.volume == kVolumeHome) want_lease(world, writer);
    const Version version{.event = {ClientId{1}, 1, ++sent}, .hlc = Hlc::from_ms(world.wall_ms(writer))};
    const cluster::PutRequest put{
        key.volume, key.partition_key, {{std::to_string(sent), {}, {version}}}, {.exclusive = true}};
    world.request(writer, put, 900,
                  [&](const auto& answer) { done += answer && std::holds_alternative<PutResult>(*answer); });
  });
  const auto sum = [](const std::vector<double>& all) { return std::accumulate(all.begin(), all.end(), 0.0); };
  const auto more = (sum(at_work) - sum(at_rest)) / 2;
  at_work.erase(at_work.begin() + static_cast<std::ptrdiff_t>(writer));
  std::ranges::sort(at_work);
  fmt::print(
      "{} hosts, messages a second: {:.1f} at a resting host; with one put a second {:.0f} more in all, {:.1f} at the "
      "median other host, {:.1f} at the busiest\n",
      world.hosts(), sum(at_rest) / static_cast<double>(world.hosts()), more, at_work[at_work.size() / 2],
      at_work.back());
  if (done != sent) return fail(Errc::kInvalid, "a put has failed");
  if (at_work.back() > most) return fail(Errc::kInvalid, "a host has more messages");
  return {};
}

Result<void> take_lease(World& world, std::size_t host) {
  const auto before = world.node(host).counters().leased_reads;
  for (int tries = 0; tries < 100; ++tries) {
    want_lease(world, host);
    world.run_until(world.now_us() + 100'000);
    if (world.node(host).counters().leased_reads != before) return {};
  }
  return fail(Errc::kInvalid, "it gets no lease");
}

Result<void> check_rest(World& world, std::int64_t ms) {
  const auto ticks = world.ticks, calls = world.calls, messages = world.counters().messages_out;
  world.run_until(world.now_us() + ms * 1000);
  const auto host_seconds = world.hosts() * static_cast<std::uint64_t>(ms / 1000);
  if (world.calls != calls) return fail(Errc::kInvalid, fmt::format("{} calls", world.calls - calls));
  if (world.ticks - ticks > host_seconds * 3 / 2)
    return fail(Errc::kInvalid, fmt::format("{} ticks", world.ticks - ticks));
  const auto sent = world.counters().messages_out - messages;
  return sent <= host_seconds / 3 ? Result<void>() : fail(Errc::kInvalid, fmt::format("{} messages", sent));
}

}  // namespace kinfs::sim
