#include "daemon/cli/setup/new_host.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "cluster/net/interfaces.h"
#include "cluster/net/names.h"
#include "daemon/base/numbers.h"
#include "daemon/cli/common/evictions.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/host_config.h"
#include "daemon/cli/setup/importing.h"
#include "daemon/cli/setup/mounting.h"
#include "daemon/join/key_file.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMaxConfigBytes = 4 << 20;
constexpr std::uint32_t kSelfAskMs = 1000;
constexpr std::int64_t kEarlierStartMs = 5000;  // for a daemon that an interrupted run has just started
constexpr std::int64_t kFirstReadMs = 3000;
// Addresses for examples (RFC 5737, RFC 3849) are reached by the default routes; nothing is sent.
constexpr const char* kAnywhere = "tcp://192.0.2.1:9";
constexpr const char* kAnywhereByIpv6 = "tcp://[2001:db8::1]:9";

Result<void> make_folder(const std::string& folder) {
  if (::mkdir(folder.c_str(), 0755) == 0 || errno == EEXIST) return {};
  return fail(Errc::kRefused, fmt::format("cannot make {}: {}{}", folder, std::strerror(errno),
                                          errno == EACCES ? "; run this as root, or add --user" : ""));
}

Result<void> may_write_in(const std::string& folder) {
  if (::access(folder.c_str(), W_OK) == 0) return {};
  return fail(Errc::kRefused,
              fmt::format("cannot write in {}: {}; run this as root, or add --user to set up a host without root",
                          folder, std::strerror(errno)));
}

/// Fails with kInvalid when the address has a host name that cannot be resolved. Every invitation would contain it.
Result<void> check_known(const std::string& address) {
  auto host = parse_address(address)->first;
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, nullptr, &found);
  if (error == 0) ::freeaddrinfo(found);
  if (error != EAI_NONAME) return {};  // without a name server, accept the name
  return fail(
      Errc::kInvalid,
      fmt::format(
          "{}: no host is called {}; use --address to give the name or address at which other hosts reach this one",
          address, printable(host)));
}

/// Returns the folder for the socket of a user's host. Without a login session there is no runtime directory.
std::string user_socket_folder() {
  const char* runtime = std::getenv("XDG_RUNTIME_DIR");
  struct stat st {};
  const bool is_own = runtime != nullptr && *runtime == '/' && ::stat(runtime, &st) == 0 && st.st_uid == ::geteuid();
  return is_own ? runtime + of_instance("/kinfs", "-") : user_state_folder();
}

}  // namespace

std::string machine_address(const std::string& towards) {
  const auto own = cluster::own_address_towards(towards.empty() ? kAnywhere : towards);
  if (own) return *own;
  if (const auto by_ipv6 = cluster::own_address_towards(kAnywhereByIpv6); by_ipv6 && cluster::is_shareable(*by_ipv6))
    return *by_ipv6;
  for (const auto& one : cluster::interface_addresses()) {
    if (!one.is_ipv6() || cluster::is_shareable(one.host)) return one.host;
  }
  return "";
}

Result<NewHost> NewHost::look(const SetUpOptions& options) {
  if (options.user && ::geteuid() == 0) {
    return fail(Errc::kRefused, "--user sets up a host without root; run this without sudo, or leave --user out");
  }
  NewHost host(options, options.user             ? user_config_file()
                        : options.config.empty() ? system_config_file()
                                                 : absolute_path(options.config));
  // An import may rename the working directory.
  for (auto* path : {&host.options_.mount, &host.options_.data_dir}) {
    if (!path->empty()) *path = absolute_path(*path);
  }
  auto& people = host.options_.people;
  const auto is_pair = [](const std::string& option) { return option.find("map=") != std::string::npos; };
  people.goes_by_names = !people.keeps_numbers && std::ranges::none_of(options.id_options, is_pair);
  if (!people.goes_by_names && people.names_persons())
    return fail(Errc::kInvalid, "--same-person and --other-person go by names, so they exclude a uidmap or a gidmap");
  host.config_ = default_config();
  auto text = read_whole_file(host.file_, kMaxConfigBytes);
  if (!text && text.error().code != Errc::kNotFound) return pass(std::move(text));
  if (text) {
    auto config = load_config(host.file_);
    if (!config) return pass(std::move(config));
    host.has_file_ = true;
    host.text_ = std::move(*text);
    host.config_ = std::move(*config);
  }
  if (host.is_configured()) return host;
  if (options.user && !own_instance().empty() && path_exists(system_config_file()))
    return fail(Errc::kExists, fmt::format("this machine has a share {} already; choose another name", own_instance()));
  for (const char* section : {"[cluster", "[[cluster", "[quorum", "cluster.", "quorum."}) {
    if (("\n" + host.text_).find(fmt::format("\n{}", section)) == std::string::npos) continue;
    return fail(Errc::kRefused, fmt::format("{} already describes a cluster (a line begins with {}); remove that part, "
                                            "or start over with `kinfs reset`",
                                            host.file_, section));
  }
  if (!options.name.empty() && host.has_file_ && options.name != host.config_.name) {
    return fail(Errc::kRefused,
                fmt::format("{} exists and calls this host {}; set node.name there instead of using --name", host.file_,
                            host.config_.name));
  }
  if (!options.name.empty()) host.config_.name = options.name;
  if (auto chosen = host.choose_places(); !chosen) return pass(std::move(chosen));
  const auto folder = folder_above(host.file_);
  if (auto made = make_folder(folder); !made) return pass(std::move(made));
  if (auto may = may_write_in(folder); !may) return pass(std::move(may));
  if (auto free = host.is_free(); !free) return pass(std::move(free));
  return host;
}

