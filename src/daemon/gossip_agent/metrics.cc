#include "daemon/gossip_agent/metrics.h"

#include <algorithm>

#include "daemon/cluster/documents.h"
#include "local_api/server/metrics_text.h"

namespace ginnel::gossip {

std::string metrics_text(MemberEngine& engine) {
  local_api::MetricsText out("ginnel_gossip_");
  const swim::Swim& swim = engine.agent().swim();
  out.family("members", "Members by state.");
  const auto members = engine.agent().members();
  for (const auto state :
       {swim::State::kAlive, swim::State::kSuspect, swim::State::kDead, swim::State::kLeft}) {
    out.add(std::ranges::count(members, state, &swim::MemberInfo::state),
            {{"state", state_name(state)}});
  }
  out.family("health_score", "Lifeguard local health score; 0 is healthy.")
      .add(swim.health_score());
  out.family("streams", "TCP connections.").add(engine.stream_count());
  out.family("datagram_connections", "TCP connections that carry datagrams.")
      .add(engine.datagrams().connection_count());
  const DatagramTransport::Stats& counts = engine.datagrams().stats();
  out.family("datagrams_sent_total", "Datagrams sent.").add(counts.sent);
  out.family("datagram_bytes_sent_total", "Datagram bytes sent.").add(counts.sent_bytes);
  out.family("datagrams_failed_total", "Datagrams that could not be sent.").add(counts.failed);
  out.family("datagrams_received_total", "Datagrams received.").add(counts.received);
  out.family("datagram_bytes_received_total", "Datagram bytes received.")
      .add(counts.received_bytes);
  out.family("events_lost_total", "Events dropped because the queue was full.")
      .add(swim.events_dropped());
  out.family("dropped_total", "Incoming messages dropped, by reason.");
  for (int i = 0; i < static_cast<int>(swim::Drop::kCount); ++i) {
    const auto drop = static_cast<swim::Drop>(i);
    out.add(swim.dropped(drop), {{"why", swim::name_of(drop)}});
  }
  return out.text();
}

}  // namespace ginnel::gossip
