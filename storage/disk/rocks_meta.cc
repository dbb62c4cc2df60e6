#include "storage/disk/rocks_meta.h"

#include "storage/disk/rocks_options.h"

namespace kinfs {
namespace {

// More keys in kMeta, beside kMetaKey.
constexpr ByteView kContactsKey = "contacts";
constexpr ByteView kDatesSumKey = "dates-sum";

}  // namespace

Result<std::optional<NodeMeta>> read_meta(const ReadMetaKey& read) {
  auto value = read(kMetaKey);
  if (!value) return pass(std::move(value));
  if (!*value) return std::nullopt;
  auto meta = decode_meta(**value);
  if (!meta) return pass(std::move(meta));
  const auto contacts = read(kContactsKey).value_or(std::nullopt);
  meta->contacts = decode_contacts(contacts.value_or(Bytes()), meta->boot);
  const auto dates = read(kDatesKey).value_or(std::nullopt);
  meta->dates = decode_dot_dates(dates.value_or(Bytes())).value_or(DotDates());  // gossip brings them again
  return std::move(*meta);
}

void write_meta(const NodeMeta& meta, const ReadMetaKey& read, rocksdb::ColumnFamilyHandle* family,
                rocksdb::WriteBatch& out) {
  out.Put(family, slice(kMetaKey), encode_meta(meta));
  out.Put(family, slice(kContactsKey), encode_contacts(meta.contacts, meta.boot));
  // The dates may be many, and seldom change.
  const auto sum = std::to_string(meta.dates.sum());
  if (read(kDatesSumKey).value_or(Bytes()).value_or("0") != sum) {
    out.Put(family, slice(kDatesSumKey), sum);
    out.Put(family, slice(kDatesKey), encode_dot_dates(meta.dates));
  }
}

}  // namespace kinfs
