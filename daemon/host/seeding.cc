#include "daemon/host/seeding.h"

#include "storage/model/record_codec.h"

namespace kinfs::daemon {

std::vector<Command> Seeding::commands() {
  constexpr std::int64_t kDeferMs = 600'000;
  const auto defer = [this](const Arguments& arguments) {
    node_.defer_blocks(arguments == Arguments{"yes"} ? kDeferMs : 0);
    return Bytes("{}");
  };
  return {{"defer-blocks", Access::kUsers, answer_with(defer), Command::When::kAtOnce},
          {"seed-block", Access::kUsers, std::bind_front(&Seeding::seed, this)}};
}

void Seeding::seed(const Call& call, const Reply& reply) {
  const auto& arguments = call.arguments;
  auto key = parse_block_key(arguments.empty() ? Bytes() : arguments.front());
  if (!key || key->volume != kVolumeHome) return reply(Error{Errc::kInvalid, "seed-block takes the key of a block"});
  Bytes bytes;
  for (std::size_t i = 1; i < arguments.size(); ++i) bytes += arguments[i];
  const auto answer = [reply](cluster::Answer said) {
    reply(std::holds_alternative<Error>(said) ? std::move(said) : to_answer(Bytes("{}")));
  };
  access_.request(cluster::PutBlockRequest{.key = std::move(*key), .bytes = share(std::move(bytes)), .is_seed = true},
                  NodeAccess::kTimeoutMs, answer);
}

}  // namespace kinfs::daemon
