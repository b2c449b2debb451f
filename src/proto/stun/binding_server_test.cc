#include "proto/stun/binding_server.h"

#include <gtest/gtest.h>

#include "proto/stun/request.h"
#include "proto/stun/testing/hex_file.h"

namespace ginnel::stun {
namespace {

const Endpoint kClient = *Endpoint::parse("198.51.100.7:4164");
const Endpoint kClient6 = *Endpoint::parse("[2001:db8::7]:4164");

struct Hub {
  BindingServer server{
      {.address = *Address::parse("203.0.113.9"), .main_port = 7700, .probe_port = 7701}};
  ByteVector out = ByteVector(1500);
  Instant now;
  BindingServer::Response last;

  Result<Message, Drop> query(ConstBytes request, const Endpoint& from = kClient,
                              ServerPort on = ServerPort::kMain) {
    const auto response = server.handle_request(now, from, on, request, out);
    if (!response) return Fail(response.error());
    last = *response;
    return Message::parse(ConstBytes(out).first(response->size));
  }
};

ByteVector request(const Message& m) {
  ByteVector out(1500);
  out.resize(m.write(out));
  return out;
}
Message plain_request() {
  Message m;
  m.transaction = make_transaction({7});
  return m;
}

TEST(BindingServer, ReturnsXorMappedAddress) {
  Hub hub;
  const auto response = hub.query(request(plain_request()));
  ASSERT_TRUE(response);
  EXPECT_EQ(response->type, kBindingResponse);
  EXPECT_EQ(response->xor_mapped, kClient);
  EXPECT_FALSE(response->mapped);
  EXPECT_EQ(response->transaction, plain_request().transaction);
  EXPECT_EQ(hub.last.from, ServerPort::kMain);
}

// RFC 8489 section 11: a request without cookie comes from an RFC 3489 client.
TEST(BindingServer, ReturnsMappedAddressToLegacyClient) {
  Hub hub;
  const auto response = hub.query(testing::hex_file("stun-client-0.97-request.hex"));
  ASSERT_TRUE(response);
  EXPECT_EQ(response->mapped, kClient);
  EXPECT_FALSE(response->xor_mapped);
  EXPECT_EQ(hub.last.size + 28, 72u);  // bytes at IP level for a request of 56
}

TEST(BindingServer, HonorsChangePort) {
  Hub hub;
  Message m = plain_request();
  m.change = ChangeRequest{.port = true};
  ASSERT_TRUE(hub.query(request(m)));
  EXPECT_EQ(hub.last.from, ServerPort::kProbe);
  ASSERT_TRUE(hub.query(request(m), kClient, ServerPort::kProbe));
  EXPECT_EQ(hub.last.from, ServerPort::kMain);
}

// RFC 8489 section 6.3.1.
TEST(BindingServer, RejectsChangeAddressWith420) {
  Hub hub;
  Message m = plain_request();
  m.change = ChangeRequest{.address = true, .port = true};
  const auto response = hub.query(request(m));
  ASSERT_TRUE(response);
  EXPECT_EQ(response->type, kBindingError);
  EXPECT_EQ(response->error->code, 420);
  EXPECT_EQ(response->unknown->types[0], 0x0003);
  EXPECT_EQ(hub.last.from, ServerPort::kMain);
}

TEST(BindingServer, IgnoresLegacyChangeAddress) {
  Hub hub;
  Message m = plain_request();
  m.transaction[0] = 0;  // no cookie
  m.change = ChangeRequest{.address = true};
  EXPECT_EQ(hub.query(request(m)).error(), Drop::kUnsupportedRequest);
}

TEST(BindingServer, RejectsChangePortWithoutProbePort) {
  Hub hub{.server = BindingServer({.address = *Address::parse("203.0.113.9"), .main_port = 7700})};
  Message m = plain_request();
  m.change = ChangeRequest{.port = true};
  EXPECT_EQ(hub.query(request(m))->error->code, 420);
}

TEST(BindingServer, RejectsUnknownRequiredAttributes) {
  Hub hub;
  Message m = plain_request();
  m.software = bytes_of("xxxx");
  auto bytes = request(m);
  bytes[kHeaderBytes] = std::byte{0x7f};
  EXPECT_EQ(hub.query(bytes)->unknown->types[0], 0x7f22);
}

TEST(BindingServer, IgnoresNonRequests) {
  Hub hub;
  Message m = plain_request();
  m.type = kBindingResponse;
  EXPECT_EQ(hub.query(request(m)).error(), Drop::kNotRequest);
  m.type = 0x0011;  // an indication
  EXPECT_EQ(hub.query(request(m)).error(), Drop::kNotRequest);
}

// To limit reflection attacks, a response is at most 1.4 times the size of the request at the IP
// level (48 -> 60 bytes for IPv4, 68 -> 92 for IPv6).
TEST(BindingServer, LimitsAmplification) {
  Hub hub;
  for (const Endpoint& from : {kClient, kClient6}) {
    const std::size_t headers = from.address.is_v4() ? 28 : 48;
    for (std::size_t padding = 0; padding < 120; padding += 4) {
      Message m = plain_request();
      if (padding > 0) m.padding = padding - 4;
      const auto bytes = request(m);
      hub.now = hub.now + 1s;
      ASSERT_TRUE(hub.query(bytes, from));
      EXPECT_LE(hub.last.size + headers, (bytes.size() + headers) * 14 / 10);
    }
    ASSERT_TRUE(hub.query(request(plain_request()), from));
    EXPECT_EQ(hub.last.size + headers, from.address.is_v4() ? 60u : 92u);
  }
}

TEST(BindingServer, PaddedRequestIsNotAmplified) {
  Hub hub;
  ByteVector bytes(kRequestBytes);
  ASSERT_EQ(write_request({.transaction = make_transaction({9})}, bytes), kRequestBytes);
  for (const Endpoint& from : {kClient, kClient6}) {
    const auto response = hub.query(bytes, from);
    ASSERT_TRUE(response);
    EXPECT_LE(hub.last.size, bytes.size());
    EXPECT_EQ(response->other->port, 7701);
  }
}

TEST(BindingServer, IncludesCertificateIfRequestIsLargeEnough) {
  Hub hub;
  const ByteVector chain(500, std::byte{0xcc});
  hub.server.set_certificate(chain);
  ByteVector bytes(kCertRequestBytes);
  ASSERT_GT(write_request({.want_certificate = true, .size = kCertRequestBytes}, bytes), 0u);
  // Add the cookie so that this is not a legacy request.
  const auto transaction = make_transaction({1});
  std::ranges::copy(bytes_of(transaction), bytes.begin() + 4);
  const auto response = hub.query(bytes);
  ASSERT_TRUE(response && response->certificate);
  EXPECT_TRUE(equal(*response->certificate, chain));
  EXPECT_LE(hub.last.size, bytes.size());
}

TEST(BindingServer, OmitsCertificateThatWouldAmplify) {
  Hub hub;
  hub.server.set_certificate(ByteVector(kCertRequestBytes - 20, std::byte{0xcc}));
  ByteVector bytes(kCertRequestBytes);
  ASSERT_GT(write_request({.transaction = make_transaction({1}),
                           .want_certificate = true,
                           .size = kCertRequestBytes},
                          bytes),
            0u);
  const auto response = hub.query(bytes);
  ASSERT_TRUE(response);
  EXPECT_FALSE(response->certificate);
  EXPECT_EQ(response->xor_mapped, kClient);
}

TEST(BindingServer, ReturnsCurrentTimeOnRequest) {
  Hub hub;
  hub.server.set_wall(hub.now, Wall{1'800'000'000'000'000'000});
  hub.now = hub.now + std::chrono::seconds(5);
  ByteVector bytes(kRequestBytes);
  ASSERT_GT(write_request({.transaction = make_transaction({1}), .want_clock = true}, bytes), 0u);
  const auto response = hub.query(bytes);
  ASSERT_TRUE(response && response->clock && response->clock->wall);
  EXPECT_EQ(response->clock->wall->ns, 1'800'000'005'000'000'000);
  EXPECT_TRUE(response->other);
  EXPECT_FALSE(hub.query(request(plain_request()))->clock);
}

TEST(BindingServer, OmitsTimeIfUnset) {
  Hub hub;
  ByteVector bytes(kRequestBytes);
  ASSERT_GT(write_request({.transaction = make_transaction({1}), .want_clock = true}, bytes), 0u);
  const auto response = hub.query(bytes);
  ASSERT_TRUE(response);
  EXPECT_FALSE(response->clock);
}

TEST(BindingServer, RateLimitsPerPrefix) {
  Hub hub;
  int answered = 0;
  for (std::uint8_t i = 0; i < 200; ++i) {
    const Endpoint from{Address::v4(198, 51, 100, i), 1000};
    if (hub.query(request(plain_request()), from)) ++answered;
  }
  EXPECT_EQ(answered, 50);
  EXPECT_EQ(hub.query(request(plain_request())).error(), Drop::kRateLimited);
  EXPECT_TRUE(hub.query(request(plain_request()), *Endpoint::parse("198.51.101.1:1")));
}

}  // namespace
}  // namespace ginnel::stun
