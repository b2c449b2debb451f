// Measures link utilization against an ikcp.c-style receiver, in virtual time.
#include <gtest/gtest.h>

#include <deque>

#include "proto/kcp/kcpgo/session.h"

namespace ginnel::kcpgo {
namespace {

struct LinkProfile {
  const char* name;
  double megabits;
  Nanoseconds rtt;
  double loss;             // per direction
  double min_utilization;  // fraction of the ideal goodput
};
std::ostream& operator<<(std::ostream& out, const LinkProfile& link) { return out << link.name; }

// A bottleneck with a 50 ms queue, followed by random loss and propagation delay.
class OneWayLink {
 public:
  OneWayLink(const LinkProfile& link, std::uint64_t seed)
      : link_(link), rng_(Rng::from_seed(seed)) {}

  void send(Instant now, ConstBytes datagram) {
    const auto bits = static_cast<double>((datagram.size() + 28) * 8);
    const Nanoseconds tx_time(static_cast<std::int64_t>(bits * 1e3 / link_.megabits));
    sent_bytes += datagram.size() + 28;
    if (free_at_ - now > 50ms) {
      ++overflowed;
      return;
    }
    free_at_ = std::max(free_at_, now) + tx_time;
    if (rng_.chance(link_.loss)) return;
    in_flight_.emplace_back(free_at_ + link_.rtt / 2, to_vector(datagram));
  }
  std::optional<ByteVector> receive(Instant now) {
    if (in_flight_.empty() || in_flight_.front().first > now) return std::nullopt;
    ByteVector out = std::move(in_flight_.front().second);
    in_flight_.pop_front();
    return out;
  }
  std::optional<Instant> next() const {
    return in_flight_.empty() ? std::nullopt : std::optional(in_flight_.front().first);
  }

  std::uint64_t sent_bytes = 0;
  std::uint64_t overflowed = 0;

 private:
  const LinkProfile& link_;
  Rng rng_;
  Instant free_at_;
  std::deque<std::pair<Instant, ByteVector>> in_flight_;
};

// Drives a Session or Kcp and returns its next timeout.
template <class T>
std::optional<Instant> step(T& endpoint, Instant now, OneWayLink& out) {
  if (const auto at = endpoint.next_timeout(); at && *at <= now) endpoint.handle_timeout(now);
  std::array<std::byte, kDatagramBytesMax> slot;
  while (const auto transmit = endpoint.poll_transmit(now, slot)) {
    out.send(now, ConstBytes(slot).first(transmit->size));
  }
  while (endpoint.poll_event()) {
  }
  return endpoint.next_timeout();
}

struct Usage {
  double utilization = 0;
  double overflowed = 0;  // fraction of sent datagrams
};

Usage measure_usage(const LinkProfile& link, Nanoseconds warm_up, Nanoseconds time) {
  constexpr std::uint32_t kWindow = 8192;
  Config config{
      .kcp = {.conv = kcp::Conv(1), .mtu_bytes = 1350}, .crypt = Crypt::kBare, .shape = {}};
  config.kcp.send_window_segments = kWindow;
  config.kcp.send_bytes_max = kWindow * 1350;
  kcp::Config reference_config = kcp::Config::compatible(kcp::Conv(1)).nodelay(1, 10, 2, 1);
  reference_config.framing = kcp::Framing::kStream;
  reference_config.receive_window_segments = kWindow;
  reference_config.receive_bytes_max = kWindow * 1350;
  Session sender(config, Rng::from_seed(1));
  kcp::Kcp receiver(reference_config);
  OneWayLink forward(link, 2);
  OneWayLink reverse(link, 3);

  const ByteVector bytes(1 << 16);
  ByteVector sink(1 << 16);
  std::uint64_t delivered = 0;
  bool is_warm = false;
  for (Instant now; now < Instant{} + warm_up + time;) {
    if (!is_warm && now >= Instant{} + warm_up) {
      is_warm = true;
      delivered = 0;
    }
    while (auto datagram = reverse.receive(now))
      static_cast<void>(sender.handle_datagram(now, *datagram));
    while (auto datagram = forward.receive(now))
      static_cast<void>(receiver.handle_segments(now, *datagram));
    while (const auto size = receiver.read(sink)) delivered += *size;
    while (sender.send(bytes).value() > 0) {
    }
    std::optional<Instant> next = earlier(step(sender, now, forward), step(receiver, now, reverse));
    next = earlier(next, earlier(forward.next(), reverse.next()));
    now = std::max(now + 10us, next.value_or(now + 10ms));
  }
  const double seconds = std::chrono::duration<double>(time).count();
  const double limit = link.megabits * 1e6 / 8 * (1 - link.loss) * 1326 / 1378;
  return {static_cast<double>(delivered) / seconds / limit,
          static_cast<double>(forward.overflowed) * 1378 / static_cast<double>(forward.sent_bytes)};
}

class KcpgoLossyLink : public ::testing::TestWithParam<LinkProfile> {};

TEST_P(KcpgoLossyLink, SaturatesLinkWithReferenceReceiver) {
  const Usage usage = measure_usage(GetParam(), 4s, 10s);
  EXPECT_GT(usage.utilization, GetParam().min_utilization);
  EXPECT_LT(usage.overflowed, 0.08);  // mostly during startup
}

INSTANTIATE_TEST_SUITE_P(Links, KcpgoLossyLink,
                         ::testing::Values(LinkProfile{"Long10Percent", 100, 200ms, 0.10, 0.8},
                                           LinkProfile{"Near5Percent", 100, 100ms, 0.05, 0.9},
                                           LinkProfile{"Clean", 100, 100ms, 0, 0.95}),
                         [](const auto& test) { return std::string(test.param.name); });

}  // namespace
}  // namespace ginnel::kcpgo
