#include "sim/links/tunnel.h"

#include <utility>

namespace ginnel::sim::links {

TunnelEnd::TunnelEnd(Scheduler& scheduler, SharedLink& out, std::uint64_t seed)
    : scheduler_(scheduler),
      out_(out),
      timer_(scheduler, [this] { run_with_jitter([this] { run(); }); }),
      rng_(Rng::from_seed(seed).fork("lateness")) {}

bool TunnelEnd::push(ConstBytes packet) {
  const bool accepted = sender.push(scheduler_.now(), packet);
  run();
  return accepted;
}

void TunnelEnd::resume() {
  is_suspended = false;
  for (const auto& [body, is_ack] : std::exchange(socket_, {})) receive(body, is_ack);
  run();
}

void TunnelEnd::run_with_jitter(std::function<void()> callback) {
  if (scheduling_jitter == 0ns && starvation.pause == 0ns) return callback();
  busy_until_ = std::max(busy_until_, scheduler_.now() + rng_.between(0ns, scheduling_jitter));
  scheduler_.schedule(starvation.runs_at(busy_until_), std::move(callback));
}

void TunnelEnd::run() {
  if (is_suspended) return;
  const Instant now = scheduler_.now();
  if (starvation.runs_at(now) > now) return timer_.set(now);
  if (const auto due = path.next_timeout(); due && *due <= now) path.handle_timeout(now);
  if (const auto due = receiver.next_timeout(); due && *due <= now) receiver.handle_timeout(now);
  for (ConstBytes p = receiver.poll(); !p.empty(); p = receiver.poll()) deliver(p);
  while (const auto note = path.poll_feedback()) sender.handle_feedback(*note);
  while (const auto outcome = path.poll_outcome()) sender.handle_outcome(now, *outcome);
  const congestion::PathStats stats = path.stats();
  sender.set_path(
      tunnel_arq::Sender::PathParams::from(stats, duplication_estimator_.copies(now, stats)));
  receiver.set_rtt(path.smoothed_rtt());
  if (const auto due = path.next_ack(); due && *due <= now) {
    transmit(path.write_ack(now, buffer_), true);
  }
  send_packets(now);
  timer_.set(path.next_timeout());
  timer_.set(path.next_ack());
  timer_.set(receiver.next_timeout());
  // Ignore a sender deadline in the past: those packets are waiting for the pacer, whose deadline
  // is set below.
  if (const auto copy = sender.next_timeout(); copy && *copy > now) timer_.set(copy);
  if (sender.has_packet(now)) timer_.set(path.next_send(now));
}

void TunnelEnd::send_packets(Instant now) {
  while (path.may_send_unpaced()) {
    const recovery::PacketNumber number = path.next_number();
    const bool sends_urgent = sender.is_urgent(now) && path.may_send_urgent(now);
    if (const std::size_t size = sends_urgent ? 0 : sender.write_real_time(now, number, buffer_)) {
      path.on_packet_sent(now, tunnel_arq::Sender::kRealTimeCharge, !sender.has_packet(now));
      transmit(size, false);
      continue;
    }
    if (!sends_urgent && !path.may_send(now)) break;
    const std::size_t size = sender.write(now, number, buffer_);
    if (size == 0 && sends_urgent && !sender.is_urgent(now)) continue;  // an obsolete copy
    if (size == 0) break;
    path.on_packet_sent(now, wire_size(size), !sender.has_packet(now));
    transmit(size, false);
  }
  if (!path.wants_probe()) return;
  const recovery::PacketNumber number = path.next_number();
  std::size_t size = path.wants_data_in_probe() ? sender.write_probe(now, number, buffer_) : 0;
  if (size == 0) {  // packet number only
    size = 4;
    for (std::size_t i = 0; i < size; ++i) buffer_[i] = static_cast<std::byte>(number >> (8 * i));
  }
  path.on_packet_sent(now, wire_size(size), !sender.has_packet(now));
  transmit(size, false);
}

void TunnelEnd::transmit(std::size_t size, bool is_ack) {
  if (size == 0) return;
  acks_sent += is_ack;
  out_.send(wire_size(size), [this, body = to_vector(ConstBytes(buffer_).first(size)), is_ack] {
    peer_->run_with_jitter([to = peer_, body, is_ack] { to->receive(body, is_ack); });
  });
}

void TunnelEnd::receive(ConstBytes body, bool is_ack) {
  const Instant now = scheduler_.now();
  if (is_suspended) {
    if (socket_.size() < kSocketPackets) socket_.emplace_back(to_vector(body), is_ack);
    return;
  }
  if (is_ack) {
    GINNEL_ASSERT(path.handle_ack(now, body));
  } else if (body.size() == 4) {
    std::uint32_t number = 0;
    for (std::size_t i = 4; i-- > 0;)
      number = number << 8 | std::to_integer<std::uint32_t>(body[i]);
    (void)path.on_packet_received(now, number);
  } else if (const auto got = receiver.receive(now, body)) {
    (void)path.on_packet_received(now, got->number);
    if (!got->packet.empty()) deliver(got->packet);
  }
  while (const auto note = receiver.poll_feedback()) path.send_feedback(*note);
  run();
}

}  // namespace ginnel::sim::links
