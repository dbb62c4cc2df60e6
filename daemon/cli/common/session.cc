#include "daemon/cli/common/session.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "daemon/base/config.h"
#include "daemon/base/disk_note.h"
#include "daemon/base/status_json.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "fs/control/channel.h"
#include "fs/mount/mount_note.h"
#include "storage/base/descriptor.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

constexpr std::string_view kNobodyListens = "no kinfsd listens";  // begins an error of SocketClient::connect()

Result<std::string> admin_through(const std::string& mount, const std::string& command,
                                  const std::vector<std::string>& arguments) {
  settle::Request request;
  if (command == "status") request.set_status(true);
  if (command == "catch-up") request.set_catch_up_since(arguments.empty() ? "" : arguments.front());
  if (command == "line") request.mutable_line()->mutable_words()->Add(arguments.begin(), arguments.end());
  return call_mount_at(mount, request).map([](const settle::Answer& answer) { return answer.text(); });
}

std::string how_to_start(const std::string& socket) {
  const bool has_systemd = ::access("/run/systemd/system", F_OK) == 0;
  if (socket == system_socket()) {
    if (::access(system_config_file().c_str(), F_OK) != 0 && errno == ENOENT) {
      const auto names = instance_options();
      return names.empty() ? "set this host up with `kinfs init` or `kinfs join`" : "add " + names;
    }
    if (has_systemd)
      return fmt::format("start it with `systemctl start {0}`; if that fails, `journalctl -u {0}` says why",
                         daemon_service());
  } else if (socket == usual_socket()) {
    if (has_systemd) return fmt::format("start it with `systemctl --user start {}`", daemon_service());
    return fmt::format("start it with `{} mount home DIR`", of_instance("kinfs", " --share "));
  }
  return "start it with `kinfsd --config FILE`";
}

/// Returns a further line for the error; empty if no reason is known.
std::string why_it_is_down(const std::string& socket) {
  if (const auto words = missing_disk_words(socket); !words.empty())
    return "\nkinfs: kinfsd has refused to start, because " + printable(words);
  // systemd does not even start a daemon whose disk has failed to mount.
  for (const auto& one : instances()) {
    const auto config = load_config(one.config_file);
    if (config && config->socket == socket && ::access((config->data_dir + "/FORMAT").c_str(), F_OK) != 0 &&
        errno == ENOENT)
      return fmt::format("\nkinfs: {} has no data; if it belongs on a disk of its own, mount that first",
                         printable(config->data_dir));
  }
  return {};
}

}  // namespace

std::string socket_path_of(const std::string& option) {
  const auto named = option.empty() ? variable_or("KINFS_SOCKET") : option;
  return named.empty() ? usual_socket() : named;
}

Error with_stopped_daemon(Error error, const std::string& socket) {
  constexpr std::uint32_t kPatienceMs = 1000;
  if (error.code == Errc::kInvalid || error.code == Errc::kNotFound) return error;
  std::mutex strand;
  const auto client = cluster::SocketClient::connect({.socket_path = socket, .timeout_ms = kPatienceMs}, strand);
  if (client || !client.error().text.starts_with(kNobodyListens)) return error;
  return {Errc::kUnavailable,
          fmt::format("kinfsd is not running on this host; {}{}", how_to_start(socket), why_it_is_down(socket))};
}

std::optional<std::string> usual_mount(const std::string& socket_option) {
  const auto socket = socket_path_of(socket_option);
  if (socket_option.empty() && socket == usual_socket()) {
    const auto here = mount_above(absolute_path("."));
    if (here && (std::getenv(kInstanceVariable) == nullptr || socket_of_mount(here->directory, "") == socket))
      return here->directory;
  }
  auto table = fs::mount_table();
  std::ranges::stable_partition(table, [](const fs::Mounted& mount) { return mount.source == "home"; });
  for (const auto& mount : table) {
    const auto note = is_kinfs(mount) ? fs::read_mount_note(mount) : std::nullopt;
    if (note && absolute_path(note->socket) == absolute_path(socket)) return mount.directory;
  }
  const auto others = mounted_through(socket);
  return others.empty() ? std::nullopt : std::optional(others.front());
}

