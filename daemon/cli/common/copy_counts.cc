#include "daemon/cli/common/copy_counts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/format/tops.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {
namespace {

/// `step` gets the id of the report before.
Result<CountReport> count_in_steps(const std::function<Result<CountReport>(std::uint64_t id)>& step,
                                   const std::function<void(const CountedFile&)>& each) {
  std::vector<UncountedPlace> uncounted;
  for (std::uint64_t id = 0;;) {
    auto report = step(id);
    if (!report) return report;
    for (const auto& file : std::exchange(report->named, {})) each(file);
    std::ranges::move(report->uncounted, std::back_inserter(uncounted));
    id = report->id;
    if (id != 0) continue;
    report->uncounted = std::move(uncounted);
    return report;
  }
}

}  // namespace

Result<CountReport> count_copies(const std::string& socket, CountRequest request,
                                 const std::function<void(const CountedFile&)>& each) {
  constexpr std::uint32_t kStepTimeoutMs = 60'000;  // a step may wait for silent hosts several times
  constexpr std::int64_t kQuietMs = 1000;
  auto session = Session::open(socket, kStepTimeoutMs);
  if (!session) return pass(std::move(session));
  ProgressLine progress(kQuietMs);
  const auto step = [&](std::uint64_t id) {
    request.id = id;
    auto report = session->ask<CountCall>(request);
    if (!report) return report;
    const auto read = static_cast<double>(report->rows_read);
    Reading reading{.total = static_cast<double>(report->rows_estimate), .moved = read, .unit = "files"};
    if (request.path.empty() && read < reading.total) reading.left = reading.total - read;
    if (report->id != 0) progress.show({"counting copies", reading});
    if (!report->named.empty()) ProgressLine::erase();
    return report;
  };
  return count_in_steps(step, each);
}

Result<CountReport> count_own_view(const std::string& folder, const std::vector<std::string>& names,
                                   const std::function<void(const CountedFile&)>& each, bool only_lacked) {
  settle::Request request;
  request.mutable_count()->set_only_lacked(only_lacked);
  request.mutable_count()->mutable_names()->Add(names.begin(), names.end());
  const auto step = [&](std::uint64_t id) {
    request.mutable_count()->set_id(id);
    return call_mount_at(folder, request).and_then([](const settle::Answer& answer) {
      return CountCall::decode_response(answer.text());
    });
  };
  return count_in_steps(step, each);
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
