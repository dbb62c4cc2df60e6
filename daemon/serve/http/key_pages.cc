#include "daemon/serve/http/key_pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "daemon/base/numbers.h"
#include "storage/base/base64.h"

namespace kinfs::daemon {
namespace {

constexpr int kMostAnswersOfPage = 4;  // each has at most about 1 MiB

/// Turns base64 into characters that a URL takes as they are, and back.
std::string swap_url_digits(std::string text) {
  constexpr std::string_view kFrom = "+/=-_~", kTo = "-_~+/=";
  for (char& c : text) {
    if (const auto at = kFrom.find(c); at != std::string_view::npos) c = kTo[at];
  }
  return text;
}

}  // namespace

Result<KeyPage> KeyPage::begin(Volume volume, std::string_view query) {
  KeyPage out;
  out.next_.volume = std::move(volume);
  Bytes position;
  while (!query.empty()) {
    auto rest = take_until(query, '&');
    const auto name = take_until(rest, '=');
    std::string encoded(rest);
    std::ranges::replace(encoded, '+', ' ');
    auto value = percent_decoded(encoded, name);
    if (!value) return pass(std::move(value));
    if (name == "prefix") {
      out.next_.prefix = std::move(*value);
    } else if (name == "page") {
      position = std::move(*value);
    } else if (name == "limit") {
      const auto limit = parse_decimal(*value).value_or(0);
      if (limit < 1) return fail(Errc::kInvalid, fmt::format("limit is '{}'; it takes a number from 1 on", *value));
      out.limit_ = std::min(static_cast<std::size_t>(limit), kMostKeys);
    } else {
      return fail(Errc::kInvalid, fmt::format("a list has no parameter '{}', only prefix, limit and page", name));
    }
  }
  if (position.empty()) return out;
  return out.go_to(position).map([&] { return out; });
}

/// A position is the number of a partition, or a dot and the last key.
Result<void> KeyPage::go_to(std::string_view position) {
  const auto key = from_base64(swap_url_digits(std::string(position.substr(1))));
  const auto partition = parse_decimal(position).value_or(-1);
  if (position.starts_with('.') && key && key->starts_with(next_.prefix)) {
    go_after(*key);
  } else if (partition >= 0 && partition < kPartitions) {
    next_.from.partition = static_cast<std::uint16_t>(partition);
  } else {
    return fail(Errc::kInvalid, "page must be the value of 'next' in the last page, with the same prefix");
  }
  return {};
}

void KeyPage::go_after(Bytes key) {
  const auto row = row_key_of(next_.volume, key);
  next_.from.partition = partition_of(row.volume, row.partition_key);
  next_.from.after = std::move(key);
}

bool KeyPage::wants_more() const {
  return !next_.from.is_end() && keys_.size() < limit_ && answers_ < kMostAnswersOfPage;
}

void KeyPage::take(KeysCall::Response answer) {
  ++answers_;
  std::ranges::move(answer.keys, std::back_inserter(keys_));
  next_.from = std::move(answer.next);
  if (keys_.size() <= limit_) return;
  keys_.resize(limit_);
  go_after(keys_.back());
}

HttpResponse KeyPage::response() const {
  nlohmann::json body{{"keys", keys_}, {"keys_base64", nlohmann::json::array()}};
  for (const auto& key : keys_) body["keys_base64"].push_back(to_base64(key));
  if (!next_.from.is_end())
    body["next"] =
        next_.from.after ? "." + swap_url_digits(to_base64(*next_.from.after)) : std::to_string(next_.from.partition);
  HttpResponse out{200, body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"};
  out.headers.emplace_back("Cache-Control", "no-store");
  return out;
}

}  // namespace kinfs::daemon
