// kinfs token create, list, revoke: the bearer tokens of the HTTP interface. Each function returns the exit code.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

struct TokenOptions {
  std::string name;  // revoke: an id, a name or a whole token
  std::vector<std::string> volumes;
  bool read_only = false;
  bool json = false;
};

int token_create(const std::string& socket, const TokenOptions& options);
int token_list(const std::string& socket, const TokenOptions& options);
int token_revoke(const std::string& socket, const TokenOptions& options);

}  // namespace kinfs::daemon
