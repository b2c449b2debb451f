// Complete nodes whose commits take time, fail, and are interrupted by crashes. The invariant is in
// docs/design/runtime.md: nothing leaves a node before the commit that it depends on, and nothing
// else waits for a commit.
#include "node/testing/administered_network.h"
#include "node/trust/certificate_manager.h"
#include "runtime/engine/state_writer.h"

namespace ginnel::node {
namespace {

class SlowDisk : public AdministeredNetwork {
 protected:
  static constexpr std::array kHubs{"hub", "hub-b", "hub-c"};
  static constexpr std::array kAll{"hub", "hub-b", "hub-c", "admin"};

  struct Disk {
    Nanoseconds delay_min{}, delay_max{};
    unsigned failure_percent = 0;
    bool is_hung = false;
    runtime::StateWriter writer;
    store::Records batch;
    Instant due;                  // the end of the commit, or else the next retry
    std::set<std::string> ended;  // the rows of all commits that have succeeded or failed
  };

  void SetUp() override {
    AdministeredNetwork::SetUp();
    for (const char* name : kAll) {
      attach_disk(name);
      signers_[at(name).self().identity_key] = name;
    }
    signers_[crypto::derive_public_key(*machines_.at("admin")->identity.admin_key)] = "admin";
  }

  // Drives the writer as the engine does.
  void attach_disk(const std::string& name) {
    TestNode& machine = *machines_.at(name);
    Disk& disk = disks_[name];
    disk.writer = {};
    for (const auto& [row, bytes] : machine.disk) disk.ended.insert(row);
    machine.store = [this, name, &disk](const StoreRequest& request) {
      check_record(name, request);
      check_votes(request);
      disk.writer.stage(request);
    };
    machine.host->pump = [this, &machine, &disk, drain_node = machine.host->pump](Instant time) {
      if (disk.due <= time && !disk.is_hung) advance(machine, disk);
      const auto next = drain_node(time);
      if (disk.writer.is_due()) {
        disk.batch = disk.writer.start_commit();
        disk.due = time + rng_.between(disk.delay_min, disk.delay_max + 1ms);
      }
      return disk.writer.is_clean() || disk.is_hung ? next : earlier(next, disk.due);
    };
  }
  static void write_batch(TestNode& machine, Disk& disk) {
    for (const auto& [row, bytes] : disk.batch) {
      disk.ended.insert(row);
      machine.disk[row] = bytes;
      if (bytes.empty()) machine.disk.erase(row);
    }
  }
  void advance(TestNode& machine, Disk& disk) {
    if (!disk.writer.is_committing()) return disk.writer.retry();
    Result<void, Error> result;
    if (rng_.below(100) < disk.failure_percent) result = Fail(Error{Errc::kFile, "no space", ""});
    if (result) write_batch(machine, disk);
    for (const auto& [row, bytes] : disk.batch) disk.ended.insert(row);
    const auto outcome = disk.writer.finish_commit(result);
    for (const std::uint64_t ticket : outcome.durable) machine.node->handle_stored(ticket);
    for (const std::uint64_t ticket : outcome.failed) machine.node->handle_store_failed(ticket);
    disk.due = now() + 1s;
  }
  // The commit in progress may or may not have reached the disk.
  void crash(const std::string& name) {
    stop(name);
    if (disks_[name].writer.is_committing() && rng_.below(2) == 0)
      write_batch(*machines_.at(name), disks_[name]);
    restart(name);
    attach_disk(name);
  }
  void hang_hubs(bool is_hung) {
    for (const char* hub : kHubs) disks_[hub].is_hung = is_hung;
  }

