#include "daemon/cli/common/instances.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "daemon/cli/common/mounts.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

bool names_a_socket(const std::string& option) { return !option.empty() || !variable_or("KINFS_SOCKET").empty(); }

/// Returns no name if the default instance is meant.
std::string implied_instance(const std::vector<Instance>& all) {
  const auto mount = mount_above(absolute_path("."));
  const auto found = std::ranges::find(all, mount ? socket_of_mount(mount->directory, "") : "", &Instance::socket);
  return found != all.end() ? found->name : "";
}

/// Such as the share of another person on the same machine.
bool is_closed_to_user(const Instance& instance) {
  if (::access(instance.socket.c_str(), W_OK) == 0 || errno != EACCES) return false;
  const auto mounts = mounted_through(instance.socket);
  return std::ranges::none_of(mounts, [](const std::string& one) { return ::access(one.c_str(), R_OK) == 0; });
}

}  // namespace

std::vector<Instance> instances() {
  std::set<std::string> names{""};
  for (const auto& folder : {system_config_folder(""), user_config_folder("")}) {
    std::error_code error;
    for (std::filesystem::directory_iterator it(folder + "/instances", error), end; it != end; it.increment(error)) {
      if (is_instance_name(it->path().filename())) names.insert(it->path().filename());
    }
  }
  std::vector<Instance> out;
  for (const auto& name : names) {
    const auto file = has_user_host(name) ? user_config_file(name) : system_config_file(name);
    if (::access(file.c_str(), F_OK) != 0) continue;
    out.push_back({name.empty() ? kDefaultInstance : name, file, usual_socket(system_socket(name), name)});
  }
  return out;
}

std::string instance_options() {
  std::string out;
  for (const auto& one : instances()) out += (out.empty() ? "--share " : " or --share ") + one.name;
  return out;
}

Result<void> choose_instance(const std::string& option, const std::string& socket_option, InstanceBy how) {
  if (!option.empty()) ::unsetenv("KINFS_SOCKET");
  auto name = option.empty() ? variable_or(kInstanceVariable) : option;
  const bool must_exist = how != InstanceBy::kAnyName && !names_a_socket(socket_option);
  const auto all = must_exist ? instances() : std::vector<Instance>();
  if (name.empty() && !all.empty() && all.back().name != kDefaultInstance) {
    if (how == InstanceBy::kKnownName && all.size() > 1)
      return fail(Errc::kInvalid, "this command must be told its share; add " + instance_options());
    name = all.size() == 1 ? all.front().name : implied_instance(all);
  }
  if (name.empty()) return {};
  if (!is_instance_name(name)) {
    return fail(
        Errc::kInvalid,
        fmt::format("{} cannot be the name of a share; use up to 32 of a-z, 0-9, _ and -, and begin with no dash",
                    printable(name)));
  }
  if (must_exist && name != kDefaultInstance && std::ranges::count(all, name, &Instance::name) == 0) {
    return fail(Errc::kNotFound, fmt::format("no share here is called {}; `kinfs share list` lists them, and `kinfs "
                                             "share create` or `kinfs join` sets one up",
                                             name));
  }
  ::setenv(kInstanceVariable, name.c_str(), 1);
  return {};
}

void say_which_instance(const std::string& socket_option) {
  if (names_a_socket(socket_option) || instances().size() < 2 || !instance_at(usual_socket())) return;
  complain(fmt::format("this is for the share {:?}; --share NAME chooses another one", own_instance_name()));
}

bool means_all_instances(const std::string& option, const std::string& socket_option) {
  return option.empty() && variable_or(kInstanceVariable).empty() && !names_a_socket(socket_option) &&
         instances().size() > 1;
}

std::string own_instance_name() { return own_instance().empty() ? kDefaultInstance : own_instance(); }

std::optional<Instance> instance_at(const std::string& socket) {
  for (auto& one : instances()) {
    if (absolute_path(one.socket) == absolute_path(socket)) return std::move(one);
  }
  return std::nullopt;
}

InstanceScope::InstanceScope(const std::string& name) : before_(variable_or(kInstanceVariable)) {
  ::setenv(kInstanceVariable, name.c_str(), 1);
}

InstanceScope::~InstanceScope() {
  before_.empty() ? ::unsetenv(kInstanceVariable) : ::setenv(kInstanceVariable, before_.c_str(), 1);
}

int in_each_instance(const std::function<int()>& run) {
  std::optional<int> worst;
  for (const auto& one : instances()) {
    if (is_closed_to_user(one) || interrupted()) continue;
    const InstanceScope scope(one.name);
    (void)std::fflush(stdout);
    complain(fmt::format("the share {}:", one.name));
    worst = std::max(worst.value_or(kExitDone), run());
  }
  return worst ? *worst : give_up({Errc::kRefused, "all shares of this machine are closed to you; run this with sudo"});
}

std::string machine_tag_file() {
  return (::geteuid() == 0 ? system_config_folder("") : user_config_folder("")) + "/machine-tag";
}

}  // namespace kinfs::daemon
