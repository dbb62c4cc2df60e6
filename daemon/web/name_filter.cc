#include "daemon/web/name_filter.h"

#include <unicase.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <iterator>
#include <memory>
#include <sstream>

namespace kinfs::daemon {
namespace {

/// The compatible form also turns wide and unbreakable spaces into plain ones.
std::string case_folded(std::string_view text) {
  std::size_t size = 0;
  const std::unique_ptr<std::uint8_t, decltype(&std::free)> folded(
      ::u8_casefold(reinterpret_cast<const std::uint8_t*>(text.data()), text.size(), nullptr, UNINORM_NFKC, nullptr,
                    &size),
      &std::free);
  return {folded.get(), folded.get() + size};
}

}  // namespace

NameFilter::NameFilter(std::string_view typed) {
  std::istringstream words(case_folded(typed));
  words_.assign(std::istream_iterator<std::string>(words), {});
}

bool NameFilter::fits(std::string_view name) const {
  if (words_.empty()) return true;
  const auto folded = case_folded(name);
  return std::ranges::all_of(words_, [&](const std::string& word) { return folded.find(word) != std::string::npos; });
}

}  // namespace kinfs::daemon
