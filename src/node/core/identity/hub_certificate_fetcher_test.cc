#include "node/core/identity/hub_certificate_fetcher.h"

#include <gtest/gtest.h>

#include "proto/stun/binding_server.h"

namespace ginnel::node {
namespace {

using stun::ServerPort;

const Endpoint kHub = *Endpoint::parse("203.0.113.2:7700");
const Endpoint kDead = *Endpoint::parse("203.0.113.3:7700");
const Endpoint kLocalEndpoint = *Endpoint::parse("192.0.2.7:4000");

class HubCertificateFetcherTest : public ::testing::Test {
 protected:
  // Exchanges all due requests with the hub and returns their count.
  int exchange() {
    int sent = 0;
    fetcher_.handle_timeout(now_);
    std::array<std::byte, 1500> slot{};
    while (const auto request = fetcher_.poll_transmit(now_, slot)) {
      ++sent;
      last_bytes_ = request->size;
      last_to_ = request->to;
      if (request->to != kHub) continue;
      std::array<std::byte, 1500> out{};
      const auto response = hub_.handle_request(now_, kLocalEndpoint, ServerPort::kMain,
                                                Bytes(slot).first(request->size), out);
      if (response) found_ = fetcher_.handle_response(now_, kHub, Bytes(out).first(response->size));
    }
    return sent;
  }
  void advance_to_next() { now_ = std::max(now_, fetcher_.next_timeout().value_or(now_)); }

  Instant now_{1'000'000'000};
  stun::BindingServer hub_{{}};
  HubCertificateFetcher fetcher_{Rng::from_seed(3)};
  std::size_t last_bytes_ = 0;
  Endpoint last_to_;
  std::optional<HubCertificate> found_;
};

TEST_F(HubCertificateFetcherTest, FetchesChain) {
  const ByteVector chain(300, std::byte{7});
  hub_.set_certificate(chain);
  fetcher_.start(now_, 5, {kHub});
  EXPECT_EQ(exchange(), 1);
  EXPECT_EQ(last_bytes_, stun::kCertRequestBytes);
  ASSERT_TRUE(found_);
  EXPECT_EQ(found_->hub, 5u);
  EXPECT_EQ(found_->chain, chain);
}

TEST_F(HubCertificateFetcherTest, RetriesWithMorePaddingForLargeChain) {
  hub_.set_certificate(ByteVector(1000, std::byte{7}));
  fetcher_.start(now_, 0, {kHub});
  exchange();
  exchange();
  EXPECT_EQ(last_bytes_, stun::kCertRequestBytesMax);
  EXPECT_TRUE(found_);
}

TEST_F(HubCertificateFetcherTest, RotatesThroughEndpoints) {
  hub_.set_certificate(ByteVector(300));
  fetcher_.start(now_, 0, {kDead, kHub});
  exchange();
  EXPECT_EQ(last_to_, kDead);
  EXPECT_FALSE(found_);
  advance_to_next();
  exchange();
  EXPECT_EQ(last_to_, kHub);
  EXPECT_TRUE(found_);
}

TEST_F(HubCertificateFetcherTest, BacksOffToFiveSeconds) {
  fetcher_.start(now_, 0, {kDead});
  const Instant end = now_ + 60s;
  int sent = 0;
  for (; now_ < end; advance_to_next()) sent += exchange();
  EXPECT_GE(sent, 12);
  EXPECT_LE(sent, 17);
}

TEST_F(HubCertificateFetcherTest, PauseDelaysNextRequest) {
  hub_.set_certificate(ByteVector(300));
  fetcher_.start(now_, 0, {kHub});
  exchange();
  fetcher_.pause(0, now_ + 30s);
  now_ = now_ + 29s;
  EXPECT_EQ(exchange(), 0);
  now_ = now_ + 1s;
  EXPECT_EQ(exchange(), 1);
}

TEST_F(HubCertificateFetcherTest, StopCancelsQuery) {
  fetcher_.start(now_, 0, {kHub});
  fetcher_.stop(0);
  EXPECT_EQ(exchange(), 0);
  EXPECT_FALSE(fetcher_.next_timeout());
}

}  // namespace
}  // namespace ginnel::node
