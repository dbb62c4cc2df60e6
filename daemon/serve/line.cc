#include "daemon/serve/line.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <iterator>
#include <sstream>

#include "cluster/net/event_loop.h"
#include "daemon/base/numbers.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {

Line::Line(const std::string& data_dir, Ends ends) : file_(data_dir + "/line"), ends_(std::move(ends)) {
  const auto taken = read_whole_file(file_, 1024).and_then([this](const std::string& text) {
    std::istringstream in(text);
    return take_settings({std::istream_iterator<std::string>(in), std::istream_iterator<std::string>()});
  });
  if (!taken && taken.error().code != Errc::kNotFound) {
    spdlog::warn("{} is ignored: {}. Run `kinfs limit` or `kinfs pause` again", file_, taken.error().text);
  }
  is_paused_ = should_pause();
  if (is_paused_) spdlog::info("this host is still paused; `kinfs resume` ends that");
}

void Line::send(const cluster::Message& message) {
  if (is_paused_) return;
  if (!out_.is_in_use() || !ends_.is_far(message.to)) return ends_.send(message);
  out_.take(message, cluster::EventLoop::mono_ms());
}

void Line::receive(cluster::Message message) {
  if (is_paused_) return;
  if (!in_.is_in_use() || !ends_.is_far(message.from)) return ends_.receive(std::move(message));
  in_.take(std::move(message), cluster::EventLoop::mono_ms());
}

bool Line::should_pause() const {
  const auto until_s = settings_.at("pause");
  return until_s < 0 || cluster::EventLoop::wall_ms() / 1000 < until_s;
}

void Line::tick() {
  if (is_paused_ != should_pause()) {
    is_paused_ = !is_paused_;
    spdlog::info("this host {}",
                 is_paused_ ? "is paused: it exchanges nothing with the others" : "is no longer paused");
    out_.clear();
    in_.clear();
    ends_.changed();
  }
  const auto now_ms = cluster::EventLoop::mono_ms();
  out_.tick(now_ms);
  in_.tick(now_ms);
}

Result<void> Line::take_settings(const std::vector<std::string>& words) {
  auto wanted = settings_;
  for (const auto& word : words) {
    const auto name = word.substr(0, word.find('='));
    const auto number = parse_decimal(word.substr(word.find('=') + 1));
    const auto least = name == "pause" ? -1 : kLeastRate;
    if (!wanted.contains(name) || !number || (*number != 0 && *number < least) || *number > kMostRate) {
      return fail(Errc::kInvalid, fmt::format("{:?} is no setting of the line", word));
    }
    wanted[name] = *number;
  }
  settings_ = std::move(wanted);
  const auto rate = [](std::int64_t number) { return number == 0 ? std::nullopt : std::optional(number); };
  out_.set_rate(rate(settings_.at("send")));
  in_.set_rate(rate(settings_.at("receive")));
  return {};
}

Result<void> Line::set(const std::vector<std::string>& words) {
  if (auto taken = take_settings(words); !taken) return taken;
  tick();
  std::string text;
  for (const auto& [name, number] : settings_) text += fmt::format("{}={}\n", name, number);
  const auto written = write_whole_file(file_, text, 0600);
  if (!written) return fail(Errc::kIo, "the change holds only until kinfsd restarts: " + written.error().text);
  return {};
}

void Line::report(Status& status) const {
  status.line = Status::Line{.paused = is_paused_};
  if (const auto rate = settings_.at("send"); rate != 0) status.line.send_limit = rate;
  if (const auto rate = settings_.at("receive"); rate != 0) status.line.receive_limit = rate;
  if (!is_paused_) return;
  if (const auto until_s = settings_.at("pause"); until_s > 0) status.line.paused_until = utc_time(until_s * 1000);
  status.problems.push_back({Problem::Kind::kPaused, status.node.name, "this host is paused; `kinfs resume` ends that",
                             "run `kinfs resume`"});
}

}  // namespace kinfs::daemon
