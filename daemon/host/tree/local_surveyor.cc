#include "daemon/host/tree/local_surveyor.h"

#include <algorithm>
#include <climits>
#include <map>

#include "fs/format/audience.h"
#include "fs/format/rule_chain.h"
#include "fs/rows/folder_way.h"
#include "fs/settle/local_survey.h"
#include "fs/settle/permission.h"

namespace kinfs::daemon {
namespace {

/// One page of a survey. It remembers the folders that it has passed, since most local folders share some.
class SurveyPage {
 public:
  SurveyPage(const Reader& store, const RowIndex& index, NodeId self, const settle::LocalSurveyCall& call)
      : store_(store), index_(index), self_(self), call_(call) {}
  void add(const fs::DirectoryId& local, settle::LocalSurvey& out);

 private:
  struct Way {
    std::string path;  // from the top of the volume; empty, or with a slash at its end
    fs::RuleChain rules;
    std::vector<std::size_t> working_trees;  // the sizes of their paths
    /// The size of the path of the survey's directory; nullopt unless the user can list all folders from there to here.
    std::optional<std::size_t> listed_from;
  };

  /// Other parts of the status tell of a row that cannot be read.
  Row row(const fs::DirectoryId& folder, std::string_view name) const {
    return store_.get({kVolumeHome, fs::partition_key(folder), fs::sort_key(name)}).value_or(Row{});
  }
  /// These two return nullopt if this host does not show the folder.
  std::optional<fs::NamePlace> shown_at(const fs::DirectoryId& id) const;
  std::optional<Way> way_into(const fs::DirectoryId& id);
  Way enter(Way way, const fs::DirectoryId& id) const;

  const Reader& store_;
  const RowIndex& index_;
  const NodeId self_;
  const settle::LocalSurveyCall& call_;
  std::map<fs::DirectoryId, Way> ways_;
};

std::optional<fs::NamePlace> SurveyPage::shown_at(const fs::DirectoryId& id) const {
  std::optional<fs::NamePlace> out;
  for (const auto& at : index_.names_of(id)) {
    for (const auto& shown : fs::view_of(row(at.directory, at.name), at.name, {}, self_).names) {
      if (shown.entry.directory_id == id) out.emplace(at.directory, shown.name);
    }
  }
  return out;
}

SurveyPage::Way SurveyPage::enter(Way way, const fs::DirectoryId& id) const {
  const auto attributes = fs::attributes_of_folder(id, row(id, ""));
  if (fs::partition_key(id) == call_.directory()) way.listed_from = way.path.size();
  if (!fs::Permission(call_.user(), id, attributes).allows(R_OK | X_OK)) way.listed_from.reset();
  if (row(id, ".git").is_live()) way.working_trees.push_back(way.path.size());
  way.rules = way.rules.with(way.path, attributes.local_rules);
  return way;
}

std::optional<SurveyPage::Way> SurveyPage::way_into(const fs::DirectoryId& id) {
  const auto up =
      fs::walk_up(id, [this](const auto& one) { return ways_.contains(one) ? std::nullopt : shown_at(one); });
  if (!ways_.contains(up.top) && !up.is_whole()) return std::nullopt;
  if (!ways_.contains(up.top)) ways_[up.top] = enter({}, up.top);
  auto way = ways_.at(up.top);
  for (const auto& [next, name] : up.folders) {
    way.path += name + "/";
    if (way.path.size() >= PATH_MAX) return std::nullopt;
    way = ways_[next] = enter(std::move(way), next);
  }
  return way;
}

void SurveyPage::add(const fs::DirectoryId& local, settle::LocalSurvey& out) {
  settle::LocalSurvey::Folder folder;
  for (const auto& version : row(local, fs::kHoldersName).versions) {
    if (version.tombstone) continue;
    folder.add_holders(version.host);
    if (fs::holder_in(version) == self_) folder.set_is_held(true);
  }
  const auto at = folder.holders().empty() ? std::nullopt : shown_at(local);
  const auto way = at ? way_into(at->first) : std::nullopt;
  if (!way || !way->listed_from) return;
  const auto path = way->path + at->second;
  folder.set_path(path.substr(*way->listed_from));
  folder.set_has_no_rule(folder.is_held() && !way->rules.cause_of(path, self_));
  for (const auto size : way->working_trees)
    folder.add_working_trees(static_cast<std::uint32_t>(std::ranges::count(path.substr(size), '/') + 1));
  if (folder.has_no_rule() || !folder.working_trees().empty()) *out.add_folders() = std::move(folder);
}

}  // namespace

std::vector<Command> LocalSurveyor::commands() {
  const auto handler = answer_with(std::bind_front(&LocalSurveyor::answer, this));
  return {{fs::kLocalSurveyCommand, Access::kUsers, handler, Command::When::kAtOnce}};
}

Result<Bytes> LocalSurveyor::answer(const Arguments& arguments) {
  settle::LocalSurveyCall call;
  if (arguments.size() != 1 || !call.ParseFromString(arguments.front()))
    return fail(Errc::kInvalid, "local-survey takes one call");
  if (!index_.is_built()) return fail(Errc::kUnavailable, "kinfsd is still building its index; try again later");
  RowIndex::Cursor cursor{RowIndex::List::kHolders, call.from()};
  auto keys = index_.next(cursor);
  if (!keys) return pass(std::move(keys));
  SurveyPage page(store_, index_, self_, call);
  settle::LocalSurvey out;
  for (const auto& key : *keys) {
    if (const auto id = fs::directory_of(key.partition_key)) page.add(*id, out);
  }
  out.set_is_whole(cursor.is_done);
  out.set_next(cursor.from);
  return out.SerializeAsString();
}

}  // namespace kinfs::daemon
