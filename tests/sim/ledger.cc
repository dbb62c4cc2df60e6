#include "sim/ledger.h"

#include <algorithm>
#include <cctype>
#include <iterator>
#include <utility>

#include "fs/format/keys.h"
#include "fs/merge/siblings.h"

namespace kinfs::sim {

Lines lines_of(const Bytes& text) {
  Lines out;
  for (std::size_t at = 0; at < text.size();) {
    const auto end = std::min(text.find('\n', at), text.size());
    out.insert(text.substr(at, end - at));
    at = end + 1;
  }
  return out;
}

void Ledger::show_names(std::size_t host, const Bytes& name, const Row& row) {
  const auto view = fs::view_of(row, name);
  for (const auto& shown : view.names) {
    const auto lines = lines_of(shown.entry.content);
    if (const auto met = met_[host].find(name); met != met_[host].end()) met->second.push_back(lines);
    for (const auto& line : lines) shown_[host][shown.name][line] = kStill;
    if (shown.plain) plain_[host].insert(shown.version.event);
    // A program that has looked the name up goes on with that file, even if it has become a sibling since.
    const auto had_name = [&](const fs::Save& save) {
      const auto shares = [&](const fs::Shown& other) { return &other != &shown && other.facts.has_seen(save); };
      return plain_[host].contains(save.event) && std::none_of(view.names.begin(), view.names.end(), shares);
    };
    if (std::any_of(shown.facts.recent.begin(), shown.facts.recent.end(), had_name)) {
      for (const auto& line : lines) shown_[host][name][line] = kStill;
    }
    // Programs may make separate files of siblings.
    if (view.has_siblings()) in_two_files_.insert(lines.begin(), lines.end());
  }
}

void Ledger::shows(std::size_t host, const RowKey& key, const Row& row) {
  const Bytes name(fs::name_of(key.sort_key));
  if (name.empty() || std::isdigit(static_cast<unsigned char>(name.front())) == 0) return;  // no file with lines
  show_names(host, name, row);
  // A mount merges an answer with what it knows.
  auto& known = rows_[host][key];
  known = merge(known, row);
  if (known.versions != row.versions) show_names(host, name, known);
}

void Ledger::truncated(std::size_t host, std::uint64_t node) {
  for (const auto& [line, file] : unclosed_) {
    if (file == std::pair(host, node)) may_go_.insert(line);
  }
}

void Ledger::takes(const Bytes& name) {
  if (left_.erase(name) == 0) return;
  for (auto& shown : shown_) {
    for (const auto& [line, until] : shown[name]) in_two_files_.insert(line);
  }
}

void Ledger::replaced(std::size_t host, const Bytes& name, std::uint64_t since, const Bytes& by) {
  for (const auto& [line, until] : shown_[host][name]) {
    if (line != by && until >= since) may_go_.insert(line);
  }
}

bool Ledger::has_met_file(std::size_t host, const Bytes& name, const Bytes& from) {
  const auto& own = shown_[host][from];
  const auto files = std::exchange(met_[host][name], {});
  met_[host].erase(name);
  return std::any_of(files.begin(), files.end(), [&](const Lines& lines) {
    return std::none_of(lines.begin(), lines.end(), [&](const Bytes& line) { return own.contains(line); });
  });
}

void Ledger::moved(std::size_t host, const Bytes& from, const Bytes& to, std::uint64_t since, bool leaves_copy) {
  left_.insert(from);
  for (auto& [line, until] : shown_[host][from]) {
    if (until < since) continue;
    shown_[host][to][line] = kStill;
    if (leaves_copy) in_two_files_.insert(line);
    // A write of another program that is still under way may end up under either name.
    if (!leaves_copy && written_.contains(line)) until = moment_;
  }
  // The old name may show a late edit by now.
  for (const auto& [key, row] : rows_[host]) {
    if (fs::name_of(key.sort_key) == from) show_names(host, from, row);
  }
}

Lines Ledger::lines() const {
  Lines out;
  std::set_difference(written_.begin(), written_.end(), may_go_.begin(), may_go_.end(), std::inserter(out, out.end()));
  return out;
}

}  // namespace kinfs::sim
