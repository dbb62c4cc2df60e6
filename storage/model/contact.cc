#include "storage/model/contact.h"

#include "storage/model/record.pb.h"

namespace kinfs {

Bytes encode_contacts(const ContactBook& book, std::uint64_t boot) {
  record::ContactBook p;
  p.set_boot(boot);
  p.set_departures(book.departures);
  p.set_is_kept(book.is_kept);
  for (const auto& [node, contact] : book.members) {
    auto& to = *p.add_member();
    to.set_node(static_cast<std::uint64_t>(node));
    to.set_listed_at(contact.listed_at);
    to.set_left(contact.left);
    to.set_listed_clock(contact.listed_clock.value);
    to.set_left_clock(contact.left_clock.value);
    to.set_sent_from(contact.sent_from);
    to.set_sent_until(contact.sent_until);
  }
  return p.SerializeAsString();
}

ContactBook decode_contacts(ByteView bytes, std::uint64_t boot) {
  record::ContactBook p;
  if (!p.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return {};
  ContactBook book{p.departures(), p.is_kept() && p.boot() == boot, {}};
  if (!book.is_kept) return book;
  for (const auto& c : p.member()) {
    book.members[NodeId{c.node()}] = {c.listed_at(),    c.left(),      {c.listed_clock()},
                                      {c.left_clock()}, c.sent_from(), c.sent_until()};
  }
  return book;
}

}  // namespace kinfs
