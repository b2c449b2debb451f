// Writing a sans-I/O state machine in Ginnel's style. A beacon sends a datagram every second and
// emits an event for each one received. It uses no clock or socket, so this program can simulate
// ten seconds in memory.
#include "base/drain.h"
#include "base/reader.h"
#include "base/timers.h"
#include "base/writer.h"

#include <cstdio>

using namespace ginnel;

namespace {

class Beacon {
 public:
  struct Event {  // a beacon was received
    Endpoint from;
    std::uint32_t number = 0;
  };

  explicit Beacon(const Endpoint& peer) : peer_(peer) { timers_.set(Timer::kSend, Instant{}); }

  void handle_datagram(Instant, PathId, const Endpoint& from, Bytes datagram) {
    Reader r(datagram);
    const std::uint32_t number = r.u32be();
    if (r.finished()) received_ = Event{from, number};  // ignore malformed datagrams
  }
  void handle_timeout(Instant now) {
    if (!timers_.take_expired(Timer::kSend, now)) return;
    is_due_ = true;
    timers_.set(Timer::kSend, now + 1s);
  }
  std::optional<Transmit> poll_transmit(Instant, Bytes slot) {
    if (!std::exchange(is_due_, false)) return std::nullopt;
    Writer w(slot);
    w.u32be(++sent_);
    return Transmit{.path = kSocket, .to = peer_, .size = w.size()};
  }
  std::optional<Event> poll_event() { return std::exchange(received_, std::nullopt); }
  std::optional<Instant> next_timeout() const { return timers_.next(); }

 private:
  enum class Timer { kSend, kCount };
  Endpoint peer_;
  Timers<Timer> timers_;
  std::uint32_t sent_ = 0;
  bool is_due_ = false;
  std::optional<Event> received_;
};
static_assert(ProtocolCore<Beacon>);

struct Wire {  // sink for drain() that delivers directly to the other beacon
  Beacon& to;
  Endpoint from;
  Instant now;
  std::array<std::byte, 1500> buffer{};
  Bytes slot() { return buffer; }
  void commit(const Transmit& t) {
    to.handle_datagram(now, t.path, from, Bytes(buffer).first(t.size));
  }
};

}  // namespace

int main() {
  const Endpoint endpoint_a = *Endpoint::parse("192.0.2.1:7000");
  const Endpoint endpoint_b = *Endpoint::parse("[2001:db8::2]:7000");
  Beacon a(endpoint_b);
  Beacon b(endpoint_a);
  int received = 0;
  const auto print = [&](const Beacon::Event& event) {
    std::printf("beacon %u from %s\n", event.number, event.from.text().c_str());
    ++received;
  };
  for (Instant now; now < Instant{} + 10s; now = *earlier(a.next_timeout(), b.next_timeout())) {
    a.handle_timeout(now);
    b.handle_timeout(now);
    Wire from_a{b, endpoint_a, now};
    Wire from_b{a, endpoint_b, now};
    drain(a, now, from_a, print);  // b emits the resulting events in its own drain
    drain(b, now, from_b, print);
    drain(a, now, from_a, print);
  }
  return received == 20 ? 0 : 1;
}
