// The enroll role against a hostile holder, in virtual time. The node "login" has its own key.
#include "node/admin/self_enrollment.h"

#include <regex>

#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

class SelfEnrollmentTest : public AdministeredNetwork {
 protected:
  static constexpr const char* kAnn = "ann@example.org";

  void SetUp() override {
    AdministeredNetwork::SetUp();
    ASSERT_TRUE(add("login", invite()));
    appoint("login");
  }

  SelfEnrollment role() {
    Node& node = at("login");
    return {rules_,
            node.admin(),
            node.admin_signer(),
            node.registry(),
            node.authority(),
            node.self().id,
            now(),
            wall()};
  }
  std::uint64_t in(Nanoseconds time) { return records::to_seconds(wall() + time); }
  Result<std::string, Error> token_for(const std::string& owner) {
    return role().invite(owner, SelfEnrollment::generate_name(rng_));
  }
  Id client(const std::string& by, const TenureOptions& tenure,
            const std::vector<wire::Tag>& tags = {{"role", "staff"}}) {
    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    const std::string name = SelfEnrollment::generate_name(rng_);
    return at(by).admin().add_wg_client(now(), {name, key, id_of("hub"), tags, tenure}).value().id;
  }
  void set_end(const std::string& by, const Id& id, std::uint64_t end) {
    Administration& signer = at(by).admin();
    ASSERT_TRUE(
        signer.set_ownership(now(), signer.plan_ownership(now(), id, {.end = end}).value()));
  }
  // Hubs renew the leases meanwhile, and every node collects its history.
  void pass_days(int days) {
    for (; days > 0; days -= 40) {
      skip_ahead(std::min(days, 40) * 24h);
      wait(601s);
    }
  }

  EnrollRules rules_{"@example.org", {{"role", "staff"}}, 30 * 24h};
};

