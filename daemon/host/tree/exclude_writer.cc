#include "daemon/host/tree/exclude_writer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "fs/content/file_content.h"
#include "fs/format/access.h"
#include "fs/format/keys.h"
#include "fs/merge/on_top.h"

namespace kinfs::daemon {
namespace {

/// Returns the number of the one text to which all others add only the lines of kinfs; nullopt if there is none.
std::optional<std::size_t> only_edit_among(const std::vector<std::string>& texts) {
  for (std::size_t i = 0; i < texts.size(); ++i) {
    const auto adds_nothing = [&, own = fs::without_exclude_lines(texts[i])](const std::string& other) {
      return other == texts[i] || other == fs::exclude_lines() || other == own + fs::exclude_lines();
    };
    if (std::ranges::all_of(texts, adds_nothing)) return i;
  }
  return std::nullopt;
}

}  // namespace

Task<Result<Unit>> ExcludeWriter::add_lines(ExcludeFile file, Showing showing) {
  if (file.lacks_info) {
    auto made = co_await make_info(&file);
    if (!made) co_return made;
  }
  const auto& view = file.row->view;
  if (view.plain() == nullptr) co_return co_await make_file(file);
  std::vector<std::string> texts;  // of the first names, without their exceptions
  std::string plain;
  std::set<std::string> exceptions;
  for (const auto& shown : view.names) {
    const auto& entry = shown.entry;
    if (entry.type != fs::FileType::kRegular || entry.unreadable || entry.body || entry.size > fs::kMostExcludeBytes ||
        entry.uid != view.plain()->entry.uid || shown.left)
      break;
    fs::FileContent content(client_, blocks_, kVolumeHome, entry);
    auto text = co_await content.read(0, entry.size);
    if (!text) co_return pass(std::move(text));
    if (texts.empty()) plain = *text;
    fs::ExcludeText parts(std::move(*text));
    texts.push_back(std::move(parts.rest));
    exceptions.merge(parts.shown);
  }
  if (texts.empty()) co_return Unit{};
  const auto only = texts.size() > 1 && texts.size() == view.names.size() ? only_edit_among(texts) : std::nullopt;
  fs::ExcludeText wanted(fs::with_exclude_lines(texts[only.value_or(0)]));
  wanted.shown = std::move(exceptions);
  if (wanted.rest == texts[only.value_or(0)]) {
    auto chosen = co_await showing(&wanted.shown);
    if (!chosen) co_return chosen;
  }
  auto text = wanted.whole();
  if (!only && (text == plain || text.size() > fs::kMostExcludeBytes + fs::exclude_lines().size() + 1))
    co_return Unit{};
  auto kept = view.names[only.value_or(0)];
  auto dots = fs::superseded_by_write(view, &kept);
  kept.entry = fs::entry_on_top(kept.entry, &view, &kept);
  if (only) {
    kept.entry.branch.reset();
    for (const auto& other : view.names) {
      if (other.name == kept.name) continue;
      dots.insert(dots.end(), other.dots.begin(), other.dots.end());
      kept.facts.see(other.facts);
    }
  }
  co_return co_await rewrite(file, std::move(kept), std::move(dots), std::move(text));
}

Task<Result<Unit>> ExcludeWriter::rewrite(ExcludeFile file, fs::Shown kept, std::vector<Dot> dots, std::string text) {
  auto& entry = kept.entry;
  fs::FileContent content(client_, blocks_, kVolumeHome, entry);
  auto done = co_await content.truncate(0);
  if (done) done = co_await content.write(0, std::move(text));
  if (done) done = co_await content.seal(entry, fs::SyncedBlocks::kAll);
  if (!done) co_return done;
  entry.mtime_ns = env_.wall_ns();
  entry.mode &= ~06000U;  // as by write(2)
  entry.xattrs.erase(fs::kCapability);
  // The parent has the new bytes too, so the version counts as no edit.
  auto version = rows_.version(file.row, dots, &kept, entry);
  version.host = kept.version.host;  // the files of a repository belong together by their host
  co_return co_await put(file, dots, std::move(version));
}

/// Turns `file` into the missing file of the new folder. Hosts that make it apart make the same one.
Task<Result<Unit>> ExcludeWriter::make_info(ExcludeFile* file) {
  const auto& above = file->folder;
  fs::DirectoryAttributes attributes;
  attributes.mode = above.mode;
  attributes.acl = above.acl;
  attributes.uid = above.uid;
  attributes.gid = above.gid;
  attributes.mtime_ns = env_.wall_ns();
  fs::Entry entry;
  entry.type = fs::FileType::kDirectory;
  entry.generation = file->row->view.generation + 1;
  entry.directory_id = fs::id_of_new({file->at.directory, above.uid, file->at.name, attributes}, entry.generation);
  auto own = rows_.version(nullptr, {}, nullptr, Bytes(), false);
  attributes.mode_set = attributes.owner_set = attributes.mtime_set = own.hlc;
  own.value = fs::encode(attributes);
  auto done = co_await rows_.put_directory(entry.directory_id, Row{}, attributes, std::move(own), std::nullopt);
  if (!done && done.error().code != Errc::kExists) co_return done;
  const auto dots = fs::superseded_by_write(file->row->view, nullptr);
  done = co_await put(*file, dots, rows_.version(file->row, dots, nullptr, entry));
  if (done) *file = {{entry.directory_id, "exclude"}, std::make_shared<fs::RowState>(), false, std::move(attributes)};
  co_return done;
}

Task<Result<Unit>> ExcludeWriter::make_file(ExcludeFile file) {
  fs::Entry entry;
  entry.mode = file.folder.mode & 0666;
  entry.acl = file.folder.acl;
  entry.uid = file.folder.uid;
  entry.gid = file.folder.gid;
  entry.mtime_ns = env_.wall_ns();
  entry.file_id = fs::file_id(rows_.next_event());
  entry.content = fs::exclude_lines();
  entry.size = entry.content.size();
  entry = fs::entry_on_top(std::move(entry), &file.row->view, nullptr);
  const auto dots = fs::superseded_by_write(file.row->view, nullptr);
  co_return co_await put(file, dots, rows_.version(file.row, dots, nullptr, entry));
}

Task<Result<Unit>> ExcludeWriter::put(const ExcludeFile& file, const std::vector<Dot>& dots, Version version) {
  std::vector<fs::RowChange> change;
  change.push_back(rows_.row_put(file.row, file.at.name, dots, std::move(version)));
  auto done = co_await rows_.put_over_known(file.at.directory, std::move(change));
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return fail(Errc::kBusy, file.at.name + " has changed meanwhile");
  co_return Unit{};
}

}  // namespace kinfs::daemon
