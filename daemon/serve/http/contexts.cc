#include "daemon/serve/http/contexts.h"

#include <algorithm>

namespace kinfs::daemon {
namespace {

Digest128 seal_of(const RowKey& row, const CausalContext& past, ByteView seal_key) {
  CanonicalWriter text;
  text.bytes(seal_key).u64(static_cast<std::uint64_t>(row.volume)).bytes(row.partition_key).u64(past.nodes().size());
  for (const auto& part : past.nodes()) text.u64(static_cast<std::uint64_t>(part.key)).u64(part.after).u64(part.last);
  return short_sha256(text.out());
}

}  // namespace

std::string context_text(const RowKey& row, const ShownValues& shown, ByteView seal_key) {
  constexpr std::size_t kPartsOfNode = 3, kMostParts = 32;
  ContextToken token{shown.dots};
  auto parts = shown.past.nodes();
  // The latest of each node come last, whether they are undated or not.
  std::ranges::sort(parts, {}, [](const Interval<NodeId>& part) {
    return Dot{part.key, part.last % Dot::kFirstUndated};
  });
  for (const auto& part : parts) {
    const auto is_inside = [&](const Dot& d) {
      return d.node == part.key && d.counter > part.after && d.counter <= part.last;
    };
    if (token.context.nodes().size() < kMostParts && std::ranges::any_of(shown.dots, is_inside))
      token.context.add(part);
  }
  for (std::size_t i = 0; i < parts.size() && token.context.nodes().size() < kMostParts; ++i) {
    if (i + kPartsOfNode >= parts.size() || parts[i + kPartsOfNode].key != parts[i].key) token.context.add(parts[i]);
  }
  token.seal = seal_of(row, token.context, seal_key);
  return encode_token(token, row);
}

std::string entity_tag(const RowKey& row, const ShownValues& shown) {
  return '"' + encode_token({shown.dots}, row) + '"';
}

Result<ShownValues> shown_by(std::string_view text, const RowKey& row, ByteView seal_key) {
  if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"')) text = text.substr(1, text.size() - 2);
  auto token = decode_token(std::string(text), row);
  if (!token) return pass(std::move(token));
  // The time of this comparison tells something of a hash alone.
  const bool is_sealed = token->seal && token->context.clients().empty() &&
                         sha256(bytes_view(*token->seal)) == sha256(bytes_view(seal_of(row, token->context, seal_key)));
  return ShownValues{std::move(token->shown), is_sealed ? std::move(token->context) : CausalContext()};
}

std::optional<TagList> tags_in(std::string_view text, bool takes_weak, const RowKey& row, ByteView seal_key) {
  if (text == "*") return TagList{.is_any = true};
  const auto skip = [&](const char* any) { text.remove_prefix(std::min(text.size(), text.find_first_not_of(any))); };
  skip(", \t");
  if (text.empty()) return std::nullopt;
  TagList out;
  for (; !text.empty(); skip(", \t")) {
    const bool is_weak = text.starts_with("W/\"");
    if (is_weak) text.remove_prefix(2);
    const bool is_quoted = text.starts_with('"');
    const auto end = is_quoted ? text.find('"', 1) : text.find_first_of(", \t");
    if (is_quoted && end == std::string_view::npos) return std::nullopt;
    const auto tag = text.substr(0, is_quoted ? end + 1 : end);
    text.remove_prefix(tag.size());
    skip(" \t");
    auto state = tag == "none" ? Result<ShownValues>() : shown_by(tag, row, seal_key);
    if ((!state && !is_quoted) || (!text.empty() && !text.starts_with(','))) return std::nullopt;
    out.has_foreign |= !state;
    if (state && (takes_weak || !is_weak)) out.states.push_back(std::move(*state));
  }
  return out;
}

}  // namespace kinfs::daemon
