#include "daemon/monitoring/drop_log.h"

#include "node/members/gossip/cluster.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel::daemon {
namespace {

constexpr std::pair<std::string_view, std::string_view> kDropTexts[] = {
    {"refused", "the access rules deny it"},
    {"no_route", "no peer or accepted route has the destination address"},
    {"wrong_source",
     "the source address does not belong to the peer or to a route accepted from it"},
    {"too_big", "it exceeds the path MTU"},
    {"not_ready", "the session with the peer is not established"},
    {"session_queue", "too many packets were waiting for a connection to the peer"},
    {"congestion", "the path to the peer is saturated"},
    {"relay", "the relay header is invalid, or its destination is offline"},
    {"relay_rate", "the sender exceeded hub.relay_rate or relay.rate"},
    {"tcp_limit",
     "a TCP path is saturated, or an unauthenticated connection was invalid or over a limit"},
    {"local_api_limit", "the control socket had too many clients, or one read too slowly"},
    {"http_limit", "the web UI had too many clients, or one read too slowly"},
    {"dns_limit", "too many DNS queries were pending"},
    {"dns_client", "the sender may not use this node's DNS server"},
    {"dns_malformed", "it was not a DNS query"},
    {"dns_refused", "the client may not use the resolver for this name, or no route leads to it"},
    {"gossip", "a gossip message was invalid, unroutable or over a limit"},
    {"unauthorized", "the sender's role does not permit this message"},
    {"request_limit", "a peer sent expensive control messages too fast"},
    {"malformed", "a peer's message was invalid or out of sequence"},
    {"control_backlog", "too many control messages or replies were queued for a peer"},
    {"table_limit",
     "a limit on registered nodes, relay clients, proxy streams or records was reached"},
    {"fragment", "its fragments were incomplete or too many"},
    {"stream_packet", "its stream was reset or unknown, or had no space in its window"},
    {"stun", "the STUN request was invalid, or its source sent too many"},
    {"overload", "more nodes were connecting at once than this node can queue; they retry"},
    {"path_probe", "the path probe was invalid or over a limit, or hole punching is disabled"},
    {"socket_full", "the UDP send buffer was full"},
    {"receive_buffer_full", "the UDP receive buffer was full"},
    {"device_full", "the TUN device did not accept it"},
    {"control_queue_full", "the control thread did not keep up"},
    {"reply_queue_full", "too many replies and relayed packets were queued"},
    {"not_advertised", "a peer sent it to an address that this node does not advertise"},
    {"lan_to_overlay",
     "it was sent to this node's overlay address from outside the tunnel (see "
     "tun.trusted_interfaces)"},
    {"spoofed_source", "its source address does not belong on the interface that it came from"},
    {"overlay_leak", "it had an overlay address, but was routed outside the tunnel"},
    {"subnet_leak", "it was addressed to an accepted subnet, but routed outside the tunnel"},
    {"dns_leak", "the DNS query would have bypassed the exit node"},
    {"exit_leak", "it would have bypassed the exit node (see routes.local)"},
    {"hairpin", "a router does not forward from the tunnel back into it"},
    {"not_forwarded", "this host forwards only to and from the tunnel"},
    {"gateway_unsupported", "the userspace stack takes only unfragmented TCP, UDP and ping"},
    {"gateway_bad_segment", "the TCP segment does not fit its connection"},
    {"gateway_limit", "the daemon carried too many TCP connections"},
    {"gateway_queue_full", "the userspace stack did not keep up"},
    {"gateway_restart", "the userspace stack failed and reset its connections"},
    {"gateway_quarantined", "its sender recently made the userspace stack fail"},
    {"port_not_member", "published ports refuse WireGuard clients and hosts behind routers"},
    {"proxy_request", "a client of the proxy sent an invalid or unsupported request"},
    {"not_ip", "it is neither IPv4 nor IPv6"},
    {"bad_length", "the IP packet is truncated"},
    {"bad_offload", "its offload header is inconsistent"},
    {"unknown_inner", "its decrypted content has an unknown type"},
    {"reserved_outer", "the datagram has a reserved type"},
    {"unknown_type", "the datagram has an unknown type"},
    {"wrong_size", "the WireGuard message has the wrong size"},
    {"not_authentic", "decryption failed"},
    {"replayed", "it is a duplicate"},
    {"expired", "its session keys have expired"},
    {"counter_too_high", "its session keys are exhausted"},
    {"unknown_receiver", "it belongs to an unknown session, as after a restart"},
    {"wrong_mac1", "the handshake is for another public key"},
    {"weak_key", "the handshake uses a weak key"},
    {"own_key", "the handshake uses this node's own key"},
    {"unknown_initiator", "the handshake is from an unknown key"},
    {"too_many_unknown", "too many handshakes from unknown keys were pending"},
    {"replayed_timestamp", "the handshake is a replay, or the peer's clock went back"},
    {"cookie_demanded", "under load, handshakes need a cookie"},
    {"rate_limited", "one address sent handshakes too fast"},
    {"flood", "one peer sent handshakes too fast"},
};

std::string_view drop_text(std::string_view reason) {
  for (const auto& [name, text] : kDropTexts) {
    if (name == reason) return text;
  }
  return reason;
}

std::string_view drop_reason(node::DropReason drop) {
  using enum node::DropReason;
  switch (drop) {
    case kNotIp: return "not_ip";
    case kNoRoute: return "no_route";
    case kNotReady: return "not_ready";
    case kWrongSource: return "wrong_source";
    case kAclDenied: return "refused";
    case kRelay: return "relay";
    case kUnauthorized: return "unauthorized";
    case kRequestLimit: return "request_limit";
    case kSessionQueue: return "session_queue";
    case kCongestion: return "congestion";
    case kReplyQueueFull: return "reply_queue_full";
    case kMalformed: return "malformed";
    case kUnknownType: return "unknown_type";
    case kUnknownSession: return "unknown_receiver";
    case kControlBacklog: return "control_backlog";
    case kTableFull: return "table_limit";
    case kFragment: return "fragment";
    case kStreamPacket: return "stream_packet";
    case kStun: return "stun";
    case kPathProbe: return "path_probe";
    case kTooBig: return "too_big";
    case kOverload: return "overload";
    case kCount: break;
  }
  return "";
}

std::string_view drop_reason(dataplane::Drop drop) {
  using enum dataplane::Drop;
  switch (drop) {
    case kNotIp: return "not_ip";
    case kBadLength: return "bad_length";
    case kBadOffload: return "bad_offload";
    case kNoRoute: return "no_route";
    case kTooBig: return "too_big";
    case kAuthFailed: return "not_authentic";
    case kReplayed: return "replayed";
    case kNotReady: return "not_ready";
    case kWrongSource: return "wrong_source";
    case kUnknownInner: return "unknown_inner";
    case kReservedOuter: return "reserved_outer";
    case kAclDenied: return "refused";
    case kRelay: return "relay";
    case kRelayRate: return "relay_rate";
    case kCount: break;
  }
  return "";
}

std::string_view drop_reason(wireguard::Drop drop) {
  using enum wireguard::Drop;
  switch (drop) {
    case kUnknownType: return "unknown_type";
    case kWrongSize: return "wrong_size";
    case kWrongMac1: return "wrong_mac1";
    case kCookieRequired: return "cookie_demanded";
    case kRateLimited: return "rate_limited";
    case kUnknownReceiver: return "unknown_receiver";
    case kAuthFailed: return "not_authentic";
    case kWeakKey: return "weak_key";
    case kOwnKey: return "own_key";
    case kUnknownInitiator: return "unknown_initiator";
    case kTooManyUnknown: return "too_many_unknown";
    case kReplayedTimestamp: return "replayed_timestamp";
    case kFlood: return "flood";
    case kExpired: return "expired";
    case kCounterTooHigh: return "counter_too_high";
    case kReplayed: return "replayed";
    case kCount: break;
  }
  return "";
}

template <class Drop>
void add_drops(DropCounts& out, std::span<const std::uint64_t> counts) {
  for (std::size_t i = 0; i < counts.size(); ++i) {
    out[std::string(drop_reason(static_cast<Drop>(i)))] += counts[i];
  }
}

}  // namespace