  // A node stores each record that it receives, which shows that the signer has sent it.
  void check_record(const std::string& receiver, const StoreRequest& request) {
    if (!request.name.starts_with(kRecordRowPrefix) || request.bytes.empty()) return;
    const auto signer = signers_.find(records::parse_record(request.bytes)->signer);
    if (signer == signers_.end() || signer->second == receiver) return;
    ++checked_records_;
    EXPECT_TRUE(disks_[signer->second].ended.contains(request.name))
        << signer->second << " sent " << request.name << " to " << receiver << " too early";
  }
  void check_votes(const StoreRequest& request) {
    if (request.name != "master") return;
    const auto elected = raft::parse_quorum_certificate(request.bytes).value();
    for (const char* hub : kHubs) {
      if (!elected.votes.contains(id_of(hub))) continue;
      EXPECT_GE(raft::HardState::read(machines_.at(hub)->disk["election"]).value().term,
                elected.term)
          << hub;
    }
  }
  bool is_on_hub_disk(const records::Record& record) {
    return std::ranges::any_of(
        kHubs, [&](const char* hub) { return machines_.at(hub)->disk.contains(row_name(record)); });
  }
  bool has_master() {
    return std::ranges::any_of(kHubs, [&](const char* hub) {
      return !machines_.at(hub)->host->down && at(hub).election_manager().is_master(now());
    });
  }

  // Enrolls at one hub, without starting the node.
  bool enroll_at(const std::string& hub, const std::string& token_text) {
    wire::Token token = *wire::parse_token(token_text);
    const Endpoint endpoint = machines_.at(hub)->host->endpoint;
    token.hubs = {{at(hub).self().session_key, {endpoint.text()}}};
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const auto joined =
        join(wire::encode_token(token), identity, "n" + std::to_string(++joins_), endpoint);
    if (!joined) return false;
    EXPECT_TRUE(is_on_hub_disk(*records::parse_certificate(joined->chain)->lease));
    return true;
  }
  void sign_and_await_delivery(Nanoseconds limit) {
    const auto token = admin().invite(now(), {});
    if (!token || !wire_.run(limit, [&] { return at("admin").replication().is_delivered(); }))
      return;
    EXPECT_TRUE(is_on_hub_disk(*records::parse_records(wire::parse_token(*token)->records).back()));
  }

