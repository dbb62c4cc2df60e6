#include "sim/year.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <array>
#include <map>
#include <stdexcept>

namespace kinfs::sim {
namespace {

constexpr std::int64_t kHalfDayUs = 10'000'000, kWallDayMs = 86'400'000;
constexpr int kFilesEach = 12, kNewFilesPerDay = 3;
constexpr double kMostGrowth = 1.5;  // from the first half to the end; a size that follows the time doubles

class Year {
 public:
  Year(World& world, Team team) : world_(world), team_(team) {}
  /// Throws std::runtime_error with what is wrong.
  void run(int days);

 private:
  /// A place in the team. A new host takes it over, with its folder, when the old one is lost.
  struct Seat {
    std::size_t host = 0;
    int back_on = 0;  // the next day in the office
    int files = 0;    // made so far
    int days_away = 0;
  };
  using Sizes = std::map<std::string, std::size_t>;

  void wait(std::int64_t time_us) { world_.run_until(world_.now_us() + time_us); }
  void wait_for(const std::string& what, const std::function<bool()>& is_done);
  template <class Expected>
  Expected ask(std::size_t host, const cluster::Request& request);
  bool is_in_office(const Seat& seat) const { return seat.back_on <= day_; }
  void end_change();
  std::size_t join(bool roams);
  void replace_a_host();
  void begin_day(int holiday_days);
  enum class Content : std::uint8_t { kNone, kSmall, kLarge };
  void save(std::size_t host, const RowKey& key, Content content);
  void work(std::size_t seat);
  void note_peaks(Sizes& peaks) const;
  bool has_all_files(std::size_t host) const;
  void check_end();

