#include "daemon/serve/run_file.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>

#include "cluster/net/pause_watch.h"

namespace kinfs::daemon {
namespace {

struct Run {
  Bytes name;  // empty when unknown
  std::uint64_t written = 0;
  std::optional<std::int64_t> lead_ms;  // earlier releases neither write nor read it
};

Run read(const std::string& path) {
  std::ifstream file(path);
  Run run;
  std::string end;
  if (!(file >> run.name >> run.written >> end) || end != ".") return {};
  if (std::int64_t lead_ms = 0; file >> lead_ms) run.lead_ms = lead_ms;
  return run;
}

}  // namespace

RunFile::RunFile(std::string path, Bytes machine_boot)
    : path_(std::move(path)),
      machine_boot_(std::move(machine_boot)),
      name_(fmt::format("{}:{:016x}", machine_boot_, cluster::fresh_random())),
      lead_ms_(cluster::hypervisor_lead_ms().value_or(0)) {}

Bytes RunFile::believed(const Store& store) const {
  const auto [name, written, lead_ms] = read(path_);
  if (machine_boot_.empty() || !name.starts_with(machine_boot_ + ":")) return {};
  constexpr auto kPauseMs = cluster::PauseWatch::kLeastPauseMs;
  if (lead_ms && (*lead_ms <= lead_ms_ - kPauseMs || *lead_ms >= lead_ms_ + kPauseMs)) return {};
  const auto meta = store.meta();
  if (!meta || !*meta || (**meta).run != name || store.written() < written) return {};
  return name;
}

void RunFile::note(std::uint64_t written) {
  if (forgotten_ || written == noted_) return;
  // No sync is needed: the file counts only until the machine's next boot.
  const std::string fresh = path_ + ".new";
  std::ofstream file(fresh, std::ios::trunc);
  file << name_ << ' ' << written << " . " << lead_ms_ << '\n';
  file.close();
  if (file && std::rename(fresh.c_str(), path_.c_str()) == 0) noted_ = written;
}

void RunFile::forget() {
  forgotten_ = true;
  ::unlink(path_.c_str());
}

}  // namespace kinfs::daemon
