// See child.h: the roles, and main() of the tests of stores. A role returns 0 when all went as it should, else the
// number of the step that did not.
#include "child.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <random>
#include <sstream>
#include <thread>
#include <vector>

#include "../samples.h"
#include "storage/disk/disk_room.h"
#include "storage/disk/raw_files.h"
#include "storage/disk/rocks_store.h"
#include "store_fixture.h"

namespace kinfs::test {
namespace {

constexpr int kReports = 3;  // the descriptor that numbers are reported on

int apply_and_exit(const std::string& path) {
  const auto store = RocksStore::open(path);
  if (!store) return 1;
  for (std::uint64_t i = 1; i <= 500; ++i) {
    if (!(*store)->apply(one_row(i, std::to_string(i)))) return 2;
    if (i % 10 == 0 && !(*store)->put_block(block_key(block_bytes(i)), share(block_bytes(i)))) return 3;
  }
  ::_exit(0);  // nothing is closed, flushed or synced
}

int put_until_killed(const std::string& argument) {
  std::istringstream words(argument);
  std::string path;
  std::uint64_t i = 0;
  words >> path >> i;
  const auto store = RocksStore::open(path);
  if (!store) return 1;
  for (;; ++i) {
    const bool done = (*store)->put_block(block_key(block_bytes(i)), share(block_bytes(i))) &&
                      (*store)->apply(one_row(i, Bytes(i % 5000, 'v')));
    if (!done || ::write(kReports, &i, sizeof i) != sizeof i) return 2;
  }
}

int second_open(const std::string& path) {
  const auto store = RocksStore::open(path);
  if (store) return 1;
  return store.error().code == Errc::kRefused ? 0 : 2;
}

bool have_small_disk(const std::string& at) {
  if (::unshare(CLONE_NEWNS) != 0) return false;
  // Below a chroot / is no mount, and cannot be made private: whoever started this unmounts what comes through.
  const bool is_private = ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
  return (is_private || errno == EINVAL) && ::mount("tmpfs", at.c_str(), "tmpfs", 0, "size=320m") == 0;
}

/// Puts blocks, then rows, until the store says that there is no room.
int fill_until_refused(Store& store, std::vector<SharedBytes>& blocks, std::uint64_t& rows) {
  std::mt19937_64 random(8);
  Result<void> done;
  while (done && blocks.size() < 1000) {
    auto bytes = share(random_bytes(random, 256 << 10));
    done = store.put_block(block_key(*bytes), bytes);
    if (done) blocks.push_back(std::move(bytes));
  }
  if (done || done.error().code != Errc::kNoSpace || blocks.size() < 50) return 2;
  for (done = {}; done && rows < 100000;) {
    done = store.apply(one_row(rows + 1, random_bytes(random, 4096)));
    if (done) ++rows;
  }
  return done || done.error().code != Errc::kNoSpace || rows == 0 ? 3 : 0;
}

int fill_the_disk(const std::string& tmp) {
  if (!have_small_disk(tmp)) return 100;
  auto store = RocksStore::open(tmp + "/data");
  if (!store) return 1;
  std::vector<SharedBytes> blocks;
  std::uint64_t rows = 0;
  if (const int step = fill_until_refused(**store, blocks, rows); step != 0) return step;
  // What was stored is read, what makes room is done, and all of it is there after opening again.
  Batch erase;
  erase.erase_rows.push_back({kVolume, "p", "1"});
  if (!(*store)->apply(erase) || !(*store)->sync()) return 4;
  Batch remove = one_row(rows + 1, "");
  remove.rows.front().second.versions.front().tombstone = true;
  if (!(*store)->apply(remove)) return 9;
  store->reset();
  store = RocksStore::open(tmp + "/data");
  if (!store) return 5;
  for (const auto& bytes : blocks) {
    if (!(*store)->get_block(block_key(*bytes))) return 6;
  }
  for (std::uint64_t i = 2; i <= rows; ++i) {
    const auto row = (*store)->get({kVolume, "p", std::to_string(i)});
    if (!row || row->empty()) return 7;
  }
  return (*store)->get({kVolume, "p", "1"})->empty() ? 0 : 8;
}

/// Somebody else takes the last byte while the store has room by its own count.
int lose_the_race_for_room(const std::string& tmp) {
  if (!have_small_disk(tmp)) return 100;
  auto store = RocksStore::open(tmp + "/data");
  if (!store) return 1;
  Result<void> done = (*store)->apply(one_row(1, "before"));
  if (!done) return 2;
  write_file(tmp + "/hog", std::string(330 << 20, 'h'));
  std::uint64_t rows = 1;
  while (done && rows < 10000) {
    done = (*store)->apply(one_row(rows + 1, Bytes(100000, 'r')));
    if (done) ++rows;
  }
  if (done || done.error().code != Errc::kNoSpace) return 3;
  // It was RocksDB that met the end of the disk, or the store that saw it.
  if (const auto synced = (*store)->sync(); !synced && synced.error().code != Errc::kBusy) return 8;
  std::filesystem::remove(tmp + "/hog");
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!done && std::chrono::steady_clock::now() < deadline) done = (*store)->sync();
  if (!done || !(*store)->apply(one_row(rows + 1, "after"))) return 4;
  store->reset();
  store = RocksStore::open(tmp + "/data");
  if (!store) return 5;
  if ((*store)->get({kVolume, "p", "1"}) != sample_row(1, "before")) return 6;
  return (*store)->get({kVolume, "p", std::to_string(rows + 1)}) == sample_row(rows + 1, "after") ? 0 : 7;
}

/// Lets another program take the disk, except for `bytes`.
void leave_free(const std::string& tmp, std::uint64_t bytes) {
  std::filesystem::remove(tmp + "/hog");
  const auto free_bytes = usage_of_disk(tmp).free_bytes;
  write_file(tmp + "/hog", std::string(free_bytes - std::min(free_bytes, bytes), 'h'));
}

/// Waits as a daemon does. Returns false after a minute.
bool tend_until(Store& store, const std::function<bool()>& is_done) {
  for (int turn = 0; turn < 60'000 && !is_done(); ++turn) {
    store.tend();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));  // tidy: allow sleep, the pause between two looks
  }
  return is_done();
}

