#include "client/library/routes.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "storage/model/key.h"

namespace kinfs::kv {
namespace {

constexpr std::int64_t kChoresMs = 1000, kLayoutMs = 10'000;

bool is_on_loopback(std::string_view url) {
  url.remove_prefix(url.find("://") + 3);
  return url.starts_with("127.") || url.starts_with("[::1]") || url.substr(0, url.find_first_of(":/")) == "localhost";
}

/// The token must not leave TLS, nor go to this machine because another one has named its own loopback.
bool may_follow(const std::string& from, const std::string& to) {
  const bool is_as_safe = to.starts_with("https://") || (to.starts_with("http://") && from.starts_with("http://"));
  return is_as_safe && (!is_on_loopback(to) || is_on_loopback(from));
}

}  // namespace

Routes::Routes(const Settings& settings) : settings_(settings) {
  for (const auto& url : settings.urls) hosts_[url];
}

std::vector<std::string> Routes::hosts_for(const std::string& key) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> out;
  const auto add = [&](const std::string& url) {
    if (hosts_.contains(url) && std::ranges::find(out, url) == out.end()) out.push_back(url);
  };
  if (!layout_.owners.empty()) {
    for (const auto owner : layout_.owners[partition_of(VolumeId{layout_.volume}, layout_.prefix + key)])
      add(layout_.urls[owner]);
  }
  std::ranges::for_each(settings_.urls, add);
  std::ranges::for_each(layout_.urls, add);
  std::ranges::stable_sort(out, {}, [this](const std::string& url) { return hosts_.at(url); });
  return out;
}

std::string Routes::take_url(const std::string& from, const Listed& host) {
  auto& named = named_[host.name];
  // A host that is cut off does not know where the others are.
  if (host.is_silent) return std::ranges::count(layout_.urls, named) != 0 ? named : "";
  if (named != host.url) withdrawn_.insert(named);
  named = host.url;
  return settings_.goes_to_owners && may_follow(from, named) ? named : "";
}

Result<void> Routes::take_layout(const std::string& url, const Reply& reply) {
  note(url, reply);
  if (reply.status != 200) return tl::unexpected(error_in(reply));
  const Error foreign{Errc::kInvalid, "the answer is no layout of kinfs; is this the port of http.listen?"};
  Layout next;
  std::vector<Listed> listed;
  try {
    const auto body = nlohmann::json::parse(reply.body);
    if (!body.at("volumes").contains(settings_.volume)) {
      return tl::unexpected(Error{Errc::kDenied, "the token does not open the volume " + settings_.volume});
    }
    const auto& volume = body.at("volumes").at(settings_.volume);
    next = {body.at("layout"),
            volume.at("number"),
            from_hex(volume.at("prefix").get<std::string>()).value_or(""),
            volume.at("type") == "lww",
            {},
            body.at("owners")};
    for (const auto& host : body.at("hosts"))
      listed.push_back({host.at("name"), host.at("url"), host.value("silent", false)});
  } catch (const nlohmann::json::exception&) {
    return tl::unexpected(foreign);
  }
  const auto is_known = [&](const auto& owners) { return owners.empty() || std::ranges::max(owners) < listed.size(); };
  if (next.owners.size() != kPartitions || !std::ranges::all_of(next.owners, is_known)) return tl::unexpected(foreign);
  const std::lock_guard lock(mutex_);
  for (const auto& host : listed) next.urls.push_back(take_url(url, host));
  // Several hosts may name one URL, such as that of a balancer.
  for (const auto& host : listed) withdrawn_.erase(host.url);
  withdrawn_.erase(url);  // it still serves the cluster
  layout_ = std::move(next);
  auto before = std::exchange(hosts_, {});
  for (const auto& known : settings_.urls) hosts_[known] = before[known];
  for (const auto& known : layout_.urls) hosts_[known] = before[known];
  for (const auto& gone : withdrawn_) hosts_.erase(gone);
  hosts_.erase("");
  is_outdated_ = false;
  return {};
}

void Routes::set_health(const std::string& url, Health health) {
  if (const auto host = hosts_.find(url); host != hosts_.end()) host->second = health;
}

void Routes::note(const std::string& url, const Reply& reply) {
  const std::lock_guard lock(mutex_);
  is_outdated_ |= !reply.layout.empty() && reply.layout != layout_.name;
  if (reply.is_degraded || reply.status >= 500) set_health(url, Health::kCutOff);
  if (reply.status == 0) set_health(url, Health::kDown);
}

void Routes::take_health(const std::string& url, const Reply& reply) {
  const auto body = nlohmann::json::parse(reply.body, nullptr, /*allow_exceptions=*/false);
  const std::lock_guard lock(mutex_);
  set_health(url, !body.contains("quorum") ? Health::kDown : body["quorum"] == true ? Health::kGood : Health::kCutOff);
}

bool Routes::last_writer_wins() const {
  const std::lock_guard lock(mutex_);
  return layout_.last_writer_wins;
}

Routes::Chores Routes::chores(std::int64_t now_ms) {
  const std::lock_guard lock(mutex_);
  Chores out;
  if (now_ms - chores_ms_ < kChoresMs) return out;
  chores_ms_ = now_ms;
  std::vector<std::string> good;
  for (const auto& [url, health] : hosts_) (health == Health::kGood ? good : out.probes).push_back(url);
  if (good.empty() || (!is_outdated_ && now_ms - layout_ms_ < kLayoutMs)) return out;
  layout_ms_ = now_ms;
  out.layout_from = good[turn_++ % good.size()];
  return out;
}

}  // namespace kinfs::kv