Result<void> NewHost::choose_places() {
  if (!options_.data_dir.empty()) {
    if (auto good = check_data_dir(options_.data_dir); !good) return good;
    places_["data_dir"] = config_.data_dir = options_.data_dir;
  }
  const bool is_named = !own_instance().empty(), is_user = options_.user;
  if (is_named && !has_node_key(text_, "listen")) config_.listen = cluster::address_of("0.0.0.0", unused_port());
  if (!is_user && !is_named) return {};
  const auto user_data_dir = xdg_directory("XDG_DATA_HOME", ".local/share") + of_instance("/kinfs", "-");
  const std::array<std::tuple<const char*, std::string*, std::string>, 3> usual{{
      {"key_file", &config_.key_file, (is_user ? user_config_folder() : system_config_folder()) + "/node.key"},
      {"data_dir", &config_.data_dir, is_user ? user_data_dir : system_data_dir()},
      {"socket", &config_.socket, is_user ? user_socket_folder() + "/kinfsd.sock" : system_socket()},
  }};
  for (const auto& [key, field, path] : usual) {
    if (places_.contains(key) || has_node_key(text_, key)) continue;
    places_[key] = *field = path;
    if (auto made = is_user ? make_folders(folder_above(path), 0700) : Result<void>(); !made) return made;
  }
  if (is_user) return {};
  for (const auto& folder : {system_config_folder(""), folder_above(system_config_folder()), system_config_folder()}) {
    if (path_exists(folder)) continue;
    if (auto made = make_folder(folder); !made) return made;
    ::chmod(folder.c_str(), 0755);  // the user kinfs must enter it, whatever the umask is
  }
  return {};
}

std::string NewHost::belongs_already() const {
  const auto kinfs = of_instance("kinfs", " --share ");
  // The configuration of a host that joined lists other hosts.
  const auto alone =
      config_.members.empty()
          ? "\n  `kinfs init` made that cluster here. To join another one, copy the files out, then run: " + kinfs +
                " reset"
          : "";
  return fmt::format(
      "this host belongs to cluster {0} already; see {1}.\n"
      "  To be in a further share as well, add --share with a new name.\n"
      "  If `{3} status` finds no daemon, run: {2}\n"
      "  If its address is wrong, correct cluster.address in that file, and restart the daemon.\n"
      "  If its disk is new, run: {3} replace-disk\n"
      "  If this host has left the cluster, or is to start over, run: {3} reset{4}",
      config_.cluster_id, file_, launcher_.start_command(), kinfs, alone);
}

bool NewHost::daemon_answers() const { return daemon_status(config_).has_value(); }

bool NewHost::is_mounted() const {
  if (options_.mount.empty()) return true;
  const auto all = mounted_through(config_.socket);
  return std::find(all.begin(), all.end(), options_.mount) != all.end();
}

