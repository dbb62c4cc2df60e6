// RENAME_EXCHANGE, as two moves. Within one directory it is one batch. Between two directories, the first file goes
// beside the second one before that leaves. So each name always shows a file, and a crash leaves a sibling at worst.
#include <array>

#include "fs/files/renames.h"
#include "fs/merge/on_top.h"

namespace kinfs::fs {

/// One of the two moves.
struct Renames::Half {
  Ends ends;
  Entry entry;
  Version version;
};

Task<Result<Renames::Half>> Renames::half_of(Ends ends) {
  const auto& from = *ends.from.shown;
  const bool is_directory = from.entry.type == FileType::kDirectory;
  if (is_directory && ends.from_directory != ends.to_directory) {
    auto good = co_await check_loop(from.entry.directory_id, ends.to_directory, ends.name);
    if (good) good = co_await attributes_.prepare_move(from.entry.directory_id, ends.from_directory, ends.to_directory);
    if (!good) co_return pass(std::move(good));
  }
  ends.is_exchange = true;
  auto own = co_await entry_at_new_name(ends);
  if (!own) co_return pass(std::move(own));
  auto entry = entry_on_top(std::move(*own), &ends.to.row->view, nullptr);
  Step step{.kind = Step::Kind::kMoveHere, .moved = &from.facts, .later_than = ends.to.row->row.latest()};
  if (is_directory) step.place = {ends.from.at.directory, ends.from.at.name};
  auto version = shared_.rows.version(nullptr, {}, &from, entry, std::move(step));
  ends.keeps_identity = true;
  ends.to.shown = nullptr;  // nothing is replaced
  ends.to.file = nullptr;
  co_return Half{std::move(ends), std::move(entry), std::move(version)};
}

Task<Result<bool>> Renames::put_exchange(const Half* there, const Half* back) {
  auto& rows = shared_.rows;
  const auto leaving = [&](const Half& goes, const Half& comes) {
    auto out = removal(goes.ends);
    for (const auto& trail : goes.ends.from.row->view.trails) {  // the file comes back
      if (trail.facts.is_same_file(comes.ends.from.shown->facts)) out.put.base = superseding(out.put.base, {trail.dot});
    }
    return out;
  };
  std::vector<RowChange> batch(1, leaving(*there, *back));
  batch.front().put.add.insert(batch.front().put.add.begin(), back->version);
  auto second = leaving(*back, *there);
  const auto& ends = there->ends;
  if (ends.from_directory == ends.to_directory) {
    second.put.add.insert(second.put.add.begin(), there->version);
    batch.push_back(std::move(second));
    const auto done = co_await rows.put_over_known(ends.from_directory, std::move(batch));
    co_return done.map([](const auto& states) { return !states.empty(); });
  }
  const std::vector<RowChange> beside(1, rows.row_put(ends.to.row, ends.to.at.name, {}, there->version));
  auto done = co_await rows.put_over_known(ends.to_directory, beside);
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return false;
  done = co_await rows.put_over_known(ends.from_directory, std::move(batch));
  if (!done) co_return pass(std::move(done));
  if (done->empty()) {
    co_await rows.undoer().take_back_always(ends.to_directory, beside.front());
    co_return false;
  }
  const auto left = co_await rows.put_row(ends.to_directory, std::move(second));
  co_return left.map([](Unit) { return true; });
}

Task<Result<bool>> Renames::exchange(Ends ends) {
  if (ends.to.shown == nullptr) co_return fail(Errc::kNotFound, ends.new_name + " is not there");
  if (ends.from.row->view.has_siblings() || ends.to.row->view.has_siblings()) {
    co_return fail(Errc::kInvalid, "a name with siblings cannot be exchanged; resolve the conflict first");
  }
  if (ends.from.row->view.covered() != nullptr || ends.to.row->view.covered() != nullptr)
    co_return fail(Errc::kInvalid, "a local folder that covers a shared name cannot be exchanged; rename it instead");
  if (ends.from.row->view.own_file || ends.to.row->view.own_file)
    co_return fail(Errc::kInvalid, "a file that each host has for itself cannot be exchanged; rename it instead");
  const Ends reverse{ends.to_directory, ends.from_directory, ends.new_name, ends.name, ends.to, ends.from};
  auto there = co_await half_of(ends);
  if (!there) co_return pass(std::move(there));
  auto back = co_await half_of(reverse);
  if (!back) {
    shared_.give_back(there->entry);
    co_return pass(std::move(back));
  }
  auto done = co_await put_exchange(&*there, &*back);
  if (!done) co_return done;
  const std::array halves{&*there, &*back};
  for (const auto* half : halves) {
    if (!*done) {
      shared_.give_back(half->entry);
      continue;
    }
    shared_.note_moved(*half->ends.from.row, *half->ends.from.shown, half->entry);
    moved(half->ends, shared_.rows.known(half->ends.to.at), half->version, half->entry);
  }
  for (const auto* half : halves) {
    if (!*done || half->entry.type != FileType::kDirectory) continue;
    const Move before{Hlc{}, half->ends.from_directory, half->ends.name};
    const Move now{half->version.hlc, half->ends.to_directory, half->ends.new_name};
    co_await note_move(half->entry.directory_id, before, now);
  }
  co_return done;
}

}  // namespace kinfs::fs
