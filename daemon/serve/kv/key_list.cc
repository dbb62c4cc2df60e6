#include "daemon/serve/kv/key_list.h"

#include <nlohmann/json.hpp>

#include "daemon/base/numbers.h"
#include "daemon/base/values.h"
#include "storage/base/base64.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kListedItems = 32;  // of one look; the last ones may belong to another volume
// A page must not keep the loop busy for long.
constexpr std::size_t kListWork = 1 << 20, kWorkOfRow = 1024;

struct Listing {
  Volume volume;
  Bytes prefix;
  std::uint16_t partition = 0;
  std::optional<Bytes> after;
  std::vector<std::string> keys;
  std::size_t work = 0;
};

Result<Listing> listing_of(const std::vector<std::string>& arguments) {
  const Error wrong{Errc::kInvalid, "keys takes a volume, its type, a prefix, a partition and perhaps a key"};
  if (arguments.size() != 4 && arguments.size() != 5) return tl::unexpected(wrong);
  const auto type = crdt::type_named(arguments[1]);
  const auto partition = parse_decimal(arguments[3]).value_or(-1);
  if (!is_volume_name(arguments[0]) || !type || partition < 0 || partition >= kPartitions) return tl::unexpected(wrong);
  Listing out{{arguments[0], *type}, arguments[2], static_cast<std::uint16_t>(partition)};
  if (arguments.size() == 5) out.after = arguments[4];
  return out;
}

/// Takes some keys of the present partition, and goes to the next partition after the last of them.
Result<void> list_some(const Reader& store, Listing& list) {
  const auto least = row_key_of(list.volume, list.prefix);
  const auto start = row_keys_from(list.partition, least.volume, least.partition_key);
  auto page = store.items(ItemKind::kRow, list.partition,
                          list.after ? row_key_bytes(row_key_of(list.volume, *list.after)) : start, kListedItems);
  if (!page) return pass(std::move(page));
  list.work += kWorkOfRow;
  const bool ends = std::erase_if(page->items, [&](const Item& item) { return !item.key.starts_with(start); }) > 0;
  for (const auto& item : page->items) {
    const auto key = parse_row_key(item.key);
    auto row = key.and_then([&](const RowKey& parsed) { return store.get(parsed); });
    if (!row) return pass(std::move(row));
    list.after = key->partition_key.substr(least.partition_key.size() - list.prefix.size());
    if (!values_in(list.volume.type, *row).empty()) list.keys.push_back(to_base64(*list.after));
    list.work += kWorkOfRow + item.key.size() + scan_weight({}, *row) / 8;
    if (list.work >= kListWork) return {};
  }
  if (ends || page->complete) {
    ++list.partition;
    list.after.reset();
  }
  return {};
}

}  // namespace

Result<std::string> list_own_keys(NodeAccess& access, const std::vector<std::string>& arguments) {
  auto list = listing_of(arguments);
  if (!list) return pass(std::move(list));
  while (list->partition < kPartitions && list->work < kListWork && access.node().has_rows(list->partition)) {
    if (auto done = list_some(access.store(), *list); !done) return pass(std::move(done));
  }
  if (list->work == 0) return fail(Errc::kUnavailable, "some keys are on no host in reach; see `kinfs status`");
  nlohmann::json page{{"keys", list->keys}};
  if (list->partition < kPartitions) page["partition"] = list->partition;
  if (list->after) page["after"] = to_base64(*list->after);
  return page.dump();
}

Task<Result<std::string>> list_keys(NodeAccess& access, PeerCalls& peers, cluster::AdminRequest command) {
  constexpr std::uint32_t kOwnerMs = 3000;
  auto page = list_own_keys(access, command.arguments);
  const auto list = listing_of(command.arguments);
  if (page || !list || !access.node().knows_members()) co_return page;
  const auto owners = access.node().owners(list->partition);
  const auto others = access.node().peers();
  for (const auto& peer : others) {
    const auto host = peer.member.node;
    if (page || peer.suspected || host == access.node().self() || std::ranges::count(owners, host) == 0) continue;
    page = co_await ask_peer(peers, access.node(), host, command, kOwnerMs);
  }
  co_return page;
}

}  // namespace kinfs::daemon
