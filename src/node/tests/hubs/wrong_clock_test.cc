// A peer whose clock is earlier than its certificate. See docs/design/identity.md, "Wrong clocks".
#include "base/testing/sweep.h"
#include "dataplane/testing/packets.h"
#include "node/core/identity/handshake_history.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/reporting/status_view.h"
#include "node/routing/routes/route_selector.h"
#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kDay = 24h;
constexpr Wall k1970 = Wall{} + 20s;
const Prefix kDepot = *Prefix::parse("192.168.7.0/24");
const Address kTimeServer = Address::v4(192, 168, 7, 123);
const std::vector<std::string> kHubs = {"hub", "hub-b", "hub-c"};

// The time server is behind the subnet router "gw".
class WrongClock : public AdministeredNetwork {
 protected:
  void SetUp() override {
    gossip_ = swim::Config{};
    AdministeredNetwork::SetUp();
    skip_ahead(10 * kDay);
    wait(3s);
    for (const char* name : {"gw", "car"}) ASSERT_TRUE(add(name, invite()));
    at("gw").routes().set_policy(now(), {.advertised = {kDepot}});
    accept_routes();
    wait(10s);
  }

  // Calls `action` while the fixture's clock shows `date`.
  void with_clock(Wall date, const std::function<void()>& action) {
    const Nanoseconds error = date - wall();
    clock_error_ += error;
    action();
    clock_error_ -= error;
  }
  // Cuts the power, and starts the machine with its clock at `date`.
  void boot(const std::string& name, Wall date) {
    with_clock(date, [&] { restart(name); });
    if (name == "car") accept_routes();
  }
  void accept_routes() {
    at("car").routes().set_policy(now(), {.accept = {*AcceptRule::parse("any via gw")}});
  }
  // The others keep running, and renew their certificates.
  void park_car(Nanoseconds time) {
    stop("car");
    for (; time > 0s; time -= 20 * kDay) {
      clock_error_ += std::min(time, 20 * kDay);
      for (const auto& [name, machine] : machines_) {
        if (!machine->host->down) machine->node->set_wall(now(), wall());
      }
      wait(15s);
    }
  }
  void end_access(const std::string& name, Wall end) {
    const auto change = admin().plan_ownership(now(), name, {.end = records::to_seconds(end)});
    ASSERT_TRUE(admin().set_ownership(now(), change.value()));
    wait(3s);
  }

  const Clock& clock() { return at("car").status().clock(); }
  // How far the car's validation time is from the true time.
  Nanoseconds error() { return std::chrono::abs(clock().validation_time(now()) - wall()); }
  records::Certificate certificate(const std::string& name = "car") {
    return records::parse_certificate(at(name).self().chain).value();
  }
  bool gets_online() {
    return wire_.run(30s, [&] { return at("car").hub_client().has_all_hubs(); });
  }
  bool delivers(const std::string& from, const Address& source, const Address& destination,
                const std::string& to) {
    std::vector<Event>& events = machines_.at(to)->events;
    events.clear();
    const auto has_arrived = [&] {
      return std::ranges::any_of(
          events, [](const Event& event) { return std::holds_alternative<TunPacket>(event); });
    };
    for (int attempt = 0; attempt < 15; ++attempt) {
      at(from).handle_tun_packet(
          now(), dataplane::testing::make_packet({.source = source, .destination = destination}));
      if (wire_.run(2s, has_arrived)) return true;
    }
    return false;
  }
  bool reaches_time_server() {
    const Address car = *at("car").self().ipv4();
    return delivers("car", car, kTimeServer, "gw") && delivers("gw", kTimeServer, car, "car");
  }
  std::set<std::string> rows(std::string_view prefix) {
    std::set<std::string> out;
    for (const auto& [name, bytes] : machines_.at("car")->disk) {
      if (name.starts_with(prefix)) out.insert(name);
    }
    return out;
  }

