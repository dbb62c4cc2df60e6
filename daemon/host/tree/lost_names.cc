#include "daemon/host/tree/lost_names.h"

#include <algorithm>
#include <utility>

namespace kinfs::daemon {
namespace {
constexpr ByteView kLostNamePrefix = "!name";
}  // namespace

LostNames::LostNames(const Store& store) {
  for (Bytes from;;) {
    const auto page = store.past(kLostNamePrefix, from, {}).value_or(PastEntries());
    if (page.empty()) return;
    from = page.back().first + '\0';
    for (const auto& [key, value] : page) {
      fs::DirectoryId id{}, parent{};
      if (key.size() != kLostNamePrefix.size() + id.size() || value.size() <= parent.size()) continue;
      std::ranges::copy(ByteView(key).substr(kLostNamePrefix.size()), id.begin());
      std::copy_n(value.begin(), parent.size(), parent.begin());
      names_[id] = {parent, value.substr(parent.size())};
    }
  }
}

void LostNames::remember(const fs::DirectoryId& id, const fs::RowId& at) {
  names_[id] = at;
  changed_.insert(id);
}

void LostNames::forget(const fs::DirectoryId& id) {
  if (names_.erase(id) != 0) changed_.insert(id);
}

void LostNames::add_to(Batch& batch) {
  for (const auto& id : std::exchange(changed_, {})) {
    auto key = Bytes(kLostNamePrefix).append(bytes_view(id));
    if (const auto known = names_.find(id); known != names_.end()) {
      batch.put_past.emplace_back(std::move(key), Bytes(bytes_view(known->second.directory)) + known->second.name);
    } else {
      batch.drop_past.push_back(std::move(key));
    }
  }
}

}  // namespace kinfs::daemon
