// Handles reports from the forwarding threads and polls their traffic counters.
#include <algorithm>

#include "node/node.h"

namespace ginnel::node {
namespace {

// Maximum delay before a path agent sees data plane activity. Its timeouts are in seconds.
constexpr Nanoseconds kSweepInterval = 250ms;

bool has_changed(const std::atomic<std::int64_t>& timestamp, std::int64_t& last_value) {
  const std::int64_t value = timestamp.load(std::memory_order_relaxed);
  return std::exchange(last_value, value) != value;
}

}  // namespace

dataplane::ForwardingTable Node::update_forwarding_table() {
  dataplane::ForwardingTable out = table_builder_.update(state_.out.take_table_changes());
  out.set_gate(access_.access_policy());
  if (directory_client_.is_on_demand()) out.set_lookup_ranges(local_endpoints_.overlay());
  return out;
}

dataplane::ForwardingTable Node::forwarding_table() const {
  dataplane::ForwardingTable out = ForwardingTableBuilder(table_builder_).update({.is_all = true});
  out.set_gate(access_.access_policy());
  if (directory_client_.is_on_demand()) out.set_lookup_ranges(local_endpoints_.overlay());
  return out;
}

void Node::handle_decrypted(Instant now, std::span<const dataplane::RxEvent> packets) {
  Session* session = nullptr;  // of the previous packet, if its key pair `index` was usable
  wireguard::ReceiverIndex index;
  for (const dataplane::RxEvent& packet : packets) {
    if (!session || session->is_closed || packet.index != index) {
      index = packet.index;
      session = state_.sessions.find(index);
      if (!session) {
        state_.out.count_drop(DropReason::kUnknownSession);
        continue;
      }
      if (state_.device.is_quarantined(index)) {
        duplicates_.handle_quarantined(now, *std::exchange(session, nullptr), packet.from,
                                       packet.bytes);
        continue;
      }
    }
    const auto pair =
        std::ranges::find(session->key_pairs, index, &wireguard::KeyPair::local_index);
    if (pair != session->key_pairs.end()) session->key_pair_created = (*pair)->created();
    handle_authenticated(now, packet.received_at, *session, packet.from, packet.local,
                         packet.bytes);
  }
  end_inbound_burst(now);
}

void Node::handle_receive_report(Instant now, wireguard::ReceiverIndex index,
                                 const wireguard::Device::ReceiveReport& report,
                                 const Address& local) {
  state_.device.handle_receive_report(now, index, report);
  session_manager_.handle_device_events(now);
  Session* session = state_.sessions.find(index);
  if (session && state_.device.is_quarantined(index)) {
    if (report.from && !duplicates_.has_candidate(*session))
      duplicates_.handle_quarantined(now, *session, *report.from, {});
    return;
  }
  if (!session || !report.from) return;
  record_activity(now, *session, *report.from);
  paths_.follow_source(now, *session, *report.from);
  sources_.handle_authenticated(now, *session, *report.from, local);
}

void Node::handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes) {
  paths_.handle_too_large(now, to, datagram_bytes);
}

void Node::sweep_traffic(Instant now) {
  if (next_sweep_ && now < *next_sweep_) return;
  next_sweep_ = now + kSweepInterval;
  for (Session* session : state_.sessions.take_active()) {
    state_.device.handle_activity(now, session->handle);
    dataplane::PeerCounters& traffic = *session->traffic;
    const bool is_use = !PathManager::is_quiet(now, *session);
    if (has_changed(traffic.expected_received_ns, session->swept_received_ns) && session->route) {
      record_activity(Instant{session->swept_received_ns}, *session, *session->route);
      if (is_use) state_.idle.record_use(Instant{traffic.last_received_ns.load()});
      link_repair_.check_path(now, *session, paths_.rtt(*session));
    }
    if (!has_changed(traffic.last_sent_ns, session->swept_sent_ns) || !session->route) continue;
    session->mark_used(now);
    if (is_use) state_.idle.record_use(now);
    paths_.handle_sent(now, Instant{session->swept_sent_ns}, *session);
    // Between peers, the agent starts the first search by itself.
    const bool is_with_hub = session->is_to_hub() || !PathManager::has_agent(*session);
    const bool needs_search = is_with_hub && !paths_.mtu_is_known(*session);
    if (traffic.has_sent_large.exchange(false) || needs_search)
      paths_.start_mtu_discovery(now, *session);
  }
  session_manager_.handle_device_events(now);
}

}  // namespace ginnel::node