  // Sends the car a HELLO with `chain`, from the holder of `sender`'s session key.
  std::shared_ptr<Impostor> claim_time(const LocalIdentity& sender, ConstBytes chain,
                                       std::optional<Wall> time) {
    const auto impostor = start_impostor(sender, *machines_.at("car"), next_endpoint());
    impostor->send(wire::Hello{.features = time ? wire::kHasTime : 0,
                               .epoch = 1000,
                               .chain = chain,
                               .time = records::to_seconds(time.value_or(Wall{}))});
    wait(2s);
    EXPECT_TRUE(impostor->received(wire::FrameType::kHello));
    return impostor;
  }
  std::shared_ptr<Impostor> claim_time(const std::string& name, std::optional<Wall> time) {
    return claim_time(machines_.at(name)->identity, at(name).self().chain, time);
  }
  // A lease of the car's, which `hub` dates at `date`.
  ByteVector lease_at(const std::string& hub, Wall date) {
    records::Membership out = certificate();
    records::Lease lease = out.grant();
    lease.expiry = records::to_seconds(date + records::kLeaseLifetime);
    out.lease = forgery::sign(machines_.at(hub)->identity, forgery::header_at(date), lease);
    return records::encode_records(out.list());
  }
};

class RandomClocks : public WrongClock, public ::testing::WithParamInterface<int> {};