Result<void> NewHost::resume(bool is_same_job, bool may_be_done) {
  const bool has_same_options = (options_.name.empty() || options_.name == config_.name) &&
                                (options_.data_dir.empty() || options_.data_dir == absolute_path(config_.data_dir)) &&
                                (options_.address.empty() || find_address("").value_or("") == config_.address);
  // A host that has lost its key or its data needs a person.
  const bool is_whole = path_exists(config_.key_file) &&
                        (is_unfinished() || path_exists(founding_mark()) || path_exists(config_.data_dir + "/FORMAT"));
  if (!is_same_job || !has_same_options || !is_whole) return fail(Errc::kExists, belongs_already());
  is_done_ = !is_unfinished() && daemon_answers() && is_mounted();
  if (is_done_) return may_be_done && !is_dry_run() ? Result<void>() : fail(Errc::kExists, belongs_already());
  is_resumed_ = true;
  if (auto may = may_write_in(folder_above(file_)); !may) return may;
  if (auto good = check_start(config_); !good) return good;
  if (auto confirmed = confirm_import(); !confirmed || is_dry_run()) return confirmed;
  complain(
      fmt::format("this host belongs to cluster {} already; going on with what is left to do", config_.cluster_id));
  return make_data_dir();
}

Result<void> NewHost::confirm_import() const {
  using enum Importer::Start;
  if (!has_import_left()) return {};
  return options_.importer->confirm(options_.mount, config_.data_dir,
                                    !is_resumed_     ? kNewHost
                                    : is_importing() ? kResumed
                                                     : kMember);
}

/// An earlier run may have stopped after the import, before it made the mount point.
bool NewHost::has_import_left() const {
  return options_.importer && (!is_resumed_ || is_importing() || (!is_mounted() && path_exists(options_.mount)));
}

int NewHost::import_files() {
  if (!has_import_left()) return kExitDone;
  Importer::Target target{absolute_path(config_.socket), "home", options_.id_options, is_resumed_ && is_mounted()};
  const int code = begin_import(*options_.importer, options_.mount, target);
  options_.id_options = target.options;
  if (code != kExitDone && !is_importing() && !config_.members.empty()) {
    complain(fmt::format(
        "this host is a member, and receives the cluster's files; to go back, run `{0} leave`, then `{0} reset`",
        of_instance("kinfs", " --share ")));
  }
  return code == kExitDone && !is_dry_run() ? run_import(*options_.importer, options_.mount, target) : code;
}

int NewHost::finish_dry_run() {
  return is_resumed_ && has_import_left() && daemon_answers() ? import_files() : end_dry_run();
}

Result<void> NewHost::check_start(const Config& config) const {
  if (!is_resumed_ ? !options_.mount.empty() : !is_mounted()) {
    const bool imports = has_import_left() && !(is_resumed_ && is_importing());
    // The top of the volume may get the owner and the mode of this folder.
    if (imports && !is_dry_run()) (void)kinfs::fs::open_mount_points(absolute_path(config.socket), options_.mount);
    if (auto good = imports ? check_import(options_.mount, originals(), config.data_dir) : Result<void>(); !good)
      return good;
    if (auto good = check_mount_point(options_.mount, config, file_, imports); !good) return good;
  }
  if (is_resumed_ && daemon_answers()) return {};
  const auto service = launcher_.service(options_.data_dir);
  if (auto program = find_program("kinfsd"); !program && !service) return pass(std::move(program));
  if (auto good = check_places(config, service, file_); !good) return good;
  auto free = check_port(config, service, file_);
  if (!free && is_resumed_ && wait_until(kEarlierStartMs, [&] { return daemon_answers(); })) return {};
  return free;
}

/// Fails when the host has data already, or a running kinfsd.
Result<void> NewHost::is_free() const {
  if (auto session = Session::open(config_.socket, kSelfAskMs)) {
    return fail(Errc::kExists,
                fmt::format("a kinfsd runs on this host already (socket {}); stop it first{}", config_.socket,
                            launcher_.kind() == Launcher::Kind::kSystem ? ": systemctl stop " + daemon_service() : ""));
  }
  auto foreign = foreign_entry(config_.data_dir);
  if (!foreign) return pass(std::move(foreign));
  if (!foreign->empty()) {
    return fail(Errc::kRefused, fmt::format("{} cannot be the data directory, because it holds {}; name an empty one "
                                            "with --data-dir, or as node.data_dir in {}",
                                            config_.data_dir, *foreign, file_));
  }
  if (::access((config_.data_dir + "/FORMAT").c_str(), F_OK) != 0) return {};
  return fail(Errc::kExists, fmt::format("{} holds the data of an earlier setup; move it away, or name another "
                                         "directory with --data-dir, or as node.data_dir in {}",
                                         config_.data_dir, file_));
}

