#include "daemon/cli/people/register.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/net/socket_client.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/kv/writes.h"
#include "daemon/cli/people/directory_service.h"
#include "fs/format/fields.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kBindingsRow = "bound";

struct Bindings {
  bool keeps_numbers = false;
  std::string people;  // People::text()
  static auto fields(auto& v) { return std::tie(v.keeps_numbers, v.people); }
};

/// Two hosts may have bound their accounts apart. The earlier one keeps a name or a number that both have taken.
void take_bindings(Row row, Register& out) {
  std::ranges::stable_sort(row.versions, {}, &Version::hlc);
  for (const auto& version : row.versions) {
    const auto one = fs::unpack<Bindings>(version.value);
    const auto people = one.and_then([](const Bindings& read) { return fs::People::parse(read.people); });
    if (!people) continue;
    out.exists = true;
    out.keeps_numbers = one->keeps_numbers;
    for (const auto& [name, number] : people->bound.users) fs::Accounts::add(out.bound.users, name, number);
    for (const auto& [name, number] : people->bound.groups) fs::Accounts::add(out.bound.groups, name, number);
  }
}

/// Unlike put_value(), it prints nothing of absent hosts.
Result<void> put_people_row(Session& session, const std::string& name, Bytes value) {
  const RowKey key{kVolumeHome, kPeoplePartition, name};
  auto begun = session.begin(key);
  if (!begun) return pass(std::move(begun));
  const auto& row = begun->got.row;
  auto version = new_version(begun->by, row);
  version.value = std::move(value);
  auto base = superseding(row, dots_to_supersede(row, /*all=*/true));
  return session.put(key, std::move(base), std::move(version), {.sync = true}).map([](const PutResult&) {});
}

/// The machine's own id would not do: images of a system often share it.
std::string machine_tag(const std::string& socket) {
  if (!instance_at(socket)) return "";
  const auto file = machine_tag_file();
  // It fails if the file is there already. After any other failure, the machine stays unknown.
  (void)create_whole_file(file, fmt::format("{:016x}{:016x}\n", cluster::fresh_random(), cluster::fresh_random()),
                          0644);
  return read_small(file);
}

}  // namespace

std::optional<HostPeople> host_people_in(const Row& row) {
  const auto last = std::ranges::max_element(row.versions, {}, &Version::hlc);
  auto found = last != row.versions.end() ? fs::unpack<HostPeople>(last->value) : corrupt("it has no version");
  return found ? std::optional(std::move(*found)) : std::nullopt;
}

std::vector<std::string> Register::hosts_of(const std::string& name, bool is_group, const std::string& self) const {
  std::set<std::string> out;
  for (const auto& [id, one] : hosts) {
    if (id != self && std::ranges::count(is_group ? one.groups : one.users, name) != 0) out.insert(one.host);
  }
  return {out.begin(), out.end()};
}

bool Register::bind(const fs::Accounts& accounts) {
  bool has_bound = false;
  for (const bool is_group : {false, true}) {
    for (const auto& [name, number] : is_group ? accounts.groups : accounts.users) {
      const auto has_hashed = [&, wanted = name](const auto& one) {
        return one.second.goes_by_names &&
               std::ranges::count(is_group ? one.second.groups : one.second.users, wanted) != 0;
      };
      if (std::ranges::none_of(hosts, has_hashed))
        has_bound |= fs::Accounts::add(is_group ? bound.groups : bound.users, name, number);
    }
  }
  return has_bound;
}

Result<Register> read_register(Session& session) {
  Register out;
  for (Bytes from;;) {
    auto page = session.call([&](auto& c) { return c.scan(kVolumeHome, kPeoplePartition, from, {}); });
    if (!page) return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      if (key == kBindingsRow) {
        take_bindings(row, out);
      } else if (auto host = host_people_in(row)) {
        out.hosts[key] = std::move(*host);
      }
    }
    if (page->complete || page->rows.empty()) return out;
    from = page->rows.back().first + '\0';
  }
}

Result<void> write_bindings(Session& session, const Register& known) {
  return put_people_row(session, kBindingsRow, fs::pack(Bindings{known.keeps_numbers, fs::People{known.bound}.text()}));
}

Result<void> register_host(Session& session, const std::string& socket, const std::optional<fs::People>& people) {
  const auto status = session.status();
  if (!status) return tl::unexpected(status.error());
  const auto known = people.value_or(fs::People());
  HostPeople own{status->node.name, machine_tag(socket), people.has_value(), known.text()};
  const auto local = fs::Accounts::of_this_machine();
  for (const auto& [name, number] : local.users) own.users.push_back(known.name_in_cluster(name));
  for (const auto& [name, number] : local.groups) own.groups.push_back(known.name_in_cluster(name));
  own.has_directory_service = has_directory_service();
  return put_people_row(session, status->node.id, fs::pack(own));
}

}  // namespace kinfs::daemon
