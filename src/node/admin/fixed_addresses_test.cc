// The invariant: a thief who has a hub and members, but no token, cannot make a node that holds the
// admins' records give a fixed address to another node. No node's address changes on the way.
#include <gmock/gmock.h>

#include "base/testing/sweep.h"
#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

const Address kFixedAddress = Address::v4(10, 66, 200, 7);

// The thief has "hub-b" and "mallory". Peers look each other up on demand, so no pin protects an
// address at a node that has not used it.
class FixedAddressTest : public AdministeredNetwork {
 protected:
  void SetUp() override {
    watch_limit_ = 0;
    AdministeredNetwork::SetUp();
    ASSERT_TRUE(add("mallory", invite()));
    wait(2s);
    stop("mallory");
  }
  void join_as(const std::string& name, const InviteOptions& options = {}) {
    ASSERT_TRUE(add(name, invite(options), "hub"));
    wait(3s);
  }
  Address address_of(const std::string& name) { return *at(name).self().ipv4(); }
  // The node to which `name` would send packets for `address`, or nil.
  Id receiver_at(const std::string& name, const Address& address) {
    const Peer* peer = at(name).directory().find_address(address);
    return peer ? peer->record.id : at(name).pins().holder_of(address).value_or(Id());
  }
  records::Certificate forge(const Address& address) {
    const LocalIdentity& member = machines_["mallory"]->identity;
    records::Certificate out = forgery::certificate_of(member);
    records::Lease lease = out.grant();
    lease.ipv4 = address;
    out.lease = sign(machines_["hub-b"]->identity.identity, lease);
    out.sequence = records::next_version(wall(), 0);
    return out;
  }
  // Whether `victim` gives the address to the thief's member, which connects to it.
  bool takes(const std::string& victim, const Address& address) {
    const LocalIdentity& member = machines_["mallory"]->identity;
    const records::Certificate forged = forge(address);
    const Endpoint endpoint = next_endpoint();
    start_impostor(member, *machines_[victim], endpoint)
        ->send_hello(records::sign_certificate(forged, member.identity), forged.sequence);
    wait(3s);
    wire_.remove(endpoint.address);
    return receiver_at(victim, address) == member.id();
  }
};

TEST_F(FixedAddressTest, StolenHubCannotLeaseItToAMember) {
  raise_level();
  join_as("db", {.ipv4 = kFixedAddress});
  join_as("laptop");
  ASSERT_TRUE(receiver_at("laptop", kFixedAddress).is_nil());
  inject("hub-b", forge(kFixedAddress).lease);
  EXPECT_FALSE(takes("laptop", kFixedAddress));
  EXPECT_TRUE(reaches("laptop", "db"));
  EXPECT_EQ(receiver_at("laptop", kFixedAddress), id_of("db"));
  EXPECT_TRUE(takes("laptop", Address::v4(10, 66, 200, 8))) << "the forgery is faulty";
}

TEST_F(FixedAddressTest, StolenHubCannotLeaseTheAddressOfAnotherHub) {
  raise_level();
  stop("hub-c");
  wait(30s);
  join_as("laptop");
  ASSERT_TRUE(receiver_at("laptop", address_of("hub-c")).is_nil());
  EXPECT_FALSE(takes("laptop", address_of("hub-c")));
}

TEST_F(FixedAddressTest, RaiseEndsAClaimThatANodeHasStored) {
  join_as("db", {.ipv4 = kFixedAddress});
  join_as("laptop");
  inject("hub-b", forge(kFixedAddress).lease);
  ASSERT_TRUE(takes("laptop", kFixedAddress));
  wait(10s);
  restart("laptop");
  wait(10s);
  ASSERT_EQ(receiver_at("laptop", kFixedAddress), id_of("mallory"));
  raise_level();
  EXPECT_TRUE(reaches("laptop", "db"));
  EXPECT_EQ(receiver_at("laptop", kFixedAddress), id_of("db"));
}

TEST_F(FixedAddressTest, PinOfItsHolderOutlastsTheRaiseAndARestart) {
  join_as("db", {.ipv4 = kFixedAddress});
  join_as("laptop");
  ASSERT_TRUE(reaches("laptop", "db"));
  wait(10s);
  const std::string row = kPinRowPrefix + id_of("db").text();
  EXPECT_TRUE(Pins::parse_row(machines_["laptop"]->disk[row]).value().provenance.is_address_bound);
  stop("db");
  raise_level();
  wait(10s);
  StoredRecords disk = machines_["laptop"]->disk;
  disk.erase("peers");  // their certificates would restore the pin
  restart("laptop", disk);
  wait(1ms);
  EXPECT_EQ(at("laptop").pins().holder_of(kFixedAddress), id_of("db"));
}