Result<cluster::KeyPair> NewHost::keys() const {
  auto keys = read_key_file(config_.key_file);
  if (!keys && keys.error().code == Errc::kNotFound) {
    if (auto made = make_folder(folder_above(config_.key_file)); !made) return pass(std::move(made));
    keys = make_key_file(config_.key_file);
  }
  if (!keys) return keys;
  // Do this for an existing file too: if root made it by hand, it may still belong to root.
  if (auto given = Launcher::give_to_daemon(config_.key_file); !given) return pass(std::move(given));
  return keys;
}

Result<std::string> NewHost::find_address(const std::string& towards) const {
  const auto port = parse_address(config_.listen)->second;
  if (!options_.address.empty()) return decimal_address(full_address(options_.address, port));
  const auto host = machine_address(towards);
  if (!host.empty()) return fmt::format("tcp://{}:{}", host, port);
  return fail(Errc::kRefused,
              "this machine has no network address apart from loopback; connect it, or use --address to give the name "
              "or address at which other hosts will reach it");
}

Result<void> NewHost::plan(const std::string& cluster_id, std::uint32_t copies, const std::string& towards) {
  if (auto good = check_name(config_.name); !good) {
    return fail(Errc::kInvalid, good.error().text + "; choose another one with --name");
  }
  auto address = find_address(towards);
  if (!address) return pass(std::move(address));
  if (auto good = check_dialled(*address); !good) return good;
  if (auto known = check_known(*address); !known) return known;
  part_ = {cluster_id, copies, *address, {}, can_listen_on_ipv6()};
  auto config = planned();
  if (!config) return pass(std::move(config));
  if (auto good = check_family(config->listen, *address); !good) return good;
  config_.listen = config->listen;
  return check_start(*config).and_then([this] { return confirm_import(); });
}

std::string NewHost::planned_text() const {
  auto text = config_text(has_file_ ? std::optional(text_) : std::nullopt, config_.name, part_);
  for (const auto& [key, path] : places_) text = with_node_key(text, key, path);
  return text;
}

Result<Config> NewHost::planned() const {
  auto config = parse_config(planned_text(), file_, config_.name);
  if (config || !has_file_) return config;
  return fail(
      config.error().code,
      fmt::format("cannot add the settings of the cluster to {}; move it away, or set the cluster up by hand:\n{}",
                  file_, config.error().text));
}

Result<void> NewHost::write_config(const std::vector<Member>& others) {
  part_.others = others;
  auto config = planned();
  if (!config) return pass(std::move(config));
  if (auto marked = write_whole_file(launcher_.unfinished_mark(), "", 0644); !marked) return marked;
  if (auto written = write_whole_file(file_, planned_text(), 0644); !written) return written;
  config_ = std::move(*config);
  return {};
}

Result<void> NewHost::make_data_dir() const {
  if (options_.data_dir.empty() && !options_.user && path_exists(config_.data_dir)) return {};
  return launcher_.make_data_dir(config_.data_dir);
}

Result<void> NewHost::allow_founding() const {
  if (auto made = make_data_dir(); !made) return made;
  return kinfs::allow_founding(config_.data_dir);
}

Result<void> NewHost::forbid_founding() const {
  const auto mark = founding_mark();
  if (::unlink(mark.c_str()) == 0) return sync_folder_of(mark);
  if (errno == ENOENT || errno == ENOTDIR) return {};
  return fail(Errc::kRefused, fmt::format("cannot remove {}, which an interrupted kinfs init has left: {}", mark,
                                          std::strerror(errno)));
}

std::string NewHost::founding_mark() const { return config_.data_dir + "/" + kFoundingFile; }