DropCounts engine_drops(runtime::Engine& engine) {
  const node::StatusView& status = engine.node().status();
  const dataplane::ForwardingCounters threads = engine.forwarding()->counters();
  DropCounts out{{"socket_full", threads.send_drops + engine.send_drops()},
                 {"control_backlog", engine.node().sessions().dropped_frames()},
                 {"device_full", threads.tun_write_drops},
                 {"control_queue_full", threads.items_dropped},
                 {"receive_buffer_full", engine.socket_drops()},
                 {"tcp_limit", engine.tcp_drops()},
                 {"gossip", engine.node().cluster().dropped()}};
  add_drops<dataplane::Drop>(out, threads.drops);
  add_drops<wireguard::Drop>(out, status.counters().drops);
  add_drops<node::DropReason>(out, status.drops());
  return out;
}

void DropLog::sample(Wall now, const DropCounts& counts) {
  for (const auto& [reason, count] : counts) {
    Entry& entry = entries_[reason];
    const std::uint64_t before = std::exchange(entry.last_count, count);
    const std::uint64_t added = count < before ? count : count - before;
    entry.total += added;
    if (added > 0) entry.increased_at = now;
  }
}

DropCounts DropLog::totals() const {
  DropCounts out;
  for (const auto& [reason, entry] : entries_) out[reason] = entry.total;
  return out;
}

std::vector<doc::DropCount> DropLog::document() const {
  std::vector<doc::DropCount> out;
  for (const auto& [reason, entry] : entries_) {
    if (entry.total == 0) continue;
    out.push_back({reason, std::string(drop_text(reason)), entry.total, entry.increased_at});
  }
  return out;
}

}  // namespace ginnel::daemon
