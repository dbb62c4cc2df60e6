#include "sim/scenario.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <stdexcept>
#include <vector>

#include "cluster/core/base/hlc_clock.h"
#include "sim/costs.h"
#include "sim/history.h"
#include "sim/named_blocks.h"
#include "sim/recovery.h"
#include "sim/scenario_copies.h"
#include "sim/scenario_files.h"
#include "sim/scenario_meeting.h"
#include "sim/scenario_room.h"
#include "sim/verdict.h"
#include "sim/world.h"
#include "sim/year.h"

namespace kinfs::sim {
namespace {

using Words = std::vector<std::string>;

constexpr std::uint32_t kAnswerWithinMs = 8000;

class Scenario {
 public:
  Scenario(bool trace, PlantedBug bug) : trace_(trace), bug_(bug) {}

  Result<void> line(const Words& w);
  /// What the checkers have found so far.
  Result<void> judge() const;

 private:
  /// What a client sent, to be sent again.
  struct Put {
    cluster::PutRequest request;
    std::vector<WriteId> writes;
  };
  struct PutWords {
    std::vector<std::pair<std::string, std::string>> values;  // and their keys
    std::string via, block, client, outcome = "ok";
    std::set<std::string> over;
    bool synced = false;
    bool committed = false;
    bool exclusive = false;
    std::uint32_t w = 0;
  };

  static tl::unexpected<Error> bad(const std::string& text) { return fail(Errc::kInvalid, text); }

  template <class F>
  Result<void> with_host(const std::string& name, F f) {
    if (const auto it = names_.find(name); it != names_.end()) return f(it->second);
    for (std::size_t h = 0; h < world_->hosts(); ++h) {
      if (name == std::to_string(h + 1)) return f(h);
    }
    return bad("no host is called " + name);
  }
  template <class F>
  Result<void> with_hosts(const std::string& first, const std::string& second, F f) {
    return with_host(first, [&](std::size_t a) { return with_host(second, [&](std::size_t b) { return f(a, b); }); });
  }

  Result<void> hosts(const Words& w);
  Result<void> step_of_one_word(const std::string& what);
  Result<void> links(const Words& w);
  Result<void> faults(const Words& w);
  Result<void> fault(const std::string& what, std::size_t host);
  void name(const std::string& as, const std::vector<std::size_t>& owners);
  Result<void> settle();
  void recover() {
    sim::recover(*world_, *history_, [this] { return world_->retire_who_left(), true; });
  }
  Result<void> reaped(const RowKey& key);
  Result<void> kept(const RowKey& key);
  Result<void> change(const std::string& what, std::size_t host, std::size_t by);
  Result<void> ban(std::size_t host, std::size_t by, bool is_theft);
  Result<void> banned(const Words& w);
  Result<void> volume(const Words& w, std::size_t by);
  Result<void> volumes(const Words& w);
  Result<PutWords> parse_put(const Words& w) const;
  Result<void> put(const Words& w);
  Result<void> put_many(const Words& w);
  ClientId client_of(const PutWords& words, std::size_t host);
  std::size_t add_row(Put& put, const std::string& name, const PutWords& words, std::size_t host, Version v);
  Result<void> send(const Put& put, std::size_t host, const std::string& outcome);
  Result<void> get(const Words& w);
  Result<void> replica(const Words& w);
  Result<void> hidden(const Words& w);
  Result<void> hints(const Words& w);
  Result<void> sees(const Words& w);
  Result<void> store(const Words& w);
  Result<void> fetch(const std::string& block, std::size_t host);
  Result<void> whole(std::size_t host);
  Result<void> catch_up(std::size_t host);
  Result<void> references(std::size_t host, const std::string& most);
  Result<void> keeps(std::size_t host, const std::string& block);

  std::vector<std::size_t> that_have(const RowKey& key) const;
  std::optional<cluster::Answer> ask(std::size_t host, cluster::Request request);
  Result<void> expect(std::size_t host, cluster::Request request, const std::string& outcome,
                      std::function<std::string(const std::optional<cluster::Answer>&)> outcome_of);

  /// DIRECTORY/NAME, or a row of its own.
  static RowKey key_of(const std::string& name) {
    const auto slash = name.find('/');
    const auto volume = name.starts_with("home") ? kVolumeHome : kVolumeKv;
    if (slash == std::string::npos) return {volume, name, ""};
    return {volume, name.substr(0, slash), name.substr(slash + 1)};
  }
  static std::string name_of(const Version& v) { return v.tombstone ? v.host : v.value; }
  static Result<void> same(std::multiset<std::string> expected, const Row& row);

