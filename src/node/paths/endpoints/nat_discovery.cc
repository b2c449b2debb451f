#include "node/paths/endpoints/nat_discovery.h"

#include <algorithm>
#include <utility>

#include "base/timers.h"

namespace ginnel::node {
namespace {

Endpoint probe_endpoint(const StunServer& server) {
  return {server.main.address, server.probe_port};
}

}  // namespace

PathId NatDiscovery::socket_of(Step step) { return step == Step::kFilter ? kProbeSocket : kSocket; }

void NatDiscovery::set_local(std::vector<Address> addresses, std::uint16_t port) {
  local_addresses_ = std::move(addresses);
  local_port_ = port;
}

void NatDiscovery::set_servers(Instant now, std::vector<StunServer> servers) {
  if (servers.size() > kServersMax) servers.resize(kServersMax);
  if (servers == servers_) return;
  servers_ = std::move(servers);
  network_changed(now);
}

void NatDiscovery::reprobe(Instant now) {
  for (Query& query : queries_) {
    if (query.step == Step::kDone) query.deadline = std::min(query.deadline, now);
  }
}

// Keeps the published result while discovery reruns, so that the status does not flap.
void NatDiscovery::network_changed(Instant now) {
  classifier_.reset();
  classifier_.set_local_addresses(local_addresses_, local_port_);
  was_settled_ = false;
  queries_.clear();
  for (const StunServer& server : servers_) {
    queries_.emplace_back().server = server;
    start_step(now, queries_.back(), Step::kMain);
  }
}

void NatDiscovery::start_step(Instant now, Query& query, Step step) {
  query.step = step;
  query.attempts = 0;
  query.transaction = stun::make_transaction(rng_.array<12>());
  query.send_due = true;
  query.deadline = now + kResponseTimeout;
}

void NatDiscovery::restart_query(Instant now, Query& query) {
  query.mapped.reset();
  query.server = *std::ranges::find(servers_, query.server.main, &StunServer::main);
  start_step(now, query, Step::kMain);
}

Endpoint NatDiscovery::expected_source(const Query& query) {
  return query.step == Step::kMain ? query.server.main : probe_endpoint(query.server);
}

bool NatDiscovery::handle_response(Instant now, PathId path, const Endpoint& from,
                                   ConstBytes datagram) {
  const auto message = stun::Message::parse(datagram);
  if (!message) return false;
  for (Query& query : queries_) {
    const bool is_pending = query.step != Step::kDone && path == socket_of(query.step);
    if (!is_pending || from != expected_source(query)) continue;
    const auto mapped = stun::mapped_address(*message, query.transaction);
    if (!mapped) continue;
    if (query.step == Step::kMain) {
      query.response = Response{message->clock ? message->clock->wall : std::nullopt, now};
    }
    advance(now, query, mapped);
    publish();
    return true;
  }
  return false;
}

void NatDiscovery::handle_timeout(Instant now) {
  for (Query& query : queries_) {
    if (query.deadline > now) continue;
    if (query.step == Step::kDone) {
      restart_query(now, query);
    } else if (query.attempts < kAttemptsMax) {
      query.send_due = true;
      query.deadline = now + kResponseTimeout;
    } else {
      advance(now, query, std::nullopt);
    }
  }
  publish();
}

// `response` is the mapped endpoint, or nullopt on timeout.
void NatDiscovery::advance(Instant now, Query& query, const std::optional<Endpoint>& response) {
  switch (query.step) {
    case Step::kMain:
      query.mapped = response;
      if (!response) query.response.reset();
      if (response) classifier_.record_mapped(query.server.main, *response);
      if (!response || query.server.probe_port == 0) return finish(now, query);
      return start_step(now, query, Step::kProbePort);
    case Step::kProbePort:
      if (!response) {
        // A router in front of the hub may forward the ports under other numbers, or only the
        // first.
        const auto adjacent = static_cast<std::uint16_t>(query.server.main.port + 1);
        if (std::exchange(query.server.probe_port, adjacent) != adjacent)
          return start_step(now, query, Step::kProbePort);
        query.is_probe_port_closed = true;
        return finish(now, query);
      }
      query.is_probe_port_closed = false;
      classifier_.record_mapped(probe_endpoint(query.server), *response);
      return start_step(now, query, Step::kFilter);
    case Step::kFilter:
      classifier_.record_change_port(response.has_value());
      return finish(now, query);
    case Step::kDone: return;
  }
}

void NatDiscovery::finish(Instant now, Query& query) {
  query.step = Step::kDone;
  query.send_due = false;
  query.finished_at = now;
  query.deadline = next_round(query);
}

Instant NatDiscovery::next_round(const Query& query) const {
  return query.finished_at + std::max(query.mapped ? kRefreshInterval : kRetryInterval, backoff_);
}

void NatDiscovery::set_backoff(Instant now, Nanoseconds backoff) {
  backoff_ = backoff;
  for (Query& query : queries_) {
    if (query.step == Step::kDone)
      query.deadline = std::min(query.deadline, std::max(now, next_round(query)));
  }
}

std::optional<Transmit> NatDiscovery::poll_transmit(Instant now, Bytes slot) {
  for (Query& query : queries_) {
    if (!query.send_due) continue;
    query.send_due = false;
    ++query.attempts;
    query.deadline = now + kResponseTimeout;
    const bool to_probe = query.step == Step::kProbePort;
    const Endpoint to = to_probe ? probe_endpoint(query.server) : query.server.main;
    const std::size_t size = stun::write_request({.transaction = query.transaction,
                                                  .change_port = query.step == Step::kFilter,
                                                  .want_clock = query.step == Step::kMain},
                                                 slot);
    if (size > 0) return Transmit{.path = socket_of(query.step), .to = to, .size = size};
  }
  return std::nullopt;
}

std::optional<NatDiscovery::Event> NatDiscovery::poll_event() {
  return std::exchange(changed_, false) ? std::optional(Changed{}) : std::nullopt;
}

std::optional<Instant> NatDiscovery::next_timeout() const {
  std::optional<Instant> out;
  for (const Query& query : queries_) out = earlier(out, query.deadline);
  return out;
}

std::optional<NatDiscovery::Response> NatDiscovery::last_response(const Endpoint& main) const {
  const auto found =
      std::ranges::find(queries_, main, [](const Query& query) { return query.server.main; });
  return found == queries_.end() ? std::nullopt : found->response;
}

std::vector<Endpoint> NatDiscovery::closed_probe_ports() const {
  std::vector<Endpoint> out;
  for (std::size_t i = 0; i < queries_.size(); ++i) {
    if (queries_[i].response && queries_[i].is_probe_port_closed)
      out.push_back(probe_endpoint(servers_[i]));
  }
  return out;
}

bool NatDiscovery::has_tested_probe_ports() const {
  return std::ranges::all_of(queries_,
                             [](const Query& query) { return query.step > Step::kProbePort; });
}

// The first round publishes partial results; later rounds publish only when complete.
void NatDiscovery::publish() {
  const bool done =
      std::ranges::all_of(queries_, [](const Query& query) { return query.step == Step::kDone; });
  if (was_settled_ && !done) return;
  was_settled_ = was_settled_ || done;
  Published next{.nat = classifier_.classify(), .mapped = {}};
  for (const Query& query : queries_) {
    if (!query.mapped || std::ranges::count(next.mapped, *query.mapped) > 0) continue;
    next.mapped.push_back(*query.mapped);
  }
  next.udp_blocked = done && !queries_.empty() && next.mapped.empty();
  const bool nothing_yet = next.mapped.empty() && !done;
  if (nothing_yet || next == published_) return;
  published_ = std::move(next);
  changed_ = true;
}

}  // namespace ginnel::node
