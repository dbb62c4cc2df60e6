// Sets up a host that does not belong to a cluster yet: key, configuration, data directory and kinfsd.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/wire/key_pair.h"
#include "daemon/base/config.h"
#include "daemon/cli/common/importer.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/people/people.h"
#include "daemon/cli/setup/host_checks.h"
#include "daemon/cli/setup/host_config.h"
#include "daemon/cli/setup/launcher.h"
#include "storage/base/whole_file.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

struct SetUpOptions {
  std::string config;                        // empty: the instance's usual one
  std::string name;                          // empty: the configuration's, else the host name
  std::string address;                       // HOST, HOST:PORT or tcp://HOST:PORT; empty: found automatically
  std::string mount;                         // where to mount volume home; empty: nowhere
  std::vector<std::string> id_options = {};  // of that mount; see fs/mount/id_map.h
  bool user = false;                         // a host of this user, without root; see storage/base/user_paths.h
  std::string data_dir = {};                 // empty: the configuration's, else the usual one
  Importer* importer = nullptr;              // if it is set, `mount` may have files
  bool evicts = false;                       // all volumes, on a host that joins and roams
  PeopleOptions people = {};
  /// Comes before the first mount of a new host, and gets the socket. If it fails, the same command repeats it.
  std::function<Result<void>(const std::string&)> first_step = {};
  /// Comes after the mount and the import of a new host. If it fails, the same command repeats it.
  std::function<Result<void>()> last_step = {};
};

/// Returns the IP address from which this machine reaches `towards` (tcp://HOST:PORT; empty: any host), else the first
/// one that others may reach. Empty when it has none.
std::string machine_address(const std::string& towards);

class NewHost {
 public:
  /// Reads what the host has already. Fails with kExists or kRefused when it cannot be set up. Changes nothing but to
  /// make the folders above its files.
  static Result<NewHost> look(const SetUpOptions& options);

  /// Whether an earlier run has written the configuration. Then resume() takes the place of all steps before start().
  bool is_configured() const { return config_.by_invitation; }
  /// Checks that the earlier run was for the same job (`is_same_job`, and the options), that it has left something
  /// undone, and that this can be done now. Fails with kExists if the host simply belongs to a cluster.
  /// With `may_be_done`, it succeeds if nothing is left too; is_done() tells that.
  Result<void> resume(bool is_same_job, bool may_be_done = false);
  bool is_done() const { return is_done_; }
  /// Whether an earlier run has stopped halfway.
  bool is_unfinished() const { return path_exists(launcher_.unfinished_mark()) || is_importing(); }

  /// Decides on everything in the configuration but the other hosts, and checks that kinfsd and the mount can start
  /// with it. Changes nothing.
  /// The host's address comes from the options, or else is the one that reaches `towards` (empty: any host). Fails with
  /// kRefused when no address is found, and with kInvalid for an invalid name or address.
  Result<void> plan(const std::string& cluster_id, std::uint32_t copies, const std::string& towards);
  /// The address that plan() has found.
  const std::string& address() const { return part_.address; }
  /// Reads the host's key pair, or makes one. The file belongs to the user that kinfsd runs as, if that user exists.
  Result<cluster::KeyPair> keys() const;
  /// Makes the data directory, writable for kinfsd. systemd starts no unit whose directory is missing.
  Result<void> make_data_dir() const;
  /// Lets kinfsd begin a cluster, once (kFoundingFile).
  Result<void> allow_founding() const;
  /// Takes that back, as after an interrupted kinfs init.
  Result<void> forbid_founding() const;
  /// Writes the planned configuration. `others` are the hosts that kinfsd asks for the members while its data directory
  /// is empty.
  Result<void> write_config(const std::vector<Member>& others);
  /// Starts kinfsd unless it runs, and waits until it serves and knows the members. Calls `meet` in between; if that
  /// fails with kRefused, this fails with kExists.
  Result<void> start(const std::function<Result<void>()>& meet = {}) const;
  /// Mounts volume home, if the options say where and it is not mounted there. That ends the job. Returns an exit code.
  int finish();

  /// If so, finish_dry_run() takes the place of all steps after plan() or resume(). It returns an exit code.
  bool is_dry_run() const { return options_.importer != nullptr && options_.importer->is_dry_run(); }
  int finish_dry_run();

  const Config& config() const { return config_; }
  const std::string& config_file() const { return file_; }

 private:
  NewHost(SetUpOptions options, const std::string& file) : file_(file), launcher_(file), options_(std::move(options)) {}
  Result<void> choose_places();
  std::string originals() const { return options_.mount + kImportSuffix; }
  bool is_importing() const { return options_.importer && path_exists(originals()); }
  void say_how_it_comes_back() const;
  bool daemon_answers() const;
  bool is_mounted() const;
  Result<void> is_free() const;
  Result<void> check_start(const Config& config) const;
  Result<void> confirm_import() const;
  bool has_import_left() const;
  /// Unless it is a dry run, it also imports.
  int import_files();
  int mount() const;
  /// Tells the user what to do on a host that belongs to a cluster.
  std::string belongs_already() const;
  Result<std::string> find_address(const std::string& towards) const;
  std::string planned_text() const;
  Result<Config> planned() const;
  std::string founding_mark() const;
  /// Whether init or join has begun to set this host up, and has not ended.
  bool is_new() const;

  std::string file_;
  Launcher launcher_;
  std::map<std::string, std::string> places_;  // keys of [node] that are to be written
  bool has_file_ = false;
  bool is_resumed_ = false, is_done_ = false;
  std::string text_;  // of the file, before any change
  Config config_;
  SetUpOptions options_;
  ClusterPart part_;
};

}  // namespace kinfs::daemon