TEST_P(RandomClocks, NodeWorksAndKeepsTheBorrowedTimeToItself) {
  Rng rng = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  for (const char* name : {"other", "temp"}) ASSERT_TRUE(add(name, invite()));
  wait(3s);
  acl::Rules rules;
  for (const char* name : {"car", "gw", "temp"}) {
    rules.push_back(only_from(name).front());
    rules.back().to.push_back(*acl::PrincipalSelector::parse(kDepot.text()));
  }
  ASSERT_TRUE(admin().apply_policy(now(), {.rules = rules}, 0s));
  const Wall temp_ends = wall() + 30 * kDay + 12h;
  end_access("temp", temp_ends);
  wait(10s);

  Wall latest_shown = wall();  // by the car's own clock
  const std::set<std::string> pins = rows("pin/");
  constexpr int kSteps = 8;
  for (int step = 0; step < kSteps; ++step) {
    SCOPED_TRACE(step);
    latest_shown = std::max(latest_shown, clock().at(now()));
    const auto random_date = [&] {
      const Wall issued = certificate().not_before();
      return std::array{k1970, k1970, issued + -rng.between(1h, 100 * kDay), wall()}[rng.index(4)];
    };
    if (rng.chance(0.3)) {
      at("car").set_wall(now(), random_date());
    } else {
      if (rng.chance(0.6)) park_car(static_cast<int>(rng.below(45)) * kDay);
      for (; rng.chance(0.4); wait(rng.between(0s, 2s))) boot("car", k1970);
      boot("car", random_date());
    }

    ASSERT_TRUE(gets_online());
    ASSERT_TRUE(reaches_time_server());
    EXPECT_LT(error(), 2s);
    EXPECT_EQ(at("car").resolve("gw").value(), id_of("gw"));
    EXPECT_TRUE(reaches("gw", "car"));
    EXPECT_FALSE(reaches("other", "car"));
    EXPECT_EQ(at("car").directory().find(id_of("temp")) != nullptr, wall() < temp_ends);
    EXPECT_GT(certificate().not_after(), wall() + 59 * kDay) << "it renews";

    latest_shown = std::max(latest_shown, clock().at(now()));
    const StoredRecords& disk = machines_.at("car")->disk;
    EXPECT_LE(certificate().sequence, records::next_version(latest_shown + 1s, 0));
    // Each boot skips a few minutes, in case a crash has lost a timestamp.
    EXPECT_LE(HandshakeHistory(PersistentState::from_records(disk).handshakes).last_sent(),
              wireguard::Timestamp::from_wall(latest_shown + 3h));
    EXPECT_TRUE(std::ranges::includes(rows("pin/"), pins));
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomClocks, ::testing::Range(0, sweep_size(2, 12)));

TEST_F(WrongClock, SettingTheClockLosesNothing) {
  park_car(45 * kDay);
  boot("car", k1970);
  ASSERT_TRUE(reaches_time_server());
  wait(5min);
  const std::set<std::string> before = rows("");
  machines_.at("car")->events.clear();
  const std::uint64_t call = send("car", "gw");
  at("car").set_wall(now(), wall());
  EXPECT_TRUE(was_delivered("car", call));
  wait(5min);
  EXPECT_FALSE(clock().lead);
  EXPECT_TRUE(std::ranges::includes(rows(""), before));
  for (const Event& event : machines_.at("car")->events) {
    const auto* const changed = std::get_if<HubChanged>(&event);
    EXPECT_TRUE(!changed || changed->online);
  }
}

TEST_F(WrongClock, RenewalIn1970RaisesTheFloorOnceTheClockIsSet) {
  park_car(45 * kDay);
  boot("car", k1970);
  ASSERT_TRUE(gets_online());
  wait(1min);
  ASSERT_GT(certificate().not_before(), wall() + -kDay);
  at("car").set_wall(now(), wall());
  wait(5s);
  boot("car", k1970);
  EXPECT_LT(error(), kDay);  // before any hub has responded
}

TEST_F(WrongClock, AdminSignsNothingWithTheWrongDate) {
  make_admin(*machines_.at("car"));
  wait(3s);
  boot("car", k1970);
  ASSERT_TRUE(gets_online());
  EXPECT_EQ(at("car").admin().invite(now(), {}).error().code, Errc::kClock);
}

TEST_F(WrongClock, PowerCutJustAfterTheClockIsSetDoesNotLockOut) {
  park_car(5 * kDay);
  stop("hub-b");
  boot("car", k1970);
  wait(1s);
  at("car").set_wall(now(), wall());
  restart("hub-b");
  ASSERT_TRUE(wire_.run(8s, [&] { return at("car").hub_client().has_all_hubs(); }));
  const auto stored = PersistentState::from_records(machines_.at("car")->disk);
  EXPECT_GT(HandshakeHistory(stored.handshakes).last_sent(),
            wireguard::Timestamp::from_wall(wall() + -10s));
  boot("car", k1970);
  EXPECT_TRUE(gets_online());
}

TEST_F(WrongClock, WithoutHubsReachesNewerPeersButNoneThatEndedBeforeItsCertificate) {
  ASSERT_TRUE(add("temp", invite()));
  wait(3s);
  ASSERT_TRUE(reaches("car", "temp") && reaches("car", "gw"));
  end_access("temp", wall() + kDay);
  stop("temp");
  skip_ahead(35 * kDay);
  wait(2min);
  park_car(35 * kDay);
  ASSERT_GT(certificate("gw").not_before(), certificate().not_before() + kDay);
  for (const std::string& hub : kHubs) stop(hub);
  boot("car", k1970);
  wait(20s);
  EXPECT_TRUE(reaches("car", "gw"));
  EXPECT_FALSE(claim_time("temp", std::nullopt)->rejections().empty());
}

TEST_F(WrongClock, EnforcesEndDatesOnTimeWithoutDeletingRecords) {
  ASSERT_TRUE(add("temp", invite()));
  at("temp").routes().set_policy(now(), {.advertised = {*Prefix::parse("192.168.8.0/24")}});
  wait(3s);
  end_access("temp", wall() + 2min);
  ASSERT_TRUE(add_client("phone", "hub", "admin", {.end = records::to_seconds(wall() + 2min)}));
  boot("car", k1970);
  ASSERT_TRUE(gets_online());
  ASSERT_TRUE(reaches("temp", "car"));
  ASSERT_TRUE(at("car").clients().find("phone"));
  const std::set<std::string> records = rows("record/");
  for (const std::string& hub : kHubs) stop(hub);
  wait(2min);
  EXPECT_FALSE(at("car").directory().find(id_of("temp")));
  EXPECT_FALSE(at("car").clients().find("phone"));
  wait(10min);
  EXPECT_EQ(rows("record/"), records);
}

TEST_F(WrongClock, SaneClockIgnoresTheTimeOfHubs) {
  stop("hub-c");
  at("car").set_wall(now(), wall() + -4min);
  wait(30s);
  claim_time("hub-c", wall() + 50 * kDay);
  EXPECT_FALSE(clock().lead);
  EXPECT_EQ(clock().validation_time(now()), wall() + -4min);
}

TEST_F(WrongClock, OnlyAnAuthenticatedHubLendsItsTime) {
  ASSERT_TRUE(admin().revoke(now(), "hub-c"));
  wait(5s);
  for (const char* name : {"hub", "hub-b", "hub-c", "gw", "admin"}) stop(name);
  boot("car", k1970);
  const Wall later = wall() + 20 * kDay;
  claim_time("gw", later);
  claim_time("hub-c", later);
  claim_time(make_identity(Role::kPeer, identity_.network, rng_), at("hub").self().chain, later);
  const LocalIdentity forger = make_identity(Role::kHub, identity_.network, rng_);
  records::Certificate forged = certificate("hub");
  forged.session = crypto::derive_public_key(forger.session);
  claim_time(forger, records::sign_certificate(forged, forger.identity), later);
  EXPECT_LT(error(), 1min);
  claim_time("hub-b", later);
  EXPECT_GE(clock().validation_time(now()), later);
}

TEST_F(WrongClock, HubCannotGoBackBeforeTheCertificate) {
  stop("hub-c");
  boot("car", k1970);
  claim_time("hub-c", k1970);
  EXPECT_GE(clock().validation_time(now()), certificate().not_before());
}

TEST_F(WrongClock, HelloWithoutTimeDoesNotHoldBackThatOfOtherHubs) {
  park_car(45 * kDay);
  for (const std::string& hub : kHubs) stop(hub);
  boot("car", k1970);
  EXPECT_TRUE(claim_time("hub-c", std::nullopt)->rejections().empty());
  restart("hub");
  EXPECT_TRUE(reaches_time_server());
  EXPECT_LT(error(), 2s);
}

TEST_F(WrongClock, OneHubFromTheFutureCannotLockOutEvenWithALease) {
  park_car(5 * kDay);
  for (const char* name : {"hub", "hub-b", "hub-c", "gw", "admin"}) stop(name);
  boot("car", k1970);
  const Wall future = wall() + 20 * 365 * kDay;
  const LocalIdentity& hub = machines_.at("hub")->identity;
  records::Certificate postdated = certificate("hub");
  records::Lease lease = postdated.grant();
  lease.expiry = records::to_seconds(future + records::kLeaseLifetime);
  postdated.lease = forgery::sign(hub, forgery::header_at(future), lease);
  const auto thief = claim_time(hub, records::sign_certificate(postdated, hub.identity), future);
  thief->send(wire::FrameType::kLease, lease_at("hub", future));
  wait(1s);
  ASSERT_GT(certificate().not_before(), wall() + kDay);

  for (const char* name : {"hub-b", "gw"}) machines_.at(name)->host->down = false;
  EXPECT_TRUE(wire_.run(60s, [&] { return sees_online(*machines_.at("car"), "hub-b"); }));
  boot("car", k1970);
  EXPECT_TRUE(reaches_time_server());
}

TEST_F(WrongClock, ReplacesACertificateFromTheFutureIfTheClockIsRight) {
  for (int i = 0; i < 10; ++i) {
    skip_ahead(35 * kDay);
    wait(15s);
  }
  skip_ahead(-350 * kDay);
  wait(2min);
  EXPECT_FALSE(clock().lead);
  EXPECT_LE(certificate().not_before(), wall());
  EXPECT_TRUE(gets_online());
}

TEST_F(WrongClock, KeepsItsCertificateWhileTheHubsAreIn1970Too) {
  const SharedBytes chain = at("car").self().chain;
  for (const std::string& hub : kHubs) boot(hub, k1970);
  boot("car", k1970);
  wait(2min);
  EXPECT_EQ(at("car").self().chain, chain);
  for (const std::string& hub : kHubs) at(hub).set_wall(now(), wall());
  wait(1min);
  EXPECT_TRUE(gets_online());
  EXPECT_TRUE(reaches_time_server());
}

TEST_F(WrongClock, ExpiredNodeIsToldSoAndCanBeReadmitted) {
  park_car(100 * kDay);
  boot("car", k1970);
  ASSERT_FALSE(gets_online());
  for (const HubStatus& hub : at("car").hub_client().statuses())
    EXPECT_EQ(hub.diagnosis.value().code, Errc::kCertificate);
  ASSERT_TRUE(admin().readmit(now(), "car"));
  wait(1min);
  EXPECT_TRUE(gets_online());
  EXPECT_TRUE(reaches_time_server());
}

TEST_F(WrongClock, PeerJoinsIn1970ButAHubDoesNot) {
  const std::string token = invite(), hub_token = invite_hub("admin", "hub-d");
  wait(2s);
  with_clock(k1970, [&] {
    EXPECT_TRUE(add("boat", token));
    EXPECT_FALSE(add("hub-d", hub_token));
  });
  EXPECT_TRUE(reaches("boat", "gw"));
  EXPECT_LT(certificate("boat").sequence, records::next_version(k1970 + 1min, 0));
  boot("boat", k1970);
  wait(20s);
  EXPECT_TRUE(reaches("boat", "gw"));
}

}  // namespace
}  // namespace ginnel::node
