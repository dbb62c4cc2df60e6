#include "daemon/cli/import/import_owners.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

struct MapProposal {
  std::string examples;
  std::vector<std::string> options;
  bool fits_all = true;
  bool replaces_a_map = false;
  bool has_names = false;  // a map would make one person of two

  void add(const IdPairs& pairs, const fs::IdMap::Numbers& numbers, const char* option, const char* word) {
    const auto before = examples.size();
    for (const auto& [pair, path] : pairs) {
      if (numbers.shown(pair.first) == pair.second) continue;
      has_names |= numbers.stands_for_name(pair.first);
      examples += fmt::format("  {} belongs to {} {} here, and would belong to {}\n", printable(path), word,
                              pair.second, numbers.shown(pair.first));
    }
    if (examples.size() == before) return;
    replaces_a_map |= !numbers.is_plain();
    fs::IdMap trial;
    for (const auto& [pair, path] : pairs) {
      auto swap = fmt::format("{}={}:{}", option, pair.first, pair.second);
      fits_all &= trial.take_option(swap).has_value();
      if (pair.first != pair.second || numbers.shown(pair.first) != pair.second) options.push_back(std::move(swap));
    }
  }
};

}  // namespace

Result<std::vector<std::string>> settle_owners(const OwnerPairs& pairs, const fs::IdMap& ids, bool may_map) {
  MapProposal map;
  map.add(pairs.users, ids.users(), "uidmap", "user");
  map.add(pairs.groups, ids.groups(), "gidmap", "group");
  may_map &= pairs.users.size() == 1 && map.fits_all && !map.replaces_a_map && !map.has_names;
  if (map.examples.empty() || may_map) return map.options;
  auto way = map.fits_all
                 ? fmt::format("If these are the same people, {} `-o {}`",
                               map.replaces_a_map ? "replace the map by" : "add", fmt::join(map.options, ","))
                 : "No uidmap or gidmap fits all files; correct their owners with chown, here or in the cluster";
  if (map.has_names) way = "If one person has two logins, pair them with `kinfs people --same-person THERE:HERE`";
  return fail(Errc::kRefused, fmt::format("the cluster has these files under other user numbers or groups:\n{}{}.\nTo "
                                          "let the cluster's owners have them, add --cluster-owners",
                                          map.examples, way));
}

}  // namespace kinfs::daemon
