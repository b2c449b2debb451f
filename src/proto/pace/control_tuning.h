// The numbers by which Control steers, and why. Only for control.cc.
#pragma once
#include <cstddef>

#include "base/instant.h"

namespace ginnel::pace {

constexpr std::size_t kWindowMin = 4 * 1500;
constexpr std::size_t kWindowFirst = 32 * 1500;  // RFC 6928 allows 10 packets, but we begin paced
constexpr double kRateMin = 3000;      // bytes per second
constexpr double kStartupGain = 2.77;  // BBR: 4 ln 2, the least that doubles the rate each round
// Connections in the session begin with short trains of packets. Spread over a round trip they
// would take the path for full (HyStart, RFC 9406), and grow slowly from then on.
constexpr double kTrainGain = 10;
// Then its trains go slower: a policer with room for few packets loses the rest of a fast train.
constexpr Nanoseconds kTrainsMax = 4s;
constexpr double kLateTrainGain = 4;
constexpr double kNearTrains = 0.85;
constexpr double kLossOfTrains = 0.04;
constexpr double kRateOfWindows = 4e6;  // below this, a window of some megabytes is no limit
constexpr double kTrainMargin = 1.1;
constexpr Nanoseconds kTrainQueue = 4ms;
constexpr int kTrainNoise = 6;
constexpr double kDrainGain = 0.7;
constexpr double kCruiseGain = 0.99;
constexpr double kQueuedGain = 0.96;  // the best rate of ten rounds is a little too high
constexpr double kUpGain = 1.25;
constexpr double kGrowth = 1.25;  // in a round of kStartup; less is the end of it
constexpr int kFullRounds = 3;
constexpr Nanoseconds kSurplus = 8ms;
constexpr double kSurplusBytes = 1500;  // at a low rate kSurplus is less than a packet
// Two senders like us keep a short queue. The smallest probe goes on behind it: the slower sender
// gains more by its probes, and so their shares become even.
constexpr Nanoseconds kSmallProbeQueue = 20ms;
constexpr int kCruiseRounds = 6;
constexpr Nanoseconds kCruiseMin = 100ms;
// Receipts are 4 ms late, and threads of both ends sleep and wake.
constexpr Nanoseconds kSlack = 15ms;
constexpr int kRoundsUnfilled = 3;
// A path that was full so lately still has that rate. To double it anew would only fill its queue.
constexpr Nanoseconds kFilledHolds = 10min;
// With so much loss, chance decides whether more arrives in a probe.
constexpr double kLossHidesGrowth = 0.02;
constexpr double kNearCeiling = 0.9;
constexpr Nanoseconds kShortestHolds = 10s;
// Of what arrives in the shortest round trip: with so much under way a queue of our own is gone.
constexpr double kLevelPart = 0.9;
constexpr int kRoundsWithQueue = 2;
constexpr double kLossByChance = 0.025;  // two measurements of one link may differ by so much
// So much loss may come from a queue that we have never seen empty.
constexpr double kLossOfHiddenQueue = 0.15;
// So little of the known rate arrives behind a queue: the path has become slower.
constexpr double kFallen = 0.5;
constexpr Nanoseconds kRateIsOld = 3s;
constexpr double kLossOfOldRate = 0.08;
constexpr int kFallsMax = 2;
// Others push us back by at most this factor before we notice them. A higher rate is an old one.
constexpr double kPushedBackMax = 4;
constexpr int kSameTripPart = 16;
// Without a queue, packets are under way for so much longer than the shortest round trip.
constexpr Nanoseconds kReceiptLate = 5ms;

}  // namespace ginnel::pace
