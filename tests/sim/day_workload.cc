#include "sim/day_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "fs/format/keys.h"
#include "sim/day_model.h"

namespace kinfs::sim {
namespace {

constexpr std::size_t kDayHosts = 3;
constexpr std::array<std::size_t, 2> kHostOfSide{0, 2};
constexpr std::size_t kDayFiles = 6;
constexpr int kCallsOfADay = 16;
constexpr std::int64_t kStaleUs = 1'100'000;  // until a mount asks again

class Days {
 public:
  explicit Days(World& world) : world_(world), mounts_(kDayHosts) {
    for (std::size_t host = 0; host < kDayHosts; ++host) mount(host);
  }
  void run();

 private:
  using Spot = std::pair<std::uint64_t, std::string>;  // a directory's node, and a name

  template <class T>
  T must(Task<Result<T>> call) {
    auto done = run_to_end(world_, std::move(call));
    if (!done) world_.complaints.insert("a call of a day fails: " + done.error().text);
    return done.value_or(T{});
  }
  template <class Map>
  auto& one_of(Map& all) {
    return *std::next(all.begin(), world_.between(0, std::ssize(all) - 1));
  }
  /// Each call is made by a process of its own.
  fs::Caller caller() { return {1000, 1000, static_cast<std::uint32_t>(++moment_)}; }
  std::string new_path() { return fmt::format("{}f{}.txt", world_.chance() < 0.5 ? "" : "d/", ++moment_); }
  SimMount& here() { return *mounts_[host_]; }
  void wait(std::int64_t us) { world_.run_until(world_.now_us() + us); }
  void tell(const std::string& what) { world_.trace(fmt::format("day: host{} {}", host_ + 1, what)); }

  void mount(std::size_t host);
  Spot look_up(const std::string& path);
  std::string write(const std::string& path, std::uint32_t mode);
  void move(const std::string& from, const std::string& to);
  void remove(const std::string& path);
  void chmod(const std::string& path, FileSeen* file);
  void save(const std::string& path, std::int64_t way, FileSeen* file);
  Listing list();

  void settle();
  void check_hosts();
  void work(ModelSide& side, std::set<std::string>& vacated);
  void day();
  void resolve(const std::string& sibling);
  void evening();