Result<settle::Answer> call_mount_at(const std::string& directory, const settle::Request& request) {
  const Descriptor folder(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (const int error = errno; !folder) {
    return fail(error == ENOENT                       ? Errc::kNotFound
                : error == EACCES || error == ENOTDIR ? Errc::kRefused
                                                      : Errc::kUnavailable,
                fmt::format("cannot open {}: {}", printable(directory), std::strerror(error)));
  }
  return fs::call_mount(folder.get(), request);
}

void complain(const std::string& words) { fmt::print(stderr, "kinfs: {}\n", words); }

int give_up(const Error& error) {
  complain(error.text);
  return exit_code_of(error.code);
}

int wrong_usage(const std::string& words) {
  complain(words);
  return kExitUsage;
}

void print_json(const Json& json) {
  fmt::print("{}\n", printable_json(json.dump(-1, ' ', false, Json::error_handler_t::replace)));
}

Result<Session> Session::open(const std::string& socket_path, std::uint32_t timeout_ms) {
  Session session;
  session.strand_ = std::make_unique<std::mutex>();
  auto client =
      cluster::SocketClient::connect({.socket_path = socket_path, .timeout_ms = timeout_ms}, *session.strand_);
  if (!client) {
    if (client.error().code != Errc::kUnavailable) return pass(std::move(client));
    const auto& why = client.error().text;
    return fail(Errc::kUnavailable,
                fmt::format("no kinfsd answers at {}{}; {}, or name another socket with --socket or "
                            "KINFS_SOCKET{}",
                            socket_path, why.starts_with(kNobodyListens) ? "" : " (" + why + ")",
                            how_to_start(socket_path), why_it_is_down(socket_path)));
  }
  session.client_ = std::move(*client);
  return session;
}

Session Session::through_mount(std::string directory) {
  Session session;
  session.mount_ = std::move(directory);
  return session;
}

Result<Session> Session::open_as_user(const std::string& socket_option) {
  const auto socket = socket_path_of(socket_option);
  auto session = open(socket);
  const auto mount = session ? std::nullopt : usual_mount(socket_option);
  // The mount cannot help if its own daemon is down.
  const bool may_help = mount && (session.error().code == Errc::kAccess ||
                                  (socket == usual_socket() && socket_of_mount(*mount, "") != socket));
  return may_help ? through_mount(*mount) : std::move(session);
}

Result<Session::Identity> Session::identify(const RowKey& row) {
  CanonicalWriter name;
  name.u64(static_cast<std::uint64_t>(row.volume)).bytes(row.partition_key).bytes(row.sort_key);
  auto lent = admin("identity", {to_hex(bytes_view(md5(name.out())))});
  if (!lent) return pass(std::move(lent));
  lent_ = EventId{ClientId{lent->at("client").get<std::uint64_t>()}, lent->at("boot").get<std::uint64_t>(),
                  lent->at("sequence").get<std::uint64_t>()};
  return Identity{*lent_, lent->at("previous").get<std::uint64_t>(), lent->at("host").get<std::string>(),
                  lent->at("time_ms").get<std::int64_t>()};
}

Result<Session::Begun> Session::begin(const RowKey& row) {
  constexpr int kMostTries = 4;  // each may get the client of another run that has just ended
  for (int tries = 1;; ++tries) {
    auto by = identify(row);
    if (!by) return pass(std::move(by));
    auto got = call([&](auto& c) { return c.get(row.volume, row.partition_key, row.sort_key); });
    if (!got) return pass(std::move(got));
    const EventId last{by->event.client, by->event.boot, by->previous};
    const bool goes_on = last.sequence == 0 || tries >= kMostTries || got->row.context.covers(last);
    if (goes_on && !cluster::is_used_up(by->event, got->row)) {
      const std::lock_guard lock(*strand_);
      client_->vouch_from(last.sequence);
      return Begun{std::move(*by), std::move(*got)};
    }
    // If the row has not seen the client's last event, its context would keep a gap for good. A new boot of the
    // client avoids the gap.
    give_back({"anew"});
  }
}

Result<PutResult> Session::put(const RowKey& row, Row base, Version version, PutOptions how) {
  std::vector<RowPut> rows;
  rows.push_back({row.sort_key, std::move(base), {std::move(version)}, {}});
  auto done = call([&](auto& c) { return c.put(row.volume, row.partition_key, std::move(rows), how); });
  const bool open = !done && (done.error().code == Errc::kTimeout || done.error().code == Errc::kUnavailable);
  if (open) lent_.reset();  // let the identity expire: the put may still arrive
  // No host has carried out a put that was refused for its size.
  const bool is_unused = !done && done.error().code == Errc::kTooLarge;
  const bool was_put = done && done->unseen.empty();
  give_back(was_put ? std::vector<std::string>() : std::vector<std::string>{is_unused ? "unused" : "anew"});
  return done;
}

void Session::give_back(std::vector<std::string> how) {
  if (!lent_) return;
  const auto event = *std::exchange(lent_, std::nullopt);
  how.insert(how.begin(), {std::to_string(static_cast<std::uint64_t>(event.client)), std::to_string(event.boot),
                           std::to_string(event.sequence)});
  // If the daemon has gone meanwhile, the identity expires by itself.
  (void)admin("identity-done", std::move(how));
}

Session::~Session() {
  if (client_ != nullptr) give_back({"unused"});
}

Result<void> Session::change_member(const cluster::ChangeMemberRequest& change) {
  constexpr std::int64_t kPatienceMs = 4000;  // longer than a daemon without members calls itself busy
  Result<void> changed;
  wait_until(kPatienceMs, [&] {
    changed = call([&](cluster::SocketClient& c) { return c.change_member(change); });
    return changed || changed.error().code != Errc::kBusy;
  });
  return changed;
}

Result<Status> Session::status() { return admin("status").and_then(status_from); }

Result<Status> status_at(const std::string& socket, std::uint32_t timeout_ms) {
  return Session::open(socket, timeout_ms).and_then([](Session open) { return open.status(); });
}

Result<Json> Session::admin(const std::string& command, std::vector<std::string> arguments) {
  auto text = !mount_.empty() ? admin_through(mount_, command, arguments)
                              : call([&](cluster::SocketClient& c) { return c.admin(command, std::move(arguments)); });
  if (!text) return pass(std::move(text));
  auto json = Json::parse(*text, nullptr, /*allow_exceptions=*/false);
  if (json.is_discarded() || !json.is_object()) {
    return fail(Errc::kInternal, fmt::format("the daemon's answer to {} is no JSON object", command));
  }
  return json;
}

}  // namespace kinfs::daemon
