#include "fs/mount/live_ids.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <chrono>

#include "fs/mount/kept_ids.h"
#include "storage/base/whole_file.h"

namespace kinfs::fs {
namespace {

/// Returns a text that changes with any of the files.
template <class Paths>
std::string stamp_of_files(const Paths& paths) {
  std::string out;
  for (const std::string_view path : paths) {
    struct stat st {};
    (void)::stat(path.data(), &st);
    fmt::format_to(std::back_inserter(out), "{} {} {}.{}\n", st.st_ino, st.st_size, st.st_ctim.tv_sec,
                   st.st_ctim.tv_nsec);
  }
  return out;
}

std::int64_t steady_now_us() {
  return std::chrono::duration_cast<std::chrono::microseconds>(std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

}  // namespace

LiveIds::LiveIds(std::string socket, IdMap options, std::string accounts_file)
    : socket_(std::move(socket)),
      accounts_file_(std::move(accounts_file)),
      options_(std::move(options)),
      people_files_(people_files(socket_)) {}

/// Call it with the mutex. A stamp comes before the reading, so a change between the two is read again.
void LiveIds::read_accounts(bool has_other_people) {
  constexpr std::int64_t kLookEveryUs = 1000;
  next_look_us_ = people_ ? steady_now_us() + kLookEveryUs : INT64_MAX;
  auto stamp = people_ ? stamp_of_files(std::array{kUsersFile, kGroupsFile}) : "";
  if (std::exchange(accounts_stamp_, stamp) == stamp && !has_other_people) return;
  auto map = options_;
  if (people_) map.go_by_names(*people_, other_accounts_ ? *other_accounts_ : Accounts::of_this_machine());
  if (map == maps_.back()) return;
  present_ = &maps_.emplace_back(std::move(map));
  has_changed_ = true;
}

Result<void> LiveIds::refresh() {
  const std::lock_guard lock(mutex_);
  if (!accounts_file_.empty() && !other_accounts_) {
    constexpr std::size_t kMostAccountBytes = 4 << 20;
    auto listed = read_whole_file(accounts_file_, kMostAccountBytes).and_then(People::parse);
    if (!listed) return pass(std::move(listed));
    other_accounts_ = std::move(listed->bound);
  }
  const auto stamp = stamp_of_files(people_files_);
  auto people =
      std::exchange(people_stamp_, stamp) == stamp ? Result<std::optional<People>>(people_) : kept_people(socket_);
  const bool has_other_people = people && *people != people_;
  if (has_other_people) people_ = *people;
  read_accounts(has_other_people);
  return people.map([](const auto&) {});
}

const IdMap& LiveIds::now(bool looks_at_once) {
  const std::int64_t due_us = next_look_us_;
  if (due_us != INT64_MAX && (looks_at_once || steady_now_us() >= due_us)) {
    const std::lock_guard lock(mutex_);
    read_accounts(/*has_other_people=*/false);
  }
  return *present_;
}

}  // namespace kinfs::fs
