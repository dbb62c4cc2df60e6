#include "sim/office.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "fs/control/service.h"

namespace kinfs::sim {
namespace {

constexpr std::uint32_t kClerk = 1000;
constexpr fs::Caller kTypist{kClerk, kClerk, 20}, kShell{kClerk, kClerk, 21};
constexpr int kReports = 4, kConflicts = 10;
constexpr std::size_t kLongReportBytes = 17 << 10;  // more than a row holds
constexpr const char* kOffice = "office";

std::string report_name(std::int64_t number) { return fmt::format("report{}", number); }
std::string conflict_name(int number) { return fmt::format("dispute{}", number); }

}  // namespace

bool Office::has(const std::string& plain) { return plain.starts_with("report") || plain.starts_with("dispute"); }

Result<Unit> Office::set_up(const std::vector<SimMount*>& mounts) {
  auto& first = *mounts.front();
  Result<Unit> done;
  const auto run = [&](auto task) {
    if (done) done = run_to_end(world_, std::move(task)).map([](const auto&) { return Unit{}; });
  };
  run(first.mkdir(fs::kRootNode, kOffice, kShell));
  const auto folder_on = [&](SimMount& mount) {
    return run_to_end(world_, mount.find(fs::kRootNode, kOffice, kShell)).value_or(0);
  };
  const auto folder = folder_on(first);
  for (int number = 0; number < kReports; ++number)
    run(first.save(folder, report_name(number), Bytes(number == 0 ? kLongReportBytes : 1, '.'), kShell));
  for (int number = 0; number < kConflicts; ++number) run(first.save(folder, conflict_name(number), "agreed", kShell));
  run(first.files().fsync_directory(folder));
  world_.run_until(world_.now_us() + 4'000'000);
  // All read first, so each of the saves makes a sibling.
  for (const bool saves : {false, true}) {
    for (auto* mount : mounts) {
      const auto own = folder_on(*mount);
      for (int number = 0; number < kConflicts && own != 0; ++number) {
        const auto name = conflict_name(number);
        if (!saves) run(mount->read(own, name, kTypist));
        for (auto left = saves ? world_.between(1, 2) : 0; left > 0; --left)
          run(mount->save(own, name, fmt::format("<{} of {}, {}>", name, mount->client().host(), left), kTypist));
      }
    }
  }
  versions_ = mounts.size();
  return done;
}

Task<bool> Office::save(SimMount& mount, std::uint64_t folder, std::string name, Bytes text, Way way,
                        fs::Caller caller) {
  auto& files = mount.files();
  const auto temporary = fmt::format("~new{}.tmp", saves_);
  const auto aside = way == Way::kBackup ? name + "~" : fmt::format("~old{}.tmp", saves_);
  const fs::RenameFlags flags;
  const bool renames = way == Way::kRename || way == Way::kTwoRenames;
  const bool sets_aside = way == Way::kTwoRenames || way == Way::kBackup;
  Result<bool> has_name = true;
  if (renames) has_name = co_await mount.save(folder, temporary, text, caller);
  if (!has_name.value_or(false)) co_return false;
  Result<Unit> done = Unit{};
  if (way == Way::kRemoval) done = co_await files.unlink(folder, name, caller);
  if (sets_aside) done = co_await files.rename(folder, name, folder, aside, flags, caller);
  if (done && renames) done = co_await files.rename(folder, temporary, folder, name, flags, caller);
  if (done && !renames) has_name = co_await mount.save(folder, name, text, caller);
  if (!done || !has_name.value_or(false)) co_return false;
  if (sets_aside) (void)co_await files.unlink(folder, aside, caller);
  co_return true;
}

Task<Unit> Office::edit(SimMount& mount) {
  constexpr std::array kWays{"in place", "by a rename", "by a removal", "by two renames", "beside a backup"};
  const std::string office = kOffice;
  const auto number = world_.between(0, kReports - 1);
  const auto name = report_name(number);
  const auto way = static_cast<Way>(world_.between(0, std::ssize(kWays) - 1));
  // A new process that saves by a removal cannot be told from a linker, if others have made the file anew.
  const bool keeps_file = way != Way::kRemoval && way != Way::kTwoRenames;
  const bool reconnects = world_.chance() < 0.5 && (way != Way::kRemoval || number == 0);
  if (number == 0 && !keeps_file && mount.client().home() != 0) co_return Unit{};
  const fs::Caller reader{kClerk, kClerk, next_thread_++},
      saver{kClerk, kClerk, reconnects ? next_thread_++ : reader.thread};
  const auto folder = (co_await mount.find(fs::kRootNode, office, reader)).value_or(0);
  if (folder == 0) co_return Unit{};
  const auto text = co_await mount.read(folder, name, reader);
  if (!text) co_return Unit{};
  co_await rest(world_, world_.between(1'000, 1'500'000));
  const auto line = fmt::format("<reported {}>", ++saves_);
  const bool is_saved = co_await save(mount, folder, name, line + *text, way, saver);
  world_.trace(fmt::format("a program on {} saves {} as {} {}{}{}", mount.client().host(), line, name,
                           kWays.at(static_cast<std::size_t>(way)), reconnects ? ", in a new process" : "",
                           is_saved ? "" : ", and fails"));
  auto& promised = lines_[name];
  promised.is_void |= (!is_saved || mount.client().is_dead()) && way != Way::kRename;
  if (is_saved) promised.texts.push_back(line);
  co_return Unit{};
}

Task<Texts> Office::versions_of(SimMount& mount, std::uint64_t folder, std::string plain) {
  Texts out;
  const auto names = co_await mount.list(folder);
  if (!names) co_return out;
  for (const auto& one : *names) {
    if (one.name != plain && !one.name.starts_with(plain + ".+")) continue;
    const auto text = co_await mount.read(folder, one.name, kShell);
    if (!text) co_return Texts();
    out[one.name] = *text;
  }
  co_return out;
}

Task<bool> Office::keep_by_hand(SimMount& mount, std::uint64_t folder, std::string plain, Texts versions,
                                std::string kept) {
  const fs::RenameFlags flags;
  Result<Unit> done = Unit{};
  const bool removes = kept == plain || world_.chance() < 0.5;
  for (const auto& [name, text] : versions) {
    if (done && removes && name != kept) done = co_await mount.files().unlink(folder, name, kShell);
  }
  if (done && kept != plain && (!removes || world_.chance() < 0.5))
    done = co_await mount.files().rename(folder, kept, folder, plain, flags, kShell);
  co_return done.has_value();
}

Task<bool> Office::keep_by_command(SimMount& mount, std::uint64_t folder, std::string plain, std::string kept) {
  fs::ControlService service(mount.files(), nullptr,
                             std::bind_front(ask_daemon, std::ref(world_), mount.client().home()));
  const auto user = user_with(kClerk);
  settle::Request request;
  request.mutable_search();
  const auto found = co_await service.answer(folder, request, user, false);
  if (!found) co_return false;
  for (const auto& conflict : found->findings().conflicts()) {
    if (conflict.files(0).plain() != plain) continue;
    *request.mutable_decision()->mutable_file() = conflict.files(0);
    request.mutable_decision()->set_keep(kept);
    const auto done = co_await service.answer(folder, request, user, false);
    co_return done.has_value();
  }
  co_return false;
}

bool Office::note_choice(SimMount& mount, std::uint64_t folder, const std::string& plain) {
  auto& shared = mount.files().shared();
  const auto id = shared.directory_of(folder);
  const auto state = id ? shared.rows.known({*id, plain}) : nullptr;
  if (!state) return false;
  const auto& row = state->row;
  auto& events = chosen_[plain];
  const bool is_overruled = std::ranges::any_of(
      events, [&](const EventId& event) { return row.context.covers(event) && !row.has_event(event); });
  for (const auto& one : row.versions) {
    if (!one.tombstone && one.event.client == shared.rows.own_client()) events.push_back(one.event);
  }
  return is_overruled;
}

Task<Unit> Office::settle(SimMount& mount) {
  const std::string office = kOffice;
  // All hosts turn to the same conflict at about the same time.
  const auto plain = conflict_name(static_cast<int>(world_.now_us() / 1'000'000 % kConflicts));
  const auto folder = (co_await mount.find(fs::kRootNode, office, kShell)).value_or(0);
  if (folder == 0) co_return Unit{};
  const auto versions = co_await versions_of(mount, folder, plain);
  if (versions.size() != versions_ || !settlers_.emplace(plain, mount.client().home()).second) co_return Unit{};
  const auto [kept, text] = *std::next(versions.begin(), world_.between(0, std::ssize(versions) - 1));
  const bool by_hand = world_.chance() < 0.75;
  auto keeping =
      by_hand ? keep_by_hand(mount, folder, plain, versions, kept) : keep_by_command(mount, folder, plain, kept);
  const bool is_done = co_await keeping;
  // Another host's choice may have arrived since the listing. Then this user has removed what the other one has kept.
  const auto left = co_await versions_of(mount, folder, plain);
  const bool has_it = std::ranges::count(left, text, &Texts::value_type::second) != 0;
  world_.trace(fmt::format("a user on {} keeps {} {}{}", mount.client().host(), text,
                           by_hand ? "by hand" : "by a command", is_done && has_it ? "" : ", and fails"));
  auto& promised = choices_[plain];
  promised.is_void |= !is_done || !has_it;
  if (note_choice(mount, folder, plain)) promised.texts.clear();
  promised.texts.push_back(text);
  co_return Unit{};
}

void Office::judge(const Texts& files) {
  const auto check = [&](const std::map<std::string, Promised>& all, const char* fault) {
    for (const auto& [name, promised] : all) {
      if (promised.is_void || has_power_cuts_) continue;
      for (const auto& text : promised.texts) {
        const auto has_it = [&](const auto& file) { return file.second.find(text) != Bytes::npos; };
        if (std::ranges::none_of(files, has_it)) world_.complaints.insert(text + fault);
      }
    }
  };
  check(lines_, " was destroyed by a save, and is in no file");
  check(choices_, " was chosen, and is in no file");
}

}  // namespace kinfs::sim
