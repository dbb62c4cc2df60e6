#include "sim/day_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "fs/merge/siblings.h"

namespace kinfs::sim {
namespace {

struct Expected {
  std::set<std::string> paths;
  std::uint32_t mode = 0;
  bool may_be_gone = false;
};

/// Adds the versions of one file, by their texts.
void expect_file(const ModelFile& a, const ModelFile& b, std::map<std::string, Expected>* out) {
  if (a.is_removed) {
    // An edit or a move wins over a removal. An edit may follow the moves before the removal.
    if (b.is_removed || (b.edited == 0 && b.moved == 0)) return;
    // A move to a name that the file had before its removal has changed nothing.
    auto& one = (*out)[b.seen.text] = {
        {b.path}, b.seen.mode, b.edited == 0 && (a.path == b.path || a.former_paths.contains(b.path))};
    if (b.moved == 0 || a.former_paths.contains(b.path)) one.paths.insert(a.path);
    return;
  }
  if (b.is_removed) return expect_file(b, a, out);
  const auto& path = a.moved > b.moved ? a.path : b.path;
  if (a.edited != 0 && b.edited != 0) {
    for (const auto* side : {&a, &b}) (*out)[side->seen.text] = {{path}, side->seen.mode};
    return;
  }
  const auto& earlier = a.chmodded > b.chmodded ? b : a;
  auto mode = (&earlier == &a ? b : a).seen.mode;
  if (earlier.chmodded != 0 && (earlier.seen.mode & 040) == 0) mode &= earlier.seen.mode | ~070U;
  if (earlier.chmodded != 0 && (earlier.seen.mode & 004) == 0) mode &= earlier.seen.mode | ~007U;
  (*out)[(a.edited != 0 ? a : b).seen.text] = {{path}, mode};
}

std::string end_of(const std::string& text) {
  return text.substr(text.size() - std::min<std::size_t>(text.size(), 24));
}

}  // namespace

std::string plain_path(const std::string& path) {
  const auto slash = path.rfind('/') + 1;
  const auto sibling = fs::parse_sibling_name(std::string_view(path).substr(slash));
  return sibling ? path.substr(0, slash) + sibling->plain_name : path;
}

std::vector<std::string> judge_merge(const std::array<ModelSide, 2>& sides, const Listing& shown) {
  std::map<std::string, Expected> expected;
  for (std::size_t side = 0; side < sides.size(); ++side) {
    for (const auto& [number, file] : sides[side]) {
      const auto other = sides[1 - side].find(number);
      expect_file(file, other == sides[1 - side].end() ? file : other->second, &expected);
    }
  }
  std::vector<std::string> out;
  std::set<std::string> found;
  for (const auto& [path, file] : shown) {
    const auto say = [&out, at = path, text = end_of(file.text)](const char* words) {
      out.push_back(fmt::format("{} with {} {}", at, text, words));
    };
    const auto one = expected.find(file.text);
    if (!found.insert(file.text).second) {
      say("is a duplicate");
    } else if (one == expected.end()) {
      say("was removed or replaced, and is back");
    } else if (!one->second.paths.contains(plain_path(path))) {
      say("is under a wrong name");
    } else if (!shown.contains(plain_path(path))) {
      say("is a sibling of nothing");
    } else if (one->second.mode != file.mode) {
      say("has a wrong mode");
    }
  }
  for (const auto& [text, one] : expected) {
    if (!found.contains(text) && !one.may_be_gone)
      out.push_back(fmt::format("{} with {} is lost", *one.paths.begin(), end_of(text)));
  }
  return out;
}

std::vector<std::string> judge_listing(const Listing& expected, const Listing& shown) {
  std::vector<std::string> out;
  const auto lacks = [&out](const Listing& all, const Listing& other, const char* words) {
    for (const auto& [path, file] : all) {
      const auto it = other.find(path);
      if (it == other.end() || it->second != file)
        out.push_back(fmt::format("{} with {}, mode {:o}, {}", path, end_of(file.text), file.mode, words));
    }
  };
  lacks(expected, shown, "is missing");
  lacks(shown, expected, "should not be there");
  return out;
}

}  // namespace kinfs::sim
