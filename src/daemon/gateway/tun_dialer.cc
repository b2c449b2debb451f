#include "daemon/gateway/tun_dialer.h"

#include <cerrno>

#include "io/clock.h"
#include "io/entropy.h"

namespace ginnel::gateway {
namespace {

// Includes the ICMP errors with which a firewall rejects a connection.
std::optional<Flow> flow_of(const dataplane::TunPacket& packet) {
  const PacketKind kind = classify(packet.bytes(), packet.ip(), {&packet.ip().destination, 1});
  if (const auto* segment = std::get_if<TcpSegment>(&kind)) return segment->flow;
  if (const auto* error = std::get_if<Unreachable>(&kind)) return error->flow;
  return std::nullopt;
}

}  // namespace

DialResult TunDialer::dial(const Address& source, const Endpoint& to) {
  if (!stack_) {
    const auto entropy = io::entropy();
    if (!entropy) return Fail(EIO);
    stack_.emplace(Rng(*entropy), drops_, TcpStack::Mode::kTransparent);
  }
  DialResult out = stack_->dial_as(source, to);
  publish_flows();
  return out;
}

void TunDialer::flush() {
  if (!stack_) return;
  stack_->flush_acks();
  while (auto packet = stack_->poll_packet()) batch_.add(*std::move(packet));
  batch_.flush();
  if (has_flows_ || stack_->needs_ticks())
    loop_.set_if_earlier(tick_, io::now() + TcpStack::kTickInterval);
}

void TunDialer::tick() {
  stack_->tick();
  publish_flows();
}

// A late packet of an ended connection goes to the peer, whose own stack responds with a reset.
void TunDialer::publish_flows() {
  std::set<TcpStack::Endpoints> flows = stack_->open_connections();
  has_flows_ = !flows.empty();
  const std::lock_guard lock(mutex_);
  flows_.swap(flows);
}

// The port range keeps almost all other traffic away from the lock.
bool TunDialer::divert(ConstBytes read) {
  if (!has_flows_) return false;
  const auto packet = dataplane::TunPacket::parse(read);
  const auto flow = packet ? flow_of(*packet) : std::nullopt;
  if (!flow || !TcpStack::is_transparent_port(flow->local_port)) return false;
  if (const std::lock_guard lock(mutex_);
      !flows_.contains({{packet->ip().destination, flow->local_port}, flow->remote}))
    return false;
  const bool is_queued = loop_.post([this, copy = to_vector(read)] {
    stack_->handle_packet(*dataplane::TunPacket::parse(copy));
  });
  if (!is_queued) drops_.count(Drop::kQueueFull);
  return true;
}

}  // namespace ginnel::gateway
