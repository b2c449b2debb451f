#include <gtest/gtest.h>

#include <map>

#include "proto/kcp/kcp.h"

namespace ginnel::kcp {
namespace {

// Sends one segment per ms and delays every `reorder_every`th by 12 ms. The receiver sends ACKs
// every 4 ms, like a node.
SenderCounters run_with_reordering(int reorder_every) {
  Config config{.conv = Conv(1), .framing = Framing::kMessage};
  config.send_window_segments = config.receive_window_segments = 256;
  Kcp sender(config), receiver(config);
  std::multimap<int, std::pair<Kcp*, ByteVector>> in_flight;  // keyed by arrival time in ms
  ByteVector buffer(1500);
  for (int ms = 0; ms < 6000; ++ms) {
    const Instant now = Instant{} + 1ms * ms;
    const auto transmit = [&](Kcp& from, Kcp& to, int delay) {
      from.handle_timeout(now);
      while (const auto out = from.poll_transmit(now, buffer))
        in_flight.emplace(ms + delay,
                          std::pair(&to, to_vector(ConstBytes(buffer).first(out->size))));
    };
    while (auto arrived = in_flight.extract(ms))
      (void)arrived.mapped().first->handle_segments(now, arrived.mapped().second);
    while (receiver.read(buffer)) continue;
    (void)sender.send(ConstBytes(buffer).first(1000));
    transmit(sender, receiver, ms % reorder_every == 0 ? 42 : 30);
    if (ms % 4 == 0) transmit(receiver, sender, 30);
  }
  return sender.sender().counters();
}

TEST(KcpRack, AdaptsToReordering) {
  for (const int reorder_every : {6, 30}) {
    const SenderCounters counters = run_with_reordering(reorder_every);
    EXPECT_GT(counters.sent, 5500u);
    EXPECT_LT(counters.fast_resends + counters.timeouts, 30u) << reorder_every;
  }
}

}  // namespace
}  // namespace ginnel::kcp