// The model is kept from the admins' commands alone, and judges each record that the role signs.
TEST_F(SelfEnrollmentTest, HostileHolderSignsAndSeesOnlyWhatTheRoleAllows) {
  struct Device {
    std::string owner;
    std::uint64_t end = 0;
    bool has_role_tags = true;
    bool is_shortened = false;
    bool is_revoked = false;
  };
  const std::vector<std::string> people = {kAnn, "ben@example.org", "eve@not-example.org"};
  std::vector<std::string> owners = people;
  owners.insert(owners.end(), {"", "@example.org", "Ann@example.org", "ann@example.org.evil"});
  std::map<Id, Device> devices;
  std::vector<Id> ids = {id_of("hub"), id_of("admin"), id_of("login"), Id()};
  std::set<std::string> offboarded;
  std::map<std::string, int> outcomes;
  Rng dice = Rng::from_seed(7);
  const auto pick = [&](const auto& list) { return list[dice.index(list.size())]; };
  const auto is_served = [&](const std::string& owner) {
    return (owner == people[0] || owner == people[1]) && !offboarded.contains(owner);
  };
  const auto is_visible = [&](const std::string& owner, const Id& id) {
    const auto found = devices.find(id);
    return is_served(owner) && found != devices.end() && found->second.owner == owner &&
           found->second.has_role_tags && !found->second.is_revoked;
  };
  const auto recent_id = [&] {
    return ids[ids.size() - 1 - dice.index(std::min<std::size_t>(ids.size(), 8))];
  };

  const auto act_as_admin = [&] {
    const std::string by = dice.chance(0.5) ? "admin" : "login", owner = pick(people);
    const Id id = recent_id();
    const std::uint64_t end = dice.chance(0.1) ? 0 : in(dice.between(1h, 40 * 24h));
    const std::size_t action = dice.index(20);
    if (action < 7) {
      const bool has_role_tags = dice.chance(0.8);
      ids.push_back(has_role_tags ? client(by, {owner, end}) : client(by, {owner, end}, {}));
      devices[ids.back()] = {owner, end, has_role_tags};
      offboarded.erase(owner);
    } else if (action < 9 && at(by).admin().offboard(now(), owner)) {
      offboarded.insert(owner);
      for (auto& [other, device] : devices) device.is_revoked |= device.owner == owner;
    } else if (!devices.contains(id) || devices[id].is_revoked) {
      return;
    } else if (action < 16) {
      set_end(by, id, end);
      devices[id].is_shortened |= end - 1 < devices[id].end - 1;  // never is the latest
      devices[id].end = end;
    } else if (action < 18) {
      ASSERT_TRUE(at(by).admin().tag(now(), id.text(), {{"also", "ops"}}, {}));
      devices[id].has_role_tags = false;
    } else {
      ASSERT_TRUE(at(by).admin().revoke(now(), id.text()));
      devices[id].is_revoked = true;
    }
  };

  const auto act_as_holder = [&] {
    const Id id = dice.chance(0.8) ? recent_id() : pick(ids);
    const std::string owner =
        devices.contains(id) && dice.chance(0.7) ? devices[id].owner : pick(owners);
    const records::Authority& authority = at("login").authority();
    const auto before = authority.set().entries();
    const bool wants_token = dice.chance(0.05);
    const bool is_done =
        wants_token ? token_for(owner).has_value() : role().extend(owner, id).has_value();
    const bool may_extend =
        is_visible(owner, id) && !devices[id].is_shortened && devices[id].end != 0;
    EXPECT_EQ(is_done, wants_token ? is_served(owner) : may_extend) << owner;
    if (!wants_token && is_visible(owner, id) && devices[id].is_shortened) ++outcomes["shortened"];
    if (offboarded.contains(owner)) ++outcomes["offboarded"];
    EXPECT_EQ(role().check_new_device(owner).has_value(), is_served(owner)) << owner;

    for (const auto& [hash, entry] : authority.set().entries()) {
      const records::Record& record = *entry.record;
      const bool is_compaction =
          record.get_if<records::Tombstones>() || record.get_if<records::Summary>();
      if (before.contains(hash) || is_compaction) continue;
      if (const auto* terms = record.get_if<records::Invitation>()) {
        ++outcomes["token"];
        EXPECT_TRUE(wants_token && is_served(owner));
        EXPECT_TRUE(terms->role == Role::kPeer && terms->uses == 1 && !terms->is_ephemeral &&
                    !terms->ipv4 && terms->predecessors.empty());
        EXPECT_EQ(terms->expiry, in(10min));
        EXPECT_EQ(terms->tags, wire::to_tags(rules_.tags));
        EXPECT_EQ(terms->tenure.owner.name, owner);
        EXPECT_EQ(terms->tenure.end, in(30 * 24h));
        EXPECT_TRUE(std::regex_match(terms->name, std::regex("device-[0-9a-f]{10}")));
        continue;
      }
      ++outcomes["extension"];
      const auto* change = record.get_if<records::Ownership>();
      ASSERT_TRUE(change && !wants_token && may_extend) << record.kind_name();
      EXPECT_TRUE(change->id == id && !change->owner && change->end == in(30 * 24h));
      EXPECT_GE(in(29 * 24h), devices[id].end);
      devices[id].end = *change->end;
    }
    std::set<Id> listed, expected;
    for (const OwnedDevice& device : role().devices(owner).value_or(std::vector<OwnedDevice>()))
      listed.insert(device.id);
    for (const Id& other : ids) {
      if (is_visible(owner, other)) expected.insert(other);
    }
    EXPECT_EQ(listed, expected);
  };

  for (int round = 0; round < 120 && !HasFailure(); ++round) {
    act_as_admin();
    wait(2s);
    for (int i = 0; i < 4; ++i) act_as_holder();
    wait(2s);
    if (round % 10 == 9) {
      skip_ahead(36h);
      wait(5s);
    }
  }
  for (const char* outcome : {"token", "extension", "shortened", "offboarded"})
    EXPECT_GT(outcomes[outcome], 0) << outcome;
}

TEST_F(SelfEnrollmentTest, NodeJoinsOnceAndReturnsWhenExtended) {
  const std::string token = role().invite(kAnn, "device-1").value();
  wait(2s);
  ASSERT_TRUE(add("printer", token, "", "device-1"));
  EXPECT_EQ(at("device-1").self().name, "device-1");
  wait(3s);
  EXPECT_FALSE(add("device-1", token, "", "second"));
  pass_days(31);
  EXPECT_FALSE(reaches("device-1", "admin"));
  EXPECT_FALSE(role().extend("ben@example.org", id_of("device-1")));
  ASSERT_TRUE(role().extend(kAnn, id_of("device-1")));
  wait(90s);
  EXPECT_TRUE(reaches("device-1", "admin"));

  ASSERT_TRUE(admin().tag(now(), "device-1", {{"role", "ops"}}, {}));
  wait(2s);
  EXPECT_FALSE(role().extend(kAnn, id_of("device-1")));
  ASSERT_TRUE(admin().tag(now(), "device-1", {{"role", "staff"}}, {}));
  wait(2s);
  EXPECT_TRUE(role().extend(kAnn, id_of("device-1")));
  set_end("admin", id_of("device-1"), in(24h));
  wait(2s);
  EXPECT_FALSE(role().extend(kAnn, id_of("device-1")));

  // A replacement does not escape that.
  ASSERT_TRUE(add("device-1", invite({.replace = "device-1"}), "", "successor"));
  wait(3s);
  ASSERT_EQ(role().devices(kAnn)->size(), 1u);
  EXPECT_FALSE(role().extend(kAnn, id_of("successor")));
}