TEST_F(FixedAddressTest, NewNodeNoticesAWithheldReservation) {
  raise_level();
  const std::string token = invite({.ipv4 = kFixedAddress});
  const records::RecordPtr invitation =
      records::parse_records(wire::parse_token(token)->records).back();
  records::Authority withheld(identity_.network, id_of("mallory"));
  std::vector<records::RecordPtr> list;
  for (const auto& [hash, entry] : at("admin").authority().set().entries()) {
    if (entry.record->kind_name() != "reservation") list.push_back(entry.record);
  }
  withheld.load(list);
  EXPECT_FALSE(withheld.has_reached(invitation->as<records::Invitation>().checkpoint));
}

TEST_F(FixedAddressTest, RaiseSparesANodeThatWasLeasedTheAddressOfAnUnusedToken) {
  invite({.ipv4 = kFixedAddress});
  force_join("hub-c", invite(), "pc", "pc", kFixedAddress, /*names_sponsor=*/false);
  wait(5s);
  raise_level();
  wait(70s);
  EXPECT_EQ(address_of("pc"), kFixedAddress);
  EXPECT_TRUE(reaches("pc", "admin"));
  EXPECT_EQ(admin().unreserved_addresses(now()),
            (std::map<Address, std::string>{{kFixedAddress, "pc"}}));
  ASSERT_TRUE(admin().revoke(now(), "pc") && admin().raise_level(now()));
  EXPECT_TRUE(at("admin").authority().reservation_of(kFixedAddress));
}

TEST_F(FixedAddressTest, InvitationDoesNotTakeTheAddressOfAnEphemeralNode) {
  raise_level();
  join_as("job", {.is_ephemeral = true});
  EXPECT_FALSE(admin().invite(now(), {.ipv4 = address_of("job")}));
  join_as("runner", {.ipv4 = kFixedAddress, .is_ephemeral = true});
  EXPECT_TRUE(admin().invite(now(), {.ipv4 = kFixedAddress, .is_ephemeral = true}));
}

// A hub that is cut off can pick an address just as an admin fixes it.
TEST_F(FixedAddressTest, NodeThatLostTheRaceGetsAnotherAddressByJoiningAgain) {
  raise_level();
  const std::string plain = invite(), fixed = invite({.ipv4 = kFixedAddress});
  wait(2s);
  force_join("hub-c", plain, "pc", "pc", kFixedAddress, /*names_sponsor=*/false);
  ASSERT_TRUE(add("db", fixed));
  wait(120s);
  ASSERT_EQ(address_of("pc"), kFixedAddress);
  for (const HubStatus& hub : at("pc").hub_client().statuses()) {
    EXPECT_THAT(hub.diagnosis.value().text, HasSubstr("has reserved its address 10.66.200.7"));
    EXPECT_THAT(hub.diagnosis->hint, HasSubstr("join again"));
  }

  stop("pc");
  LocalIdentity pc = machines_["pc"]->identity.clone();
  pc.chain = join(invite(), pc, "pc").value().chain;
  launch("pc", std::move(pc));
  wait(30s);
  EXPECT_TRUE(reaches("pc", "db"));
}

TEST_F(FixedAddressTest, RemovalUndoesTheReservationOfAStolenAdminKey) {
  raise_level();
  join_as("pc");
  join_as("deputy");
  appoint("deputy");
  const Address before = address_of("pc");
  ASSERT_TRUE(at("deputy").admin_signer().sign(now(), records::Reservation{{before}}));
  wait(90s);
  ASSERT_FALSE(reaches("pc", "admin"));
  remove_admin("admin", "deputy", {});
  wait(120s);
  EXPECT_EQ(address_of("pc"), before);
  EXPECT_TRUE(reaches("pc", "admin"));
}

TEST_F(FixedAddressTest, SuccessorInheritsIt) {
  raise_level();
  join_as("db", {.ipv4 = kFixedAddress});
  ASSERT_TRUE(add("db", invite({.replace = "db"}), "", "successor"));
  wait(5s);
  EXPECT_TRUE(reaches("admin", "successor"));
  EXPECT_EQ(receiver_at("admin", kFixedAddress), id_of("successor"));
}

TEST_F(FixedAddressTest, NodeDoesNotLoseItByJoiningAgain) {
  join_as("deputy");
  appoint("deputy");
  ASSERT_TRUE(add("db", at("deputy").admin().invite(now(), {.ipv4 = kFixedAddress}).value()));
  wait(3s);
  raise_level();
  stop("db");
  remove_admin("admin", "deputy", {});
  wait(3s);
  LocalIdentity& db = machines_["db"]->identity;
  EXPECT_THAT(join(invite(), db, "db").error().text, HasSubstr("a token with that address"));
  const auto joined = join(invite({.ipv4 = kFixedAddress}), db, "db");
  ASSERT_TRUE(joined) << joined.error().text;
}

