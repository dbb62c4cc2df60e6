#include "fs/control/choices.h"

#include <array>

#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/settle/finder.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {
namespace {

/// Returns the path of a directory from the top, without a slash at its end.
Result<std::string> path_of_directory(const Shared& shared, std::uint64_t node) {
  std::string out;
  for (auto left = shared.inodes.all().size(); node != kRootNode; --left) {
    const auto* inode = shared.inodes.find(node);
    if (inode == nullptr || !inode->bound || left == 0) return fail(Errc::kNotFound, "its folder has gone");
    out.insert(0, "/" + inode->name);
    node = shared.inodes.node_of(inode->at.directory);
  }
  return out;
}

/// Returns the file or directory that has the name; nullopt if there is none.
Task<Result<std::optional<Entry>>> entry_named(Shared* shared, RowId name) {
  const auto sibling = parse_sibling_name(name.name);
  const RowId at{name.directory, sibling ? sibling->plain_name : name.name};
  auto row = co_await shared->rows.row(name, Freshness::kRecent);
  if (row && (*row)->view.find(name.name) == nullptr) row = co_await shared->rows.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  const auto* shown = (*row)->view.find(name.name);
  if (shown != nullptr && shown->entry.body) {
    const auto body = body_of(shown->entry);
    row = co_await shared->rows.row(body, Freshness::kRecent);
    if (!row) co_return pass(std::move(row));
    shown = (*row)->view.plain();
  }
  co_return shown != nullptr ? std::optional(shown->entry) : std::nullopt;
}

/// Whether the user can find the path by listing, and may read it. The rest of a path that has gone may have been
/// secret: only the owner of the last folder gets more than one name of it, unless the user `knows` the path.
Task<Result<bool>> may_choose(Shared* shared, DirectoryId folder, std::string path, settle::User user, bool knows) {
  const auto names = nonempty_parts(path, '/');
  for (std::size_t depth = 0; !user.is_root(); ++depth) {
    auto state = co_await shared->rows.directory(folder, Freshness::kRecent);
    if (!state) co_return pass(std::move(state));
    const Permission rights(user, folder, state->attributes);
    if (!rights.allows(R_OK | X_OK)) co_return false;
    if (depth == names.size()) break;
    const bool is_last = depth + 1 == names.size(), owns_folder = rights.acts_as_owner();
    const RowId name{folder, names[depth]};
    auto entry = co_await entry_named(shared, name);
    if (!entry) co_return pass(std::move(entry));
    const auto& found = *entry;
    if (!found) co_return is_last || owns_folder || knows;
    if (found->type != FileType::kDirectory)
      co_return Permission(user, *found).allows(R_OK) && (is_last || owns_folder || knows);
    folder = found->directory_id;
  }
  co_return true;
}

}  // namespace

Task<Result<settle::Choices>> answer_choice(Shared* shared, AskDaemon daemon, ChoiceRequest request) {
  const auto folder = shared->directory_of(request.node);
  auto above = path_of_directory(*shared, request.node);
  if (!folder || !above) co_return fail(Errc::kNotFound, "its folder has gone");
  const auto top = path_prefix_of(request.volume) + *above;
  settle::Choices out;
  if (request.call.verb() != settle::ChoiceCall::LIST) {
    auto path = top;
    for (const auto& name : nonempty_parts(request.call.path(), '/')) path += "/" + name;
    auto may = co_await may_choose(shared, *folder, request.call.path(), request.user, /*knows=*/true);
    if (!may) co_return pass(std::move(may));
    if (!*may) co_return fail(Errc::kAccess, "you may not read it; ask its owner");
    const auto verb = request.call.verb();
    const auto* command = verb == settle::ChoiceCall::PIN     ? "pin"
                          : verb == settle::ChoiceCall::EVICT ? "evict"
                                                              : "unpin";
    auto asking = daemon(command, std::vector(1, path.find('/') == std::string::npos ? path + "/" : path));
    const auto done = co_await asking;
    co_return done.map([&out](const std::string&) { return out; });
  }
  auto asking = daemon(kChoicesCommand, {});
  auto told = co_await asking;
  if (!told) co_return pass(std::move(told));
  settle::Choices all;
  if (!all.ParseFromString(*told)) co_return corrupt("the daemon's answer cannot be read");
  for (auto& one : *all.mutable_all()) {
    if (!(one.path() + "/").starts_with(top + "/")) continue;
    one.set_path(one.path() == top + "/" ? "" : one.path().substr(top.size()));
    auto may = co_await may_choose(shared, *folder, one.path(), request.user, /*knows=*/false);
    if (!may) co_return pass(std::move(may));
    if (*may) *out.add_all() = one;
  }
  co_return out;
}

}  // namespace kinfs::fs
