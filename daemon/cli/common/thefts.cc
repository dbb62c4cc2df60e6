#include "daemon/cli/common/thefts.h"

#include <fmt/format.h>

namespace kinfs::daemon {

std::vector<std::string> gaps_of(const Status::Stolen& stolen) {
  const auto& name = stolen.name;
  std::vector<std::string> out;
  for (const auto& host : stolen.older_release) {
    out.push_back(fmt::format(
        "{0} runs another release, so it cannot hear that {1} is shut out: {1} can still change files through it. "
        "Upgrade all hosts, or stop kinfsd on {0}.",
        host, name));
  }
  for (const auto& host : stolen.not_heard) {
    out.push_back(
        fmt::format("{0} has not heard of that yet, and will with its first message from another member. Until "
                    "then {1} can read and change files through it, if it reaches {0}.",
                    host, name));
  }
  return out;
}

void print_stolen(const Status& status, std::FILE* out) {
  for (const auto& stolen : status.stolen) {
    const auto gaps = gaps_of(stolen);
    fmt::print(out, "removed           {} ({}) is shut out{}\n", stolen.name, stolen.id,
               gaps.empty() ? " on all hosts" : ", but not on all hosts");
    for (const auto& gap : gaps) fmt::print(out, "                  {}\n", gap);
  }
}

}  // namespace kinfs::daemon
