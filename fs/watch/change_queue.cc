#include "fs/watch/change_queue.h"

#include <utility>

namespace kinfs::fs {
namespace {

std::vector<RowId> names_touched(const NameChange& change) {
  std::vector<RowId> out{{change.at.directory, change.name}};
  if (change.kind == NameChange::Kind::kMoved) out.push_back(*change.to);
  return out;
}

}  // namespace

void ChangeQueue::push(NameChange change) {
  if (changes_.size() < limit_) return add(std::move(change));
  for (const auto& name : names_touched(change)) add({NameChange::Kind::kAttributes, {name.directory, ""}, ""});
}

void ChangeQueue::add(NameChange change) {
  using enum NameChange::Kind;
  if (const auto it = names_.find({change.at.directory, change.name}); it != names_.end()) {
    const auto last = it->second.last;
    const bool closes = it->second.is_open && !change.is_open;
    if (change.kind == kWritten && !closes && (last == kWritten || last == kMade)) return;
    if (change.kind == kAttributes && last == kAttributes) return;
  }
  for (const auto& name : names_touched(change)) {
    auto& waiting = names_[name];
    waiting = {waiting.count + 1, change.kind, change.is_open};
  }
  changes_.push_back(std::move(change));
}

NameChange ChangeQueue::pop() {
  auto change = std::move(changes_.front());
  changes_.pop_front();
  for (const auto& name : names_touched(change)) {
    if (--names_.at(name).count == 0) names_.erase(name);
  }
  return change;
}

}  // namespace kinfs::fs
