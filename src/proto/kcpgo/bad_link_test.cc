// How much of a bad link a session uses toward a receiver that behaves as the C reference does, in
// virtual time.
#include <gtest/gtest.h>

#include <deque>

#include "proto/kcpgo/session.h"

namespace ginnel::kcpgo {
namespace {

struct BadLink {
  const char* name;
  double megabits;
  Nanoseconds round_trip;
  double loss;   // each way
  double least;  // of what the payload can be at best
};
std::ostream& operator<<(std::ostream& out, const BadLink& link) { return out << link.name; }

// One direction: a queue of 50 ms, the wire, loss behind it, delay.
class Direction {
 public:
  Direction(const BadLink& link, std::uint64_t seed) : link_(link), rng_(Rng::from_seed(seed)) {}

  void put(Instant now, ConstBytes datagram) {
    const auto bits = static_cast<double>((datagram.size() + 28) * 8);
    const Nanoseconds takes(static_cast<std::int64_t>(bits * 1e3 / link_.megabits));
    sent_bytes += datagram.size() + 28;
    if (free_at_ - now > 50ms) {
      ++overflowed;
      return;
    }
    free_at_ = std::max(free_at_, now) + takes;
    if (rng_.chance(link_.loss)) return;
    flying_.emplace_back(free_at_ + link_.round_trip / 2, to_vector(datagram));
  }
  std::optional<ByteVector> take(Instant now) {
    if (flying_.empty() || flying_.front().first > now) return std::nullopt;
    ByteVector out = std::move(flying_.front().second);
    flying_.pop_front();
    return out;
  }
  std::optional<Instant> next() const {
    return flying_.empty() ? std::nullopt : std::optional(flying_.front().first);
  }

  std::uint64_t sent_bytes = 0;
  std::uint64_t overflowed = 0;

 private:
  const BadLink& link_;
  Rng rng_;
  Instant free_at_;
  std::deque<std::pair<Instant, ByteVector>> flying_;
};

// `T`: a Session or a Kcp. When it is to be woken.
template <class T>
std::optional<Instant> turn(T& end, Instant now, Direction& out) {
  if (const auto at = end.next_timeout(); at && *at <= now) end.handle_timeout(now);
  std::array<std::byte, kDatagramBytesMax> slot;
  while (const auto transmit = end.poll_transmit(now, slot)) {
    out.put(now, ConstBytes(slot).first(transmit->size));
  }
  while (end.poll_event()) {
  }
  return end.next_timeout();
}

struct Usage {
  double of_limit = 0;
  double overflowed = 0;  // of the datagrams that were sent
};

Usage use(const BadLink& link, Nanoseconds warm_up, Nanoseconds time) {
  constexpr std::uint32_t kWindow = 8192;
  Config config{
      .kcp = {.conv = kcp::Conv(1), .mtu_bytes = 1350}, .crypt = Crypt::kBare, .shape = {}};
  config.kcp.send_window_segments = kWindow;
  config.kcp.send_bytes_max = kWindow * 1350;
  kcp::Config c_program = kcp::Config::compatible(kcp::Conv(1)).nodelay(1, 10, 2, 1);
  c_program.framing = kcp::Framing::kStream;
  c_program.receive_window_segments = kWindow;
  c_program.receive_bytes_max = kWindow * 1350;
  Session sender(config, Rng::from_seed(1));
  kcp::Kcp receiver(c_program);
  Direction there(link, 2);
  Direction back(link, 3);

  const ByteVector bytes(1 << 16);
  ByteVector sink(1 << 16);
  std::uint64_t arrived = 0;
  bool is_warm = false;
  for (Instant now; now < Instant{} + warm_up + time;) {
    if (!is_warm && now >= Instant{} + warm_up) {
      is_warm = true;
      arrived = 0;
    }
    while (auto datagram = back.take(now))
      static_cast<void>(sender.handle_datagram(now, *datagram));
    while (auto datagram = there.take(now))
      static_cast<void>(receiver.handle_segments(now, *datagram));
    while (const auto size = receiver.read(sink)) arrived += *size;
    while (sender.send(bytes).value() > 0) {
    }
    std::optional<Instant> next = earlier(turn(sender, now, there), turn(receiver, now, back));
    next = earlier(next, earlier(there.next(), back.next()));
    now = std::max(now + 10us, next.value_or(now + 10ms));
  }
  const double seconds = std::chrono::duration<double>(time).count();
  const double limit = link.megabits * 1e6 / 8 * (1 - link.loss) * 1326 / 1378;
  return {static_cast<double>(arrived) / seconds / limit,
          static_cast<double>(there.overflowed) * 1378 / static_cast<double>(there.sent_bytes)};
}

class KcpgoBadLink : public ::testing::TestWithParam<BadLink> {};

TEST_P(KcpgoBadLink, IsUsedNearlyWholeTowardAReceiverLikeTheReference) {
  const Usage usage = use(GetParam(), 4s, 10s);
  EXPECT_GT(usage.of_limit, GetParam().least);
  EXPECT_LT(usage.overflowed, 0.08);  // most of it at the start, when the rate is looked for
}

INSTANTIATE_TEST_SUITE_P(Links, KcpgoBadLink,
                         ::testing::Values(BadLink{"Long10Percent", 100, 200ms, 0.10, 0.85},
                                           BadLink{"Near5Percent", 100, 100ms, 0.05, 0.9},
                                           BadLink{"Clean", 100, 100ms, 0, 0.95}),
                         [](const auto& test) { return std::string(test.param.name); });

}  // namespace
}  // namespace ginnel::kcpgo
