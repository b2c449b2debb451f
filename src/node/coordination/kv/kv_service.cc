#include "node/coordination/kv/kv_service.h"

namespace ginnel::node {

KvService::KvService(const NodeContext& context, MessageSender& sender, MessageReceiver& receiver,
                     const LocalIdentity& own, const records::Authority& authority,
                     const RecordService& records, Rng rng)
    : Component(context),
      authority_(authority),
      client_(context, sender, own, authority, location_, std::move(rng)) {
  if (config_.hub && !own.uses_shared_secret())
    server_ = std::make_unique<KvServer>(context, sender, receiver, authority, records, location_);
}

void KvService::handle_peer_restarted(const Id& peer) {
  if (server_) server_->drop_polls(peer);
}

void KvService::handle_hubs_changed(Instant now) {
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (session->id && !session->is_to_online_hub()) client_.handle_hub_offline(now, *session->id);
  }
}

void KvService::handle_records(Instant now) {
  location_ = authority_.store_location();
  if (server_) server_->handle_location(now);
}

bool KvService::pump(Instant now) {
  bool had_events = false;
  for (; const auto event = out_.poll_kv_event(); had_events = true) {
    if (const auto* result = std::get_if<RequestCompleted>(&*event)) {
      client_.handle_result(now, *result);
    } else if (const auto* ready = std::get_if<RequestReady>(&*event)) {
      server_->handle_ready(*ready);
    } else {
      server_->handle_reply_settled(std::get<BatchSettled>(*event).call);
    }
  }
  const bool has_served = server_ && server_->pump(now);
  return had_events || has_served;
}

void KvService::handle_timeout(Instant now) {
  pump(now);  // a reply that has arrived is not late
  client_.handle_timeout(now);
  if (server_) server_->handle_timeout(now);
}

std::optional<Instant> KvService::next_timeout() const {
  return earlier(client_.next_timeout(), server_ ? server_->next_timeout() : std::nullopt);
}

}  // namespace ginnel::node
