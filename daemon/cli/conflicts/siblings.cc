#include "daemon/cli/conflicts/siblings.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <set>

#include "daemon/cli/common/past_path.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/control/channel.h"
#include "fs/past/times.h"

namespace kinfs::daemon {

const char* type_name(const settle::Sibling& sibling) {
  switch (type_of(sibling)) {
    case fs::FileType::kRegular:
      return "file";
    case fs::FileType::kDirectory:
      return "directory";
    case fs::FileType::kSymlink:
      return "symlink";
    case fs::FileType::kFifo:
      return "fifo";
    case fs::FileType::kSocket:
      return "socket";
    case fs::FileType::kCharacterDevice:
    case fs::FileType::kBlockDevice:
      return "device";
  }
  return "file";
}

const char* kind_name(const settle::Conflict& conflict) {
  if (conflict.kind() == settle::Conflict::FILE) return "file";
  return conflict.kind() == settle::Conflict::DATABASE ? "database" : "repository";
}

std::string time_words(const settle::Sibling& sibling) { return utc_time(sibling.time_ns() / 1'000'000); }

std::string sibling_words(const settle::Sibling& sibling) {
  const bool is_file = type_of(sibling) == fs::FileType::kRegular;
  return fmt::format("{} ({}, {}, {})", pasteable(sibling.name()), printable(sibling.host()),
                     fs::local_time(sibling.time_ns()),
                     is_file ? fmt::format("{} bytes", sibling.size()) : type_name(sibling));
}

std::string hosts_words(const settle::Conflict& conflict) {
  std::set<std::string> hosts;
  for (const auto& file : conflict.files()) {
    for (const auto& sibling : file.siblings()) hosts.insert(printable(sibling.host()));
  }
  return fmt::format("{}", fmt::join(hosts, ", "));
}

Result<fs::Text> read_text(const settle::File& file, const settle::Sibling& sibling) {
  const auto no_text = [&](const std::string& why) { return fail(Errc::kFormat, pasteable(sibling.name()) + why); };
  if (type_of(sibling) != fs::FileType::kRegular) return no_text(std::string(" is a ") + type_name(sibling));
  if (sibling.size() > fs::kMostTextBytes) return no_text(fmt::format(" has over {} MiB", fs::kMostTextBytes >> 20));
  auto opened =
      OpenPath::folder(file.folder()).and_then([&](const OpenPath& in) { return in.open(sibling.name(), O_RDONLY); });
  if (!opened) return pass(std::move(opened));
  Bytes bytes(sibling.size() + 1, '\0');
  std::size_t size = 0;
  for (ssize_t n = 1; n > 0; size += static_cast<std::size_t>(n)) {
    n = ::read(opened->fd(), bytes.data() + size, bytes.size() - size);
    if (n < 0) return failure_at("read", opened->path());
  }
  if (size != sibling.size())
    return fail(Errc::kNotFound, pasteable(sibling.name()) + " is being changed; run the command again");
  bytes.resize(size);
  if (!fs::is_text(bytes)) return no_text(" is not text");
  if (auto fits = fs::check_text_size(bytes, pasteable(sibling.name())); !fits) return pass(std::move(fits));
  return fs::Text{sibling_words(sibling), std::move(bytes)};
}

Result<void> decide(const settle::File& file, const settle::Sibling& kept, const Bytes* text, bool only_checks) {
  settle::Request request;
  auto* decision = request.mutable_decision();
  *decision->mutable_file() = file;
  decision->set_keep(kept.name());
  decision->set_only_checks(only_checks);
  if (text != nullptr) decision->set_text(*text);
  auto answer = call_mount_at(file.folder(), request);
  if (!answer) return pass(std::move(answer));
  return {};
}

Result<void> DiscardedVersions::add(const settle::File& file, const settle::Sibling* kept) {
  if (!history_) {
    settle::HistoryCall call;
    call.set_since_ns(std::time(nullptr) * fs::kSecondNs);
    auto past = past_path(file.folder()).and_then([&](const PastPath& path) {
      return ask_past(path.mount / fs::kPastFolder, call);
    });
    if (!past) return {};  // the mount of a subfolder shows no history
    history_ = past->state;
  }
  for (const auto& sibling : file.siblings()) {
    if (&sibling == kept || history_->limits.days == 0 || history_->take_room(sibling.size())) continue;
    return fail(Errc::kRefused, fmt::format("the history has no room for {}; move it away, or remove it with rm",
                                            pasteable(sibling.name())));
  }
  return {};
}

}  // namespace kinfs::daemon
