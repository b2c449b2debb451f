// The test plays a hostile peer. sim/nat tests two real nodes.
#include "proto/port_search/search.h"

#include <gtest/gtest.h>

#include "proto/stun/wire.h"

namespace ginnel::port_search {
namespace {

using Stage = wire::PortSearch::Stage;

const Endpoint kServer{Address::v4(203, 0, 113, 1), 7700};
const Endpoint kClaimed{Address::v4(198, 51, 100, 1), 5000};
const Endpoint kVictim{Address::v4(198, 51, 100, 2), 5000};

struct Scanner {
  explicit Scanner(std::uint32_t rate = kProbesPerSecondMax)
      : search({},
               {.side = Side::kScanner, .id = 7, .stun_server = kServer, .probes_per_second = rate},
               Rng::from_seed(1)) {
    search.handle_frame(now, frame);
    run_for(100ms);
    frame.stage = Stage::kSent;
  }
  void prove() {
    frame.proof = search.address_check().value().nonce;
    search.handle_frame(now, frame);
  }
  void answer_stun(const Datagram& request) {
    auto response = stun::Message::parse(request.bytes)->make_response(stun::kBindingResponse);
    response.xor_mapped = Endpoint{Address::v4(192, 0, 2, 1), 4000};
    ByteVector bytes(100);
    bytes.resize(response.write(bytes));
    search.handle_datagram(now, request.flow, bytes);
  }
  void run_for(Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 1ms) {
      search.handle_timeout(now);
      while (const auto datagram = search.poll_datagram(now)) {
        if (datagram->flow.remote == kServer) {
          answer_stun(*datagram);
        } else {
          probes.push_back(*datagram);
        }
      }
    }
  }

  Instant now;
  Search search;
  wire::PortSearch frame{.id = 7, .pattern = {wire::PortPattern::Allocation::kRandom, 0, kClaimed}};
  std::vector<Datagram> probes;
};

TEST(PortSearch, SendsNothingWithoutProofOfAddress) {
  Scanner scanner;
  scanner.search.handle_frame(scanner.now, scanner.frame);
  scanner.frame.proof = 12'345;
  scanner.search.handle_frame(scanner.now, scanner.frame);
  scanner.search.handle_frame(scanner.now, {.id = 7, .stage = Stage::kSelected});
  scanner.run_for(Search::kSetupTimeout);
  EXPECT_TRUE(scanner.probes.empty());
  EXPECT_FALSE(scanner.search.poll_result());
  EXPECT_EQ(scanner.search.poll_frame(scanner.now).value().stage, Stage::kAbort);
}

TEST(PortSearch, ProofDoesNotCoverAnotherAddress) {
  Scanner scanner;
  scanner.frame.pattern.latest = kVictim;
  scanner.prove();
  scanner.run_for(1s);
  scanner.search.handle_datagram(scanner.now, {0, kVictim}, scanner.probes.at(0).bytes);
  scanner.run_for(5s);
  EXPECT_EQ(scanner.probes.size(), kBirthdayProbes);
  for (const Datagram& probe : scanner.probes)
    ASSERT_EQ(probe.flow.remote.address, kClaimed.address);
}

TEST(PortSearch, PeerCannotProlongTheSearch) {
  Scanner scanner;
  scanner.prove();
  for (int i = 0; i < 160; ++i) {
    scanner.run_for(100ms);
    scanner.search.handle_frame(scanner.now, scanner.frame);
    scanner.search.handle_frame(scanner.now, {.id = 7, .stage = Stage::kSelected, .flow = 9999});
    scanner.search.handle_datagram(scanner.now, {0, kClaimed}, scanner.probes.at(0).bytes);
  }
  EXPECT_EQ(scanner.probes.size(), kBirthdayProbes + Search::kResponsesMax);
  EXPECT_TRUE(scanner.search.is_done());
}

TEST(PortSearch, PeerCannotAvoidBackoffByTurningBusy) {
  Scanner scanner;
  scanner.prove();
  scanner.search.handle_frame(scanner.now, {.id = 7, .stage = Stage::kBusy});
  EXPECT_TRUE(scanner.search.is_done());
  EXPECT_FALSE(scanner.search.was_peer_busy());
}

TEST(PortSearch, ConfiguredRateOnlyLowersTheLimit) {
  for (const auto& [rate, expected] :
       {std::pair(10u, 10u), {100u, 100u}, {499u, 450u}, {10'000u, 500u}}) {
    Scanner scanner(rate);
    scanner.prove();
    scanner.run_for(1s);
    EXPECT_EQ(scanner.probes.size(), expected);
  }
}

}  // namespace
}  // namespace ginnel::port_search