TEST_F(FixedAddressTest, RefusalsAdviseToReadmitAnExpiredOrUnconfirmedHolder) {
  raise_level();
  const auto follow_advice = [&](const std::string& name, const Address& address) {
    stop(name);
    LocalIdentity& identity = machines_[name]->identity;
    const Rejection refusal = join(invite({.tags = {{"role", "db"}}}), identity, name).error();
    wire_.remove(Address::v4(198, 51, 100, 99));
    EXPECT_THAT(refusal.text, HasSubstr("readmit"));
    EXPECT_THAT(refusal.text, Not(HasSubstr("a token with")));
    EXPECT_THAT(admin().invite(now(), {.ipv4 = address}).error().text, HasSubstr("readmitted"));
    ASSERT_TRUE(admin().readmit(now(), name));
    wait(3s);
    restart(name);
    wait(90s);
    EXPECT_TRUE(reaches(name, "admin"));
    EXPECT_EQ(address_of(name), address);
  };
  join_as("expired", {.ipv4 = kFixedAddress});
  stop("expired");
  const Address other = Address::v4(10, 66, 200, 8);
  const std::string token = invite({.ipv4 = other});
  for (int i = 0; i < 3; ++i) {
    skip_ahead(35 * 24h);
    wait(70s);
  }
  follow_advice("expired", kFixedAddress);

  force_join("hub-b", token, "unconfirmed", "unconfirmed", other, /*names_sponsor=*/false);
  wait(5s);
  ASSERT_TRUE(admin().revoke(now(), "hub-b"));
  wait(5s);
  follow_advice("unconfirmed", other);
}

class FixedAddressSweep : public FixedAddressTest, public ::testing::WithParamInterface<int> {};

TEST_P(FixedAddressSweep, NoThiefTakesOneAndNoAddressChanges) {
  Rng random = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  join_as("deputy");
  appoint("deputy");
  std::map<std::string, Address> running;
  std::set<Address> fixed;  // of those that are running
  std::vector<std::string> unused;
  const auto pick = [&] { return std::next(running.begin(), random.below(running.size())); };
  // A small pool makes admins reuse addresses, and choose the same one concurrently.
  const auto some_address = [&] {
    return Address::v4(10, 66, 200, static_cast<std::uint8_t>(1 + random.below(6)));
  };
  const auto enroll_with = [&](const std::string& token) {
    const std::string name = "node-" + std::to_string(machines_.size());
    if (!add(name, token, "hub")) return;
    running[name] = address_of(name);
    if (forgery::certificate_of(machines_[name]->identity).terms().ipv4)
      fixed.insert(running[name]);
  };

  const std::uint64_t raise_at = random.below(16);
  for (std::uint64_t step = 0; step < 16; ++step) {
    // No time passes within this part, so neither admin knows what the other one does.
    std::vector<std::string> tokens;
    if (step == raise_at) {
      ASSERT_TRUE(admin().raise_level(now()));
    }
    for (const char* name : {"admin", "deputy"}) {
      Administration& by = at(name).admin();
      if (const auto choice = random.below(6); choice < 4) {
        const auto token =
            by.invite(now(), {.ipv4 = choice == 0 ? std::nullopt : std::optional(some_address())});
        if (token) (choice == 3 ? unused : tokens).push_back(*token);
      } else if (choice == 4 && !running.empty()) {
        const auto node = pick();
        ASSERT_TRUE(by.revoke(now(), node->first));
        stop(node->first);
        fixed.erase(node->second);
        running.erase(node);
      }
    }
    wait(2s);
    if (!unused.empty() && random.below(3) == 0) enroll_with(unused[random.below(unused.size())]);
    for (const std::string& token : tokens) enroll_with(token);
    if (!running.empty() && random.below(4) == 0) restart(pick()->first);
    if (random.below(6) == 0) skip_ahead(2h);  // the unused tokens expire
    wait(3s);
    if (step > raise_at && !fixed.empty())
      inject("hub-b", forge(*std::next(fixed.begin(), random.below(fixed.size()))).lease);
  }

  // This token also covers what the deputy has signed during the raise.
  join_as("laptop");
  wait(60s);
  for (const Address& address : fixed) EXPECT_FALSE(takes("laptop", address)) << address.text();
  for (const auto& [name, address] : running) {
    EXPECT_EQ(address_of(name), address) << name;
    EXPECT_TRUE(reaches("laptop", name)) << name;
    EXPECT_EQ(receiver_at("laptop", address), id_of(name)) << name;
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, FixedAddressSweep, ::testing::Range(0, sweep_size(3, 40)));

}  // namespace
}  // namespace ginnel::node
