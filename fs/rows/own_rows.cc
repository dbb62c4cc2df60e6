#include "fs/rows/own_rows.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "fs/merge/on_top.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {
namespace {

/// Returns the row as a host without a layer of its own sees it.
RowPtr with_shared_view(const RowState& row, const std::string& name) {
  auto out = std::make_shared<RowState>(row);
  out->view = view_of(row.row, name);
  return out;
}

bool is_no_file(const Shown& one) { return one.entry.type == FileType::kDirectory || one.entry.body; }

std::vector<Dot> dots_of_layers(const std::vector<View>& layers) {
  std::vector<Dot> out;
  for (const auto& layer : layers) std::ranges::copy(layer.all_dots(), std::back_inserter(out));
  return out;
}

/// Whether a version outside of `layer` has replaced or removed the contents of `file`. Its host shows it all the same.
bool is_replaced_elsewhere(const Row& row, const View& layer, const Shown& file) {
  return std::ranges::any_of(row.versions, [&](const Version& other) {
    return own_host_of(other) != layer.layer && has_seen_content(facts_of(other), file.facts);
  });
}

Task<Result<bool>> put_layers(RowClient& rows, RowId at, RowChange change) {
  std::vector<RowChange> changes;
  changes.push_back(std::move(change));
  const auto done = co_await rows.put_over_known(at.directory, std::move(changes));
  co_return done.map([](const auto& states) { return !states.empty(); });
}

}  // namespace

Task<Result<bool>> begin_own_files(RowClient& rows, RowId at, const RowPtr& row, const std::vector<Shown>& names,
                                   Hlc since) {
  auto own = std::make_shared<RowState>(*row);
  own->view.layer = rows.client().host_id();
  own->view.own_file = OwnFile{rows.client().host(), since};
  auto change = rows.row_put(row, at.name, {}, std::nullopt);
  for (const auto& one : names) {
    auto& copy =
        change.put.add.emplace_back(rows.version(nullptr, {}, nullptr, entry_on_top(one.entry, &own->view, &one)));
    copy.name_made = name_made_of(one.version).value_or(one.version.hlc);  // the directory keeps its time
  }
  if (names.empty()) change.put.add.push_back(rows.version(own, {}, nullptr, Bytes(), true));
  return put_layers(rows, std::move(at), std::move(change));
}

Task<Result<bool>> end_own_files(RowClient& rows, RowId at, RowPtr row, RulingFor ruling_for) {
  auto layers = views_of_own_files(row->row, at.name);
  std::erase_if(layers,
                [&](const View& one) { return !ruling_for(one.layer).ends(one.own_file.value_or(OwnFile{}).since); });
  if (layers.empty()) co_return true;
  const auto shared = with_shared_view(*row, at.name);
  const auto dots = dots_of_layers(layers);
  auto count = shared->view.names.size();
  for (const auto& layer : layers) count += layer.names.size();
  auto change = rows.row_put(shared, at.name, dots, std::nullopt);
  for (const auto& layer : layers) {
    for (const auto& one : layer.names) {
      auto entry = entry_on_top(one.entry, &shared->view, nullptr);
      // The copies of two menders get one name.
      if (count > 1) entry.branch = Branch{one.version.event, one.version.hlc, one.version.host};
      // With its ancestors, a copy that comes later replaces this one. But it must not count as replaced already.
      const auto* parent = is_replaced_elsewhere(row->row, layer, one) ? nullptr : &one;
      auto& copy = change.put.add.emplace_back(rows.version(shared, dots, parent, entry));
      copy.host = one.version.host;
      copy.time_ns = one.version.time_ns;
    }
  }
  // This marker says nothing, but tells listings that the directory has changed.
  if (change.put.add.empty()) change.put.add.push_back(rows.version(shared, dots, nullptr, Bytes(), true));
  co_return co_await put_layers(rows, std::move(at), std::move(change));
}

Task<Result<bool>> remove_own_files(RowClient& rows, RowId at, const RowPtr& row) {
  const auto shared = with_shared_view(*row, at.name);
  auto files = shared->view.names;
  std::erase_if(files, is_no_file);
  auto dots = dots_of_layers(views_of_own_files(row->row, at.name));
  // The markers of a directory may be needed for its siblings.
  if (std::ranges::none_of(shared->view.names, is_no_file))
    std::ranges::copy(spent_markers(shared->view, nullptr, /*takes_name=*/false), std::back_inserter(dots));
  for (const auto& one : files) dots.insert(dots.end(), one.dots.begin(), one.dots.end());
  auto change = rows.row_put(shared, at.name, dots, std::nullopt);
  // The history learns from these markers who has removed each file, and when.
  const auto marker = encode(Marker{.generation = shared->view.generation});
  for (const auto& one : files)
    change.put.add.push_back(rows.version(shared, dots, &one, marker, true, {.kind = Step::Kind::kRemoval}));
  if (files.empty()) change.put.add.push_back(rows.version(shared, dots, nullptr, marker, true));
  return put_layers(rows, std::move(at), std::move(change));
}

}  // namespace kinfs::fs
