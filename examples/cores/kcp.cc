// Transfers 100 kB reliably with KCP over a link with 20% loss and reordering, in virtual time.
#include "proto/kcp/kcp.h"
#include "base/drain.h"
#include "base/rng.h"

#include <cstdio>
#include <map>

using namespace ginnel;

namespace {

// One direction of the link: 20 to 40 ms delay and 20% loss.
class Wire {
 public:
  explicit Wire(Rng rng) : rng_(std::move(rng)) {}

  // Implements the DatagramSink concept for drain().
  Bytes slot() { return buffer_; }
  void commit(const Transmit& transmit) {
    ++sent;
    if (rng_.chance(0.2)) {
      ++lost;
    } else {
      const Instant arrival = now + rng_.between(20ms, 40ms);
      in_flight_.emplace(arrival, to_vector(Bytes(buffer_).first(transmit.size)));
    }
  }
  void deliver_to(kcp::Kcp& peer) {
    while (!in_flight_.empty() && in_flight_.begin()->first <= now) {
      static_cast<void>(peer.handle_segments(now, in_flight_.begin()->second));  // ignore drops
      in_flight_.erase(in_flight_.begin());
    }
  }
  std::optional<Instant> next() const {
    return in_flight_.empty() ? std::nullopt : std::optional(in_flight_.begin()->first);
  }

  Instant now;
  int sent = 0;
  int lost = 0;

 private:
  Rng rng_;
  std::array<std::byte, 1500> buffer_{};
  std::multimap<Instant, ByteVector> in_flight_;
};

std::string read_all(kcp::Kcp& peer) {
  std::string out;
  std::array<std::byte, 4096> chunk;
  while (const auto size = peer.read(chunk)) out += as_string_view(ConstBytes(chunk).first(*size));
  return out;
}

}  // namespace

int main() {
  kcp::Kcp alice({.conv = kcp::Conv(7)});  // conversation ID, agreed out of band
  kcp::Kcp bob({.conv = kcp::Conv(7)});
  Wire to_bob(Rng::from_seed(1));
  Wire to_alice(Rng::from_seed(2));

  std::string text;
  for (int line = 1; text.size() < 100'000; ++line) text += "line " + std::to_string(line) + "\n";
  if (alice.send(bytes_of(text)).value() != text.size()) return 1;  // send buffer full

  std::string received;
  std::optional<Instant> next = Instant{};
  while (next && received.size() < text.size()) {
    const Instant now = to_bob.now = to_alice.now = *next;
    to_bob.deliver_to(bob);
    to_alice.deliver_to(alice);
    for (kcp::Kcp* peer : {&alice, &bob}) peer->handle_timeout(now);
    received += read_all(bob);
    const auto ignore = [](kcp::Kcp::Event) {};
    next = earlier(drain(alice, now, to_bob, ignore), drain(bob, now, to_alice, ignore));
    next = earlier(next, earlier(to_bob.next(), to_alice.next()));
  }
  std::printf("%zu bytes in %d datagrams, of which %d were lost, after %.2f s\n", received.size(),
              to_bob.sent, to_bob.lost, static_cast<double>(to_bob.now.ns) / 1e9);
  return received == text && to_bob.lost > 0 ? 0 : 1;
}
