// A gateway with as many WireGuard clients as it may have, in virtual time.
#include "base/testing/sweep.h"
#include "dataplane/testing/packets.h"
#include "node/admin/administration.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class ManyClients : public NodeTest {
 protected:
  struct Phone {
    std::string name;
    std::unique_ptr<wireguard::Device> device;
    wireguard::PeerHandle gateway{};
    Endpoint endpoint{};
    Address address{};
    bool has_work = true;  // draining a thousand idle devices at each step would dominate the test
    std::optional<Instant> deadline{};
    int received = 0;
  };

  void pass(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  Result<records::WgClientState, Error> export_client(const std::string& name,
                                                      const crypto::SessionPublic& key) {
    Administration& admin = hub_->node->admin();
    auto added = admin.add_wg_client(wire_.now(), {name, key, hub_->node->self().id});
    if (!added) return added;
    EXPECT_TRUE(
        admin.set_wg_profile(wire_.now(), {added->id, key, added->gateway, {}, {kOverlay}}));
    return added;
  }

  void add_phone() {
    const auto number = static_cast<std::uint32_t>(phones_.size());
    Phone& phone =
        phones_.emplace_back(Phone{"phone-" + std::to_string(number),
                                   std::make_unique<wireguard::Device>(
                                       wireguard::Config(), crypto::SessionSecret::generate(rng_),
                                       rng_.fork(std::to_string(number)), wire_.now(), wall())});
    phone.endpoint = {Address::v4(Address::v4(198, 18, 0, 1).v4_value() + number), 51820};
    phone.address = export_client(phone.name, phone.device->public_key()).value().addresses[0];
  }
  void turn_on(Phone& phone) {
    wireguard::PeerConfig config;
    config.persistent_keepalive = 25s;
    phone.gateway =
        phone.device->add_peer(wire_.now(), hub_->node->self().session_key, std::move(config))
            .value();
    phone.device->set_endpoint(wire_.now(), phone.gateway, kSocket, kHubEndpoint);
    phone.device->start_handshake(wire_.now(), phone.gateway);
    const auto host = std::make_shared<TestHost>();
    host->endpoint = phone.endpoint;
    host->receive = [&phone](Instant now, const Endpoint& from, Bytes bytes) {
      const auto opened = phone.device->open(now, kSocket, from, bytes);
      phone.received += opened && !opened->plaintext.empty();
      phone.has_work = true;
    };
    host->timeout = [&phone](Instant now) {
      phone.device->handle_timeout(now);
      phone.has_work = true;
    };
    host->pump = [this, &phone](Instant now) {
      if (!std::exchange(phone.has_work, false)) return phone.deadline;
      Wire::Slot sink{wire_, phone.endpoint};
      return phone.deadline = drain(*phone.device, now, sink, [](const auto&) {});
    };
    wire_.add(host);
  }

  // Returns the phones that get a packet to the laptop, and one back.
  std::set<std::string> exchange_packets() {
    using dataplane::testing::make_packet;
    const Address laptop = laptop_->node->self().addresses[0];
    laptop_->events.clear();
    for (Phone& phone : phones_) {
      phone.received = 0;
      phone.has_work = true;
      std::array<std::byte, 2048> sealed;
      const auto size =
          phone.device->seal(wire_.now(), phone.gateway,
                             make_packet({.source = phone.address, .destination = laptop}), sealed);
      if (size) wire_.send(phone.endpoint, kHubEndpoint, ConstBytes(sealed).first(*size));
      pass(1ms);
    }
    pass(1s);
    for (const Event& event : std::exchange(laptop_->events, {})) {
      const auto* packet = std::get_if<TunPacket>(&event);
      if (!packet) continue;
      const Address phone = dataplane::IpPacket::parse(packet->bytes)->source;
      laptop_->node->handle_tun_packet(wire_.now(),
                                       make_packet({.source = laptop, .destination = phone}));
      pass(1ms);
    }
    pass(1s);
    std::set<std::string> out;
    for (const Phone& phone : phones_) {
      if (phone.received > 0) out.insert(phone.name);
    }
    return out;
  }

  std::deque<Phone> phones_;
  std::shared_ptr<TestNode> laptop_;
};

TEST_F(ManyClients, AllWorkThroughARestartAndRevocations) {
  const std::size_t count = sweep_size<std::size_t>(100, 1000);
  ASSERT_TRUE(hub_->node->admin().raise_level(wire_.now()));
  laptop_ = join_and_start("laptop");
  pass(3s);
  std::set<std::string> expected;
  while (phones_.size() < count) {
    add_phone();
    expected.insert(phones_.back().name);
    if (phones_.size() % 50 == 0) pass(1s);
  }
  const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  if (count == 1000) {
    EXPECT_EQ(export_client("extra", key).error().code, Errc::kUsage);
  }

  for (Phone& phone : phones_) turn_on(phone);
  pass(30s);
  EXPECT_EQ(exchange_packets(), expected);

  // A longer list is malformed. The clients beyond it must not be taken for offline.
  const auto routes = laptop_->node->authority().current<records::Routes>(hub_->node->self().id);
  EXPECT_EQ(routes->as<records::Routes>().advertisement.online_clients.size(), 64u);
  const std::vector<PeerInfo> listed = laptop_->node->status().wg_clients(wire_.now());
  EXPECT_EQ(listed.size(), count);
  EXPECT_EQ(std::ranges::count(listed, PeerState::kOnline, &PeerInfo::state), 64);
  EXPECT_EQ(std::ranges::count(listed, PeerState::kDown, &PeerInfo::state), 0);

  // The phones would notice the restart by themselves only 15 s after their next packet.
  pass(15s);
  const StoredRecords disk = hub_->disk;
  wire_.remove(kHubEndpoint.address);
  hub_ = start_hub(identity_, 20, PersistentState::from_records(disk));
  ASSERT_TRUE(wire_.run(60s, [&] { return sees_online(*hub_, "laptop"); }));
  pass(10s);
  EXPECT_EQ(exchange_packets(), expected);

  for (int i = 0; i < 10; ++i) {
    const std::string& name = phones_[rng_.index(count)].name;
    if (expected.erase(name) > 0) {
      ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), name));
    }
  }
  pass(3s);
  EXPECT_EQ(exchange_packets(), expected);
  EXPECT_TRUE(export_client("extra", key));
}

}  // namespace
}  // namespace ginnel::node
