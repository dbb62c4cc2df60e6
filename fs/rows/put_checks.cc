#include "fs/rows/put_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "fs/format/audience.h"
#include "fs/format/keys.h"
#include "fs/merge/forks.h"

namespace kinfs::fs {
namespace {

Result<void> check_view(const RowState& state) {
  if (has_dot_clash(state.row)) return {};  // people must be able to resolve that
  std::multiset<Dot> dots(state.view.hidden.begin(), state.view.hidden.end());
  std::set<std::string_view> names;
  for (const auto& shown : state.view.names) {
    if (!names.insert(shown.name).second) return fail(Errc::kInternal, "two siblings have one name");
    dots.insert(shown.dots.begin(), shown.dots.end());
  }
  const auto* first = dots.empty() ? nullptr : state.row.find(*dots.begin());
  const auto is_in_layer = [first](const Version& one) {
    return own_host_of(one) == (first != nullptr ? own_host_of(*first) : kAllHosts);
  };
  for (const auto& version : state.row.versions) {
    if (!version.tombstone && dots.count(version.dot) != 1 && is_in_layer(version) && audience_of(version).empty())
      return fail(Errc::kInternal, "a version has no name, or two");
  }
  return {};
}

Result<void> check_version(const Version& version, bool is_entry) {
  if (!version.facts.empty()) {
    const auto facts = decode_facts(version);
    if (!facts) return fail(Errc::kInternal, facts.error().text);
    if (facts->has_seen(facts->self)) return fail(Errc::kInternal, "a version is its own ancestor");
  }
  if (version.tombstone || !is_entry) return {};
  // An entry that cannot be read is moved as it is.
  const auto entry = decode_entry(version.value);
  if (entry && tree_of(*entry) != version.tree) return fail(Errc::kInternal, "a version would not keep its blocks");
  return {};
}

/// Puts the versions of `put` again, under new events, that were taken for retries although they are none. In doubt it
/// does so too: that costs a sibling, if a true retry has got a new clock and was replaced before its answer came.
/// A doubt does not bring back a removed file, attributes, or a name that only one program may make.
Task<Result<Unit>> put_reused_anew(Client& client, VolumeId volume, Bytes partition, RowPut put, PutRowResult result,
                                   PutOptions options) {
  std::vector<Facts> heirs;
  bool costs_a_sibling = false;
  if (result.reuse != PutRowResult::Reuse::kProved) {
    auto got = co_await client.get(volume, partition, put.sort_key);
    if (!got) co_return pass(std::move(got));
    std::ranges::transform(got->row.versions, std::back_inserter(heirs), facts_of);
    costs_a_sibling = !options.exclusive && got->row.is_live() && !name_of(put.sort_key).empty();
  }
  const auto added = std::exchange(put.add, {});
  for (std::size_t i = 0; i < added.size(); ++i) {
    const auto save = facts_of(added[i]).self;
    const bool is_proved = result.reuse == PutRowResult::Reuse::kProved ||
                           std::ranges::any_of(heirs, [&](const Facts& heir) { return heir.passes_over(save); });
    const auto has_other = [&](const Facts& heir) { return costs_a_sibling && heir.lists_other_clock(save); };
    if (result.added.at(i) != Dot{} || (!is_proved && std::ranges::none_of(heirs, has_other))) continue;
    put.add.push_back(renumbered(added[i], client.next_event(), added[i].hlc, is_proved));
  }
  if (put.add.empty()) co_return Unit{};
  options.exclusive = false;
  std::vector<RowPut> rows(1, put);
  auto done = co_await client.put(volume, std::move(partition), std::move(rows), options);
  if (!done) co_return pass(std::move(done));
  co_return Unit{};
}

/// Whether no owner with these states would refuse the exclusive put.
bool has_seen_all(const std::vector<RowPut>& puts, const std::vector<const Row*>& known) {
  return std::ranges::equal(puts, known, [](const RowPut& put, const Row* row) {
    return std::ranges::all_of(row->versions, [&](const Version& one) { return put.base.context.has_seen(one); });
  });
}

}  // namespace

Result<void> check_put(const RowChange& change) {
  const auto& base = change.put.base;
  for (const auto& version : base.versions) {
    if (!base.context.covers(version.dot)) return fail(Errc::kInternal, "a version lies outside of its row's context");
  }
  for (const auto& version : change.put.add) {
    if (auto good = check_version(version, !name_of(change.put.sort_key).empty()); !good) return good;
  }
  return change.before ? check_view(*change.before) : Result<void>();
}

Result<void> check_save(const RowChange& change) {
  const auto entry = decode_entry(change.put.add.front().value);
  if (!entry) return fail(Errc::kInternal, entry.error().text);
  const auto is_replaced = [&](const Shown& shown) { return change.put.base.find(shown.version.dot) == nullptr; };
  const auto& names = change.before->view.names;
  if (std::count_if(names.begin(), names.end(), is_replaced) > 1 && !has_dot_clash(change.before->row)) {
    return fail(Errc::kInternal, "a save would discard a sibling");
  }
  return {};
}

tl::unexpected<Error> refuse_put(Env& env, std::string_view name, const Error& broken) {
  const auto text = fmt::format(
      "a change of {} is refused, and the stored file stays as it is: {}. This is a fault in "
      "kinfs; please report it",
      name.empty() ? "a directory" : fmt::format("{:?}", name), broken.text);
  env.report(text);
  return fail(Errc::kInternal, text);
}

Task<Result<PutResult>> put_checked(Client& client, Env& env, VolumeId volume, Bytes partition,
                                    const std::vector<RowChange>& rows, PutOptions options,
                                    std::vector<const Row*> known) {
  std::vector<RowPut> puts;
  puts.reserve(rows.size());
  for (const auto& row : rows) {
    if (const auto good = check_put(row); !good) co_return refuse_put(env, name_of(row.put.sort_key), good.error());
    puts.push_back(row.put);
  }
  if (known.size() == rows.size() && !options.sync && (!options.exclusive || has_seen_all(puts, known))) {
    if (auto ahead = client.put_ahead(volume, partition, puts, known)) co_return std::move(*ahead);
  }
  auto done = co_await client.put(volume, partition, std::move(puts), options);
  for (std::size_t i = 0; done && i < done->rows.size(); ++i) {
    if (done->rows[i].reuse == PutRowResult::Reuse::kNone) continue;
    const auto again = co_await put_reused_anew(client, volume, partition, rows.at(i).put, done->rows[i], options);
    if (!again) co_return fail(Errc::kTimeout, again.error().text);  // other codes say that nothing was done
  }
  co_return done;
}

}  // namespace kinfs::fs
