// The filter of the page's lists.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kinfs::daemon {

/// A name fits if it contains each typed word. Capitals do not count in any script, nor does the way in which a letter
/// and its accent are composed.
class NameFilter {
 public:
  explicit NameFilter(std::string_view typed = {});
  /// `name` may be any bytes.
  bool fits(std::string_view name) const;

 private:
  std::vector<std::string> words_;
};

}  // namespace kinfs::daemon
