#include "proto/raft/message.h"

#include "proto/records/codec.h"

namespace ginnel::raft {

std::optional<Message> parse_message(ConstBytes body) {
  return records::decode<Message>(body, [](const Message& x) {
    const auto* request = std::get_if<RequestVote>(&x.payload);
    if (request && request->campaign > Campaign::kTransfer) return false;
    return x.config.generation.contains(x.term) &&
           (!x.certificate || is_well_formed(*x.certificate));
  });
}

std::optional<Announcement> parse_announcement(ConstBytes body) {
  return records::decode<Announcement>(body, [](const Announcement& x) {
    return x.outage <= Outage::kExternal && (!x.certificate || is_well_formed(*x.certificate));
  });
}

std::optional<ExternalLeader> parse_external_leader(ConstBytes body) {
  return records::decode<ExternalLeader>(body, [](const ExternalLeader& x) {
    return x.id.is_hub() && x.fence < make_fence(kTermMax + 1);
  });
}

}  // namespace ginnel::raft
