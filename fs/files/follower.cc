#include "fs/files/follower.h"

#include <utility>
#include <vector>

#include "fs/format/keys.h"

namespace kinfs::fs {

void Follower::tell(KernelCache* kernel) {
  kernel_ = kernel;
  auto& trust = shared_.rows.trust();
  if (kernel != nullptr || trust.is_sole() || !is_asking_) return;
  trust.want_no_more();
  spawn(shared_.client.changes(heard_, /*wants_lease=*/false));
}

void Follower::use() {
  auto& trust = shared_.rows.trust();
  const bool is_new = !trust.is_wanted();
  trust.want();
  if (is_new) tick();
}

void Follower::tick() {
  look_at_lease();
  begin_checks();
  // The daemon of a roaming host knows its mounts by their questions.
  if (!shared_.client.roams() && !shared_.rows.trust().is_wanted()) return;
  if (!std::exchange(is_asking_, true)) spawn(follow(), [this](Unit) { is_asking_ = false; });
}

Task<Unit> Follower::follow() {
  auto& trust = shared_.rows.trust();
  for (bool goes_on = true; goes_on;) {
    const bool wants_lease = trust.is_wanted();
    if (!wants_lease) trust.give_back();
    const auto asked_ms = shared_.env.mono_ms();
    const auto changes = co_await shared_.client.changes(heard_, wants_lease);
    look_at_lease();
    heard_ = changes ? changes->number : 0;
    if (heard_ == 0) {
      if (shared_.rows.hears()) begin_anew(/*follows=*/false, /*is_sole=*/false);
      break;
    }
    const bool is_sole = !changes->lease_ms;
    if (changes->everything || is_sole != trust.is_sole() || !trust.is_unbroken())
      begin_anew(/*follows=*/true, is_sole);
    if (std::exchange(is_resumed_, false)) spawn(drop_unknown_names());
    for (const auto& [partition, key] : changes->rows) {
      if (const auto directory = directory_of(partition)) heard_of({*directory, std::string(name_of(key))});
    }
    if (changes->lease_ms > 0U && trust.is_wanted()) trust.extend(asked_ms + *changes->lease_ms);
    begin_checks();
    goes_on = is_sole || wants_lease || trust.is_wanted();
  }
  co_return Unit{};
}

void Follower::begin_anew(bool follows, bool is_sole) {
  shared_.rows.follow(follows);
  doubt_kernel();
  shared_.rows.trust().begin(is_sole);
}

void Follower::look_at_lease() {
  auto& trust = shared_.rows.trust();
  if (trust.until_ms() == 0 || trust.holds()) return;
  doubt_kernel();
  trust.give_back();
}

/// The kernel may keep what has changed without a word.
void Follower::doubt_kernel() {
  if (kernel_ == nullptr) return;
  const auto& trust = shared_.rows.trust();
  // The kernel's clock stands still while the machine sleeps, and the last lease was granted before that.
  const auto since_ms = (trust.until_ms() != 0 ? trust.until_ms() : shared_.env.mono_ms()) - FreshnessRules::kKernelMs;
  for (const auto& [node, inode] : shared_.inodes.all()) {
    if (!inode.bound || inode.directory() || (trust.is_sole() ? !inode.is_kept_long : inode.kept_until_ms < since_ms))
      continue;
    kernel_->drop_attributes(node);
    if (trust.is_sole()) {
      kernel_->drop_name(shared_.name_of(inode));
    } else if (files_.find(node)) {  // for other files, getattr finds out that the name is wrong
      shared_.doubted_rows.insert(inode.at);
    }
  }
}

void Follower::heard_of(const RowId& at) {
  shared_.rows.heard_of(at);
  tell_of(at);
}

void Follower::tell_of(const RowId& at) {
  if (kernel_ == nullptr) return;
  if (const auto node = shared_.inodes.node_of(at.directory); shared_.inodes.find(node)) kernel_->drop_attributes(node);
  for (const auto* inode : shared_.inodes.files_at(at)) {
    if (!kernel_->drop_attributes(inode->node) && inode->told != 0) kernel_->drop_name(shared_.name_of(*inode));
    if (shared_.rows.trust().is_sole() || inode->kept_until_ms > shared_.env.mono_ms()) shared_.doubted_rows.insert(at);
  }
}

void Follower::begin_checks() {
  if (!std::exchange(is_checking_, true)) spawn(check_names(), [this](Unit) { is_checking_ = false; });
}

/// A name that still leads to its file stays: /proc would show the file as deleted to programs that have it open.
Task<Unit> Follower::check_names() {
  while (!shared_.doubted_rows.empty()) {
    const RowId at = shared_.doubted_rows.extract(shared_.doubted_rows.begin()).value();
    if (kernel_ == nullptr) continue;
    const auto row = co_await shared_.rows.row(at, Freshness::kNow);
    if (kernel_ == nullptr || (!row && !shared_.rows.trust().is_sole())) continue;
    for (const auto* inode : shared_.inodes.files_at(at)) {
      const auto* shown = row ? numbers_.shown_of(**row, at, inode->node) : nullptr;
      const bool is_right = shown != nullptr && shown->name == inode->name;
      if (!is_right && shared_.inodes.told(at, inode->name) == inode->node) kernel_->drop_name(shared_.name_of(*inode));
    }
  }
  co_return Unit{};
}

/// A name that has not changed lately stays, and so does a file that is mounted on it.
void Follower::drop_unknown(const RowId& at, const RowState& row) {
  constexpr std::int64_t kLatelyNs = 2 * Trust::kWantedMs * 1'000'000;
  const auto* plain = row.view.plain();
  if (plain == nullptr || shared_.rows.trust().is_sole() ||
      shared_.env.wall_ns() - plain->version.time_ns < kLatelyNs) {
    return kernel_->drop_name({shared_.inodes.node_of(at.directory), at.name});
  }
  kernel_->drop_attributes(numbers_.node_for(at, row, *plain));
}

/// Only the directories are known of what the process before has told the kernel. Removed names have rows for longer
/// than the kernel keeps them.
Task<Unit> Follower::drop_unknown_names() {
  std::vector<DirectoryId> directories;
  for (const auto& [node, inode] : shared_.inodes.all()) {
    if (inode.directory()) directories.push_back(inode.id);
  }
  for (const auto& id : directories) {
    Bytes from;
    do {
      auto page = co_await shared_.rows.scan(id, from, Moment{});
      if (!page || kernel_ == nullptr) break;
      for (const auto& [name, row] : page->rows) {
        if (shared_.inodes.last_told({id, name}, name) == nullptr) drop_unknown({id, name}, *row);
      }
      from = std::move(page->next);
    } while (!from.empty());
  }
  co_return Unit{};
}

}  // namespace kinfs::fs
