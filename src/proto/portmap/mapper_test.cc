#include "proto/portmap/mapper.h"

#include <gmock/gmock.h>

namespace ginnel::portmap {
namespace {

using testing::HasSubstr;

constexpr Address kRouter = Address::v4(192, 168, 1, 1);
constexpr Address kNeighbor = Address::v4(192, 168, 1, 66);
constexpr Endpoint kExternal{Address::v4(203, 0, 113, 7), 7700};

// In hex. 1e14 is the port 7700, cb007107 is 203.0.113.7, 258 is 600 s.
const std::string kNonce = "0102030405060708090a0b0c";
const std::string kV4 = "00000000000000000000ffff";
const std::string kAnnounce = "0280" + std::string(44, '0');
const std::string kPmpAddress = "0080000000000001cb007107";

std::string pcp_map(const std::string& result_and_seconds = "0000000258",
                    const std::string& nonce = kNonce, const std::string& ports = "1e141e14") {
  return "028100" + result_and_seconds + std::string(32, '0') + nonce + "11000000" + ports + kV4 +
         "cb007107";
}

std::string service(const std::string& kind, const std::string& url) {
  return "<service>\n<controlURL> " + url +
         " </controlURL><serviceType>urn:schemas-upnp-org:service:" + kind +
         "</serviceType></service>";
}

struct PortMapper : testing::Test {
  void wait() { mapper.handle_timeout(now = mapper.next_timeout().value()); }
  void settle() {
    for (int i = 0; i < 20 && !mapper.status().is_settled; ++i) wait();
  }
  void receive(const std::string& hex, const Address& from = kRouter) {
    mapper.handle_datagram(now, {from, kPcpPort}, from_hex(hex).value());
  }
  void receive_ssdp(const std::string& url, const Address& from = kRouter) {
    const std::string text = "HTTP/1.1 200 OK\r\nSt: InternetGatewayDevice:1\r\nLOCATION:" + url;
    mapper.handle_datagram(now, {from, 1900}, bytes_of(text));
  }
  void http(const std::string& body = "") { mapper.handle_http(now, HttpResponse{200, body}); }
  void fault(const std::string& code) {
    mapper.handle_http(now, HttpResponse{500, "<errorCode>" + code + "</errorCode>"});
  }
  void address(const std::string& text = "203.0.113.7") {
    http("<m:NewExternalIPAddress dt=\"string\">" + text + "</m:NewExternalIPAddress>");
  }
  std::string sent() {
    const Request request = mapper.poll_request().value();
    return request.is_http ? std::string(as_string_view(request.bytes)) : to_hex(request.bytes);
  }
  void discover_pcp() {
    receive(kAnnounce);
    wait();
  }
  void discover_upnp(const std::string& description = service("WANIPConnection:1", "/ip")) {
    receive_ssdp("http://192.168.1.1:5000/root.xml");
    wait();
    http(description);
  }
  const std::optional<Lease>& lease() const { return mapper.status().lease; }

