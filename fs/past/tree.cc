#include "fs/past/tree.h"

#include <algorithm>

#include "fs/files/block_holder.h"
#include "fs/files/shared.h"
#include "fs/format/links.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kPastCacheBytes = 32 << 20;
constexpr std::size_t kPastNamesAtOnce = 256;
constexpr std::size_t kChecksAtOnce = 64;

/// The names of a linked file get one number. A folder that a program holds open must not come to show another
/// directory, which its user may not be allowed to reach.
std::uint64_t past_number(std::uint64_t parent, ByteView snapshot, const PastNode& node) {
  CanonicalWriter w;
  const auto& event = node.record.version.event;
  w.u64(static_cast<std::uint64_t>(event.client)).u64(event.boot).u64(event.sequence).i64(node.time_ns);
  w.bytes(snapshot);
  w.i64(node.record.version.time_ns);  // a replayed machine uses its events twice
  if (!node.layers.empty()) w.bytes(bytes_view(node.layers.front().id)).i64(node.layers.front().since_ns);
  if (node.record.name != kBodyName) w.u64(parent).bytes(node.name).u64(static_cast<std::uint64_t>(node.kind));
  return read_be64(bytes_view(sha256(w.out()))) | kPastBit;
}

/// A version of a file has one inode number in all snapshots, so that a backup program need not read it again. Its
/// node ids differ, since the rights to it depend on the snapshot.
std::uint64_t past_inode(std::uint64_t number, const PastNode& node) {
  return node.snapshot.empty() || node.kind != PastNode::Kind::kFile ? number : past_number(0, {}, node);
}

}  // namespace

PastTree::PastTree(Client& client, Env& env, RowClient& rows, PastReader::Ask ask, std::uint32_t uid, std::uint32_t gid,
                   std::uint64_t last_handle)
    : client_(client),
      env_(env),
      rows_(rows),
      reader_(client, env, std::move(ask)),
      views_(reader_, env, uid, gid),
      blocks_(kPastCacheBytes),
      last_handle_(last_handle | kPastBit) {
  nodes_[kPastBit] = {};
}

Found PastTree::top() const { return {*getattr(kPastBit), FreshnessRules::kKernelMs}; }

Result<const PastNode*> PastTree::node(std::uint64_t number) const {
  const auto known = nodes_.find(number);
  if (known == nodes_.end()) return fail(Errc::kNotFound, "the name must be looked up again");
  return &known->second.node;
}

Result<Attr> PastTree::getattr(std::uint64_t number) const {
  return node(number).map([number](const PastNode* known) {
    const auto& entry = known->entry;
    Attr out{number, entry.type, entry.mode, entry.uid, entry.gid};
    out.links = known->record.name == kBodyName ? 2 : 1;  // more than one makes cp(1) look for the other names
    out.size = entry.type == FileType::kDirectory ? 4096 : entry.size;
    out.mtime_ns = entry.mtime_ns;
    out.ctime_ns = known->ctime_ns;
    out.atime_ns = entry.atime_ns != 0 ? entry.atime_ns : entry.mtime_ns;
    out.inode = past_inode(number, *known);
    out.holes = entry.holes;
    out.device = entry.device;
    return out;
  });
}

Task<Result<PastNodes>> PastTree::visible(std::uint64_t parent, std::string name, Viewer viewer,
                                          std::int64_t least_ns) {
  auto known = node(parent);
  if (!known) co_return pass(std::move(known));
  if (hidden_) co_return co_await hidden_->children(**known, std::move(name));
  const bool is_listed = name.empty() && (*known)->is_folder();
  PastAccessCheck check(reader_, rows_, viewer, least_ns != 0 ? least_ns : env_.wall_ns());
  auto all = co_await views_.children(**known, std::move(name), least_ns);
  if (!all) co_return all;
  PastNodes out;
  for (std::size_t first = 0; first < all->size(); first += kChecksAtOnce) {
    std::vector<Task<Result<bool>>> checks;
    for (auto i = first; i < std::min(first + kChecksAtOnce, all->size()); ++i)
      checks.push_back(check.may_find((*all)[i], is_listed));
    auto results = co_await when_all(std::move(checks));
    for (std::size_t i = 0; i < results.size(); ++i) {
      if (!results[i]) co_return pass(std::move(results[i]));
      if (*results[i]) out.push_back(std::move((*all)[first + i]));
    }
  }
  co_return out;
}

Task<Result<Unit>> PastTree::check_reading(std::uint64_t number, Viewer viewer) {
  auto known = node(number).map([](const PastNode* one) { return *one; });
  if (!known) co_return pass(std::move(known));
  if (hidden_) co_return Unit{};
  PastAccessCheck check(reader_, rows_, viewer, env_.wall_ns());
  auto sight = co_await check.sight_of(*known);
  if (!sight) co_return pass(std::move(sight));
  if (*sight != Sight::kContent) co_return fail(Errc::kAccess, known->name + " is closed to this user now");
  co_return Unit{};
}

