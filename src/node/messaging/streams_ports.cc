// The part of Streams that knows about TCP ports. See docs/design/ports.md.
#include "node/messaging/streams.h"
#include "proto/wire/port_stream.h"

namespace ginnel::node {

// --- The port table

void Streams::publish_by_address(std::uint16_t port) {
  if (++address_ports_[port] == 1) report_ports();
}

void Streams::withdraw_by_address(std::uint16_t port) {
  if (--address_ports_.at(port) > 0) return;
  address_ports_.erase(port);
  report_ports();
}

void Streams::report_ports() {
  if (!std::exchange(has_reported_ports_, true)) emit(PortsChanged{});
}

std::set<std::uint16_t> Streams::take_address_ports() {
  has_reported_ports_ = false;
  std::set<std::uint16_t> out;
  for (const auto& [port, count] : address_ports_) out.insert(out.end(), port);
  return out;
}

// Only the daemon knows which ports are open on its host.
bool Streams::is_served(const std::string& channel) const {
  const auto port = wire::PortChannel::parse(channel);
  if (!port || !port->is_by_address())
    return subscriptions_.contains({KcpStreamKind::kStream, channel});
  if (channel != port->text()) return false;  // each spelling would have its own quota
  return host_stack_ != HostStack::kNone || is_published_by_address(port->port);
}

// --- Opening

// Called when `pending.peer` has no published port for the stream. Tries what else a TCP client of
// this node could reach, and returns false if there is nothing.
bool Streams::redirect_to_host(std::uint64_t call) {
  PendingOpen& pending = pending_opens_.at(call);
  const auto port = wire::PortChannel::parse(pending.channel);
  if (!port || port->is_by_address() || pending.search || !pending.peer) return false;
  const Id peer = *pending.peer;
  if (pending.id) retire(*std::exchange(pending.id, std::nullopt));
  if (const Session* session = find(peer); session && !session->hello.peer_has_ip_stack())
    return false;

  // A stream to the peer's host would bypass the firewall of ours, so the daemon makes a TCP
  // connection instead.
  if (host_stack_ == HostStack::kKernel) {
    complete_open(call, connect_locally(self_.id, peer, pending.channel, peer));
    return true;
  }
  // This node has no TUN device, and so no firewall to bypass. The open is repeated by address,
  // which the peer's daemon passes to its host.
  if (peer == self_.id || self_.addresses.empty()) return false;
  pending.channel = wire::PortChannel::to_address({self_.addresses.front(), port->port}).text();
  has_redirected_opens_ = true;
  return true;
}

// Completes an open of this node's own port, unless nothing serves it.
bool Streams::open_own_port(std::uint64_t call) {
  const PendingOpen& pending = pending_opens_.at(call);
  if (pending.peer != self_.id || !is_served(pending.channel)) return false;
  complete_open(call, connect_locally(self_.id, self_.id, pending.channel, std::nullopt));
  return true;
}

Result<StreamId, Error> Streams::open_published(const Id& caller, const Endpoint& to) {
  const std::string channel = wire::PortChannel::to_address(to).text();
  if (auto denied = acl_->check_stream(caller, self_.id, {KcpStreamKind::kStream, channel}))
    return Fail(*std::move(denied));
  if (!is_published_by_address(to.port))
    return Fail(Error{Errc::kNotServed, "port " + std::to_string(to.port) + " is not served"});
  return connect_locally(caller, self_.id, channel, std::nullopt);
}

// Returns the opener's end.
Result<StreamId, Error> Streams::connect_locally(const Id& caller, const Id& callee,
                                                 const std::string& channel,
                                                 const std::optional<Id>& host) {
  if (!quota_.has_capacity(config_.streams_max, caller, channel))
    return Fail(Error{Errc::kLimit, "this node has reached its connection limit"});
  const std::uint64_t number = ids_.allocate();
  const StreamId opener{callee, true, number, true};
  const StreamId acceptor{caller, false, number, true};
  local_.add(opener, acceptor, channel);
  emit(StreamIncoming{acceptor, channel, host});
  return opener;
}

}  // namespace ginnel::node
