#include "daemon/cli/setup/last_copies.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/common/waiting.h"

namespace kinfs::daemon {
namespace {

/// Returns the bytes for which at least one owner has room, on hosts with these `rooms`.
std::uint64_t room_for_one_copy(std::vector<std::uint64_t> rooms, std::uint32_t copies) {
  const auto owners = std::min<std::size_t>(rooms.size(), copies);
  if (owners == 0) return 0;
  // At worst, the fullest hosts own a file together. Each host is given its share of all files.
  std::ranges::sort(rooms);
  return rooms[owners - 1] * rooms.size() / owners;
}

}  // namespace

GivingUp::~GivingUp() {
  constexpr std::uint32_t kPatienceMs = 3000;
  // After an error the intent ends by itself.
  if (auto session = Session::open(socket_, kPatienceMs))
    (void)session->ask<CountCall>({.intent = CountRequest::Intent::kStay});
}

void FileList::add(const std::string& words, std::uint64_t size) {
  if (amount.files < most) lines += "\n  " + printable(words);
  amount = amount + CopyAmount{1, size};
}

std::string FileList::text() const {
  return amount.files <= most ? lines : fmt::format("{}\n  and {} more", lines, amount.files - most);
}

std::string LastCopies::failures() const {
  FileList out;
  for (const auto& place : report.uncounted) {
    if (place.host.empty()) out.add(fmt::format("{}: {}", place.path, place.reason), 0);
  }
  return out.text();
}

Result<LastCopies> count_last_copies(const std::string& socket, const CountRequest& request, std::uint64_t most,
                                     EjectedFiles* ejected) {
  const auto mounted = mounted_volumes(socket);
  LastCopies out{.shared = {most}, .local = {most}, .broken = {most}};
  auto report = count_copies(socket, request, [&](const CountedFile& file) {
    if (file.kind == CountedFile::Kind::kLocal && ejected != nullptr && ejected->has(file)) return;
    const auto path = path_in_mount(file.path, mounted);
    if (file.is_at_stake) (file.kind == CountedFile::Kind::kLocal ? out.local : out.shared).add(path, file.size);
    if (file.copies == 0 && file.is_at_risk) out.broken.add(path, file.size);
  });
  if (!report) return pass(std::move(report));
  out.report = std::move(*report);
  if (const auto& keys = out.report.keys.at_stake; keys.files != 0)
    out.shared.add(amount_words(keys, "value") + " in volumes of keys", keys.bytes);
  return out;
}

Result<void> check_room_for(const LastCopies& last, const std::string& host, std::uint64_t stored_bytes,
                            std::uint32_t copies) {
  if (last.shared.empty()) return {};
  const auto stays = [](const CountedHost& one) { return !one.is_left_out && !one.is_leaving; };
  // Without a near host, all hosts count as near.
  const bool has_near =
      std::ranges::any_of(last.report.hosts, [&](const auto& one) { return stays(one) && !one.roams; });
  std::vector<std::uint64_t> rooms;
  std::vector<std::string> reasons;
  for (const auto& one : last.report.hosts) {
    if (!stays(one) || (has_near && one.roams)) continue;
    const bool answers = one.state == CountedHost::State::kCounted;
    if (answers) rooms.push_back(one.free_bytes);
    reasons.push_back(one.name + (!answers              ? " does not answer"
                                  : one.free_bytes == 0 ? " has a full disk"
                                                        : " has room for " + bytes_words(one.free_bytes)));
  }
  if (room_for_one_copy(std::move(rooms), copies) > std::min(last.shared.amount.bytes, stored_bytes)) return {};
  return fail(Errc::kRefused, fmt::format("{} has the only copy in reach of {}:{}\nkinfs: no other host can take them: "
                                          "{}. Correct that, or let another host join first",
                                          printable(host), amount_words(last.shared.amount), last.shared.text(),
                                          printable(fmt::format("{}", fmt::join(reasons, ", ")))));
}

std::string loss_words(const std::string& socket, const std::string& host, bool is_gone) {
  const auto last =
      count_last_copies(socket, is_gone ? CountRequest() : CountRequest{.without = {host}}, FileList::kAll);
  if (!is_gone && !last && last.error().code == Errc::kNotFound) return loss_words(socket, host, true);
  if (!last) return "cannot count whether files are lost; run `kinfs copies` later: " + last.error().text;
  const auto left_out = std::ranges::find_if(last->report.hosts, &CountedHost::is_left_out);
  const auto& name = left_out != last->report.hosts.end() ? left_out->name : host;  // `host` may be an id
  std::vector<std::string> out;
  if (const auto& lost = is_gone ? last->broken : last->shared; !lost.empty())
    out.push_back(fmt::format("without {}, {}", printable(name), lost_words(lost, last->report)));
  const auto mounted = mounted_volumes(socket);
  FileList folders{FileList::kAll};
  for (const auto& place : last->report.uncounted) {
    if (place.host == name) folders.add(path_in_mount(place.path, mounted), 0);
  }
  if (!folders.empty())
    out.push_back(fmt::format("only {} has its files in these local folders:{}", printable(name), folders.text()));
  if (const auto failures = last->failures(); !failures.empty())
    out.push_back("these places could not be counted; run `kinfs copies` later:" + failures);
  return fmt::format("{}", fmt::join(out, "\nkinfs: "));
}

std::string lost_words(const FileList& files, const CountReport& report) {
  std::vector<std::string> away;
  for (const auto& host : report.hosts) {
    if ((host.state == CountedHost::State::kAway || host.is_leaving) && !host.is_left_out)
      away.push_back(printable(host.name));
  }
  return fmt::format("{} {} lost{}:{}", amount_words(files.amount), files.amount.files == 1 ? "is" : "are",
                     away.empty() ? "" : fmt::format(", unless {} still has a copy", fmt::join(away, " or ")),
                     files.text());
}

std::string unsent_words(const Status& status) {
  if (status.line.paused) return "it is paused; run `kinfs resume` and `kinfs sync` first";
  if (status.only_here != 0 || (status.hints != 0 && others_up(status).empty()))
    return "it has unsent changes; run `kinfs sync` first";
  if (auto words = withheld_words(status); !words.empty()) return words;
  return status.tasks.empty() ? "" : "the members are changing; `kinfs status` shows when that has ended";
}

}  // namespace kinfs::daemon