Task<Result<Found>> PastTree::lookup(std::uint64_t parent, std::string name, Viewer viewer) {
  if (name.size() > kMaxNameBytes) co_return fail(Errc::kNameTooLong, "the name is too long");
  const auto asked_ns = env_.wall_ns();
  auto found = co_await visible(parent, name, viewer, 0);
  if (found && found->empty()) found = co_await visible(parent, name, viewer, asked_ns);
  if (!found) co_return pass(std::move(found));
  if (found->empty()) co_return Found{};
  const auto number = past_number(parent, found->front().snapshot, found->front());
  nodes_[number].node = std::move(found->front());
  nodes_[number].node.found_ns = asked_ns;
  ++nodes_[number].lookups;
  co_return Found{*getattr(number)};
}

void PastTree::forget(std::uint64_t number, std::uint64_t lookups) {
  const auto known = nodes_.find(number);
  if (known == nodes_.end() || number == kPastBit) return;
  known->second.lookups -= std::min(lookups, known->second.lookups);
  if (known->second.lookups == 0) nodes_.erase(known);
}

Task<Result<std::uint64_t>> PastTree::open(std::uint64_t number, Viewer viewer, bool executes) {
  auto allowed = co_await check_reading(number, viewer);
  if (!allowed) co_return pass(std::move(allowed));
  auto known = node(number);
  if (!known) co_return pass(std::move(known));
  const auto& shown = (*known)->entry;
  if (executes && ((shown.mode & 06000) != 0 || find_xattr(shown.xattrs, kCapability) != nullptr)) {
    co_return fail(Errc::kAccess, "a past version gives no rights");
  }
  auto handle = std::make_shared<Handle>(Handle{number, viewer});
  if (shown.type == FileType::kRegular) {
    auto entry = co_await reader_.whole((*known)->layers.front().id, (*known)->record);
    if (!entry) co_return pass(std::move(entry));
    handle->content = std::make_shared<FileContent>(client_, blocks_, kVolumeHome, *entry);
    if (const auto tree = tree_of(*entry); tree && holder_ != nullptr) handle->hold = holder_->hold_past(*tree);
  }
  handles_[++last_handle_] = std::move(handle);
  co_return last_handle_;
}

Result<std::shared_ptr<PastTree::Handle>> PastTree::handle_of(std::uint64_t handle) const {
  const auto known = handles_.find(handle);
  if (known == handles_.end()) return fail(Errc::kIo, kNoHandle);
  return known->second;
}

Task<Result<Bytes>> PastTree::read(std::uint64_t handle, std::uint64_t offset, std::size_t size) {
  auto file = handle_of(handle);
  if (!file) co_return pass(std::move(file));
  co_return co_await (*file)->content->read(offset, size);
}

Task<Result<std::optional<std::uint64_t>>> PastTree::seek(std::uint64_t handle, std::uint64_t from, bool data) {
  auto file = handle_of(handle);
  if (!file) co_return pass(std::move(file));
  const auto size = (*file)->content->size();
  if (from >= size) co_return std::nullopt;
  auto at = co_await (*file)->content->seek(from, data);
  if (!at) co_return pass(std::move(at));
  if (data && size == *at) co_return std::nullopt;
  co_return std::optional(*at);
}

Task<Result<std::vector<Listed>>> PastTree::list(std::uint64_t handle, std::uint64_t cookie) {
  auto folder = handle_of(handle);
  if (!folder) co_return pass(std::move(folder));
  const auto number = (*folder)->number;
  auto& names = (*folder)->names;
  if (cookie == 0) {
    // `kinfs log` lists the versions of each file of a folder, which must not read the folder each time.
    const bool is_line = nodes_.contains(number) && nodes_.at(number).node.kind == PastNode::Kind::kLine;
    auto nodes = co_await visible(number, std::string(), (*folder)->viewer, is_line ? 0 : env_.wall_ns());
    if (!nodes) co_return pass(std::move(nodes));
    names.clear();
    names.push_back({".", 1, number, FileType::kDirectory});
    names.push_back({"..", 2, kPastBit, FileType::kDirectory});
    for (const auto& one : *nodes)
      names.push_back(
          {one.name, names.size() + 1, past_inode(past_number(number, one.snapshot, one), one), one.entry.type});
  }
  const auto from = std::min<std::size_t>(cookie, names.size());
  co_return std::vector<Listed>(names.begin() + from, names.begin() + std::min(from + kPastNamesAtOnce, names.size()));
}

}  // namespace kinfs::fs
