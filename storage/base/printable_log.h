// Keeps control characters out of the log, so that a name can neither forge a line nor steer the reader's terminal.
#pragma once

#include <spdlog/sinks/dist_sink.h>
#include <spdlog/spdlog.h>

#include "storage/base/printable.h"

namespace kinfs {

/// Passes each later message of the default logger through printable(). No other thread may log during this call.
inline void make_log_printable() {
  // A formatter would not do: the sink for syslog uses none.
  struct Sink : spdlog::sinks::dist_sink_mt {
    using dist_sink::dist_sink;
    void sink_it_(const spdlog::details::log_msg& message) override {
      const auto text = printable({message.payload.data(), message.payload.size()});
      auto escaped = message;
      escaped.payload = text;
      dist_sink::sink_it_(escaped);
    }
  };
  auto& sinks = spdlog::default_logger_raw()->sinks();
  sinks = {std::make_shared<Sink>(sinks)};
}

}  // namespace kinfs
