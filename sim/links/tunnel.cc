#include "sim/links/tunnel.h"

#include <utility>

namespace ginnel::sim::links {

TunnelEnd::TunnelEnd(Agenda& agenda, Wire& out, std::uint64_t seed)
    : agenda_(agenda),
      out_(out),
      alarm_(agenda, [this] { when_awake([this] { run(); }); }),
      rng_(Rng::from_seed(seed).fork("lateness")) {}

bool TunnelEnd::push(ConstBytes packet) {
  const bool is_taken = sender.push(agenda_.now(), packet);
  run();
  return is_taken;
}

void TunnelEnd::wake() {
  is_asleep = false;
  for (const auto& [body, is_receipt] : std::exchange(socket_, {})) arrive(body, is_receipt);
  run();
}

void TunnelEnd::when_awake(std::function<void()> what) {
  if (lateness == 0ns) return what();
  busy_until_ = std::max(busy_until_, agenda_.now() + rng_.between(0ns, lateness));
  agenda_.at(busy_until_, std::move(what));
}

void TunnelEnd::run() {
  if (is_asleep) return;
  const Instant now = agenda_.now();
  if (const auto due = pace.next_timeout(); due && *due <= now) pace.handle_timeout(now);
  if (const auto due = receiver.next_timeout(); due && *due <= now) receiver.handle_timeout(now);
  for (ConstBytes p = receiver.poll(); !p.empty(); p = receiver.poll()) deliver(p);
  while (const auto note = pace.poll_note()) sender.handle_note(*note);
  while (const auto outcome = pace.poll_outcome()) sender.handle(now, *outcome);
  const pace::Figures figures = pace.figures();
  sender.set_path({figures.rate, pace.usual_trip(), figures.loss, figures.link_loss, figures.burst,
                   copy_gauge_.copies(now, figures)});
  pace.set_fixed_rate(sender.has_datagram_flow(now));
  receiver.set_round_trip(pace.usual_trip());
  if (const auto due = pace.next_receipt(); due && *due <= now) {
    transmit(pace.write_receipt(now, buffer_), true);
  }
  send_packets(now);
  alarm_.set(pace.next_timeout());
  alarm_.set(pace.next_receipt());
  alarm_.set(receiver.next_timeout());
  // What is due already waits for the pace.
  if (const auto copy = sender.next_timeout(); copy && *copy > now) alarm_.set(copy);
  if (sender.has_packet(now)) alarm_.set(pace.next_send(now));
}

void TunnelEnd::send_packets(Instant now) {
  while (pace.may_send(now) || (sender.is_urgent(now) && pace.may_send_urgent())) {
    const pace::Number number = pace.next_number();
    const std::size_t size = sender.write(now, number, buffer_);
    if (size == 0) break;
    pace.sent(now, number, on_wire(size), !sender.has_packet(now));
    transmit(size, false);
  }
  if (!pace.wants_probe()) return;
  const pace::Number number = pace.next_number();
  std::size_t size = sender.write_probe(now, number, buffer_);
  if (size == 0) {  // an empty packet with a number
    size = 4;
    for (std::size_t i = 0; i < size; ++i) buffer_[i] = static_cast<std::byte>(number >> (8 * i));
  }
  pace.sent(now, number, on_wire(size), !sender.has_packet(now));
  transmit(size, false);
}

void TunnelEnd::transmit(std::size_t size, bool is_receipt) {
  if (size == 0) return;
  bytes += on_wire(size);
  receipts += is_receipt;
  out_.send(on_wire(size), [this, body = to_vector(ConstBytes(buffer_).first(size)), is_receipt] {
    other_->when_awake([to = other_, body, is_receipt] { to->arrive(body, is_receipt); });
  });
}

void TunnelEnd::arrive(ConstBytes body, bool is_receipt) {
  const Instant now = agenda_.now();
  if (is_asleep) {
    if (socket_.size() < kSocketPackets) socket_.emplace_back(to_vector(body), is_receipt);
    return;
  }
  if (is_receipt) {
    GINNEL_ASSERT(pace.handle_receipt(now, body));
  } else if (body.size() == 4) {
    std::uint32_t number = 0;
    for (std::size_t i = 4; i-- > 0;)
      number = number << 8 | std::to_integer<std::uint32_t>(body[i]);
    (void)pace.received(now, number);
  } else if (const auto got = receiver.receive(now, body)) {
    (void)pace.received(now, got->number);
    if (!got->packet.empty()) deliver(got->packet);
  }
  while (const auto note = receiver.poll_note()) pace.tell(*note);
  run();
}

}  // namespace ginnel::sim::links
