#include "daemon/host/tree/auto_merger.h"

#include <spdlog/spdlog.h>

#include "fs/content/file_content.h"
#include "fs/format/keys.h"
#include "fs/merge/on_top.h"
#include "fs/settle/finder.h"
#include "fs/settle/text.h"

namespace kinfs::daemon {
namespace {

/// `texts` are the first version, and then each other one after its ancestor.
Result<Bytes> merge_cleanly(std::vector<Bytes> texts) {
  auto out = std::move(texts.front());
  for (std::size_t i = 1; i < texts.size(); i += 2) {
    auto merged = fs::merge_texts(std::move(texts[i]), {"", std::move(out)}, {"", std::move(texts[i + 1])});
    if (!merged || !merged->is_clean) return fail(Errc::kRefused, merged ? "changes overlap" : merged.error().text);
    out = std::move(merged->bytes);
  }
  return out;
}

}  // namespace

Task<bool> AutoMerger::merge_all(settle::Findings found) {
  auto before = std::exchange(tried_, {});
  bool is_done = true;
  for (const auto& conflict : found.conflicts()) {
    if (!conflict.merges_itself() || !fs::may_merge(conflict.files(0))) continue;
    Bytes events;
    for (const auto& sibling : conflict.files(0).siblings()) events += sibling.event();
    const auto now_ms = env_.mono_ms();
    auto tried = before.try_emplace(events, Tried{now_ms, now_ms}).first->second;
    if (!tried.is_final && now_ms >= tried.next_ms) {
      const auto merged = co_await merge(conflict.files(0), &tried);
      spdlog::debug("merge of {:?}: {}", conflict.path(), merged ? "done" : merged.error().text);
      tried.is_final = merged || merged.error().code == Errc::kRefused || tried.comparisons == kMostComparisons;
      tried.next_ms = 2 * env_.mono_ms() - tried.first_ms;
    }
    is_done &= tried.is_final;
    tried_[events] = tried;
  }
  co_return is_done;
}

Task<Result<Bytes>> AutoMerger::text_of(fs::Entry entry) {
  if (entry.type != fs::FileType::kRegular || entry.size > kMostBytes)
    co_return fail(Errc::kRefused, "the file is too large, or not a regular file");
  fs::FileContent content(client_, blocks_, kVolumeHome, entry);
  auto bytes = co_await content.read(0, entry.size);
  if (bytes && !fs::is_text(*bytes)) co_return fail(Errc::kRefused, "no text");
  co_return bytes;
}

Task<Result<Unit>> AutoMerger::merge(settle::File file, Tried* tried) {
  const auto directory = fs::directory_of(file.directory()).value();
  auto contest = co_await decider_.look(directory, file);
  if (!contest) co_return pass(std::move(contest));
  const auto& view = contest->row->view;
  if (!fs::have_same_readers(view)) co_return fail(Errc::kRefused, "the versions have different permissions");
  for (const auto& shown : view.names) {
    if (shown.entry.size > kMostBytes) co_return fail(Errc::kRefused, "the file is too large");
    if (shown.left) co_return fail(Errc::kRefused, "somebody has left a sibling on purpose");
    const bool is_in_body = contest->row->row.find(shown.version.dot) == nullptr;  // its move is done
    if (!is_in_body && !fs::leading_away(view, shown.facts).empty())
      co_return fail(Errc::kBusy, "the file is about to be moved");
  }
  std::vector<fs::Entry> entries(1, view.names.front().entry);
  for (std::size_t i = 1; i < view.names.size(); ++i) {
    auto ancestor = co_await ancestor_(contest->at, view.names[fs::nearest_before(view, i)], view.names[i]);
    if (!ancestor) co_return pass(std::move(ancestor));
    entries.push_back(std::move(*ancestor));
    entries.push_back(view.names[i].entry);
  }
  std::vector<Bytes> texts;
  for (const auto& entry : entries) {
    auto read = co_await text_of(entry);
    if (!read) co_return pass(std::move(read));
    texts.push_back(std::move(*read));
  }
  ++tried->comparisons;
  auto comparing = compute_([all = std::move(texts)] { return merge_cleanly(all); });
  auto text = co_await comparing;
  if (!text) co_return pass(std::move(text));
  co_return co_await decider_.decide(*contest, 0, std::move(*text));
}

}  // namespace kinfs::daemon