  bool trace_;
  PlantedBug bug_;
  std::unique_ptr<World> world_;
  std::unique_ptr<History> history_;
  std::optional<ScenarioFiles> files_;
  std::map<std::string, std::size_t> names_;
  std::map<std::string, Row> shown_;  // by the last get of each key
  std::map<std::string, Put> puts_;   // by value
  std::map<std::string, ClientId> clients_;
  cluster::HlcClock clock_;
  std::uint64_t sequence_ = 0;
};

Result<void> Scenario::line(const Words& w) {
  const auto is = [&](const char* what, std::size_t words) { return w[0] == what && w.size() == words; };
  if (w[0] == "hosts") return hosts(w);
  if (world_ == nullptr) return bad("the first command is `hosts N`");
  if (auto done = files_ ? step_of_copies(*world_, w) : std::nullopt) return *done;
  if (auto done = step_of_room(*world_, w)) return *done;
  if (auto done = step_of_meeting(*world_, w)) return *done;
  if (w.size() == 1) return step_of_one_word(w[0]);
  if (w[0] == "put" || w[0] == "remove") return put(w);
  if (w[0] == "status") return with_host(w[1], [&](std::size_t host) { return check_verdict(*world_, host, w); });
  if (w[0] == "on" && files_) return with_host(w[1], [&](std::size_t host) { return files_->step(host, w); });
  if (is("many", 6)) return put_many(w);
  if (is("again", 4) || is("again", 6)) {
    if (!puts_.contains(w[1])) return bad("nobody has put " + w[1]);
    return with_host(w[3], [&](std::size_t host) { return send(puts_.at(w[1]), host, w.size() == 6 ? w[5] : "ok"); });
  }
  if (w[0] == "get" && w.size() >= 6) return get(w);
  if (w[0] == "replica" && w.size() >= 6) return replica(w);
  if (is("hidden", 6)) return hidden(w);
  if (w[0] == "store" && w.size() >= 4) return store(w);
  if (is("fetch", 4)) return with_host(w[3], [&](std::size_t host) { return fetch(w[1], host); });
  if (is("whole", 2)) return with_host(w[1], [&](std::size_t host) { return whole(host); });
  if (is("catch-up", 2)) return with_host(w[1], [&](std::size_t host) { return catch_up(host); });
  if (is("keeps", 3)) return with_host(w[1], [&](std::size_t host) { return keeps(host, w[2]); });
  if (is("lacks", 3)) {
    return with_host(w[1], [&](std::size_t host) { return keeps(host, w[2]) ? bad("it is there") : Result<void>(); });
  }
  if (is("references", 6)) return with_host(w[2], [&](std::size_t host) { return references(host, w[5]); });
  if (is("ban", 4) || is("remove-host", 4))
    return with_hosts(w[1], w[3], [&](std::size_t host, std::size_t by) { return ban(host, by, w[0] == "ban"); });
  if (w[0] == "banned") return banned(w);
  if (is("hints", 7)) return hints(w);
  if (is("rests", 2)) return check_rest(*world_, std::stol(w[1]));
  if (is("costs", 7))
    return with_host(w[3], [&](std::size_t h) { return check_costs(*world_, key_of(w[1]), h, std::stod(w[6])); });
  if (is("lives", 8)) return live_through(*world_, {std::stoul(w[4]), std::stoul(w[6])}, std::stoi(w[1]));
  if (is("leased", 2)) return with_host(w[1], [&](std::size_t host) { return take_lease(*world_, host); });
  if (is("sees", 4)) return sees(w);
  if (is("key", 2))
    return name("owner", world_->owners(key_of(w[1]).volume, key_of(w[1]).partition_key)), Result<void>();
  if (is("block", 2))
    return name("keeper", world_->owners(VolumeId{2}, block_partition_key(block_of(w[1])))), Result<void>();
  if (is("reaped", 2)) return reaped(key_of(w[1]));
  if (is("kept", 2)) return kept(key_of(w[1]));
  if (is("wait", 2)) return world_->run_until(world_->now_us() + std::stol(w[1]) * 1000), Result<void>();
  if (is("damage", 4)) {
    return with_host(w[3], [&](std::size_t host) {
      return world_->damage_row(host, key_of(w[1])) ? Result<void>() : Result<void>(bad("it is not there"));
    });
  }
  if (is("clock", 3)) {
    return with_host(w[1],
                     [&](std::size_t h) { return world_->set_clock(h, std::stol(w[2]) * 60'000), Result<void>(); });
  }
  if (w[0] == "volumes" && w.size() % 2 == 0) return volumes(w);
  if (w.size() == 4 && w[2] == "via") {
    return with_hosts(w[1], w[3], [&](std::size_t host, std::size_t by) { return change(w[0], host, by); });
  }
  if (w.size() == 5 && w[3] == "via") return with_host(w[4], [&](std::size_t by) { return volume(w, by); });
  if (w.size() >= 4 && w[2] == "to") return links(w);
  return faults(w);
}

Result<void> Scenario::judge() const {
  if (history_ == nullptr) return {};
  if (!world_->malformed.empty()) return bad("the decoder refused what a node sent: " + world_->malformed.front());
  if (!world_->complaints.empty()) return bad(*world_->complaints.begin());
  if (history_->violations().empty()) return {};
  return bad("a checker found that " + history_->violations().front());
}

Result<void> Scenario::hosts(const Words& w) {
  WorldOptions options;
  if (w.size() < 2) return bad("how many?");
  options.hosts = std::stoul(w[1]);
  std::size_t first_word = 2;
  if (w.size() >= 5 && std::isdigit(static_cast<unsigned char>(w[2].front())) != 0) {
    const auto number = [&](std::size_t i) { return static_cast<std::uint32_t>(std::stoul(w[i])); };
    options.quorum = {number(2), number(3), number(4)};
    first_word = 5;
  }
  for (std::size_t i = first_word; i < w.size(); ++i) {
    if (w[i] == "joining") {
      options.joins = true;
    } else if (w[i] == "reaping") {
      options.reap_after_ms = 2000;
    } else if (w[i] == "keeping") {
      options.rule = kLatestRule;
    } else if (w[i] == "roaming") {
      options.rule = kLatestRule;
      options.roaming = 1;
    } else if (w[i].starts_with("roaming=")) {
      options.rule = kLatestRule;
      options.roaming = std::stoul(w[i].substr(w[i].find('=') + 1));
      continue;
    } else if (w[i] == "leasing") {
      options.leases = true;
      options.compare_interval_ms = cluster::NodeConfig().compare_interval_ms;
      continue;
    } else if (w[i] == "files") {
      options.has_files = options.keeps_history = true;
    } else if (w[i] == "cramped" || w[i] == "roomless") {
      options.room_bytes = w[i] == "cramped" ? 4 : 0;
    } else if (w[i] == "reclaiming") {
      options.reclaim_after_ms = 12'000;
    } else if (w[i] != "comparing") {
      return bad("what is " + w[i] + "?");
    }
    if (w[i] != "joining" && w[i] != "keeping" && w[i] != "roaming") options.compare_interval_ms = 4000;
  }
  options.spares_tails = options.rests_soon = false;
  options.bug = bug_;
  options.trace = trace_;
  names_.clear(), shown_.clear(), puts_.clear();
  files_.reset();
  history_.reset();
  world_ = std::make_unique<World>(options);
  history_ = std::make_unique<History>(*world_);
  history_->expect_order();
  if (options.has_files) files_.emplace(*world_);
  world_->run_until(1'000'000);
  return {};
}

/// The owners get names by their order, and so does the first host that is none.
void Scenario::name(const std::string& as, const std::vector<std::size_t>& owners) {
  for (std::size_t i = 0; i < owners.size(); ++i) {
    const auto called = fmt::format("{}{}", as, i + 1);
    names_[called] = owners[i];
    world_->trace(fmt::format("{} is host{}", called, owners[i] + 1));
  }
  names_.erase("other");
  for (std::size_t h = world_->hosts(); h-- > 0;) {
    if (std::find(owners.begin(), owners.end(), h) == owners.end()) names_["other"] = h;
  }
}

Result<void> Scenario::step_of_one_word(const std::string& what) {
  if (what == "heal") return world_->heal(), Result<void>();
  if (what == "notice") {
    for (std::size_t host = 0; host < world_->hosts(); ++host) world_->wake(host);
    return world_->run_until(world_->now_us() + 2'500'000), Result<void>();
  }
  // Two passes by each host: the second began after now.
  if (what == "compare") return world_->run_until(world_->now_us() + 12'000'000), Result<void>();
  if (what == "settle") return settle();
  if (what == "recover") return recover(), Result<void>();
  return bad("no such command");
}

// cut HOST to HOST | slow HOST to HOST MS | slow-blocks HOST to HOST MS | repeat HOST to HOST MS
// | thin HOST to HOST KBIT
Result<void> Scenario::links(const Words& w) {
  return with_hosts(w[1], w[3], [&](std::size_t from, std::size_t to) -> Result<void> {
    auto& link = world_->link(from, to);
    if (w[0] == "cut" && w.size() == 4) {
      link.cut = true;
    } else if (w[0] == "slow" && w.size() == 5) {
      link.delay_us = std::stol(w[4]) * 1000;
    } else if (w[0] == "slow-blocks" && w.size() == 5) {
      link.block_delay_us = std::stol(w[4]) * 1000;
    } else if (w[0] == "thin" && w.size() == 5) {
      link.kbit_per_s = std::stol(w[4]);
    } else if (w[0] == "repeat" && w.size() == 5) {
      link.repeat_us = std::stol(w[4]) * 1000;
    } else {
      return bad("no such command");
    }
    return {};
  });
}

Result<void> Scenario::faults(const Words& w) {
  for (std::size_t i = 1; i < w.size(); ++i) {
    auto done = with_host(w[i], [&](std::size_t host) { return fault(w[0], host); });
    if (!done) return done;
  }
  return {};
}

Result<void> Scenario::fault(const std::string& what, std::size_t host) {
  if (what == "cut") {
    world_->isolate(host);
  } else if (what == "kill" || what == "lose-power") {
    world_->crash(host, what == "lose-power");
  } else if (what == "start") {
    world_->restart(host);
  } else if (what == "fill" || what == "free") {
    world_->fill_disk(host, what == "fill");
  } else if (what == "stop" || what == "continue") {
    world_->pause(host, what == "stop");
  } else if (what == "back-up") {
    world_->back_up(host);
  } else if (what == "restore") {
    world_->restore_disk(host);
  } else if (what == "restore-clock") {
    world_->restore_clock(host);
    clock_ = cluster::HlcClock();  // the programs of that host start anew too
  } else if (what == "outdate") {
    world_->outdate_disk(host);
  } else if (what == "empty") {
    world_->empty_disk(host);
  } else if (what == "new-disk") {
    world_->renew_disk(host);
  } else {
    return bad("no such command");
  }
  return {};
}

Result<void> Scenario::settle() {
  const auto idle = [&](std::size_t h) { return !world_->up(h) || world_->node(h).idle(); };
  const auto all_idle = [&] {
    if (!world_->joins()) return world_->idle();
    for (std::size_t h = 0; h < world_->hosts(); ++h) {
      if (!idle(h)) return false;
    }
    return true;
  };
  if (world_->run_until(all_idle, 30'000'000)) return {};
  return bad("not settled after 30 s:" + world_->why_not_idle());
}

std::vector<std::size_t> Scenario::that_have(const RowKey& key) const {
  std::vector<std::size_t> out;
  for (std::size_t h = 0; h < world_->hosts(); ++h) {
    if (world_->up(h) && !world_->given_up(h) && !world_->store(h).get(key)->empty()) out.push_back(h);
  }
  return out;
}

Result<void> Scenario::reaped(const RowKey& key) {
  if (world_->run_until([&] { return that_have(key).empty(); }, 60'000'000)) return {};
  return bad(fmt::format("after a minute host{} has something of it", that_have(key).front() + 1));
}

Result<void> Scenario::kept(const RowKey& key) {
  world_->run_until(world_->now_us() + 30'000'000);
  if (!that_have(key).empty()) return {};
  return bad("after half a minute nobody has it");
}

Result<void> Scenario::change(const std::string& what, std::size_t host, std::size_t by) {
  using Change = cluster::ChangeMemberRequest::Change;
  const bool roams = what == "join-roaming" || what == "admit-roaming";
  const bool joins = what == "join" || what == "admit" || roams;
  const std::map<std::string, Change> changes{{"leave", Change::kLeave},   {"dismiss", Change::kLeave},
                                              {"excuse", Change::kExcuse}, {"roam", Change::kRoam},
                                              {"stay", Change::kStay},     {"recall", Change::kStay},
                                              {"release", Change::kRoam},  {"give-up-on", Change::kExcuse}};
  cluster::Request request = cluster::AdmitRequest{world_->member(host), roams};
  if (const auto change = changes.find(what); change != changes.end()) {
    request = cluster::ChangeMemberRequest{world_->member(host).name, change->second, true, 1, ""};
  } else if (!joins) {
    return bad("no such command");
  }
  if (what == "excuse" || what == "give-up-on") world_->up(host) ? world_->give_up(host) : world_->lose_for_good(host);
  auto answer = ask(by, request);
  const auto is_busy = [&] {
    const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
    return error != nullptr && error->code == Errc::kBusy;
  };
  for (int tries = 0; is_busy() && tries < 20; ++tries) {
    world_->run_until(world_->now_us() + 500'000);
    answer = ask(by, request);
  }
  auto* admitted = answer ? std::get_if<cluster::Admitted>(&*answer) : nullptr;
  if (admitted == nullptr) {
    const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
    return bad("the change was refused: " + (error != nullptr ? error->text : "no answer"));
  }
  if (joins) world_->join(host, std::move(admitted->members));
  if (what.starts_with("admit") || what == "dismiss" || what == "recall" || what == "release" || what == "give-up-on")
    return {};
  const auto done = [&] {
    for (std::size_t h = 0; h < world_->hosts(); ++h) {
      const bool counts = world_->up(h) && !world_->given_up(h) && !world_->is_cut(h, by);
      if (counts && world_->node(h).layouts().changing()) return false;
    }
    return !roams || (world_->node(host).has_first_copy() && !world_->node(host).lacks_blocks());
  };
  const bool ended = world_->run_until(done, 120'000'000);  // damaged rows are tried again each minute
  world_->retire_who_left();
  if (ended) return {};
  return bad("the change does not come to its end");
}

Result<void> Scenario::ban(std::size_t host, std::size_t by, bool is_theft) {
  using enum cluster::ChangeMemberRequest::Change;
  world_->give_up(host);
  world_->thefts.stolen.insert(world_->id_of(host));
  const auto answer =
      ask(by, cluster::ChangeMemberRequest{world_->member(host).name, is_theft ? kBan : kRemove, true, 1, ""});
  if (!answer || !std::holds_alternative<cluster::Admitted>(*answer)) return bad("it was not done");
  world_->thefts.reported(world_->id_of(host), world_->id_of(by));
  return {};
}

// banned HOST ...
Result<void> Scenario::banned(const Words& w) {
  auto& stolen = world_->thefts.stolen;
  for (std::size_t i = 1; i < w.size(); ++i) {
    auto found = with_host(w[i], [&](std::size_t host) {
      if (stolen.insert(world_->id_of(host)).second) world_->give_up(host);
      return Result<void>();
    });
    if (!found) return found;
  }
  const auto is_out = [&] {
    for (std::size_t h = 0; h < world_->hosts(); ++h) {
      if (!world_->up(h) || world_->given_up(h)) continue;
      const auto& node = world_->node(h);
      const auto is_in = [&](NodeId id) {
        return !node.is_banned(id) || (world_->joins() && node.layouts().waits_for(id));
      };
      if (node.bans().size() != stolen.size() || std::any_of(stolen.begin(), stolen.end(), is_in)) return false;
    }
    return true;
  };
  if (world_->run_until(is_out, 60'000'000)) return {};
  return bad("after a minute some host has other bans, or still waits for a banned host");
}

Result<void> Scenario::volume(const Words& w, std::size_t by) {
  using Change = cluster::VolumesRequest::Change;
  const auto type = crdt::type_named(w[2]);
  const std::map<std::string, Change> changes{
      {"create", Change::kCreate}, {"set", Change::kSet}, {"drop", Change::kRemove}};
  if (!type || !changes.contains(w[0])) return bad("no such command");
  const auto answer = ask(by, cluster::VolumesRequest{changes.at(w[0]), w[1], *type});
  if (answer && std::holds_alternative<cluster::VolumesAre>(*answer)) return {};
  return bad("it was not done");
}

// volumes are NAME TYPE ...
Result<void> Scenario::volumes(const Words& w) {
  std::vector<std::pair<std::string, std::string>> expected, there;
  for (std::size_t i = 2; i < w.size(); i += 2) expected.emplace_back(w[i], w[i + 1]);
  const auto all_have_them = [&] {
    for (std::size_t h = 0; h < world_->hosts(); ++h) {
      if (!world_->up(h)) continue;
      there.clear();
      const auto meta = world_->store(h).meta();
      for (const auto& v : (**meta).volumes)
        there.emplace_back(v.name, v.is_removed ? "removed" : crdt::name_of(v.type));
      if (there != expected) return false;
    }
    return true;
  };
  if (world_->run_until(all_have_them, 60'000'000)) return {};
  return bad(fmt::format("a host has {}", there));
}

std::optional<cluster::Answer> Scenario::ask(std::size_t host, cluster::Request request) {
  std::optional<cluster::Answer> out;
  bool done = false;
  world_->request(host, std::move(request), kAnswerWithinMs, [&](std::optional<cluster::Answer> a) {
    out = std::move(a);
    done = true;
  });
  world_->run_until([&] { return done; }, 20'000'000);
  return out;
}

/// `outcome_of` says in a word what an answer means. "pending": the next steps come before the answer.
Result<void> Scenario::expect(std::size_t host, cluster::Request request, const std::string& outcome,
                              std::function<std::string(const std::optional<cluster::Answer>&)> outcome_of) {
  const auto is = std::make_shared<std::string>();
  world_->request(host, std::move(request), kAnswerWithinMs,
                  [is, outcome_of = std::move(outcome_of)](const std::optional<cluster::Answer>& answer) {
                    *is = outcome_of(answer);
                  });
  if (outcome == "pending") return {};
  world_->run_until([&] { return !is->empty(); }, 20'000'000);
  if (*is == outcome) return {};
  return bad(fmt::format("it was {}, not {}", *is, outcome));
}

Result<Scenario::PutWords> Scenario::parse_put(const Words& w) const {
  static const std::set<std::string> kOptions{"via", "over", "with", "as", "synced", "committed", "exclusive", "is"};
  PutWords out;
  std::size_t i = 0;
  do {
    if (i + 3 >= w.size() || w[i + 2] != "to") return bad("VALUE to KEY is missing");
    out.values.emplace_back(w[i + 1], w[i + 3]);
    i += 4;
  } while (i < w.size() && w[i] == "and");
  while (i < w.size()) {
    const auto& option = w[i++];
    if (option == "synced") {
      out.synced = true;
    } else if (option == "committed") {
      out.synced = out.committed = true;
    } else if (option == "exclusive") {
      out.exclusive = true;
    } else if (option.starts_with("w=")) {
      out.w = std::stoul(option.substr(2));
    } else if (option == "over") {
      while (i < w.size() && !kOptions.contains(w[i])) out.over.insert(w[i++]);
    } else if (kOptions.contains(option) && i < w.size()) {
      (option == "via" ? out.via : option == "with" ? out.block : option == "as" ? out.client : out.outcome) = w[i++];
    } else {
      return bad("what is " + option + "?");
    }
  }
  return out;
}

Result<void> Scenario::put(const Words& w) {
  const auto words = parse_put(w);
  if (!words) return tl::unexpected(words.error());
  return with_host(words->via, [&](std::size_t host) -> Result<void> {
    Put put;
    put.request.options.sync = words->synced;
    put.request.options.exclusive = words->exclusive;
    put.request.options.w = words->w;
    std::size_t replaced = 0;
    for (const auto& [value, key] : words->values) {
      Version version;
      version.event = {client_of(*words, host), 1, ++sequence_};
      version.tombstone = w[0] == "remove";
      (version.tombstone ? version.host : version.value) = value;
      replaced += add_row(put, key, *words, host, std::move(version));
    }
    if (replaced < words->over.size()) return bad("the last get did not show all of these");
    for (const auto& [value, key] : words->values) puts_[value] = put;
    return send(put, host, words->outcome);
  });
}

// many N in DIRECTORY via HOST
Result<void> Scenario::put_many(const Words& w) {
  const auto* outcome = world_->roams(std::stoul(w[5]) - 1) ? "degraded" : "ok";
  for (long i = std::stol(w[1]); i > 0; --i) {
    const auto key = fmt::format("{}/{}", w[3], i);
    if (auto done = put({"put", key + Bytes(10'000, '.'), "to", key, "via", w[5], "is", outcome}); !done) return done;
  }
  return {};
}

/// Each host has a client of its own, and some have names.
ClientId Scenario::client_of(const PutWords& words, std::size_t host) {
  if (words.client.empty()) return ClientId{host + 1};
  return clients_.try_emplace(words.client, ClientId{100 + clients_.size()}).first->second;
}

/// Returns how many versions it replaces.
std::size_t Scenario::add_row(Put& put, const std::string& name, const PutWords& words, std::size_t host, Version v) {
  const auto key = key_of(name);
  put.request.volume = key.volume;
  put.request.partition_key = key.partition_key;
  const Row shown = words.over.empty() ? Row{} : shown_[name];
  std::vector<Dot> dots;
  std::set<WriteId> superseded;
  Hlc above;
  for (const auto& old : shown.versions) {
    if (!words.over.contains(name_of(old))) continue;
    dots.push_back(old.dot);
    superseded.insert(id_of(old));
    above = std::max(above, old.hlc);
  }
  v.hlc = std::max(clock_.next(world_->wall_ms(host)), Hlc{above.value + 1});
  const auto id = history_->begin(key, std::move(superseded), false, v.tombstone);
  v.time_ns = static_cast<std::int64_t>(id);
  if (!words.block.empty()) {
    const auto block = block_of(words.block);
    v.tree = BlockTree{block.file_id, 0, block.hash};
    history_->needs(id, {block});
  }
  put.writes.push_back(id);
  if (words.exclusive) history_->is_exclusive(id, v.event, shown.context);
  put.request.rows.push_back(RowPut{key.sort_key, superseding(shown, dots), {std::move(v)}, {}});
  if (words.committed) {
    const NewBlock block{block_of(words.block), share(content_of(words.block)), patch_of(words.block)};
    history_->begin_block(block.key, block.bytes);
    put.request.rows.back().blocks.push_back(block);
  }
  return dots.size();
}

Result<void> Scenario::send(const Put& put, std::size_t host, const std::string& outcome) {
  return expect(host, put.request, outcome, [this, put](const std::optional<cluster::Answer>& answer) {
    const auto* done = answer ? std::get_if<PutResult>(&*answer) : nullptr;
    if (done != nullptr && done->rows.empty()) {
      if (!done->perhaps_put) history_->refused(put.writes, {Errc::kExists, "others have changed it"});
      return done->wants_blocks_first ? "refused" : "unseen";
    }
    if (done != nullptr) {
      history_->acknowledged(put.writes, put.request.options.sync, done->degraded);
      return done->degraded ? "degraded" : "ok";
    }
    const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
    if (error == nullptr || error->code == Errc::kTimeout || error->code == Errc::kUnavailable) return "unknown";
    history_->refused(put.writes, *error);
    return "refused";
  });
}

Result<void> Scenario::same(std::multiset<std::string> expected, const Row& row) {
  expected.erase("nothing");
  std::multiset<std::string> there;
  for (const auto& v : row.versions) there.insert(name_of(v));
  if (there == expected) return {};
  return bad(fmt::format("there is {{{}}}, not {{{}}}", fmt::join(there, " "), fmt::join(expected, " ")));
}

// get KEY via HOST shows V ... [degraded] | get KEY via HOST is refused
Result<void> Scenario::get(const Words& w) {
  return with_host(w[3], [&](std::size_t host) -> Result<void> {
    const auto key = key_of(w[1]);
    const auto expectation = history_->expect(key, host);
    const std::uint32_t r = w.back().starts_with("r=") ? std::stoul(w.back().substr(2)) : 0;
    const auto answer = ask(host, cluster::GetRequest{key.volume, key.partition_key, key.sort_key, r});
    const auto* got = answer ? std::get_if<GetResult>(&*answer) : nullptr;
    if (got != nullptr) {
      if (got->degraded && got->row.empty()) history_->concluded_absence(host, key);
      history_->read(key, expectation, got->row, got->degraded);
    }
    if (w[4] == "is") return got == nullptr ? Result<void>() : Result<void>(bad("the get was answered"));
    if (got == nullptr) return bad("the get was refused");
    std::multiset<std::string> expected(w.begin() + 5, w.end() - (r == 0 ? 0 : 1));
    const bool degraded = expected.erase("degraded") > 0;
    if (got->degraded != degraded) return bad(got->degraded ? "the get was degraded" : "the get was not degraded");
    shown_[w[1]] = got->row;
    return same(expected, got->row);
  });
}

// replica HOST has V ... of KEY
Result<void> Scenario::replica(const Words& w) {
  world_->run_until(world_->now_us() + 100'000);  // repairs go out after the answer
  return with_host(w[1], [&](std::size_t host) -> Result<void> {
    const auto row = world_->store(host).get(key_of(w.back()));
    if (!row) return bad(row.error().text);
    return same({w.begin() + 3, w.end() - 2}, *row);
  });
}

// hidden KEY on HOST for MS
Result<void> Scenario::hidden(const Words& w) {
  return with_host(w[3], [&](std::size_t host) -> Result<void> {
    const auto is_live = [&] { return world_->store(host).get(key_of(w[1])).value_or(Row{}).is_live(); };
    if (world_->run_until(is_live, std::stol(w[5]) * 1000)) return bad("it has come there");
    return {};
  });
}

// hints on HOST for HOST are N
Result<void> Scenario::hints(const Words& w) {
  return with_hosts(w[2], w[4], [&](std::size_t on, std::size_t target) -> Result<void> {
    const auto kept = world_->store(on).hints(world_->id_of(target), 0, 1000);
    const auto count = kept ? kept->size() : 0;
    if (std::to_string(count) == w[6]) return {};
    return bad(fmt::format("there are {} hints, not {}", count, w[6]));
  });
}

// sees HOST HOST up|down
Result<void> Scenario::sees(const Words& w) {
  return with_hosts(w[1], w[2], [&](std::size_t host, std::size_t other) -> Result<void> {
    for (const auto& peer : world_->node(host).peers()) {
      if (peer.member.node == world_->id_of(other) && w[3] == (peer.suspected ? "down" : "up")) return {};
    }
    return bad("it does not");
  });
}

// store BLOCK via HOST [synced] [is OUTCOME]
Result<void> Scenario::store(const Words& w) {
  const bool sync = w.size() > 4 && w[4] == "synced";
  const std::size_t rest = sync ? 5 : 4;
  const bool says_outcome = w.size() == rest + 2 && w[rest] == "is";
  if (w.size() != rest && !says_outcome) return bad("what is " + w[rest] + "?");
  return with_host(w[3], [&](std::size_t host) {
    const auto key = block_of(w[1]);
    const auto bytes = share(content_of(w[1]));
    history_->begin_block(key, bytes);
    const auto patch = patch_of(w[1]);
    return expect(host, cluster::PutBlockRequest{key, bytes, {sync}, patch}, says_outcome ? w.back() : "ok",
                  [this, key, sync](const std::optional<cluster::Answer>& answer) {
                    const auto* stored = answer ? std::get_if<cluster::BlockStored>(&*answer) : nullptr;
                    const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
                    if (stored == nullptr) return error && error->code == Errc::kNoSpace ? "refused" : "unknown";
                    history_->acknowledged_block(key, sync, stored->degraded);
                    return stored->degraded ? "degraded" : "ok";
                  });
  });
}

Result<void> Scenario::fetch(const std::string& block, std::size_t host) {
  const auto answer = ask(host, cluster::GetBlockRequest{block_of(block)});
  const auto* found = answer ? std::get_if<cluster::BlockFound>(&*answer) : nullptr;
  if (found == nullptr) return bad("no host has it");
  history_->read_block(block_of(block), found->bytes);
  return {};
}

// whole HOST: waits until the host says that nothing is missing on its disk.
Result<void> Scenario::whole(std::size_t host) {
  constexpr std::int64_t kWithinUs = 120'000'000;
  const auto until_us = world_->now_us() + kWithinUs;
  while (world_->now_us() < until_us) {
    const auto& node = world_->node(host);
    if (node.incomplete() == 0 && !node.may_lack_blocks()) return {};
    world_->run_until(world_->now_us() + 10'000);
  }
  return bad("it still says that something may be missing");
}

// catch-up HOST
Result<void> Scenario::catch_up(std::size_t host) {
  const auto since_us = world_->now_us();
  while (!world_->catch_up(host, since_us)) {
    if (world_->now_us() - since_us > 60'000'000) return bad("it has not caught up after a minute");
    world_->run_until(world_->now_us() + 200'000);
  }
  return {};
}

// references on HOST at most N
Result<void> Scenario::references(std::size_t host, const std::string& most) {
  const auto there = world_->store(host).tree_refs({}, {}, SIZE_MAX).value().refs.size();
  return there <= std::stoul(most) ? Result<void>() : bad(fmt::format("there are {}", there));
}

// keeps HOST BLOCK
Result<void> Scenario::keeps(std::size_t host, const std::string& block) {
  const auto bytes = world_->store(host).get_block(block_of(block));
  if (bytes) return {};
  return bad(bytes.error().text);
}

}  // namespace

Result<void> play_scenario(const std::string& path, bool trace, PlantedBug bug) {
  std::ifstream in(path);
  if (!in) return fail(Errc::kNotFound, path + " cannot be read");
  Scenario scenario(trace, bug);
  std::string text;
  for (int number = 1; std::getline(in, text); ++number) {
    if (trace) fmt::print("{:4}  {}\n", number, text);
    std::istringstream line(text.substr(0, text.find('#')));
    Words words;
    for (std::string word; line >> word;) words.push_back(word);
    if (words.empty()) continue;
    Result<void> done;
    try {
      done = scenario.line(words);
    } catch (const std::logic_error&) {  // of std::stoul
      done = fail(Errc::kFormat, "a number is missing");
    }
    if (auto found = scenario.judge(); !found) done = std::move(found);
    if (!done) {
      return fail(done.error().code, fmt::format("{}:{}: {}: {}", path, number, text, done.error().text));
    }
  }
  return {};
}

}  // namespace kinfs::sim
