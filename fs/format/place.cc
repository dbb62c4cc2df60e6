#include "fs/format/place.h"

#include <algorithm>
#include <iterator>

#include "fs/format/format.pb.h"
#include "fs/format/parse.h"

namespace kinfs::fs {
namespace {

constexpr int kMostRead = 1000;  // moves of one version, and void ones

Hlc clock_of(const Move& move) { return move.clock; }
Hlc clock_of(Hlc void_move) { return void_move; }

/// Keeps `all` ascending and unique, and its last kMostMoves. The first place stays: all other moves may become void.
template <class T>
void settle(std::vector<T>& all) {
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  if (all.size() <= kMostMoves) return;
  const auto from = all.begin() + (clock_of(all.front()) == Hlc{} ? 1 : 0);
  all.erase(from, from + static_cast<std::ptrdiff_t>(all.size() - kMostMoves));
}

}  // namespace

const Move* DirectoryPlace::now() const {
  const auto counts = [this](const Move& move) {
    return !std::binary_search(void_moves.begin(), void_moves.end(), move.clock);
  };
  const auto it = std::find_if(moves.rbegin(), moves.rend(), counts);
  return it == moves.rend() ? nullptr : &*it;
}

bool DirectoryPlace::is_at(const DirectoryId& parent, std::string_view name) const {
  const auto* move = now();
  return move != nullptr && move->parent == parent && move->name == name;
}

void DirectoryPlace::add(Move move) {
  moves.push_back(std::move(move));
  settle(moves);
}

Bytes place_key() { return Bytes(1, '\0'); }

Bytes encode(const DirectoryPlace& place) {
  format::DirectoryPlace out;
  for (const auto& move : place.moves) {
    auto& to = *out.add_moves();
    to.set_clock(move.clock.value);
    to.mutable_parent()->assign(move.parent.begin(), move.parent.end());
    to.set_name(move.name);
  }
  for (const auto clock : place.void_moves) out.add_void_moves(clock.value);
  out.set_changed(place.life.changed.value);
  out.set_mended(place.life.mended);
  out.set_removed(place.life.removed);
  return out.SerializeAsString();
}

Result<DirectoryPlace> decode_place(ByteView bytes) {
  format::DirectoryPlace in;
  if (auto ok = parse(in, bytes, "a directory's place"); !ok) return pass(std::move(ok));
  if (in.moves_size() > kMostRead || in.void_moves_size() > kMostRead) return corrupt("a directory has too many moves");
  DirectoryPlace out;
  for (const auto& from : in.moves()) {
    Move move{Hlc{from.clock()}, {}, from.name()};
    if (from.parent().size() != move.parent.size() || from.name().empty()) {
      return corrupt("a directory has moved to no name");
    }
    std::copy(from.parent().begin(), from.parent().end(), move.parent.begin());
    out.moves.push_back(std::move(move));
  }
  for (const auto clock : in.void_moves()) out.void_moves.push_back(Hlc{clock});
  settle(out.moves);
  settle(out.void_moves);
  out.life = {Hlc{in.changed()}, in.mended(), in.removed()};
  return out;
}

DirectoryPlace merge_places(const Row& row) {
  DirectoryPlace out;
  for (const auto& version : row.versions) {
    auto one = version.tombstone ? Result<DirectoryPlace>(DirectoryPlace{}) : decode_place(version.value);
    if (!one) continue;
    std::move(one->moves.begin(), one->moves.end(), std::back_inserter(out.moves));
    out.void_moves.insert(out.void_moves.end(), one->void_moves.begin(), one->void_moves.end());
    out.life = std::max(out.life, one->life);
  }
  settle(out.moves);
  settle(out.void_moves);
  return out;
}

}  // namespace kinfs::fs
