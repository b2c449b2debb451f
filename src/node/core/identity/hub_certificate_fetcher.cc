#include "node/core/identity/hub_certificate_fetcher.h"

#include <utility>

#include "base/timers.h"

namespace ginnel::node {

void HubCertificateFetcher::start(Instant now, std::size_t hub, std::vector<Endpoint> endpoints) {
  Query& query = queries_[hub];
  if (query.endpoints == endpoints) return;
  query.endpoints = std::move(endpoints);
  query.next = 0;
  query.paused_until.reset();
  query.retry.stop();
  if (!query.endpoints.empty()) query.retry.start(now);
}

void HubCertificateFetcher::fetch_over_tcp(Instant now, std::size_t hub, const Endpoint& at) {
  const auto it = queries_.find(hub);
  if (it == queries_.end() || it->second.paused_until) return;
  Query& query = it->second;
  const auto match = std::ranges::find(query.endpoints, at);
  if (match == query.endpoints.end()) return;
  query.next = static_cast<std::size_t>(match - query.endpoints.begin());
  query.path = kTcp;
  query.retry.start(now);
}

void HubCertificateFetcher::pause(std::size_t hub, Instant at) {
  const auto it = queries_.find(hub);
  if (it == queries_.end()) return;
  it->second.retry.stop();
  it->second.paused_until = at;
}

void HubCertificateFetcher::set_backoff(Instant now, Nanoseconds backoff) {
  if (std::exchange(backoff_, backoff) <= backoff) return;
  for (auto& [hub, query] : queries_) {
    if (query.retry.is_running()) query.retry.start(now);
  }
}

std::optional<HubCertificate> HubCertificateFetcher::handle_response(Instant now,
                                                                     const Endpoint& from,
                                                                     ConstBytes datagram) {
  const auto message = stun::Message::parse(datagram);
  if (!message) return std::nullopt;
  for (auto& [hub, query] : queries_) {
    if (from != query.sent_to || !stun::mapped_address(*message, query.transaction)) continue;
    query.sent_to = {};
    if (message->certificate) return HubCertificate{hub, to_vector(*message->certificate)};
    // The chain did not fit in the response. Retry with more padding.
    if (query.request_bytes == stun::kCertRequestBytesMax) break;
    query.request_bytes = stun::kCertRequestBytesMax;
    query.next = (query.next + query.endpoints.size() - 1) % query.endpoints.size();
    query.retry.start(now);
  }
  return std::nullopt;
}

void HubCertificateFetcher::handle_timeout(Instant now) {
  for (auto& [hub, query] : queries_) {
    if (!query.paused_until || *query.paused_until > now) continue;
    query.paused_until.reset();
    if (!query.endpoints.empty()) query.retry.start(now);
  }
}

std::optional<Transmit> HubCertificateFetcher::poll_transmit(Instant now, Bytes slot) {
  for (auto& [hub, query] : queries_) {
    if (!query.retry.poll_due(now)) continue;
    query.sent_to = query.endpoints[query.next];
    query.next = (query.next + 1) % query.endpoints.size();
    if (query.next == 0 && backoff_ > 0ns) query.retry.start(now + backoff_);
    query.transaction = stun::make_transaction(rng_.array<12>());
    // An idle node pads its requests only once the hub has responded.
    const bool is_padded = backoff_ == 0ns || query.request_bytes == stun::kCertRequestBytesMax;
    const std::size_t size =
        stun::write_request({.transaction = query.transaction,
                             .want_certificate = true,
                             .size = is_padded ? query.request_bytes : stun::kRequestBytes},
                            slot);
    const PathId path = std::exchange(query.path, kSocket);
    if (size > 0) return Transmit{.path = path, .to = query.sent_to, .size = size};
  }
  return std::nullopt;
}

std::optional<Instant> HubCertificateFetcher::next_timeout() const {
  std::optional<Instant> out;
  for (const auto& [hub, query] : queries_) {
    out = earlier(out, earlier(query.retry.next(), query.paused_until));
  }
  return out;
}

}  // namespace ginnel::node