  World& world_;
  const Team team_;
  std::vector<Seat> seats_{{}};  // the servers come first
  std::size_t next_host_ = 1;
  int day_ = 0;
  std::uint64_t saves_ = 0;
  std::map<RowKey, std::set<Bytes>> files_;  // the values that were confirmed, and that nobody has replaced
};

void Year::wait_for(const std::string& what, const std::function<bool()>& is_done) {
  for (int tries = 0; !is_done(); ++tries) {
    if (tries == 1000) throw std::runtime_error(fmt::format("day {}: waited in vain until {}", day_, what));
    wait(200'000);
  }
}

template <class Expected>
Expected Year::ask(std::size_t host, const cluster::Request& request) {
  std::optional<cluster::Answer> answer;
  wait_for("a host was no longer busy", [&] {
    answer.reset();
    world_.request(host, request, 8000, [&](auto given) { answer = given.value_or(Error{Errc::kTimeout, "silence"}); });
    world_.run_until([&] { return answer.has_value(); }, kHalfDayUs);
    const auto* error = std::get_if<Error>(&answer.value());
    if (error == nullptr || error->code == Errc::kBusy) return error == nullptr;
    throw std::runtime_error(fmt::format("day {}: host{} answers: {}", day_, host + 1, error->text));
  });
  return std::get<Expected>(answer.value());
}

void Year::end_change() {
  wait_for("a change of members had ended", [this] { return !world_.node(0).layouts().changing(); });
}

std::size_t Year::join(bool roams) {
  const auto host = next_host_++;
  world_.join(host, ask<cluster::Admitted>(0, cluster::AdmitRequest{world_.member(host), roams}).members);
  end_change();
  wait_for("a new host knew that it is in", [&] { return !world_.node(host).layouts().changing(); });
  if (roams) wait_for("a new laptop had its first copy", [&] { return world_.node(host).has_first_copy(); });
  world_.write_back(host);  // hours pass before the next day may cut its power
  return host;
}

/// Each fourth loss is that of a server. A laptop is lost after it has handed its work over.
void Year::replace_a_host() {
  const bool is_server = next_host_ % 4 == 0 && team_.servers >= 3;
  const auto first = is_server ? 1 + next_host_ / 4 % (team_.servers - 1) : team_.servers;
  const auto seat = std::find_if(seats_.begin() + static_cast<std::ptrdiff_t>(first), seats_.end(),
                                 [this](const Seat& one) { return is_in_office(one); });
  if (seat == seats_.end()) return;
  wait_for("a journal was handed over", [&] { return world_.store(seat->host).hint_count(kJournal) == 0; });
  world_.lose_for_good(seat->host);
  world_.empty_disk(seat->host);  // or it would count as memory
  world_.wake(0);
  wait(kHalfDayUs / 2);
  using Request = cluster::ChangeMemberRequest;
  ask<cluster::Admitted>(0, Request{world_.member(seat->host).name, Request::Change::kExcuse, true, 1, ""});
  end_change();
  seat->host = join(!is_server);
}

void Year::begin_day(int holiday_days) {
  std::vector<bool> is_away(world_.hosts());
  for (auto i = team_.servers; i < seats_.size(); ++i) {
    auto& seat = seats_[i];
    if (seat.back_on < day_) {
      seat.back_on = day_ + (world_.chance() < 0.05 ? holiday_days : static_cast<int>(world_.between(0, 3)));
      if (i < team_.servers + 2 && seat.back_on % 2 == static_cast<int>(i % 2))
        ++seat.back_on;  // these never meet there
    }
    is_away[seat.host] = !is_in_office(seat);
    seat.days_away = is_in_office(seat) ? 0 : seat.days_away + 1;
    const bool is_on = is_in_office(seat) || world_.chance() < 0.1;
    is_on ? world_.restart(seat.host) : world_.crash(seat.host, /*power_cut=*/world_.chance() < 0.1);
  }
  for (std::size_t from = 0; from < world_.hosts(); ++from) {
    world_.set_clock(from, day_ * kWallDayMs);
    for (std::size_t to = 0; to < world_.hosts(); ++to) world_.link(from, to).cut = is_away[from] != is_away[to];
  }
}

void Year::save(std::size_t host, const RowKey& key, Content content) {
  const auto shown = ask<GetResult>(host, cluster::GetRequest{key.volume, key.partition_key, key.sort_key}).row;
  Version version{.event = {ClientId{host + 1}, 1, ++saves_}};
  version.hlc = std::max(Hlc::from_ms(world_.wall_ms(host)), Hlc{shown.latest().value + 1});
  version.tombstone = content == Content::kNone;
  if (!version.tombstone) files_[key].insert(version.value = std::to_string(saves_));
  if (content == Content::kLarge) {
    // One id for each seat, as if one file were written over: only its trees tell which of its blocks live.
    const BlockKey block{key.volume, key.partition_key, 0, sha256(version.value)};
    ask<cluster::BlockStored>(host, cluster::PutBlockRequest{block, share(version.value), {true}});
    version.tree = BlockTree{block.file_id, 0, block.hash};
  }
  std::vector<Dot> seen;
  for (const auto& old : shown.versions) {
    seen.push_back(old.dot);
    files_[key].erase(old.value);
  }
  if (files_[key].empty()) files_.erase(key);
  const RowPut put{key.sort_key, superseding(shown, seen), {version}};
  ask<PutResult>(host, cluster::PutRequest{key.volume, key.partition_key, {put}, {.sync = true}});
}

void Year::work(std::size_t seat) {
  auto& [host, back_on, files, days_away] = seats_[seat];
  const auto file = [seat](int number) { return RowKey{kVolumeHome, std::to_string(seat), std::to_string(number)}; };
  for (int i = 0; i < kNewFilesPerDay; ++i, ++files) {
    save(host, file(files), files % kFilesEach == 0 ? Content::kLarge : Content::kSmall);
    if (files >= kFilesEach) save(host, file(files - kFilesEach), Content::kNone);
  }
  save(host, {kVolumeHome, "shared", std::to_string(world_.between(0, kFilesEach))}, Content::kSmall);
}

void Year::note_peaks(Sizes& peaks) const {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  Sizes now{{"MiB of memory", usage.ru_maxrss / 1024}, {"live files", files_.size()}};
  std::uint64_t hints = 0, days_away = 1;
  for (const auto& seat : seats_) {
    const auto& store = world_.store(seat.host);
    days_away += seat.days_away;
    now["rows"] += store.row_keys().size();
    now["blocks"] += store.block_keys().size();
    now["references"] += store.tree_refs({}, {}, SIZE_MAX).value().refs.size();
    for (const auto target : store.hint_targets()) hints += store.hint_count(target);
  }
  now["hints for each day of absence"] = hints / days_away;  // their sum depends on who happens to be away
  for (const auto& [name, size] : now) peaks[name] = std::max(peaks[name], size);
}

bool Year::has_all_files(std::size_t host) const {
  std::map<RowKey, std::set<Bytes>> there;
  const auto& store = world_.store(host);
  for (const auto& key : store.row_keys()) {
    auto& values = there[key];
    for (const auto row = store.get(key).value(); const auto& version : row.versions) values.insert(version.value);
  }
  return there == files_;
}

void Year::check_end() {
  world_.heal();
  for (const auto& seat : seats_) world_.restart(seat.host);
  for (const auto& seat : seats_) {
    wait_for(fmt::format("host{} had the confirmed files and no other row", seat.host + 1),
             [&] { return has_all_files(seat.host); });
  }
  for (const auto& [key, values] : files_) {
    for (const auto row = world_.store(0).get(key).value(); const auto& version : row.versions) {
      if (!version.tree) continue;
      ask<cluster::BlockFound>(0, cluster::GetBlockRequest{{key.volume, key.partition_key, 0, sha256(version.value)}});
    }
  }
}

void Year::run(int days) {
  while (seats_.size() < team_.servers + team_.laptops) seats_.push_back({join(seats_.size() >= team_.servers)});
  const auto days_per_loss = 1 + days / static_cast<int>(world_.hosts() - seats_.size() + 1);
  std::array<Sizes, 4> peaks;
  for (day_ = 1; day_ <= days; ++day_) {
    begin_day(days * 21 / 365);
    wait(kHalfDayUs);
    for (auto seat = team_.servers; seat < seats_.size(); ++seat) {
      if (world_.up(seats_[seat].host)) work(seat);
    }
    wait(kHalfDayUs);
    if (day_ % days_per_loss == 0) replace_a_host();
    const auto quarter = (day_ - 1) * 4 / days;
    note_peaks(peaks.at(quarter));
    if (day_ * 4 / days == quarter) continue;
    fmt::print("{} saves until day {}; the quarter's peaks, of all hosts together", saves_, day_);
    for (const auto& [name, size] : peaks.at(quarter)) fmt::print(", {} {}", size, name);
    fmt::print("\n");
  }
  for (const auto& [name, size] : peaks[3]) {
    if (static_cast<double>(size) > kMostGrowth * static_cast<double>(std::max(peaks[0][name], peaks[1][name])))
      throw std::runtime_error("the " + name + " grow with the time");
  }
  check_end();
}

}  // namespace

Result<void> live_through(World& world, Team team, int days) {
  if (team.servers + team.laptops > world.hosts()) return fail(Errc::kInvalid, "the world has fewer hosts");
  world.observe(nullptr);
  try {
    Year(world, team).run(days);
  } catch (const std::runtime_error& error) {
    return fail(Errc::kInvalid, error.what());
  }
  return {};
}

}  // namespace kinfs::sim