Result<void> NewHost::start(const std::function<Result<void>()>& meet) const {
  // For the usual directory, that removes what an earlier host of this machine has left.
  if (!options_.data_dir.empty() || config_.data_dir == system_data_dir()) {
    if (auto allowed = launcher_.use_data_dir(config_.data_dir); !allowed) return allowed;
  }
  if (auto started = launcher_.start(config_, is_resumed_); !started) return started;
  // If the setup stops before it knows who is who, a mount must not go by numbers.
  if (const auto socket = absolute_path(config_.socket);
      is_new() && options_.people.goes_by_names && fs::kept_people(socket) == std::nullopt) {
    if (auto kept = keep_people(socket, fs::People()); !kept) return kept;
  }
  const auto defer_blocks = [this](const char* defers) {
    (void)Session::open(config_.socket).and_then([&](Session open) { return open.admin("defer-blocks", {defers}); });
  };
  // The others would begin at once to send the large files that the import has too, or that are to be evicted.
  const bool seeds = options_.importer != nullptr && !config_.members.empty() && (is_importing() || !is_mounted());
  if (seeds || options_.evicts) defer_blocks("yes");
  if (auto met = meet ? meet() : Result<void>(); !met) {
    if (met.error().code != Errc::kRefused) return met;
    return fail(Errc::kExists, fmt::format("{}\nkinfs: {}", met.error().text, belongs_already()));
  }
  auto is_member = Launcher::wait_for_members(config_);
  if (!is_member) return pass(std::move(is_member));
  if (is_resumed_ && !*is_member) return fail(Errc::kExists, belongs_already());
  if (!options_.evicts) return {};
  auto evicted = evict_all_volumes(config_.socket);
  if (!seeds) defer_blocks("no");
  return evicted;
}

/// The mark of `kinfs replace-disk` has a path in it.
bool NewHost::is_new() const {
  return path_exists(launcher_.unfinished_mark()) && read_small(launcher_.unfinished_mark()).empty();
}

int NewHost::finish() {
  const bool is_new = this->is_new();
  const auto socket = absolute_path(config_.socket);
  if (auto met = is_new ? set_up_people(socket, options_.people, config_.members.empty()) : Result<void>(); !met)
    return give_up(met.error());
  if (auto added = add_private_groups(socket, config_.members.empty(), &options_.id_options); !added)
    return give_up(added.error());
  if (auto done = is_new && options_.first_step ? options_.first_step(socket) : Result<void>(); !done)
    return give_up(done.error());
  if (const auto code = import_files(); code != kExitDone) return code;
  if (const auto code = mount(); code != kExitDone) return code;
  // A host that has just joined may refuse reads for a moment.
  if (!options_.mount.empty()) wait_until(kFirstReadMs, [&] { return mount_answers(options_.mount, kFirstReadMs); });
  say_how_it_comes_back();
  (void)std::fflush(stdout);
  if (!options_.mount.empty() && !options_.importer && is_resumed_ && path_exists(originals())) {
    complain(fmt::format("the files in {} are not all imported; run this again with --import", printable(originals())));
    return kExitAttention;
  }
  if (auto done = is_new && options_.last_step ? options_.last_step() : Result<void>(); !done)
    return give_up(done.error());
  if (is_new && !options_.mount.empty()) tell_of_missing_accounts(socket, options_.mount, config_.members.empty());
  ::unlink(launcher_.unfinished_mark().c_str());
  return kExitDone;
}

int NewHost::mount() const {
  const auto& directory = options_.mount;
  if (directory.empty() || (is_resumed_ && is_mounted())) return kExitDone;
  if (const auto kept = keep_id_maps(config_.socket, "home", options_.id_options); !kept) complain(kept.error().text);
  if (auto made = make_folder(directory); !made) return give_up(made.error());
  if (launcher_.kind() != Launcher::Kind::kUser)
    return mount_for_good(launcher_, {absolute_path(config_.socket), "home", directory, options_.id_options});
  const auto mounted = launcher_.keep_mounted(config_.socket, "home", directory, options_.id_options);
  return mounted ? kExitDone : give_up(mounted.error());
}

void NewHost::say_how_it_comes_back() const {
  const auto& directory = options_.mount;
  if (!own_instance().empty())
    fmt::print("the share is called {0} here; where a command must be told, add --share {0}\n", own_instance());
  if (launcher_.is_of_user()) {
    if (!directory.empty()) fmt::print("mounted at {}\n", printable(directory));
    if (!directory.empty() && ::access(directory.c_str(), W_OK) != 0 && errno == EACCES) {
      fmt::print(
          "the directory belongs to another user, so you cannot write in it yet; see WITHOUT ROOT in kinfs-howto(7)\n");
    }
    fmt::print("{}\n", launcher_.kind() == Launcher::Kind::kUser
                           ? "kinfs starts when you log in, and stops after your last logout; to keep it running, run "
                             "`loginctl enable-linger`"
                           : "systemd does not manage this login, so kinfs will not start by itself; after a restart "
                             "of the machine, run `" +
                                 of_instance("kinfs", " --share ") + " mount home DIR`");
    return;
  }
  if (!directory.empty()) print_fstab_line({config_.socket, "home", directory, options_.id_options}, config_.name);
}

}  // namespace kinfs::daemon
