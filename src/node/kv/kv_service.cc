#include "node/kv/kv_service.h"

namespace ginnel::node {
namespace {

// No higher than the limit of any other user of the control stream, which would then starve.
constexpr std::size_t kKvBacklogBytes = std::size_t{16} << 10;

}  // namespace

KvService::KvService(const NodeContext& context, const LocalIdentity& own,
                     const records::Authority& authority, const RecordService& records, Rng rng)
    : Component(context),
      authority_(authority),
      client_(context, own, authority, location_, std::move(rng)) {
  if (config_.hub && !own.uses_shared_secret())
    server_ = std::make_unique<KvServer>(context, authority, records, location_);
}

void KvService::handle_request(Instant now, const Session& session, ConstBytes body) {
  auto request = out_.parsed(kv::parse_request(body));
  if (request && server_) server_->handle_request(now, *session.id, *std::move(request));
}

void KvService::handle_response(Instant now, const Session& session, ConstBytes body) {
  if (auto reply = out_.parsed(kv::parse_reply(body)))
    client_.handle_reply(now, *session.id, *std::move(reply));
}

void KvService::handle_session_reset(Instant now, const Id& peer) {
  if (peer.is_hub()) client_.handle_hub_lost(now, peer);
  if (server_) server_->handle_session_down(peer);
}

void KvService::handle_hubs_changed(Instant now) {
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (session->id && !session->is_to_online_hub()) client_.handle_hub_lost(now, *session->id);
  }
}

void KvService::handle_records(Instant now) {
  location_ = authority_.store_location();
  if (server_) server_->handle_location(now);
}

void KvService::pump(Instant now) {
  while (server_) {
    if (auto reply = server_->poll_reply(now, self_.id)) {
      client_.handle_reply(now, self_.id, *std::move(reply));
    } else if (auto request = client_.poll_request(now, self_.id)) {
      server_->handle_request(now, self_.id, *std::move(request));
    } else {
      return;
    }
  }
}

void KvService::pump(Instant now, Session& session) {
  using wire::ControlType;
  if (!session.id || !session.is_ready() || !session.has_streams()) return;
  while (SessionTable::control_outstanding(session) < kKvBacklogBytes) {
    if (const auto reply = server_ ? server_->poll_reply(now, *session.id) : std::nullopt) {
      sessions_.send_control(session, ControlType::kKvResponse, kv::encode(*reply));
    } else if (const auto request = client_.poll_request(now, *session.id)) {
      sessions_.send_control(session, ControlType::kKvRequest, kv::encode(*request));
    } else {
      return;
    }
  }
}

void KvService::handle_timeout(Instant now) {
  client_.handle_timeout(now);
  if (server_) server_->handle_timeout(now);
}

std::optional<Instant> KvService::next_timeout() const {
  return earlier(client_.next_timeout(), server_ ? server_->next_timeout() : std::nullopt);
}

}  // namespace ginnel::node
