// A fixed network with a valid record of every kind, for test vectors and fuzz corpora.
#pragma once
#include "crypto/dh.h"
#include "crypto/sign.h"
#include "proto/acl/testing/rules.h"
#include "proto/records/authority.h"

namespace ginnel::records::testing {

struct Samples {
  static constexpr std::uint64_t kTime = 1'800'000'000;

  /// Each secret is one byte repeated.
  template <class Secret = SigningKey>
  static Secret secret(std::uint8_t byte) {
    std::array<std::byte, crypto::kKeyBytes> bytes{};
    bytes.fill(std::byte{byte});
    return Secret(bytes);
  }

  Samples() {
    using crypto::derive_public_key;
    const Address host = Address::v4(192, 0, 2, 1);
    constexpr auto selectors = acl::testing::parse_selectors<acl::PrincipalSelector>;
    constexpr auto subjects = acl::testing::parse_selectors<acl::TestSubject>;
    const Policy policy{
        .rules = {acl::testing::rule("group:ops", "db 192.0.2.0/24", "tcp/22 icmp")},
        .groups = {{"ops", selectors("role=ops")}},
        .routes = {{selectors("*"), {Prefix::host(host)}, selectors("alice")}},
        .tests = {{subjects("role=ops"), subjects("db"), {acl::Service::ip(acl::kTcp, 22)}, {}}},
        .dns = {{{"printer", {host}}}, {{"wiki", "alice"}}, {{"corp.example", {{host, 53}}}}}};
    const NetworkSettings settings{"home", *Prefix::parse("10.66.0.0/16")};
    const RecordPtr appointment =
        add(root, Appointment{derive_public_key(admin), "hub-a", hub_id, settings});
    const RecordPtr direct = add(admin, Invitation{derive_public_key(hub), Role::kHub});
    add(hub, lease(sign_enrollment(*direct, hub, hub, "hub-a"), 1));
    const RecordPtr invitation =
        add(admin, Invitation{.key = derive_public_key(token),
                              .expiry = kTime + 3600,
                              .tags = {{"site", "lab"}},
                              .checkpoint = {{wire::key_hash(derive_public_key(admin)), 1, 0, 0}}});
    const Enrollment enrollment = sign_enrollment(*invitation, token, node, "alice");
    membership = {appointment, invitation, add(hub, lease(enrollment, 2))};
    certificate = sign_certificate(
        {membership, derive_public_key(secret<crypto::SessionSecret>(0x34)), 7, "alice"}, node);

    add(root,
        Removal{derive_public_key(secret(0x66)), {add(root, KeptRecords{{Hash{1}}})->hash}, {}});
    add(admin, Cancellation{invitation->hash});
    add(admin, Confirmation{{hash_of(enrollment)}});
    add(admin, Revocation{Id(Role::kPeer, {1}), "mallory", true});
    add(admin, Tagging{node_id, {{"role", "ops"}}, {"site"}});
    add(admin, Naming{node_id, "anna"});
    add(admin, policy);
    add(admin, PendingPolicy{policy, 60});
    add(admin, Vote{node_id, true});
    add(admin, Recovery{hub_id, 0x77, 64, 2});
    add(admin, StoreLocation{{1, {}, hub_id}, StoreAddress{2, {1, 2, 3, 4}}});
    add(admin, Ownership{node_id, Owner{"anna", 1}, kTime + 86400});
    add(admin, Offboarding{{"anna", 0}});
    add(admin, WgClient{derive_public_key(secret<crypto::SessionSecret>(0x35)),
                        hub_id,
                        "phone",
                        Address::v4(10, 66, 0, 9),
                        {{"role", "ops"}},
                        {{"anna", 1}, kTime + 86400}});
    add(admin,
        Tombstones{
            {Id(Role::kPeer, {2})}, {"eve"}, {{kTime * 1'000'000 - 2, {kTime * 1'000'000 - 1}}}});
    add(admin, Summary{kTime * 1'000'000 + 1, {direct->hash}});
    add(admin, Rebinding{Id(Role::kPeer, {3}),
                         derive_public_key(secret<crypto::SessionSecret>(0x36)), hub_id});
    add(hub, UseCount{invitation->hash, 1});
    add(hub, HubInfo{derive_public_key(secret<crypto::SessionSecret>(0x23)),
                     {{host, 7700}},
                     {"hub.example.net:7700"}});
    add(node, Routes{certificate, {{Prefix::host(host)}, {Id(Role::kPeer, {2})}}});
    add(node, Departure{certificate});
    add(admin, NetworkLevel{2});
    add(admin, WgProfile{Id(Role::kPeer, {3}),
                         derive_public_key(secret<crypto::SessionSecret>(0x36)),
                         hub_id,
                         {false, true, {Address::v4(192, 0, 2, 53)}, "hub.example.net:7700"},
                         {Prefix::make(Address::v4(10, 66, 0, 0), 112)},
                         true});
    add(admin, Reservation{{Address::v4(10, 66, 0, 10), Address::v4(10, 66, 0, 11)}});
  }

  /// Returns the record set of `self` with only the hub's membership.
  Authority authority_of(const Id& self) const {
    Authority out(network, self);
    out.load(std::span(all).first(3));
    return out;
  }

  const SigningKey root = secret(0x11), hub = secret(0x22), node = secret(0x33),
                   token = secret(0x44), admin = secret(0x55);
  const crypto::NetworkPublic network{crypto::derive_public_key(root).bytes()};
  const Id hub_id = wire::derive_id(network, Role::kHub, crypto::derive_public_key(hub));
  const Id node_id = wire::derive_id(network, Role::kPeer, crypto::derive_public_key(node));
  std::vector<RecordPtr> all;  ///< In dependency order.
  Membership membership;       ///< The node's.
  ByteVector certificate;      ///< The node's.

 private:
  static Lease lease(const Enrollment& enrollment, std::uint8_t host) {
    return {enrollment, Address::v4(10, 66, 0, host), false, kTime, kTime + kLeaseLifetime.count()};
  }
  RecordPtr add(const SigningKey& key, Body body) {
    const Header header{kTime * 1'000'000 + all.size(), kTime,
                        &key == &admin ? head_ : std::nullopt};
    all.push_back(sign_record(key, network, header, std::move(body)));
    if (&key == &admin) head_ = all.back()->hash;
    return all.back();
  }

  std::optional<Hash> head_;
};

}  // namespace ginnel::records::testing
