#include "daemon/host/tree/withheld.h"

#include <algorithm>
#include <set>

#include "cluster/core/backlog/withholding.h"
#include "daemon/base/status.h"
#include "daemon/host/copies/file_paths.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/rows/put_checks.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kWithheldOfPage = 100, kLookedAtForPage = 5000;

/// The copy keeps the identity and the content of the original, so it merges with edits that others have made of that.
Version accepted_copy(Version version, const EventId& event, Hlc hlc) {
  if (const auto old = fs::decode_facts(version)) {
    auto facts = *old;
    facts.see(*old);
    facts.self = {event, event.sequence, hlc};
    facts.writer.reset();
    if (facts.is_logged) facts.logged = old->logged_by();
    if (version.tombstone && facts.place) facts.went = old->went_at();  // not after the file has reached that place
    version.facts = fs::encode(facts);
  }
  version.dot = {};
  version.event = event;
  version.hlc = hlc;
  return version;
}

}  // namespace

std::vector<Command> Withheld::commands() {
  const auto listing = [this](const Arguments& arguments) {
    return WithheldCall::decode_request(arguments)
        .and_then([this](const WithheldRequest& request) { return list(request.after); })
        .map(WithheldCall::encode_response);
  };
  const auto accepting = [this](const Call& call, const Reply& reply) {
    const auto key = parse_row_key(from_hex(call.arguments.size() == 1 ? call.arguments.front() : "").value_or(""));
    if (!key) return reply(Error{Errc::kInvalid, "accept takes the key of one row"});
    spawn(accept(*key), [reply](Result<Bytes> done) { reply(to_answer(std::move(done))); });
  };
  // The users of the socket can read and put any row.
  return {{WithheldCall::kName, Access::kUsers, answer_with(listing), Command::When::kAtOnce},
          {kAcceptCommand, Access::kUsers, accepting, Command::When::kAtOnce}};
}

void Withheld::report(Status& status) const {
  if (status.withheld == 0) return;
  const auto page = list(0).value_or(WithheldCall::Response());  // the node has reported the problem itself
  std::set<std::string> paths;
  for (const auto& change : page.changes) {
    if (!change.path.empty() && paths.size() < kWithheldOfPage) paths.insert(change.path);
  }
  status.withheld_paths.assign(paths.begin(), paths.end());
}

Result<WithheldCall::Response> Withheld::list(std::uint64_t after) const {
  auto hints = access_.store().hints(cluster::kWithheld, after, kLookedAtForPage);
  if (!hints) return pass(std::move(hints));
  WithheldCall::Response out;
  for (const auto& hint : *hints) {
    out.next = hint.sequence;
    if (!access_.node().is_stolen(hint.key)) continue;
    for (auto& path : paths_of(hint.key)) out.changes.push_back({hint.key, std::move(path)});
    if (out.changes.size() >= kWithheldOfPage) break;
  }
  return out;
}

std::vector<std::string> Withheld::paths_of(const RowKey& key) const {
  if (key.volume != kVolumeHome) return {""};
  if (key.partition_key == fs::kTopsPartition) return {fs::path_prefix_of(key.sort_key) + "/"};
  const auto directory = fs::directory_of(key.partition_key);
  if (!directory) return {""};
  const std::string name(fs::name_of(key.sort_key));
  if (name != fs::kBodyName) return {path_of({*directory, name == fs::kHoldersName ? "" : name})};
  const auto row = access_.store().get(key).value_or(Row());
  std::vector<std::string> out;
  for (const auto& [dot, link] : fs::view_of(row, name).links) out.push_back(path_of(link.place));
  for (const auto& version : row.versions) {
    if (const auto facts = fs::facts_of(version); facts.drops_link()) out.push_back(path_of(*facts.unlinked));
  }
  if (out.empty()) out.emplace_back();
  return out;
}

std::string Withheld::path_of(const fs::NamePlace& at) const {
  auto path = FilePaths(access_.store(), index_).last_path(at);
  if (path.starts_with(fs::kUnknownFolders)) return {};
  if (path.ends_with('/') && fs::split_volume(path).below != "/") path.pop_back();
  return path;
}

Task<Result<Bytes>> Withheld::accept(RowKey key) {
  const Bytes done = "{}";
  auto row = access_.store().get(key);
  if (!row) co_return pass(std::move(row));
  auto stolen = row->versions;
  std::erase_if(stolen, [this](const Version& version) { return !access_.node().is_stolen(version.dot.node); });
  if (stolen.empty() || !access_.store().has_hint(cluster::kWithheld, key)) co_return done;
  // The copy would be the latest version, and take the plain name from this host's own edit.
  const auto name = key.volume == kVolumeHome && fs::directory_of(key.partition_key) ? fs::name_of(key.sort_key) : "";
  if (!name.empty() && name != fs::kHoldersName && fs::view_of(*row, name).has_siblings())
    co_return fail(Errc::kRefused, "it has a conflict; run `kinfs resolve` first");
  std::ranges::sort(stolen, {}, &Version::hlc);
  std::vector<fs::RowChange> change(1);
  auto& put = change.front().put;
  std::vector<Dot> dots;
  auto hlc = row->latest();
  for (const auto& version : stolen) {
    hlc = std::max(client_.next_hlc(), Hlc{hlc.value + 1});
    put.add.push_back(accepted_copy(version, client_.next_event(), hlc));
    dots.push_back(version.dot);
  }
  put.sort_key = key.sort_key;
  put.base = superseding(*row, dots);
  auto putting = fs::put_checked(client_, env_, key.volume, key.partition_key, change, {});
  auto result = co_await putting;
  if (!result) co_return pass(std::move(result));
  co_return done;
}

}  // namespace kinfs::daemon
