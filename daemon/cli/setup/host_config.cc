#include "daemon/cli/setup/host_config.h"

#include <fmt/format.h>

#include <sstream>

#include "cluster/net/names.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kNodeSection = "[node]";

std::string without_indent(const std::string& line) {
  const auto begin = line.find_first_not_of(" \t");
  return begin == std::string::npos ? "" : line.substr(begin);
}

/// Returns the offset of the = in the line that sets TABLE.KEY; npos if there is none.
std::size_t find_setting(const std::string& text, const std::string& table, const std::string& key) {
  std::istringstream lines(text);
  std::string section;
  std::size_t offset = 0;
  for (std::string line; std::getline(lines, line); offset += line.size() + 1) {
    const auto end = line.find_first_of("=#");
    auto name = line.substr(0, end);
    std::erase_if(name, [](char c) { return std::string_view(" \t\r\"'").find(c) != std::string_view::npos; });
    if (name.starts_with('[')) section = name;
    if (section.empty() ? name == fmt::format("{}.{}", table, key) : section == "[" + table + "]" && name == key)
      return offset + end;
  }
  return std::string::npos;
}

std::string with_value_at(std::string text, std::size_t at, const std::string& value) {
  return text.replace(at, text.find('\n', at) - at, "= " + toml_string(value));
}

/// Returns the line for node.listen; empty when the default suits the address.
std::string listen_line(const ClusterPart& part) {
  const auto parsed = parse_address(part.address);
  if (!parsed) return "";
  // 0.0.0.0 listens only on IPv4; [::] listens on both.
  const bool on_both = parsed->first.starts_with('[') || (part.has_ipv6 && !cluster::is_number(parsed->first));
  const auto listen = cluster::address_of(on_both ? "[::]" : "0.0.0.0", parsed->second);
  return listen == Config().listen ? "" : fmt::format("listen = {}\n", toml_string(listen));
}

/// Adds a line to the section [node], or a new section if there is none: TOML allows each section only once.
std::string with_node_line(const std::string& text, const std::string& added) {
  std::string out;
  bool done = added.empty();
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    out += line + '\n';
    if (done || !without_indent(line).starts_with(kNodeSection)) continue;
    out += added;
    done = true;
  }
  return done ? out : fmt::format("{}\n{}\n{}", out, kNodeSection, added);
}

}  // namespace

std::string full_address(const std::string& word, std::uint16_t port) {
  if (word.find("://") != std::string::npos) return word;
  const auto colon = word.rfind(':');
  const bool has_port = colon != std::string::npos && colon > 0 && word.find(']', colon) == std::string::npos &&
                        (word.find(':') == colon || word[colon - 1] == ']');
  if (has_port) return "tcp://" + word;
  const bool bare_ipv6 = word.find(':') != std::string::npos && word.front() != '[';
  return bare_ipv6 ? fmt::format("tcp://[{}]:{}", word, port) : fmt::format("tcp://{}:{}", word, port);
}

bool has_node_key(const std::string& text, const std::string& key) {
  return find_setting(text, "node", key) != std::string::npos;
}

std::string with_node_key(const std::string& text, const std::string& key, const std::string& value) {
  const auto at = find_setting(text, "node", key);
  if (at == std::string::npos) return with_node_line(text, fmt::format("{} = {}\n", key, toml_string(value)));
  return with_value_at(text, at, value);
}

std::string with_cluster_address(const std::string& text, const std::string& address) {
  const auto at = find_setting(text, "cluster", "address");
  return at == std::string::npos ? text : with_value_at(text, at, address);
}

std::string with_members(const std::string& text, const std::vector<Member>& members) {
  std::string out;
  bool is_of_member = false;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const auto words = without_indent(line);
    if (words.starts_with('[')) is_of_member = words.starts_with("[[cluster.member]]");
    if (!is_of_member || words.starts_with('#')) out += line + '\n';
  }
  for (const auto& m : members) {
    out += fmt::format("\n[[cluster.member]]\nname = {}\naddress = {}\npublic_key = {}\n", toml_string(m.name),
                       toml_string(m.address), toml_string(to_hex(m.public_key)));
  }
  return out;
}

std::string config_text(const std::optional<std::string>& before, const std::string& name, const ClusterPart& part) {
  auto text = before.value_or(
      fmt::format("# The configuration of kinfsd on this host: kinfs.toml(5). Every other key has a default.\n"
                  "{}\nname = {}\n",
                  kNodeSection, toml_string(name)));
  text = with_node_line(text, has_node_key(text, "listen") ? "" : listen_line(part));
  text += fmt::format("\n[cluster]\nid = {}\nby_invitation = true\naddress = {}\nadmins = \"owner\"\n",
                      toml_string(part.cluster_id), toml_string(part.address));
  text = with_members(text, part.others);
  if (part.copies != 3) text += fmt::format("\n[quorum]\nn = {}\n", part.copies);
  return text;
}

}  // namespace kinfs::daemon
