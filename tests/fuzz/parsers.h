// The parsers of kinfs, in groups, for libFuzzer.
#pragma once

#include <map>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs::fuzz {

struct Parser {
  void (*parse)(const Bytes& input);  // aborts if what it has read cannot be written and read again
  std::vector<Bytes> samples = {};    // well-formed inputs to start from
};
/// By the names in CMakeLists.txt.
std::map<std::string, Parser> parsers();

}  // namespace kinfs::fuzz
