#include "daemon/serve/metrics.h"

#include <prometheus/histogram.h>
#include <prometheus/metric_family.h>
#include <prometheus/summary.h>
#include <prometheus/text_serializer.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <zlib.h>
#include <array>
#include <atomic>
#include <future>
#include <set>
#include <thread>

#include "cluster/wire/hop.h"
#include "daemon/serve/http/server.h"

namespace kinfs::daemon {
namespace {

using prometheus::MetricFamily;
using prometheus::MetricType;
using Families = std::vector<MetricFamily>;

constexpr std::chrono::seconds kScrapePatience{5};
constexpr HeadLimits kScrapeHeadLimits{16 << 10, 3000};
constexpr unsigned kScrapeSendTimeoutS = 3;
constexpr std::array kRequestKinds{"get", "scan", "put", "get_block", "put_block", "sync", "http_read", "http_write"};
constexpr std::size_t kHttpRead = 6, kHttpWrite = 7;

MetricFamily family_of(const std::string& name, const char* help) {
  return {"kinfs_" + name, help, name.ends_with("_total") ? MetricType::Counter : MetricType::Gauge, {}};
}

void add_sample(MetricFamily& family, double value, std::vector<prometheus::ClientMetric::Label> labels = {}) {
  auto& sample = family.metric.emplace_back();
  sample.counter.value = sample.gauge.value = value;
  sample.label = std::move(labels);
}

void add_status(const Status& status, Families& out) {
  const auto add = [&out](const char* name, std::uint64_t number, const char* help) {
    add_sample(out.emplace_back(family_of(name, help)), static_cast<double>(number));
  };
  const auto& line = status.line;
  add("safe", status.is_safe(), "1 if the daemon has nothing that needs attention.");
  add("degraded_writes_total", status.degraded_puts, "Writes that fewer hosts than usual have confirmed.");
  add("degraded_reads_total", status.degraded_reads, "Reads that fewer hosts than usual have answered.");
  add("hints", status.hints, "Rows and blocks that this host keeps for other hosts.");
  add("unsent_changes", status.only_here, "Rows and blocks that this roaming host has not handed over.");
  add("missing_blocks", status.scrub.beyond_repair,
      "Damaged or missing blocks and rows that no other host has replaced yet.");
  add("lost_file_parts", status.scrub.lost_parts.size(), "Parts of files that were found on no host.");
  const auto& copies = status.copies;
  add("lost_files", copies.lost, "Files of which a part is on no host.");
  add("unreachable_files", copies.unreachable, "Files of which a part is on no host that answers.");
  add("lacked_files", copies.lacked_here, "Files of which this host lacks its copy.");
  add("local_files", copies.local.files, "Files in this host's local folders, which have no other copy.");
  add("local_bytes", copies.local.bytes, "The size of those files.");
  add("refilling_blocks", status.database.lacks_blocks, "1 while a new disk may still lack blocks.");
  add("files_not_here", status.own_copy.files_not_here,
      "Large files that this roaming host has evicted, or has no room for.");
  add("damaged_total", status.scrub.damaged, "Rows and blocks that were found damaged.");
  add("failed_saves_total", status.failed_saves, "Writes that the disk did not take.");
  add("disk_size_bytes", status.disk.total, "The size of the disk with the data directory.");
  add("disk_free_bytes", status.disk.free, "The free space on that disk.");
  add("block_bytes", status.disk.block_bytes, "The space that large files take on this host.");
  add("paused", line.paused, "1 while this host is paused.");
  add("sent_bytes_total", line.bytes_sent, "Bytes sent to other hosts.");
  add("received_bytes_total", line.bytes_received, "Bytes received from other hosts.");
  add("uptime_seconds", status.uptime_s, "The time for which the daemon has run.");
  out.push_back(family_of("host_up", "1 if this host reaches that one."));
  for (const auto& host : status.hosts) {
    add_sample(out.back(), host.is_up() ? 1 : 0, {{"host", host.name}, {"kind", host.roaming ? "roaming" : "near"}});
  }
  const auto& backups = status.backups;
  add("backups_overdue", std::ranges::count_if(backups, &Status::Backup::overdue), "Daily backups that are overdue.");
  out.push_back(family_of("backup_age_seconds", "The time since the last good backup that a host has made."));
  std::set<std::string> makers;
  for (const auto& one : backups) {
    if (one.last_good && makers.insert(one.host).second)
      add_sample(out.back(), static_cast<double>(one.age_s), {{"host", one.host}});
  }
  out.push_back(family_of("kept_bytes", "The space that stays in use until an absent host is back."));
  for (const auto& kept : status.space.kept) {
    add_sample(out.back(), static_cast<double>(kept.bytes), {{"host", kept.host}});
  }
}

/// Leaves the response as it is if zlib fails.
void compress_with_gzip(HttpResponse& response) {
  constexpr int kGzipWindowBits = 15 + 16, kMemoryLevel = 8;
  z_stream zip{};
  if (deflateInit2(&zip, Z_DEFAULT_COMPRESSION, Z_DEFLATED, kGzipWindowBits, kMemoryLevel, Z_DEFAULT_STRATEGY) != Z_OK)
    return;
  Bytes packed(deflateBound(&zip, response.body.size()), '\0');
  zip.next_in = reinterpret_cast<Bytef*>(response.body.data());
  zip.avail_in = static_cast<uInt>(response.body.size());
  zip.next_out = reinterpret_cast<Bytef*>(packed.data());
  zip.avail_out = static_cast<uInt>(packed.size());
  if (deflate(&zip, Z_FINISH) == Z_STREAM_END) {
    response.body = packed.substr(0, zip.total_out);
    response.headers.emplace_back("Content-Encoding", "gzip");
  }
  deflateEnd(&zip);
}

}  // namespace

struct Metrics::Values final : std::enable_shared_from_this<Values> {
  struct OfKind {
    std::uint64_t failed = 0;
    prometheus::Histogram seconds{
        prometheus::Histogram::BucketBoundaries{0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10}};
  };
  Values(cluster::EventLoop& its_loop, Sources its_sources) : loop(its_loop), sources(std::move(its_sources)) {}
  /// Runs on a thread of the server.
  Families collect() const;
  Families gather() const;

