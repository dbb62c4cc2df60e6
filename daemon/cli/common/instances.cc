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
  if (!mount) return all.size() == 1 ? all.front().name : "";
  const auto found = std::ranges::find(all, socket_of_mount(mount->directory, ""), &Instance::socket);
  return found != all.end() ? found->name : "";
}

Status::Instance::State state_of_instance(const Instance& instance) {
  using enum Status::Instance::State;
  auto session = Session::open_as_user(instance.socket);
  const auto status = session ? session->status() : pass(std::move(session));
  if (status) return status->is_safe() ? kSafe : kNeedsAttention;
  return status.error().code == Errc::kAccess || status.error().code == Errc::kRefused ? kUnknown : kDown;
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
  for (const auto& one : instances()) out += (out.empty() ? "--instance " : " or --instance ") + one.name;
  return out;
}

Result<void> choose_instance(const std::string& option, const std::string& socket_option, InstanceBy how) {
  if (!option.empty()) ::unsetenv("KINFS_SOCKET");
  auto name = option.empty() ? variable_or(kInstanceVariable) : option;
  const bool must_exist = how != InstanceBy::kAnyName && !names_a_socket(socket_option);
  const auto all = must_exist ? instances() : std::vector<Instance>();
  if (name.empty() && !all.empty() && all.back().name != kDefaultInstance) {
    if (how == InstanceBy::kKnownName)
      return fail(Errc::kInvalid, "this command must be told its cluster; add " + instance_options());
    name = implied_instance(all);
  }
  if (name.empty()) return {};
  if (!is_instance_name(name)) {
    return fail(
        Errc::kInvalid,
        fmt::format("{} cannot be the name of an instance; use up to 32 of a-z, 0-9, _ and -, and begin with no dash",
                    printable(name)));
  }
  if (must_exist && name != kDefaultInstance && std::ranges::count(all, name, &Instance::name) == 0) {
    return fail(
        Errc::kNotFound,
        fmt::format(
            "no instance here is called {}; `kinfs status` lists them, and `kinfs init` or `kinfs join` sets one up",
            name));
  }
  ::setenv(kInstanceVariable, name.c_str(), 1);
  return {};
}

void say_which_instance(const std::string& socket_option) {
  if (names_a_socket(socket_option) || instances().size() < 2) return;
  complain(fmt::format("this is for the instance {:?}; --instance NAME chooses another one",
                       own_instance().empty() ? kDefaultInstance : own_instance()));
}

std::vector<Status::Instance> status_of_instances() {
  std::vector<Status::Instance> out;
  const auto all = instances();
  if (all.size() == 1 && all.front().name == kDefaultInstance) return out;
  out.reserve(all.size());
  for (const auto& one : all)
    out.push_back({one.name, one.socket, state_of_instance(one), mounted_through(one.socket)});
  return out;
}

}  // namespace kinfs::daemon
