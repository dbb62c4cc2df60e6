#include "daemon/cli/setup/admission.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>

#include "cluster/net/zmq_transport.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/pasted_code.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kAdmitMs = 10'000;  // for one try
constexpr std::uint32_t kBeDialledMs = 30'000;
constexpr std::int64_t kBusyMs = 120'000;
constexpr int kBusyPauseMs = 300;

/// Asks again while the cluster is busy with another change.
Result<cluster::Admitted> ask(const cluster::Invitation& invitation, const cluster::AdmitRequest& request,
                              const std::string& listen) {
  auto guest = cluster::Guest::open(invitation, listen);
  if (!guest) return pass(std::move(guest));
  const auto deadline = detail::mono_now_ms() + kBusyMs;
  for (bool first = true;; first = false) {
    auto admitted = guest->ask(request, invitation.dials.empty() ? kAdmitMs : kBeDialledMs);
    const bool busy = !admitted && admitted.error().code == Errc::kBusy;
    if (!busy || detail::mono_now_ms() > deadline) return admitted;
    if (first) {
      const auto& why = admitted.error().text;  // its end tells the user to try again, which this loop does
      complain(fmt::format("waiting: {}", why.substr(0, why.find("; try again"))));
    }
    detail::pause_ms(kBusyPauseMs);
  }
}

/// Asks at one address after the other, and leaves the last one in `invitation`. A refusal does not end that, since
/// another host may have the address.
Result<cluster::Admitted> ask_at(const std::vector<std::string>& addresses, cluster::Invitation& invitation,
                                 const cluster::AdmitRequest& request, const std::string& listen) {
  Error all{Errc::kUnavailable, ""};
  for (const auto& address : addresses) {
    invitation.address = address;
    auto admitted = ask(invitation, request, listen);
    if (admitted) return admitted;
    const auto& error = admitted.error();
    if (error.code != Errc::kUnavailable && error.code != Errc::kRefused) return admitted;
    if (error.code == Errc::kRefused) all.code = error.code;
    if (all.text != error.text) all.text += (all.text.empty() ? "" : "\nkinfs: ") + error.text;
  }
  return tl::unexpected(std::move(all));
}

}  // namespace

Result<cluster::Invitation> invitation_of(const std::string& word) {
  if (word != "-") return find_invitation(word);
  const bool is_terminal = ::isatty(STDIN_FILENO) != 0;
  if (is_terminal) complain("paste the invitation code, and press Enter");
  if (std::cin.peek() != EOF) return read_invitation(std::cin, is_terminal);
  return fail(Errc::kInvalid,
              "this command needs the CODE that `kinfs invite` prints, as an argument or on standard input");
}

std::vector<std::string> addresses_of(const cluster::Invitation& invitation) {
  if (invitation.own_address.empty()) return {invitation.address};
  if (cluster::round_trip_ms(invitation.own_address)) return {invitation.own_address, invitation.address};
  return {invitation.address, invitation.own_address};
}

Member member_of(const cluster::KeyPair& keys, const std::string& name, const std::string& address) {
  return {cluster::node_id_of(keys.public_key), name, address, keys.public_key};
}

Result<std::vector<Member>> ask_to_admit(cluster::Invitation& invitation, const cluster::AdmitRequest& request,
                                         const std::string& listen) {
  auto admitted = ask_at(addresses_of(invitation), invitation, request, listen);
  if (!admitted) return pass(std::move(admitted));
  auto others = std::move(admitted->members);
  std::erase_if(others, [&](const Member& m) { return m.node == request.member.node; });
  for (auto& other : others) {
    if (other.public_key == invitation.public_key) other.address = invitation.address;
  }
  return others;
}

}  // namespace kinfs::daemon
