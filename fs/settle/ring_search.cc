#include "fs/settle/ring_search.h"

#include <algorithm>
#include <map>

#include "fs/format/keys.h"
#include "fs/format/links.h"

namespace kinfs::fs {
namespace {

/// The rows of a tree that may matter. A search cannot wait, so it is repeated until it has missed no row.
class FetchedRows : public SearchedRows {
 public:
  explicit FetchedRows(Client& client) : client_(client) { reader = {client.host_id(), client.host()}; }

  std::set<std::string> leads(const DirectoryId& directory) override {
    const auto [known, is_new] = leads_.try_emplace(directory);
    if (is_new) missed_directories_.push_back(directory);
    return known->second;
  }
  Row row(const RowId& id) override {
    const auto [known, is_new] = rows_.try_emplace(id);
    if (is_new) missed_rows_.push_back(id);
    return known->second;
  }
  Task<Result<settle::Findings>> search(settle::Search what);

 private:
  Task<Result<Unit>> scan(DirectoryId directory);

  Client& client_;
  std::map<DirectoryId, std::set<std::string>> leads_;
  std::map<RowId, Row> rows_;
  std::vector<DirectoryId> missed_directories_;
  std::vector<RowId> missed_rows_;
  bool is_degraded_ = false;
};

Task<Result<settle::Findings>> FetchedRows::search(settle::Search what) {
  while (true) {
    auto found = find_conflicts(*this, what);
    found.set_is_degraded(is_degraded_);
    if (missed_directories_.empty() && missed_rows_.empty()) co_return found;
    for (; !missed_directories_.empty(); missed_directories_.pop_back()) {
      auto scanned = co_await scan(missed_directories_.back());
      if (!scanned) co_return pass(std::move(scanned));
    }
    for (; !missed_rows_.empty(); missed_rows_.pop_back()) {
      const auto& id = missed_rows_.back();
      auto got = co_await client_.get(kVolumeHome, partition_key(id.directory), sort_key(id.name));
      if (!got) co_return pass(std::move(got));
      rows_[id] = std::move(got->row);
    }
  }
}

Task<Result<Unit>> FetchedRows::scan(DirectoryId directory) {
  const ScanLimit limit;
  for (Bytes from;;) {
    auto page = co_await client_.scan(kVolumeHome, partition_key(directory), from, limit);
    if (!page) co_return pass(std::move(page));
    is_degraded_ |= page->degraded;
    for (auto& [key, stored] : page->rows) {
      const std::string name(name_of(key));
      const bool is_lead = !name.empty() && (is_contested(stored, name) || !subdirectories_in(stored).empty() ||
                                             std::ranges::any_of(stored.versions, is_pointer));
      if (is_lead) leads_[directory].insert(name);
      if (is_lead || key.empty()) rows_[{directory, name}] = std::move(stored);
    }
    if (page->complete || page->rows.empty()) co_return Unit{};
    from = page->rows.back().first + '\0';
  }
}

}  // namespace

Task<Result<settle::Findings>> search_conflicts(Client& client, AskDaemon daemon, settle::Search search) {
  const std::vector<std::string> arguments(1, search.SerializeAsString());
  auto asking = daemon(kConflictsCommand, arguments);
  auto answer = co_await asking;
  if (answer) {
    settle::Findings found;
    if (!found.ParseFromString(*answer)) co_return corrupt("the daemon's list of conflicts cannot be read");
    co_return found;
  }
  if (search.needs_index()) co_return pass(std::move(answer));
  FetchedRows rows(client);
  co_return co_await rows.search(std::move(search));
}

}  // namespace kinfs::fs
