#include "storage/model/dot_dates.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "storage/model/record.pb.h"

namespace kinfs {
namespace {
Dot start_of_range(const DotDates::Range& range) { return {range.dots.key, range.dots.after}; }
}  // namespace

bool DotDates::merge(std::span<const Range> more) {
  if (more.empty()) return false;
  std::vector<Range> all(ranges().begin(), ranges().end());
  all.insert(all.end(), more.begin(), more.end());
  // Ranges with the same first dot sort by date, and then with the longest first.
  std::ranges::sort(all, {}, [](const Range& r) { return std::tuple(start_of_range(r), r.date, ~r.dots.last); });
  std::vector<Range> kept;
  CanonicalWriter text;
  for (const auto& range : all) {
    const auto& [node, after, last] = range.dots;
    if (!kept.empty() && start_of_range(kept.back()) == start_of_range(range) && last <= kept.back().dots.last)
      continue;
    kept.push_back(range);
    text.u64(static_cast<std::uint64_t>(node)).u64(after).u64(last).u64(range.date.value);
  }
  if (std::ranges::equal(kept, ranges())) return false;
  ranges_ = std::make_shared<const std::vector<Range>>(std::move(kept));
  sum_ = read_be64(bytes_view(sha256(text.out())));
  return true;
}

const DotDates::Range* DotDates::find(const Interval<NodeId>& dots) const {
  const auto all = ranges();
  const auto end = std::ranges::upper_bound(all, Dot{dots.key, dots.after}, {}, start_of_range);
  if (end == all.begin() || std::prev(end)->dots.key != dots.key) return nullptr;
  for (const auto& range : std::ranges::equal_range(all, start_of_range(*std::prev(end)), {}, start_of_range)) {
    if (dots.last <= range.dots.last) return &range;
  }
  return nullptr;
}

Hlc DotDates::date_of(const Interval<NodeId>& dots) const {
  if (dots.last < Dot::kFirstUndated) return {};
  const auto* range = find(dots);
  return range != nullptr ? range->date : kNone;
}

Hlc DotDates::date_of(const Version& version) const {
  const auto [node, counter] = version.dot;
  return std::max(version.hlc, date_of(Interval<NodeId>{node, counter - 1, counter}));
}

Hlc DotDates::date_of(const Row& row) const {
  Hlc out = row.latest();
  for (const auto& seen : row.context.nodes()) out = std::max(out, date_of(seen));
  return out;
}

Bytes encode_dot_dates(const DotDates& dates) {
  record::DotDates p;
  for (const auto& [dots, date] : dates.ranges()) {
    auto& to = *p.add_range();
    to.set_node(static_cast<std::uint64_t>(dots.key));
    to.set_after(dots.after);
    to.set_last(dots.last);
    to.set_date(date.value);
  }
  return p.SerializeAsString();
}

Result<DotDates> decode_dot_dates(ByteView bytes) {
  record::DotDates p;
  if (!p.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return fail(Errc::kCorrupt, "the dates of undated writes cannot be parsed");
  std::vector<DotDates::Range> ranges;
  for (const auto& r : p.range()) {
    if (r.after() < Dot::kFirstUndated || r.last() <= r.after() || r.last() >= kMaxSequenceNumber || r.date() == 0)
      return fail(Errc::kCorrupt, "a range of undated writes has wrong numbers");
    ranges.push_back({{NodeId{r.node()}, r.after(), r.last()}, Hlc{r.date()}});
  }
  DotDates out;
  out.merge(ranges);
  return out;
}

}  // namespace kinfs
