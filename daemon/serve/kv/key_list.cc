#include "daemon/serve/kv/key_list.h"

#include "daemon/base/values.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kListedItems = 32;  // of one look; the last ones may belong to another volume
// A page must not keep the loop busy for long.
constexpr std::size_t kListWork = 1 << 20, kWorkOfRow = 1024;

/// Takes some keys of the present partition, and goes to the next partition after the last of them.
Result<void> list_some(const Reader& store, const KeysCall::Request& request, KeysCall::Response& out,
                       std::size_t& work) {
  auto& at = out.next;
  const auto least = row_key_of(request.volume, request.prefix);
  const auto start = row_keys_from(at.partition, least.volume, least.partition_key);
  auto page = store.items(ItemKind::kRow, at.partition,
                          at.after ? row_key_bytes(row_key_of(request.volume, *at.after)) : start, kListedItems);
  if (!page) return pass(std::move(page));
  work += kWorkOfRow;
  const bool ends = std::erase_if(page->items, [&](const Item& item) { return !item.key.starts_with(start); }) > 0;
  for (const auto& item : page->items) {
    const auto key = parse_row_key(item.key);
    auto row = key.and_then([&](const RowKey& parsed) { return store.get(parsed); });
    if (!row) return pass(std::move(row));
    at.after = key->partition_key.substr(least.partition_key.size() - request.prefix.size());
    if (!values_in(request.volume.type, *row).empty()) out.keys.push_back(*at.after);
    work += kWorkOfRow + item.key.size() + scan_weight({}, *row) / 8;
    if (work >= kListWork) return {};
  }
  if (ends || page->complete) {
    ++at.partition;
    at.after.reset();
  }
  return {};
}

}  // namespace

Result<KeysCall::Response> list_own_keys(NodeAccess& access, const KeysCall::Request& request) {
  KeysCall::Response out{.next = request.from};
  std::size_t work = 0;
  while (!out.next.is_end() && work < kListWork && access.node().has_rows(out.next.partition)) {
    if (auto done = list_some(access.store(), request, out, work); !done) return pass(std::move(done));
  }
  if (work == 0) return fail(Errc::kUnavailable, "some keys are on no host in reach; see `kinfs status`");
  return out;
}

Task<Result<KeysCall::Response>> list_keys(NodeAccess& access, PeerCalls& peers, KeysCall::Request request) {
  constexpr std::uint32_t kOwnerMs = 3000;
  auto page = list_own_keys(access, request);
  if (page || !access.node().knows_members()) co_return page;
  const auto owners = access.node().owners(request.from.partition);
  const auto others = access.node().peers();
  for (const auto& peer : others) {
    const auto host = peer.member.node;
    if (page || peer.suspected || host == access.node().self() || std::ranges::count(owners, host) == 0) continue;
    page = co_await ask_peer<KeysCall>(peers, access.node(), host, request, kOwnerMs);
  }
  co_return page;
}

}  // namespace kinfs::daemon
