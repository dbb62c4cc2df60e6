// Encodes records, such as those of the history: their fields one after the other, as CanonicalWriter writes them.
//
// A record lists its fields in `static auto fields(auto& self)`. Fields are only ever appended, and a reader passes
// over those that it does not know. A record that has grown says in `kFirstFields` how many it must have; the others
// keep their defaults. Pure functions.
#pragma once

#include <algorithm>
#include <climits>
#include <tuple>
#include <type_traits>

#include "storage/model/record_codec.h"

namespace kinfs::fs {

template <class T>
Bytes pack(const T& record);
/// Fails with kCorrupt for bytes that pack() does not make.
template <class T>
Result<T> unpack(ByteView bytes);

template <class T>
void write_field(CanonicalWriter& out, const T& field) {
  if constexpr (std::is_scalar_v<T>) {
    out.u64(static_cast<std::uint64_t>(field));
  } else if constexpr (std::is_same_v<T, Bytes>) {
    out.bytes(field);
  } else if constexpr (std::is_same_v<T, Version>) {
    out.bytes(encode_version(field));
  } else if constexpr (std::is_same_v<T, Digest128> || std::is_same_v<T, Digest256>) {
    out.bytes(bytes_view(field));
  } else {
    out.bytes(pack(field));
  }
}

/// Takes the field from the front of `in`. Returns false if it is malformed.
template <class T>
bool read_field(ByteView& in, T& field) {
  if (in.size() < 8) return false;
  const auto number = read_be64(in);
  in.remove_prefix(8);
  if constexpr (std::is_scalar_v<T>) {
    field = static_cast<T>(number);
  } else {
    if (number > in.size()) return false;
    const auto bytes = in.substr(0, number);
    in.remove_prefix(number);
    if constexpr (std::is_same_v<T, Bytes>) {
      field = bytes;
    } else if constexpr (std::is_same_v<T, Digest128> || std::is_same_v<T, Digest256>) {
      if (bytes.size() != field.size()) return false;
      std::copy(bytes.begin(), bytes.end(), field.begin());
    } else {
      auto value = unpack<T>(bytes);
      if (!value) return false;
      field = std::move(*value);
    }
  }
  return true;
}

template <class T>
Bytes pack(const T& record) {
  CanonicalWriter out;
  if constexpr (requires { record.begin(); }) {
    for (const auto& item : record) write_field(out, item);
  } else if constexpr (requires { record.has_value(); }) {
    if (record) write_field(out, *record);
  } else {
    std::apply([&](const auto&... field) { (write_field(out, field), ...); }, T::fields(record));
  }
  return out.out();
}

template <class T>
Result<T> unpack(ByteView bytes) {
  if constexpr (std::is_same_v<T, Version>) {
    return decode_version(bytes);
  } else {
    T record;
    bool is_good = true;
    if constexpr (requires { record.begin(); }) {
      while (is_good && !bytes.empty()) is_good = read_field(bytes, record.emplace_back());
    } else if constexpr (requires { record.has_value(); }) {
      if (!bytes.empty()) is_good = read_field(bytes, record.emplace());
    } else {
      int needed = INT_MAX;
      if constexpr (requires { T::kFirstFields; }) needed = T::kFirstFields;
      const auto read = [&](auto& field) { return (--needed < 0 && bytes.empty()) || read_field(bytes, field); };
      is_good = std::apply([&](auto&... field) { return (read(field) && ...); }, T::fields(record));
    }
    if (!is_good) return corrupt("a record of the history is damaged");
    return record;
  }
}

}  // namespace kinfs::fs
