#include "daemon/cli/common/copy_counts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/format/tops.h"

namespace kinfs::daemon {

Result<CountReport> count_copies(const std::string& socket, CountRequest request,
                                 const std::function<void(const CountedFile&)>& each) {
  constexpr std::uint32_t kStepTimeoutMs = 60'000;  // a step may wait for silent hosts several times
  constexpr std::int64_t kQuietMs = 1000;
  auto session = Session::open(socket, kStepTimeoutMs);
  if (!session) return pass(std::move(session));
  ProgressLine progress(kQuietMs);
  std::vector<UncountedPlace> uncounted;
  for (;;) {
    auto report = session->ask<CountCall>(request);
    if (!report) return report;
    if (!report->named.empty()) ProgressLine::erase();
    for (const auto& file : std::exchange(report->named, {})) each(file);
    std::ranges::move(report->uncounted, std::back_inserter(uncounted));
    request.id = report->id;
    if (request.id == 0) {
      report->uncounted = std::move(uncounted);
      return report;
    }
    const auto read = static_cast<double>(report->rows_read);
    Reading reading{.total = static_cast<double>(report->rows_estimate), .moved = read, .unit = "files"};
    if (request.path.empty() && read < reading.total) reading.left = reading.total - read;
    progress.show({"counting copies", reading});
  }
}

std::string path_in_mount(const std::string& path, const std::map<std::string, std::string>& mounted) {
  const auto [volume, below] = kinfs::fs::split_volume(path);
  return top_path(volume, mounted) + below;
}

std::string amount_words(const CopyAmount& amount, std::string_view noun) {
  return fmt::format("{} {}{} ({})", amount.files, noun, amount.files == 1 ? "" : "s", bytes_words(amount.bytes));
}

std::string copies_words(const CountedFile& file) {
  auto hosts = file.hosts;
  for (const auto& host : file.in_part) hosts.push_back(host + " (in part)");
  for (const auto& host : file.away) hosts.push_back(host + " (away)");
  std::ranges::sort(hosts);
  const auto number =
      file.copies == 0 ? "no whole copy" : fmt::format("{} {}", file.copies, file.copies == 1 ? "copy" : "copies");
  return printable(fmt::format("{}{}{}{}", number, file.standing == Standing::kUnknown ? " on the counted hosts" : "",
                               hosts.empty() ? "" : ": ", fmt::join(hosts, ", ")));
}

}  // namespace kinfs::daemon