  std::map<std::string, Disk> disks_;
  std::map<records::Key, std::string> signers_;
  int checked_records_ = 0;
  int joins_ = 0;
};

class RandomSlowDisk : public SlowDisk, public ::testing::WithParamInterface<unsigned> {};

TEST_P(RandomSlowDisk, NothingLeavesBeforeItsCommit) {
  const std::string token = invite({.uses = 100});
  wait(1s);
  checked_records_ = 0;
  rng_ = Rng::from_seed(1000 + GetParam());
  for (auto& [name, disk] : disks_) disk.delay_max = 2s;
  for (int step = 0; step < 50; ++step) {
    const char* const name = kAll[rng_.below(kAll.size())];
    switch (rng_.below(6)) {
      case 0: crash(name); break;
      case 1:
        disks_[name].delay_max = rng_.below(2) == 0 ? 50ms : 3000ms;
        disks_[name].failure_percent = rng_.below(3) == 0 ? 50 : 0;
        break;
      case 2: enroll_at(kHubs[rng_.below(kHubs.size())], token); break;
      case 3: sign_and_await_delivery(rng_.between(0s, 6s)); break;
      case 4:
        (void)admin().invite(now(), {});
        at(name).replication().sync_all();
        break;
      default: wait(rng_.between(0s, 3s));
    }
  }
  EXPECT_GT(checked_records_, 0);

  for (auto& [name, disk] : disks_) {
    disk.delay_max = 0s;
    disk.failure_percent = 0;
  }
  const auto has_converged = [&](const char* name) {
    constexpr auto kHistory = records::Audience::kHistory;
    return at(name).authority().set().digest(kHistory) ==
           at("hub").authority().set().digest(kHistory);
  };
  wait(15s);
  EXPECT_TRUE(wire_.run(60s, [&] { return std::ranges::all_of(kAll, has_converged); }));
  EXPECT_TRUE(wire_.run(30s, [&] { return has_master(); }));
  EXPECT_TRUE(enroll_at("hub", token));
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomSlowDisk, ::testing::Range(0u, 8u));

TEST_F(SlowDisk, MessagesHeartbeatsAndRevocationsPassHungHubs) {
  const std::string token = invite({.uses = 2});
  wait(1s);
  ASSERT_TRUE(add("bob", token));
  wait(5s);
  hang_hubs(true);
  EXPECT_FALSE(enroll_at("hub", token));
  EXPECT_TRUE(reaches("bob", "hub"));
  EXPECT_TRUE(reaches("bob", "admin"));
  EXPECT_TRUE(has_master());
  ASSERT_TRUE(admin().revoke(now(), "bob"));
  wait(1s);
  EXPECT_TRUE(at("hub").authority().is_revoked(id_of("bob")));
  EXPECT_FALSE(at("admin").replication().is_delivered());
  hang_hubs(false);
  wait(1s);
  EXPECT_TRUE(at("admin").replication().is_delivered());
}

TEST_F(SlowDisk, RevocationSpreadsFromFullDisk) {
  disks_["admin"].failure_percent = 100;
  ASSERT_TRUE(admin().revoke(now(), "hub-c"));
  wait(1s);
  EXPECT_TRUE(at("hub").authority().is_revoked(id_of("hub-c")));
}

TEST_F(SlowDisk, DepartureIsAcknowledgedOnlyAfterItsCommit) {
  const std::string token = invite();
  wait(1s);
  ASSERT_TRUE(add("bob", token));
  wait(5s);
  const auto is_acknowledged = [&] {
    return std::ranges::any_of(machines_.at("bob")->events, [](const Event& event) {
      const auto* ended = std::get_if<Deregistered>(&event);
      return ended && !ended->error;
    });
  };
  hang_hubs(true);
  at("bob").deregister(now());
  EXPECT_FALSE(wire_.run(3s, is_acknowledged));
  hang_hubs(false);
  EXPECT_TRUE(wire_.run(2s, is_acknowledged));
}

TEST_F(SlowDisk, RenewedLeaseWaitsForItsCommit) {
  const std::uint64_t before = at("admin").self().serial;
  const auto is_renewed = [&] { return at("admin").self().serial != before; };
  hang_hubs(true);
  skip_ahead(records::kLeaseLifetime / 2);
  signers_.clear();  // a hub's own lease also travels in its certificate
  EXPECT_FALSE(wire_.run(10s, is_renewed));
  hang_hubs(false);
  EXPECT_TRUE(wire_.run(1s, is_renewed));
}

TEST_F(SlowDisk, KeyRotationEndsWithItsCommit) {
  const auto rotate = [&] {
    return at("admin").certificate().rotate_session_key(now(),
                                                        crypto::SessionSecret::generate(rng_));
  };
  const auto before = at("admin").self().session_key;
  disks_["admin"].failure_percent = 100;
  ASSERT_TRUE(rotate());
  wait(1s);
  EXPECT_EQ(at("admin").self().session_key, before);

  disks_["admin"].failure_percent = 0;
  disks_["admin"].is_hung = true;
  EXPECT_TRUE(rotate()) << "the failed rotation has ended";
  wait(15s);
  disks_["admin"].is_hung = false;
  wait(3s);
  EXPECT_NE(at("admin").self().session_key, before);
}

TEST_F(SlowDisk, UseOfEphemeralTokenCountsDuringCommitAndNotAfterFailure) {
  const std::string token = invite({.is_ephemeral = true});
  wait(1s);
  disks_["hub"].failure_percent = 100;
  EXPECT_FALSE(enroll_at("hub", token));
  disks_["hub"].is_hung = true;
  const auto uses = [&] {
    return at("hub").authority().all<records::UseCount>().at(0)->as<records::UseCount>().count;
  };
  EXPECT_EQ(uses(), 0u);
  EXPECT_FALSE(enroll_at("hub", token));
  EXPECT_EQ(uses(), 1u);
}

// The Master's disk takes several election timeouts, and the other voter cannot lead.
TEST_F(SlowDisk, HubWithSlowDiskIsElected) {
  ASSERT_TRUE(admin().set_vote(now(), "admin", true));
  wait(5s);
  ASSERT_TRUE(admin().set_vote(now(), "hub-c", false));
  wait(10s);
  stop("hub-b");
  stop("hub-c");
  disks_["hub"].delay_min = disks_["hub"].delay_max = 2s;
  crash("hub");
  EXPECT_TRUE(wire_.run(60s, [&] { return has_master(); }));
}

}  // namespace
}  // namespace ginnel::node