  World& world_;
  std::vector<std::unique_ptr<SimMount>> mounts_, dead_;
  Listing files_;         // as all hosts must show them
  std::size_t host_ = 0;  // that makes the calls
  int moment_ = 0;
  bool is_on_trip_ = world_.has_trips();
};

void Days::mount(std::size_t host) {
  if (mounts_[host]) dead_.emplace_back(std::move(mounts_[host]))->die();
  mounts_[host] = std::make_unique<SimMount>(
      world_, host, [](const RowKey&, const Row&) {}, dead_.size());
}

/// As the kernel does before each call.
Days::Spot Days::look_up(const std::string& path) {
  Spot spot{fs::kRootNode, path};
  if (path.starts_with("d/")) spot = {must(here().find(fs::kRootNode, "d", caller())), path.substr(2)};
  must(here().find(spot.first, spot.second, caller()));
  return spot;
}

/// Makes a file, and returns its text.
std::string Days::write(const std::string& path, std::uint32_t mode) {
  const auto [directory, name] = look_up(path);
  auto text = fmt::format("<{}>", ++moment_);
  must(here().save(directory, name, text, caller(), mode));
  return text;
}

void Days::move(const std::string& from, const std::string& to) {
  const auto source = look_up(from);
  const auto target = look_up(to);
  must(here().files().rename(source.first, source.second, target.first, target.second, {}, caller()));
}

void Days::remove(const std::string& path) {
  const auto [directory, name] = look_up(path);
  must(here().files().unlink(directory, name));
}

void Days::chmod(const std::string& path, FileSeen* file) {
  file->mode ^= static_cast<std::uint32_t>(world_.between(1, 077));
  tell(fmt::format("gives {} the mode {:o}", path, file->mode));
  const auto [directory, name] = look_up(path);
  must(here().chmod(directory, name, file->mode, caller()));
}

/// The ways: 0 in place, 1 by appending, 2 by a rename over the file, 3 after a move to a backup.
void Days::save(const std::string& path, std::int64_t way, FileSeen* file) {
  if (way == 1) {
    const auto [directory, name] = look_up(path);
    const auto more = fmt::format("<{}>", ++moment_);
    must(here().append(directory, name, more, caller()));
    file->text += more;
    return;
  }
  const auto temporary = fmt::format("{}.new{}", path.starts_with("d/") ? "d/" : "", host_);
  if (way == 3) move(path, path + "~");
  file->text = write(way == 2 ? temporary : path, file->mode);
  if (way == 2) move(temporary, path);
  if (way == 3) remove(path + "~");
}

Listing Days::list() {
  Listing out;
  for (const std::string folder : {"", "d/"}) {
    const auto directory = look_up(folder + "none").first;
    for (const auto& one : must(here().list(directory))) {
      if (one.type == fs::FileType::kDirectory) continue;
      const auto mode = must(here().files().lookup(directory, one.name, caller())).attr.mode;
      out[folder + one.name] = {must(here().read(directory, one.name, caller())), mode};
    }
  }
  return out;
}

void Days::settle() {
  world_.heal();
  if (is_on_trip_) {
    world_.begin_trip();
    for (std::size_t host = 0; host < kDayHosts; ++host) world_.wake(host);
    wait(4 * kStaleUs);
  }
  const auto is_settled = [this] { return (is_on_trip_ || world_.idle()) && world_.services_idle(); };
  for (int quiet = 0, looks = 0; quiet < 2; ++looks) {
    if (looks == 600) return void(world_.complaints.insert("the hosts do not settle after a day"));
    wait(kStaleUs);
    quiet = is_settled() ? quiet + 1 : 0;
  }
}

void Days::check_hosts() {
  for (host_ = 0; host_ < kDayHosts && world_.complaints.empty(); ++host_) {
    for (const auto& words : judge_listing(files_, list()))
      world_.complaints.insert(fmt::format("on host{}, {}", host_ + 1, words));
  }
}

void Days::work(ModelSide& side, std::set<std::string>& vacated) {
  const auto free_path = [&] {
    const bool reuses = !vacated.empty() && world_.chance() < 0.7;
    return reuses ? vacated.extract(std::string(one_of(vacated))).value() : new_path();
  };
  auto& file = one_of(side).second;
  const auto dice = world_.chance();
  if (file.is_removed || dice < 0.05) {
    const auto path = free_path();
    const auto text = write(path, 0644);
    side[moment_] = {path, {text, 0644}};
    return tell(fmt::format("makes {}: {}", path, text));
  }
  if (dice < 0.4) {
    const auto way = world_.between(0, 3);
    const auto saves = world_.chance() < 0.1 ? 100 : world_.between(1, 20);
    for (auto left = saves; left > 0; --left) save(file.path, way, &file.seen);
    file.edited = moment_;
    tell(fmt::format("saves {} {} times in way {}, until {}", file.path, saves, way, moment_));
  } else if (dice < 0.55) {
    chmod(file.path, &file.seen);
    file.chmodded = moment_;
  } else if (dice < 0.85) {
    const auto to = free_path();
    tell(fmt::format("moves {} to {}", file.path, to));
    move(file.path, to);
    file.former_paths.insert(file.path);
    vacated.insert(std::exchange(file.path, to));
    file.moved = moment_;
  } else if (dice < 0.93) {
    tell("removes " + file.path);
    remove(file.path);
    file.is_removed = true;
  } else {
    tell("gets a new mount");
    mount(host_);
  }
}

void Days::day() {
  host_ = 1;
  while (files_.size() < kDayFiles) {
    const auto path = new_path();
    files_[path] = {write(path, 0644), 0644};
  }
  settle();
  std::array<ModelSide, 2> sides;
  std::array<std::set<std::string>, 2> vacated;
  for (const auto& [path, file] : files_) sides[0][++moment_] = {path, file};
  sides[1] = sides[0];
  world_.isolate(kHostOfSide[1]);
  for (int call = 0; call < kCallsOfADay; ++call) {
    const auto side = static_cast<std::size_t>(world_.between(0, 1));
    host_ = kHostOfSide[side];
    work(sides[side], vacated[side]);
    wait(5'000);
  }
  tell("ends the day");
  wait(kStaleUs);
  settle();
  files_ = list();
  for (auto& words : judge_merge(sides, files_)) world_.complaints.insert("after a day, " + words);
  check_hosts();
}

/// Makes one call on a row with siblings. It changes no name and no text that it is not about.
void Days::resolve(const std::string& sibling) {
  const auto plain = plain_path(sibling);
  const auto path = files_.contains(plain) && world_.chance() < 0.4 ? plain : sibling;
  const auto dice = world_.chance();
  tell(fmt::format("works on {}, dice {:.2f}", path, dice));
  if (dice < 0.3) {
    const auto way = world_.between(0, 2);
    for (auto left = world_.between(1, 20); left > 0; --left) save(path, way, &files_[path]);
  } else if (dice < 0.4) {
    chmod(path, &files_[path]);
  } else if (dice < 0.6) {
    remove(path);
    files_.erase(path);
  } else {
    const auto to = path == plain || dice < 0.8 ? new_path() : plain;
    move(path, to);
    const auto file = files_.extract(path).mapped();
    std::erase_if(files_, [&](const auto& other) { return plain_path(other.first) == to; });
    files_[to] = file;
  }
}

void Days::evening() {
  while (world_.complaints.empty()) {
    std::map<std::string, std::string> siblings;  // one of each name
    for (const auto& [path, file] : files_) {
      if (plain_path(path) != path) siblings[plain_path(path)] = path;
    }
    if (siblings.empty()) return;
    host_ = static_cast<std::size_t>(world_.between(0, kDayHosts - 1));
    for (const auto& [plain, sibling] : siblings) resolve(sibling);
    wait(2 * kStaleUs);
    check_hosts();
  }
}

void Days::run() {
  must(here().mkdir(fs::kRootNode, "d", caller()));
  if (is_on_trip_) settle();
  for (int number = 0; number < 2 && world_.complaints.empty(); ++number) {
    day();
    evening();
  }
  if (std::exchange(is_on_trip_, false)) {
    settle();
    check_hosts();
  }
  for (auto& one : mounts_) one->die();
  wait(2 * kStaleUs);
}

}  // namespace

RunResult with_days(RunResult result, const RunOptions& options) {
  WorldOptions w;
  w.has_files = true;
  w.seed = options.seed;
  w.hosts = kDayHosts;
  w.bug = options.bug;
  w.leases = options.takes_leases();
  w.trace = options.trace;
  w.rule = kLatestRule;
  w.compare_interval_ms = 10'000;
  w.roaming = options.roaming || options.seed / 6 % 2 == 0 ? 1 : 0;
  if (options.hosts > kDayHosts && w.roaming != 0) {
    w.hosts = kDayHosts + 1;
    w.roaming = kDayHosts;
    w.near_after = 1;
    w.has_trips = true;
  }
  World world(w);
  Days(world).run();
  result.violations.insert(result.violations.end(), world.complaints.begin(), world.complaints.end());
  return result;
}

}  // namespace kinfs::sim