/// Leaves four tables of 26 MiB that overlap, the last one still as a log. RocksDB compacts them at the next open.
constexpr std::uint64_t kSmallFiles = 6800;
bool store_small_files(const std::string& path) {
  std::mt19937_64 random(8);
  const auto noise = random_bytes(random, 16'000);
  for (std::uint64_t first = 1; first <= 4; ++first) {
    const auto store = RocksStore::open(path);
    for (auto i = first; i <= kSmallFiles; i += 4) {
      bool is_stored = false;  // a busy machine may refuse it for a moment
      const auto stores = [&] { return is_stored = is_stored || (*store)->apply(one_row(i, noise)).has_value(); };
      if (!store || !tend_until(**store, stores)) return false;
    }
  }
  return true;
}

/// A third of the rows is erased, and the rest is much larger than the room.
int get_space_back(const std::string& tmp, std::uint64_t free_bytes, std::uint64_t least_bytes) {
  if (!have_small_disk(tmp)) return 100;
  if (!store_small_files(tmp + "/data")) return 1;
  leave_free(tmp, free_bytes);
  auto store = RocksStore::open(tmp + "/data");
  if (!store) return 2;
  auto least_seen = UINT64_MAX;
  const auto look = [&] { least_seen = std::min(least_seen, usage_of_disk(tmp).free_bytes); };
  for (std::uint64_t i = 3; i <= kSmallFiles; i += 3) {
    look();
    if (!(*store)->apply(i % 2 == 0 ? one_row(i, "") : Batch{.erase_rows = {{kVolume, "p", std::to_string(i)}}}))
      return 4;
  }
  const auto has_shrunk = [&] {
    look();
    std::uint64_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(tmp + "/data/db")) {
      std::error_code gone;
      const auto size = file.file_size(gone);
      if (gone) return false;
      bytes += size;
    }
    return bytes < 74U << 20;
  };
  if (!tend_until(**store, has_shrunk)) return 5;
  if (least_seen < least_bytes) return 6;
  store->reset();
  if (!OfflineStore::open(tmp + "/data").value()->files().is_sound()) return 7;
  store = RocksStore::open(tmp + "/data");
  for (std::uint64_t i = 1; store && i <= kSmallFiles; ++i) {
    const auto row = (*store)->get({kVolume, "p", std::to_string(i)}).value();
    if ((row.empty() ? 0 : row.versions.front().value.size()) != (i % 3 == 0 ? 0U : 16'000U)) return 8;
  }
  return store ? 0 : 9;
}

int make_spares_later(const std::string& tmp) {
  if (!have_small_disk(tmp)) return 100;
  auto store = open_rocks(tmp + "/data");
  if (!store->put_block(block_key(block_bytes(1)), share(block_bytes(1)))) return 1;
  const auto spares = store->past("x", {}, {}).value();
  if (!store->apply({.drop_past = {spares.at(0).first}})) return 2;
  store.reset();
  leave_free(tmp, 60 << 20);
  store = open_rocks(tmp + "/data");
  if (!store->apply({.meta = NodeMeta{.node = NodeId{1}, .cluster_id = Bytes(16, 'c'), .boot = 1}})) return 3;
  store->tend();
  if (!store->usage().lacks_spares) return 4;
  std::filesystem::remove(tmp + "/hog");
  store->tend();
  return !store->usage().lacks_spares && store->past("x", {}, {}).value() == spares ? 0 : 5;
}

/// The disk was too full for a ballast, and has less than one step beside the reserve.
int wait_for_room_to_shrink(const std::string& tmp) {
  if (!have_small_disk(tmp)) return 100;
  if (!store_small_files(tmp + "/data")) return 1;
  std::filesystem::remove_all(tmp + "/data/ballast");
  leave_free(tmp, 68 << 20);
  auto store = RocksStore::open(tmp + "/data");
  if (!store || !tend_until(**store, [&] { return usage_of_disk(tmp).free_bytes >= 63U << 20; })) return 2;
  for (std::uint64_t i = 3; i <= kSmallFiles; i += 3) {
    if (!(*store)->apply({.erase_rows = {{kVolume, "p", std::to_string(i)}}})) return 3;
  }
  int looks = 0;
  auto least_seen = UINT64_MAX;
  const auto look = [&] {
    const auto free_bytes = usage_of_disk(tmp).free_bytes;
    least_seen = std::min(least_seen, free_bytes);
    return free_bytes;
  };
  const auto give_back = [&](std::uint64_t bytes) {
    std::filesystem::resize_file(tmp + "/hog", std::filesystem::file_size(tmp + "/hog") - bytes);
  };
  tend_until(**store, [&] { return look() == 0 || ++looks >= 2000; });
  // This room begins a descent and is too little for it. The rest comes before the store has heard of the failure.
  give_back(9 << 20);
  (*store)->tend();
  std::this_thread::sleep_for(std::chrono::seconds(2));  // tidy: allow sleep, a look would collect the descent
  give_back(21 << 20);
  if (!tend_until(**store, [&] { return look() >= 120U << 20; })) return 4;
  return least_seen >= 60U << 20 ? 0 : 5;
}

/// Each removal adds a large record to the history.
int outrun_a_descent(const std::string& tmp) {
  if (!have_small_disk(tmp)) return 100;
  if (!store_small_files(tmp + "/data")) return 1;
  leave_free(tmp, 50 << 20);
  auto store = RocksStore::open(tmp + "/data");
  if (!store || (*store)->needs_pause()) return 2;
  for (std::uint64_t i = 1; !(*store)->needs_pause(); ++i) {
    (*store)->tend();
    auto batch = one_row(i, "");
    batch.put_past.emplace_back("j" + std::to_string(i), Bytes(1 << 20, 'v'));
    if (i > 20 || !(*store)->apply(batch)) return 3;
  }
  return tend_until(**store, [&] { return !(*store)->needs_pause(); }) ? 0 : 4;
}

/// Another program takes each byte that becomes free, while descents try their steps.
int remove_beside_a_greedy_program(const std::string& tmp) {
  if (!have_small_disk(tmp)) return 100;
  if (!store_small_files(tmp + "/data")) return 1;
  leave_free(tmp, 60 << 20);
  auto store = RocksStore::open(tmp + "/data");
  if (!store) return 2;
  int turns = 0;
  tend_until(**store, [&] {
    if (const auto bytes = usage_of_disk(tmp).free_bytes)
      write_file(tmp + "/hog" + std::to_string(turns), Bytes(bytes, 'h'));
    return ++turns >= 1000;
  });
  return (*store)->apply(one_row(1, "")) ? 0 : 3;
}

const std::map<std::string, int (*)(const std::string&)> kRoles{
    {"apply-and-exit", apply_and_exit},
    {"put-until-killed", put_until_killed},
    {"shrink-beside-the-reserve", [](const std::string& tmp) { return get_space_back(tmp, 100 << 20, 60 << 20); }},
    {"shrink-without-a-byte", [](const std::string& tmp) { return get_space_back(tmp, 0, 0); }},
    {"make-spares-later", make_spares_later},
    {"shrink-without-ballast", wait_for_room_to_shrink},
    {"outrun-a-descent", outrun_a_descent},
    {"remove-beside-a-greedy-program", remove_beside_a_greedy_program},
    {"second-open", second_open},
    {"fill-the-disk", fill_the_disk},
    {"lose-the-race-for-room", lose_the_race_for_room},
};

}  // namespace

Child::Child(const std::string& role, const std::string& argument) {
  int ends[2];
  if (::pipe(ends) != 0) return;
  reports_ = ends[0];
  pid_ = ::fork();
  if (pid_ == 0) {
    ::close(ends[0]);
    if (ends[1] != kReports && ::dup2(ends[1], kReports) < 0) ::_exit(126);
    ::execl("/proc/self/exe", "store-test", ("--child=" + role).c_str(), argument.c_str(), nullptr);
#ifdef KINFS_EMULATOR
    ::execlp(KINFS_EMULATOR, KINFS_EMULATOR, std::filesystem::read_symlink("/proc/self/exe").c_str(),
             ("--child=" + role).c_str(), argument.c_str(), nullptr);
#endif
    ::_exit(127);
  }
  ::close(ends[1]);
}

Child::~Child() {
  kill();
  wait();
  if (reports_ >= 0) ::close(reports_);
}

bool Child::read(std::uint64_t& number) { return ::read(reports_, &number, sizeof number) == sizeof number; }

void Child::kill() {
  if (pid_ > 0) ::kill(pid_, SIGKILL);
}

int Child::wait() {
  int status = 0;
  if (pid_ > 0 && ::waitpid(pid_, &status, 0) == pid_) status_ = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  pid_ = -1;
  return status_;
}

}  // namespace kinfs::test

int main(int argc, char** argv) {
  const std::string flag = "--child=";
  if (argc == 3 && std::string(argv[1]).starts_with(flag)) {
    const auto role = kinfs::test::kRoles.find(argv[1] + flag.size());
    return role == kinfs::test::kRoles.end() ? 125 : role->second(argv[2]);
  }
  ::testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}
