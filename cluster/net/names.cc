#include "cluster/net/names.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <net/if.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "cluster/net/event_loop.h"
#include "cluster/net/socket_address.h"
#include "cluster/wire/hop.h"
#include "storage/base/descriptor.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kFoundMs = 10'000;  // then a host may have moved
constexpr std::int64_t kUnknownMs = 2'000;

struct Entry {
  Names::State state = Names::State::kLooking;
  std::vector<std::string> numbers;
  bool looking = false;
  std::int64_t asked_ms = 0;
};

/// The host in the address, if it is a name and no number.
std::optional<std::string> name_in(const std::string& address) {
  const auto colon = address.rfind(':');
  if (!address.starts_with(kScheme) || colon == std::string::npos || colon <= kScheme.size()) return std::nullopt;
  auto host = address.substr(kScheme.size(), colon - kScheme.size());
  if (host.starts_with('[') || is_number(host)) return std::nullopt;
  return host;
}

std::optional<std::string> source_towards(SocketAddress to) {
  constexpr int kPreferPublic = 2;  // RFC 5014; a temporary address is gone after a day
  const Descriptor probe(::socket(to.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (to.family() == AF_INET6)
    (void)::setsockopt(probe.get(), IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &kPreferPublic, sizeof kPreferPublic);
  SocketAddress own;
  if (!probe || ::connect(probe.get(), to.get(), to.size) != 0 || ::getsockname(probe.get(), own.get(), &own.size) != 0)
    return std::nullopt;
  return number_of(own.get(), own.size);
}

/// In the order of numeric_addresses().
std::vector<SocketAddress> resolve(const std::string& address) {
  constexpr std::size_t kMost = 4;
  const auto colon = address.rfind(':');
  if (!address.starts_with(kScheme) || colon <= kScheme.size()) return {};
  auto host = address.substr(kScheme.size(), colon - kScheme.size());
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const addrinfo hints{.ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &hints, &found) != 0) return {};
  std::multimap<std::pair<bool, bool>, SocketAddress> ranked;
  for (const auto* one = found; one != nullptr; one = one->ai_next) {
    SocketAddress copy{.size = one->ai_addrlen};
    std::memcpy(&copy.storage, one->ai_addr, one->ai_addrlen);
    ranked.emplace(std::pair(!source_towards(copy), copy.family() != AF_INET), copy);
  }
  ::freeaddrinfo(found);
  std::vector<SocketAddress> out;
  for (auto it = ranked.begin(); it != ranked.end() && out.size() < kMost; ++it) out.push_back(it->second);
  return out;
}

}  // namespace

bool is_number(const std::string& host) {
  in6_addr number{};
  if (!host.starts_with('[') || !host.ends_with(']')) return ::inet_pton(AF_INET, host.c_str(), &number) == 1;
  return ::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &number) == 1;
}

std::string address_of(const std::string& host, std::uint16_t port) {
  return fmt::format("{}{}:{}", kScheme, host, port);
}

std::vector<std::string> numeric_addresses(const std::string& address) {
  std::vector<std::string> out;
  for (auto& one : resolve(address)) out.push_back(address_of(number_of(one.get(), one.size), ntohs(one.port())));
  return out;
}

std::optional<std::string> own_address_towards(const std::string& address) {
  const auto all = resolve(address);
  return all.empty() ? std::nullopt : source_towards(all.front());
}

std::optional<double> round_trip_ms(const std::string& address) {
  constexpr int kTries = 3;
  constexpr double kPlainlyFarMs = 1200;  // more than one lost packet costs
  const timeval patience{3, 0};
  std::optional<double> least;
  for (auto& to : resolve(address)) {
    for (int i = 0; i < kTries && least.value_or(0) < kPlainlyFarMs; ++i) {
      const Descriptor probe(::socket(to.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
      (void)::setsockopt(probe.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
      const auto began_us = mono_us();
      if (!probe || ::connect(probe.get(), to.get(), to.size) != 0) break;
      const auto took_ms = static_cast<double>(mono_us() - began_us) / 1000;
      least = std::min(least.value_or(took_ms), took_ms);
    }
    if (least) break;
  }
  return least;
}

std::string number_of(const sockaddr* address, socklen_t size) {
  std::array<char, INET6_ADDRSTRLEN + IF_NAMESIZE> text{};
  if (::getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0) return {};
  return address->sa_family == AF_INET6 ? fmt::format("[{}]", text.data()) : std::string(text.data());
}

struct Names::Table {
  std::mutex mutex;
  std::map<std::string, Entry> entries;  // by name

  void took(const std::string& name, std::vector<SocketAddress> found) {
    const std::lock_guard lock(mutex);
    auto& entry = entries[name];
    entry.looking = false;
    if (!found.empty()) {
      entry.state = State::kFound;
      entry.numbers.clear();
      for (auto& one : found) entry.numbers.push_back(number_of(one.get(), one.size));
    } else if (entry.state != State::kFound) {
      entry.state = State::kUnknown;
    }
  }
};

Names::Names() : table_(std::make_shared<Table>()) {}

Names::Found Names::look_up(const std::string& address) {
  const auto name = name_in(address);
  if (!name) return {State::kFound, address};
  const auto now_ms = EventLoop::mono_ms();
  Entry known;
  bool looks = false;
  {
    const std::lock_guard lock(table_->mutex);
    auto& entry = table_->entries[*name];
    const auto holds_ms = entry.state == State::kFound ? kFoundMs : kUnknownMs;
    looks = !entry.looking && (entry.asked_ms == 0 || now_ms - entry.asked_ms >= holds_ms);
    if (looks) {
      entry.looking = true;
      entry.asked_ms = now_ms;
    }
    known = entry;
  }
  if (looks) {
    try {
      std::thread([table = table_, name = *name] {
        table->took(name, resolve(address_of(name, 1)));
      }).detach();  // tidy: allow detach, it may take a minute, and holds on to nothing but the table
    } catch (const std::system_error&) {
      table_->took(*name, {});
    }
  }
  if (known.state != State::kFound) return {known.state, {}};
  auto& all = known.numbers;
  for (auto& one : all) one = fmt::format("{}{}{}", kScheme, one, address.substr(address.rfind(':')));
  return {State::kFound, all.front(), {all.begin() + 1, all.end()}};
}

}  // namespace kinfs::cluster