  cluster::EventLoop& loop;
  Sources sources;
  std::array<OfKind, kRequestKinds.size()> requests;
  std::map<unsigned, std::uint64_t> http_responses;  // by status
  mutable std::optional<std::size_t> conflicts;
  mutable std::int64_t count_again_us = 0;
};

/// Has threads of its own, so that a scrape gets an answer even if the loop hangs.
struct Metrics::Server {
  Server(int socket, const Values& its_values) : listener(socket), values(its_values) {}
  ~Server() {
    ::shutdown(listener.get(), SHUT_RDWR);
    thread.join();
  }
  void run();
  HttpResponse answer(const BlockingRequest& request);
  Families own_metrics() const;

  const Descriptor listener;
  const Values& values;
  std::atomic<std::uint64_t> sent_bytes{0};
  prometheus::Summary took_us{prometheus::Summary::Quantiles{{0.5, 0.05}, {0.9, 0.01}, {0.99, 0.001}}};
  std::atomic<bool> has_ended{false};
  std::thread thread{[this] { run(); }};
};

void Metrics::Server::run() {
  const auto respond = [this](const BlockingRequest& request) { return BlockingResponse{answer(request)}; };
  const auto served = serve_on_threads(listener.get(), {kScrapeHeadLimits, kScrapeSendTimeoutS, {}, respond});
  if (!served) spdlog::error("cannot serve metrics: {}; kinfsd keeps trying", served.error().text);
  has_ended = true;
}

HttpResponse Metrics::Server::answer(const BlockingRequest& request) {
  if (request.method == "PUT" || request.method == "DELETE") return {405, "Use GET.\n", kPlainTextType};
  if (request.method != "GET" || request.path != "/metrics") return {404, "Use GET /metrics.\n", kPlainTextType};
  const auto began_us = cluster::mono_us();
  const prometheus::TextSerializer text;
  HttpResponse out{200, text.Serialize(own_metrics()) + text.Serialize(values.collect()), kPlainTextType};
  const auto encodings = request.headers.find("accept-encoding");
  if (encodings != request.headers.end() && encodings->second.find("gzip") != std::string::npos)
    compress_with_gzip(out);
  took_us.Observe(static_cast<double>(cluster::mono_us() - began_us));
  sent_bytes += out.body.size();
  return out;
}

/// Each exporter of prometheus-cpp has these, so dashboards may ask for them.
Families Metrics::Server::own_metrics() const {
  const auto times = took_us.Collect();
  Families out{{"exposer_transferred_bytes_total", "Bytes of metrics sent.", MetricType::Counter, {}},
               {"exposer_scrapes_total", "Scrapes that were answered.", MetricType::Counter, {}},
               {"exposer_request_latencies", "The time of a scrape, in microseconds.", MetricType::Summary, {times}}};
  add_sample(out[0], static_cast<double>(sent_bytes));
  add_sample(out[1], static_cast<double>(times.summary.sample_count));
  return out;
}

Families Metrics::Values::collect() const {
  auto promise = std::make_shared<std::promise<Families>>();
  auto future = promise->get_future();
  loop.post([promise, weak = weak_from_this()] {
    if (const auto values = weak.lock()) promise->set_value(values->gather());
  });
  const bool answers = future.wait_for(kScrapePatience) == std::future_status::ready;
  auto out = answers ? future.get() : Families();
  add_sample(out.emplace_back(family_of("responding", "0 if the daemon has not answered this scrape in time.")),
             answers ? 1 : 0);
  return out;
}

Families Metrics::Values::gather() const {
  auto all = family_of("requests_total", "Requests of mounts, of commands and over HTTP.");
  auto failed = family_of("request_errors_total", "Requests that have failed.");
  auto times = family_of("request_duration_seconds", "The time from a request to its answer.");
  times.type = MetricType::Histogram;
  for (std::size_t kind = 0; kind < requests.size(); ++kind) {
    auto& sample = times.metric.emplace_back(requests[kind].seconds.Collect());
    sample.label.push_back({"kind", kRequestKinds[kind]});
    add_sample(all, static_cast<double>(sample.histogram.sample_count), sample.label);
    add_sample(failed, static_cast<double>(requests[kind].failed), sample.label);
  }
  Families out{all, failed, times, family_of("http_responses_total", "Responses of the HTTP interface.")};
  for (const auto& [status, count] : http_responses)
    add_sample(out.back(), static_cast<double>(count), {{"code", std::to_string(status)}});
  // Counting thousands of conflicts holds the loop up, so it gets a hundredth of the time at most.
  if (const auto began_us = cluster::mono_us(); began_us >= count_again_us) {
    conflicts = sources.conflicts();
    count_again_us = began_us + 100 * (cluster::mono_us() - began_us);
  }
  if (conflicts) {
    add_sample(out.emplace_back(family_of("conflicts", "Conflicts that wait for a decision.")),
               static_cast<double>(*conflicts));
  }
  add_status(sources.status(), out);
  return out;
}

Metrics::Metrics(cluster::EventLoop& loop, std::string address, Sources sources)
    : address_(std::move(address)), values_(std::make_shared<Values>(loop, std::move(sources))) {}
Metrics::~Metrics() = default;

void Metrics::listen() {
  if (server_ && !server_->has_ended) return;
  server_.reset();
  const auto socket = parse_address("tcp://" + address_).and_then([](const auto& at) {
    return listen_at(at.first, at.second, /*resolves=*/true);
  });
  if (socket) {
    server_ = std::make_unique<Server>(*socket, *values_);
    spdlog::info("metrics are at http://{}/metrics", address_);
  } else if (!std::exchange(has_failed_, true)) {
    spdlog::error(
        "cannot serve metrics on {}: the port is in use, or the address is not this host's. Check metrics.listen; "
        "kinfsd keeps trying",
        address_);
  }
}

std::optional<Metrics::Begun> Metrics::begin(const cluster::Request& request) {
  using std::holds_alternative;
  const std::array<bool, kHttpRead> is{
      holds_alternative<cluster::GetRequest>(request),      holds_alternative<cluster::ScanRequest>(request),
      holds_alternative<cluster::PutRequest>(request),      holds_alternative<cluster::GetBlockRequest>(request),
      holds_alternative<cluster::PutBlockRequest>(request), holds_alternative<cluster::SyncBlocksRequest>(request)};
  const auto kind = static_cast<std::size_t>(std::ranges::find(is, true) - is.begin());
  if (kind == is.size()) return std::nullopt;
  return Begun{kind, cluster::mono_us()};
}

void Metrics::count_http(std::string_view method, unsigned status, std::int64_t took_us) {
  const bool writes = method == "PUT" || method == "POST" || method == "DELETE";
  auto& of_kind = values_->requests.at(writes ? kHttpWrite : kHttpRead);
  of_kind.seconds.Observe(static_cast<double>(took_us) / 1e6);
  if (status >= 500) ++of_kind.failed;
  ++values_->http_responses[status];
}

void Metrics::end(const Begun& begun, const cluster::Answer& answer) {
  auto& of_kind = values_->requests.at(begun.kind);
  of_kind.seconds.Observe(static_cast<double>(cluster::mono_us() - begun.at_us) / 1e6);
  if (std::holds_alternative<Error>(answer)) ++of_kind.failed;
}

}  // namespace kinfs::daemon