  Instant now;
  Mapper mapper{
      {{kRouter, {Address::v4(192, 168, 1, 2), 7700}}, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}},
      now};
};

TEST_F(PortMapper, PcpRenewsAndReleasesWithSameNonce) {
  const std::string middle = kV4 + "c0a80102" + kNonce + "110000001e14";
  discover_pcp();
  receive(pcp_map("000000003c", kNonce, "1e142000"));
  EXPECT_EQ(lease(), (Lease{Protocol::kPcp, {kExternal.address, 0x2000}}));
  EXPECT_EQ(mapper.next_timeout(), now + 30s);
  wait();
  EXPECT_EQ(sent(), "0201000000000258" + middle + "2000" + kV4 + "00000000");
  mapper.release(now);
  EXPECT_EQ(sent(), "0201000000000000" + middle + "0000" + kV4 + "00000000");
  receive(pcp_map());  // late response to the renewal
  EXPECT_TRUE(mapper.next_timeout());
  receive(pcp_map("0000000000"));
  EXPECT_FALSE(mapper.next_timeout());
}

TEST_F(PortMapper, RenewsShortestAndLongestLeaseInTime) {
  for (const auto& [seconds, hex] : {std::pair(4u, "00000004"), std::pair(86'400u, "00015180")}) {
    mapper = Mapper({mapper.lan(), {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}, seconds}, now);
    discover_pcp();
    for (int i = 0; i < 3; ++i) {
      receive(pcp_map(std::string("00") + hex));
      EXPECT_LE(mapper.next_timeout(), now + seconds * 500ms);
      wait();
      EXPECT_TRUE(lease());
      EXPECT_EQ(sent().substr(8, 8), hex);
    }
  }
}

TEST_F(PortMapper, IgnoresWrongSourceNonceOrPort) {
  discover_pcp();
  receive(pcp_map(), kNeighbor);
  receive(pcp_map("0000000258", std::string(24, 'f')));
  receive(pcp_map("0000000258", kNonce, "00161e14"));
  EXPECT_FALSE(lease());
  receive(pcp_map());
  EXPECT_TRUE(lease());
}

TEST_F(PortMapper, IgnoresRouterImpersonation) {
  receive(kAnnounce, kNeighbor);
  receive_ssdp("http://192.168.1.1/reboot", kNeighbor);
  receive_ssdp("http://192.168.1.66/root.xml");
  settle();
  EXPECT_EQ(mapper.status(), Status{.is_settled = true});
}

TEST_F(PortMapper, RejectsForeignUrlAndHeaderInjection) {
  discover_upnp(service("WANIPConnection:1", "http://127.0.0.1:2375/x") +
                service("WANIPConnection:1", "/x\r\nA:b"));
  settle();
  EXPECT_EQ(mapper.status().error, "no UPnP port mapping service");
  const std::string with_url_base =
      "<URLBase>http://10.0.0.1</URLBase>" + service("WANIPConnection:1", "/x");
  EXPECT_TRUE(parse_description(with_url_base, {kRouter, 80}).empty());
}

TEST_F(PortMapper, FallsBackToNextProtocol) {
  receive(kPmpAddress);
  discover_pcp();
  receive(pcp_map("0200000000"));
  receive(kPmpAddress);
  EXPECT_EQ(sent(), "000100001e141e1400000258");
  receive("00810000000000011e141e1400000258");
  EXPECT_EQ(lease(), (Lease{Protocol::kNatPmp, kExternal}));
}

TEST_F(PortMapper, DropsLeaseAndBacksOffWithoutResponses) {
  discover_pcp();
  receive(pcp_map("00ffffffff"));
  while (now < Instant() + Mapper::kRenewMax + 5s) wait();
  EXPECT_FALSE(lease());
  while (now < Instant() + 1h) wait();
  int sends = 0;
  for (; now < Instant() + 2h; wait()) {
    while (mapper.poll_request()) ++sends;
  }
  EXPECT_EQ(sends, 6 * 12);
}

TEST_F(PortMapper, AnnouncementTriggersEarlyRenewal) {
  discover_pcp();
  receive(pcp_map());
  mapper.handle_announcement(now, {kNeighbor, kPcpPort}, *from_hex(kAnnounce));
  EXPECT_EQ(mapper.next_timeout(), now + Mapper::kRenewMax);
  mapper.handle_announcement(now, {kRouter, kPcpPort}, *from_hex(kAnnounce));
  EXPECT_EQ(mapper.next_timeout(), now + Mapper::kBackoffMin);
}

TEST_F(PortMapper, UpnpSelectsConnectedService) {
  discover_upnp(service("Layer3Forwarding:1", "/l3") + service("WANIPConnection:1", "/ip") +
                service("WANPPPConnection:1", "ppp"));
  address("0.0.0.0");
  address();
  EXPECT_THAT(sent(), AllOf(HasSubstr("POST /ppp "), HasSubstr("<NewInternalClient>192.168.1.2<")));
  http();
  EXPECT_EQ(lease(), (Lease{Protocol::kUpnp, kExternal}));
}

TEST_F(PortMapper, UpnpFallsBackToPermanentLease) {
  discover_upnp();
  address();
  fault("725");
  EXPECT_THAT(sent(), HasSubstr("<NewLeaseDuration>0<"));
  http();
  mapper.release(now);
  EXPECT_THAT(sent(), HasSubstr("#DeletePortMapping"));
}

TEST_F(PortMapper, LeavesOtherHostsMappingAlone) {
  discover_upnp();
  address();
  fault("718");
  http(
      "<NewInternalClient>192.168.1.66</NewInternalClient><NewInternalPort>7700</NewInternalPort>");
  EXPECT_FALSE(lease());
  EXPECT_THAT(sent(),
              AllOf(Not(HasSubstr("<NewExternalPort>7700<")), HasSubstr("<NewInternalPort>7700<")));
  mapper.release(now);
  EXPECT_FALSE(mapper.poll_request());
}

TEST_F(PortMapper, AdoptsOwnConflictingMapping) {
  discover_upnp();
  address();
  fault("718");
  http("<NewInternalClient>192.168.1.2</NewInternalClient><NewInternalPort>7700</NewInternalPort>");
  EXPECT_EQ(lease(), (Lease{Protocol::kUpnp, kExternal}));
}

TEST(RouterHttp, ToleratesMalformedResponses) {
  const std::string head = "HTTP/1.1 200 OK\r\n";
  const std::string chunked = head + "Transfer-Encoding: chunked\r\n";
  for (const std::string& text : {
           std::string("HTTP/1.1 200 OK\nContent-Length: 3\n\n1 \n"),
           head + "Date: x\n\r\nServer: x\r\n\r\n1 \n",
           head + "Server : x\r\n\r\n1 \n",
           head + "EXT\r\n\r\n1 \n",
           head + "Content-Length: -1\r\n\r\n1 \n",
           chunked + "Content-Length: 2\r\n\r\n3\r\n1 \n\r\n0\r\n\r\n",
           chunked + "\r\n3  \r\n1 \n\r\n0  \r\n\r\n",
       }) {
    EXPECT_EQ(parse_http_response(text, true).value_or(HttpResponse{}).body, "1 \n") << text;
  }
}

TEST(RouterHttp, ToleratesMalformedSearchResponses) {
  for (const char* separator : {"\r\n", "\n", "\n\r\n", "\r\nEXT\r\nServer : x\r\n"}) {
    std::string text;
    for (const char* line :
         {"HTTP/1.1 200 OK", "ST: InternetGatewayDevice", "LOCATION: http://192.168.1.1/"}) {
      text.append(line).append(separator);
    }
    EXPECT_TRUE(parse_search_response(text, kRouter)) << text;
    EXPECT_TRUE(parse_search_response(text + '\0', kRouter)) << text;
  }
}

TEST(RouterHttp, RequiresCompleteResponse) {
  const std::string head = "HTTP/1.1 200 OK\r\n";
  EXPECT_FALSE(parse_http_response(head + "CONTENT-LENGTH:3\r\n\r\nab", true));
  EXPECT_EQ(parse_http_response(head + "CONTENT-LENGTH:3\r\n\r\nabc", false).value().body, "abc");
  EXPECT_FALSE(parse_http_response(head + "\r\nabc", false));
  EXPECT_EQ(parse_http_response(head + "\r\nabc", true).value().body, "abc");
  const std::string chunks = head + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n";
  EXPECT_FALSE(parse_http_response(chunks, false));
  EXPECT_EQ(parse_http_response(chunks + "0\r\n\r\n", false).value().body, "abc");
}

}  // namespace
}  // namespace ginnel::portmap
