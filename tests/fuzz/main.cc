// Connects libFuzzer to one group of parsers.h. To replay a finding: KINFS_PARSER=rows kinfs-fuzz FILE
#include <fmt/format.h>

#include <cstdint>
#include <cstdlib>
#include <fstream>

#include "parsers.h"

namespace {

constexpr std::size_t kEdges = 1 << 16;
[[gnu::section("__libfuzzer_extra_counters"), gnu::used]] std::uint8_t edges[kEdges];
std::uintptr_t last_block = 0;
kinfs::fuzz::Parser chosen;

}  // namespace

// g++ calls this in each basic block. libFuzzer's own function of that name only says that it is not supported.
void count_edge() asm("__wrap___sanitizer_cov_trace_pc");
[[gnu::no_sanitize_coverage, gnu::no_sanitize("address", "undefined")]] void count_edge() {
  const auto block = reinterpret_cast<std::uintptr_t>(__builtin_return_address(0)) * 0x9e3779b97f4a7c15 >> 40;
  ++edges[(block ^ last_block) % kEdges];
  last_block = block >> 1;
}

// g++ also traces comparisons of floating-point numbers, for which libFuzzer has no use.
void skip_floats(float, float) asm("__sanitizer_cov_trace_cmpf");
void skip_floats(float /*a*/, float /*b*/) {}
void skip_doubles(double, double) asm("__sanitizer_cov_trace_cmpd");
void skip_doubles(double /*a*/, double /*b*/) {}

extern "C" int LLVMFuzzerInitialize(int* /*argc*/, char*** /*argv*/) {
  const char* name = std::getenv("KINFS_PARSER");
  const auto all = kinfs::fuzz::parsers();
  if (name == nullptr || !all.contains(name)) {
    fmt::print(stderr, "kinfs-fuzz: set KINFS_PARSER to one of the names in tests/fuzz/CMakeLists.txt\n");
    std::exit(2);
  }
  chosen = all.at(name);
  int number = 0;
  for (const auto& sample : chosen.samples) std::ofstream(fmt::format("{}/sample{}", name, ++number)) << sample;
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const char* data, std::size_t size) {
  last_block = 0;
  chosen.parse({data, size});
  return 0;
}