// Each remaining change is later than the first end date, so only the gaps show the difference.
TEST_F(SelfEnrollmentTest, CompactionDoesNotHideThatAnEndDateWasShortened) {
  const Id kept = client("login", {kAnn, in(24h)});
  std::map<std::string, Id> shortened;
  for (const char* by : {"admin", "login"}) {
    shortened[by] = client(by, {kAnn, in(24h)});
    set_end(by, shortened[by], in(20 * 24h));
    set_end(by, shortened[by], in(10 * 24h));
  }
  for (int i = 0; i < 2; ++i, pass_days(2)) ASSERT_TRUE(role().extend(kAnn, kept));
  for (const char* by : {"admin", "login"}) {
    const Id other = client(by, {});
    for (std::size_t i = 0; i < 300; ++i)
      ASSERT_TRUE(at(by).admin().tag(now(), other.text(), {{"n", std::to_string(i)}}, {}));
    wait(5s);
    at(by).admin_signer().compact(now());
  }
  pass_days(1);
  pass_days(100);

  for (const Id& id : {kept, shortened["admin"], shortened["login"]})
    ASSERT_EQ(at("login").authority().all<records::Ownership>(id).size(), 1u);
  for (const auto& [by, id] : shortened) EXPECT_FALSE(role().extend(kAnn, id)) << by;
  for (int i = 0; i < 2; ++i, pass_days(2)) EXPECT_TRUE(role().extend(kAnn, kept));
}

TEST_F(SelfEnrollmentTest, ShorteningThatCrossesAnExtensionStopsLaterOnes) {
  const Id id = client("login", {kAnn, in(10 * 24h)});
  wait(2s);
  set_end("admin", id, in(24h));
  skip_ahead(1s);
  ASSERT_TRUE(role().extend(kAnn, id));
  wait(2s);
  EXPECT_FALSE(role().extend(kAnn, id));
}

TEST_F(SelfEnrollmentTest, LimitsOnePersonAndLeavesTheKeyAbleToRevoke) {
  const Id id = client("login", {kAnn, in(24h)});
  for (std::size_t i = 1; i < SelfEnrollment::kDevicesMax; ++i) ASSERT_TRUE(token_for(kAnn));
  EXPECT_FALSE(token_for(kAnn));
  EXPECT_FALSE(role().check_new_device(kAnn));
  EXPECT_TRUE(token_for("ben@example.org"));
  pass_days(2);
  EXPECT_TRUE(token_for(kAnn));

  rules_.key_share = 30.0 / records::kKeptRecordsMax;
  int tokens = 0;
  while (tokens < 30 && token_for(std::to_string(tokens) + "@example.org")) ++tokens;
  EXPECT_EQ(tokens, 30 - 22);
  EXPECT_FALSE(role().extend(kAnn, id));
  EXPECT_TRUE(at("login").admin().offboard(now(), kAnn));
}

// A node can leave by itself, which frees its slot, but not the records that were signed for it.
TEST_F(SelfEnrollmentTest, JoiningAndLeavingDoesNotEscapeTheLimit) {
  std::size_t tokens = 0;
  for (; tokens <= SelfEnrollment::kDevicesMax; ++tokens) {
    const std::string name = SelfEnrollment::generate_name(rng_);
    const auto token = role().invite(kAnn, name);
    if (!token) break;
    wait(2s);
    ASSERT_TRUE(add(name, *token));
    wait(3s);
    at(name).deregister(now());
    wait(7s);
    stop(name);
    ASSERT_TRUE(role().devices(kAnn)->empty());
  }
  EXPECT_EQ(tokens, SelfEnrollment::kDevicesMax);
  EXPECT_TRUE(token_for("ben@example.org"));
  pass_days(1);
  EXPECT_TRUE(token_for(kAnn));
}

TEST_F(SelfEnrollmentTest, ClientsAndExtensionsAreLimitedToo) {
  std::vector<Id> ids;
  while (ids.size() <= SelfEnrollment::kDevicesMax && role().check_new_device(kAnn))
    ids.push_back(client("login", {kAnn, in(1h)}));
  EXPECT_EQ(ids.size(), SelfEnrollment::kDevicesMax);
  pass_days(1);
  EXPECT_FALSE(role().check_new_device(kAnn));  // although all have ended

  for (int hours = 0; hours < 48; hours += 4) {
    for (const Id& id : ids) ASSERT_TRUE(role().extend(kAnn, id));
    skip_ahead(4h);
    wait(5s);
  }
  EXPECT_EQ(at("login").authority().all<records::Ownership>().size(), 2 * ids.size());
}

TEST_F(SelfEnrollmentTest, DoesNothingWithoutASuffix) {
  rules_.owner_suffix.clear();
  EXPECT_FALSE(token_for(kAnn));
  EXPECT_FALSE(role().devices(kAnn));
}

}  // namespace
}  // namespace ginnel::node
