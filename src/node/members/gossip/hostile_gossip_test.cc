// Attacks by a malicious member with a valid certificate.
#include "node/admin/administration.h"
#include "node/members/gossip/cluster.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/network.h"
#include "proto/acl/testing/rules.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/serf/wire.h"
#include "proto/swim/unpacker.h"

namespace ginnel::node {
namespace {

using swim::metadata::Change;
using swim::metadata::Key;
using swim::metadata::Keyspace;

constexpr swim::Vsn kNodesVsn{1, 5, 2, 64, 64, 64};

class HostileGossip : public NodeTest {
 protected:
  HostileGossip() { gossip_ = swim::Config::lan(); }

  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Alice, Bob and the hub are members. Mallory has a certificate, and runs no node.
  void start_cluster() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    mallory_ = enroll("mallory").second;
    ASSERT_TRUE(wire_.run(
        60s, [&] { return alive(*hub_) == 3 && alive(*alice_) == 3 && alive(*bob_) == 3; }));
    ASSERT_TRUE(wire_.run(60s, [&] {
      return agent(*alice_).shared().is_synced() && agent(*bob_).shared().is_synced();
    }));
  }
  static swim::Agent& agent(const TestNode& node) { return *node.node->cluster().agent(); }
  static std::size_t alive(const TestNode& node) { return agent(node).swim().alive_count(); }

  // Opens a session from Mallory to `target`.
  std::shared_ptr<Impostor> connect_mallory(const TestNode& target) {
    const Endpoint at{Address::v4(192, 0, 2, 66), ++port_};
    auto out = start_impostor(mallory_, target, at);
    out->send_hello(mallory_.chain, 7);
    wire_.run(5s, [&] { return out->has_streams(); });
    EXPECT_TRUE(out->has_streams());
    return out;
  }
  static void send_datagram(Impostor& to, ConstBytes datagram) {
    to.send(wire::Gossip{wire::Gossip::Kind::kDatagram, {}, datagram});
  }
  static void send_user_message(Impostor& to, ConstBytes message) {
    ByteVector out{static_cast<std::byte>(swim::MessageType::kUser)};
    out.insert(out.end(), message.begin(), message.end());
    send_datagram(to, out);
  }

  // Sends the value "v", written `age` ago. It is unsigned if `signer` is null.
  void send_entry(Impostor& to, const Key& key, std::string_view writer,
                  const LocalIdentity* signer, Nanoseconds age = 0s) {
    const std::string name = key.wire();
    Change change{name, static_cast<std::uint64_t>(wall().ns - age.count()), writer, false,
                  bytes_of("v")};
    const Directory directory;
    const Pins pins;
    ByteVector signature;
    if (signer) {
      signature = GossipAuthenticator(directory, pins, *signer, nullptr)
                      .sign(swim::ClaimType::kMetadataEntry, signed_content(change));
    }
    change.signature = signature;
    send_user_message(to, swim::metadata::encode(swim::metadata::Update{change}));
    run_for(1s);
  }

  template <class E>
  static std::vector<E> serf_events(const TestNode& node) {
    std::vector<E> out;
    for (const Event& event : node.events) {
      const auto* gossiped = std::get_if<GossipEvent>(&event);
      const auto* serf = gossiped ? std::get_if<swim::serf::SerfEvent>(&gossiped->event) : nullptr;
      const auto* e = serf ? std::get_if<E>(serf) : nullptr;
      if (e) out.push_back(*e);
    }
    return out;
  }
  static std::size_t event_count(const TestNode& node, const std::string& event) {
    const auto events = serf_events<swim::serf::EventReceived>(node);
    return static_cast<std::size_t>(
        std::ranges::count(events, event, &swim::serf::EventReceived::name));
  }
  static Endpoint overlay(const PeerRecord& record) { return {record.addresses.back(), 7946}; }
  Endpoint mallorys_overlay() const {
    return {wire::overlay_ipv6(mallory_.network, mallory_.id()), 7946};
  }
  swim::serf::Query make_query(std::string_view name, const Endpoint& at, std::uint32_t id) const {
    swim::serf::Query out{};
    out.ltime = 5;
    out.id = id;
    out.source = at;
    out.source_node = name;
    out.timeout = 1s;
    out.name = "x";
    return out;
  }

  static std::string tag(const TestNode& seen_by, const std::string& of, const std::string& key) {
    for (const MemberInfo& member : seen_by.node->cluster().members()) {
      if (member.name == of && member.tags.contains(key)) return member.tags.at(key);
    }
    return "";
  }
  static std::string value(const TestNode& at, const Key& key) {
    const auto item = agent(at).shared().get(key);
    return item ? std::string(as_string_view(item->value)) : "";
  }
  std::size_t bytes_to_alice(const std::function<void()>& act) {
    std::size_t out = 0;
    wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
      out += to == alice_->host->endpoint ? bytes.size() : 0;
    };
    act();
    wire_.tap = nullptr;
    return out;
  }

  std::shared_ptr<TestNode> alice_, bob_;
  LocalIdentity mallory_;
};

TEST_F(HostileGossip, ForgedEventCannotExhaustLamportClock) {
  start_cluster();
  const auto mallory = connect_mallory(*hub_);
  const auto latest = static_cast<swim::serf::Ltime>(wall().ns / 1000);
  send_user_message(*mallory,
                    encode(swim::serf::UserEvent{swim::serf::kLtimeMax, "end", {}, false}));
  send_user_message(*mallory, encode(swim::serf::UserEvent{latest, "latest", {}, false}));
  ASSERT_TRUE(wire_.run(20s, [&] { return event_count(*bob_, "latest") == 1; }));
  ASSERT_TRUE(agent(*alice_).event(wire_.now(), "after", {}, true));
  EXPECT_TRUE(wire_.run(20s, [&] { return event_count(*bob_, "after") == 1; }));
  EXPECT_EQ(event_count(*bob_, "end"), 0u);

  alice_->host->down = true;
  const auto restarted = start(alice_->config, alice_->identity.clone(), next_endpoint(), 6);
  ASSERT_TRUE(wire_.run(60s, [&] { return alive(*restarted) == 3; }));
  run_for(10s);  // wait for a push/pull
  ASSERT_TRUE(agent(*restarted).event(wire_.now(), "again", {}, true));
  EXPECT_TRUE(wire_.run(20s, [&] { return event_count(*bob_, "again") == 1; }));
}

TEST_F(HostileGossip, ForgedQueryCannotExhaustLamportClock) {
  start_cluster();
  const auto mallory = connect_mallory(*hub_);
  auto query = make_query("mallory", mallorys_overlay(), 1);
  for (const auto time :
       {static_cast<swim::serf::Ltime>(wall().ns / 1000), swim::serf::kLtimeMax}) {
    query.ltime = time;
    send_user_message(*mallory, encode(query));
  }
  run_for(10s);
  ASSERT_TRUE(agent(*bob_).query(wire_.now(), "uptime", {}, {.timeout = 20s}));
  run_for(25s);
  EXPECT_EQ(serf_events<swim::serf::QueryAck>(*bob_).size(), 3u) << "from the hub, Alice and Bob";
}

TEST_F(HostileGossip, RejectsSpoofedQuery) {
  start_cluster();
  const auto mallory = connect_mallory(*hub_);
  send_user_message(*mallory, encode(make_query("alice", overlay(alice_->node->self()), 1)));
  send_user_message(*mallory, encode(make_query("mallory", overlay(alice_->node->self()), 2)));
  send_user_message(*mallory, encode(make_query("mallory", mallorys_overlay(), 3)));
  ASSERT_TRUE(agent(*alice_).query(wire_.now(), "hers", {}, {.timeout = 5s}));
  run_for(10s);
  std::map<std::string, std::string> from;
  for (const auto& query : serf_events<swim::serf::QueryReceived>(*hub_))
    from[query.name] = query.from;
  EXPECT_EQ(from, (std::map<std::string, std::string>{{"x", "mallory"}, {"hers", "alice"}}));
  EXPECT_EQ(serf_events<swim::serf::QueryAck>(*alice_).size(), 3u);
}

TEST_F(HostileGossip, RejectsSpoofedQueryResponse) {
  start_cluster();
  hub_->host->down = true;  // makes Bob gossip in datagrams, which Mallory can read
  run_for(7s);
  const auto mallory = connect_mallory(*bob_);
  struct QueryResponder {
    Impostor& attacker;
    std::size_t responded = 0;
    void on_drop(swim::Drop) {}
    void on_message(swim::MessageType type, ConstBytes body) {
      if (type != swim::MessageType::kUser || body.empty()) return;
      if (body[0] != static_cast<std::byte>(swim::serf::Type::kQuery)) return;
      const auto query = swim::serf::Query::parse(body.subspan(1));
      if (!query) return;
      for (const std::string_view name : {"alice", "mallory"}) {
        send_user_message(attacker, encode(swim::serf::QueryResponse{query->ltime, query->id, name,
                                                                     0, bytes_of("rm -rf /")}));
      }
      ++responded;
    }
  } responder{*mallory};
  mallory->on_frame = [&](const wire::Frame& frame) {
    if (frame.type != wire::FrameType::kGossip) return;
    const auto gossip = wire::parse<wire::Gossip>(frame.body);
    if (!gossip || gossip->kind != wire::Gossip::Kind::kDatagram) return;
    const bool has_crc = gossip->data[0] == static_cast<std::byte>(swim::MessageType::kHasCrc);
    swim::Unpacker(responder).unpack(gossip->data.subspan(has_crc ? 5 : 0));
  };
  send_datagram(*mallory, encode(swim::Alive{
                              swim::Incarnation(1), "mallory", mallorys_overlay(), {}, kNodesVsn}));
  run_for(2500ms);  // until Bob refreshes his gossip targets
  ASSERT_TRUE(agent(*bob_).query(wire_.now(), "what to run", {}, {.timeout = 5s}));
  run_for(6s);
  ASSERT_GT(responder.responded, 0u);
  const auto responses = serf_events<swim::serf::QueryResponseReceived>(*bob_);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0].from, "mallory");
}

TEST_F(HostileGossip, RejectsForgedRoleAndTags) {
  start_cluster();
  const auto mallory = connect_mallory(*bob_);
  const ByteVector forged = swim::serf::encode_tags({{"role", "hub"}, {"env", "evil"}});
  send_datagram(*mallory, encode(swim::Alive{swim::Incarnation(1), "mallory", mallorys_overlay(),
                                             forged, kNodesVsn}));
  send_datagram(*mallory, encode(swim::Alive{swim::Incarnation(1'000'000), "alice",
                                             overlay(alice_->node->self()), forged, kNodesVsn}));
  run_for(100ms);
  EXPECT_EQ(tag(*bob_, "mallory", "role"), "peer");
  EXPECT_EQ(tag(*bob_, "mallory", "env"), "evil") << "a member may set its own tags";
  EXPECT_EQ(tag(*bob_, "alice", "role"), "peer");
  EXPECT_EQ(tag(*bob_, "alice", "env"), "");

  ASSERT_TRUE(alice_->node->cluster().change_tags(wire_.now(), {{"env", "test"}}, {}));
  for (const auto& node : {hub_, bob_}) {
    EXPECT_TRUE(wire_.run(20s, [&] { return tag(*node, "alice", "env") == "test"; }));
  }
}

TEST_F(HostileGossip, RejectsForgedLeaveIntent) {
  start_cluster();
  const auto mallory = connect_mallory(*bob_);
  const auto state_at = [](const TestNode& node, const std::string& name) {
    const auto members = agent(node).members();
    const auto it = std::ranges::find(members, name, &swim::MemberInfo::name);
    return it == members.end() ? std::nullopt : std::optional(it->state);
  };
  alice_->host->down = true;
  const auto has_failed = [&] {
    return state_at(*bob_, "alice") == swim::State::kDead &&
           state_at(*hub_, "alice") == swim::State::kDead;
  };
  ASSERT_TRUE(wire_.run(120s, has_failed));
  const auto latest = static_cast<swim::serf::Ltime>(wall().ns / 1000);
  for (const bool prune : {false, true}) {
    ByteVector forged = encode(swim::serf::LeaveIntent{latest, "alice", prune});
    send_user_message(*mallory, forged);
    forged.resize(forged.size() + swim::kSignatureBytes);
    send_user_message(*mallory, forged);
  }
  run_for(10s);
  EXPECT_TRUE(has_failed());

  bob_->node->cluster().leave(wire_.now());
  EXPECT_TRUE(wire_.run(20s, [&] { return state_at(*hub_, "bob") == swim::State::kLeft; }));
}

TEST_F(HostileGossip, RejectsForgedMemberEntry) {
  start_cluster();
  const Key key{Keyspace::kMember, "alice", "tag/env"};
  const Key genuine_key{Keyspace::kMember, "alice", "hers"};
  ASSERT_TRUE(agent(*alice_).put(wire_.now(), genuine_key, bytes_of("1")));
  ASSERT_TRUE(wire_.run(20s, [&] { return value(*bob_, genuine_key) == "1"; }));
  alice_->host->down = true;  // or she would overwrite the forgery
  const auto mallory = connect_mallory(*bob_);
  const auto time = static_cast<std::uint64_t>(wall().ns) + 1'000'000'000;
  const std::string wire = key.wire();
  const ByteVector signature(swim::kSignatureBytes);
  for (const ConstBytes proof : {ConstBytes(), ConstBytes(signature)}) {
    send_user_message(*mallory, swim::metadata::encode(swim::metadata::Update{
                                    Change{wire, time, "alice", false, bytes_of("evil"), proof}}));
  }
  run_for(30s);
  for (const auto& node : {hub_, bob_}) {
    EXPECT_EQ(value(*node, key), "");
    EXPECT_EQ(value(*node, genuine_key), "1");
  }
  // A new member receives Alice's value through gossip.
  const auto carol = join_and_start("carol");
  EXPECT_TRUE(wire_.run(60s, [&] { return value(*carol, genuine_key) == "1"; }));
}

TEST_F(HostileGossip, ReceiversEnforceRulesForWrites) {
  start_cluster();
  const acl::Rules rules{acl::testing::rule("alice", "*", "metadata/db/*"),
                         acl::testing::rule("mallory", "*", "metadata/scratch"),
                         acl::testing::rule("mallory", "bob hub", "*")};
  ASSERT_TRUE(hub_->node->admin().apply_policy(wire_.now(), {.rules = rules}, 0s));
  run_for(3s);
  const Key key{Keyspace::kShared, "", "db/leader"};
  const Key scratch{Keyspace::kShared, "", "scratch"};
  const Key published{Keyspace::kPublished, "", ""};
  ASSERT_TRUE(agent(*alice_).put(wire_.now(), key, bytes_of("1")));
  EXPECT_EQ(agent(*bob_).put(wire_.now(), key, bytes_of("2")).error(),
            swim::metadata::WriteError::kDenied);
  ASSERT_TRUE(wire_.run(20s, [&] { return value(*bob_, key) == "1" && value(*hub_, key) == "1"; }));

  const Directory directory;
  const Pins pins;
  const GossipAuthenticator signer(directory, pins, mallory_, nullptr);
  auto time = static_cast<std::uint64_t>(wall().ns);
  for (const auto& target : {hub_, bob_}) {
    const auto mallory = connect_mallory(*target);
    const auto forge = [&](const Key& forged, std::string_view writer, bool deleted) {
      const std::string name = forged.wire();
      Change change{name, ++time, writer, deleted, deleted ? ConstBytes() : bytes_of("evil")};
      send_user_message(
          *mallory, swim::metadata::encode(swim::metadata::Entries{false, {change}, "mallory"}));
      const ByteVector signature =
          signer.sign(swim::ClaimType::kMetadataEntry, signed_content(change));
      change.signature = signature;
      send_user_message(*mallory, swim::metadata::encode(swim::metadata::Update{change}));
    };
    for (const char* writer : {"mallory", "alice", "hub", "nobody"}) {
      forge(key, writer, false);
      forge(key, writer, true);
      forge(published, writer, false);
    }
    forge(scratch, "mallory", false);
    run_for(2s);
    EXPECT_EQ(value(*target, scratch), "evil");
    EXPECT_EQ(value(*target, key), "1");
    EXPECT_EQ(value(*target, published), "");
  }

  // An entry outlives the rule that allowed it, also for new members.
  ASSERT_TRUE(hub_->node->admin().apply_policy(wire_.now(), {.rules = {rules.back()}}, 0s));
  const auto carol = join_and_start("carol");
  EXPECT_TRUE(wire_.run(60s, [&] { return value(*carol, key) == "1"; }));
}

TEST_F(HostileGossip, ReaderCannotReplayEntryEvenToRestartedHub) {
  start_cluster();
  const acl::Rules rules{acl::testing::rule("hub", "*", "metadata/*"),
                         acl::testing::rule("mallory", "*", "metadata/scratch")};
  ASSERT_TRUE(hub_->node->admin().apply_policy(wire_.now(), {.rules = rules}, 0s));
  run_for(3s);
  const Key live{Keyspace::kShared, "", "live"};
  const auto replay_to = [&](const TestNode& target) {
    const auto mallory = connect_mallory(target);
    for (const std::string name : {"deleted", "scratch"}) {
      const Key key{Keyspace::kShared, "", name};
      send_entry(*mallory, key, "hub", &identity_, swim::metadata::kEntryTtl + 1s);
      EXPECT_EQ(value(target, key), name == "scratch" ? "v" : "");
    }
    return mallory;
  };
  replay_to(*bob_);
  send_entry(*replay_to(*hub_), live, "hub", &identity_, swim::metadata::kRelayAgeMax - 30s);
  run_for(70s);
  ASSERT_EQ(value(*bob_, live), "v");

  hub_->host->down = true;
  const auto stopped = hub_;
  hub_ = start_hub(identity_, 2, PersistentState::from_records(stopped->disk));
  EXPECT_TRUE(wire_.run(120s, [&] { return value(*hub_, live) == "v"; }));
  replay_to(*hub_);
  const auto carol = join_and_start("carol");
  EXPECT_TRUE(wire_.run(60s, [&] { return value(*carol, live) == "v"; }));
}

TEST_F(HostileGossip, MemberEntryNeedsSignatureEvenInReceiversName) {
  start_cluster();
  const auto mallory = connect_mallory(*bob_);
  const std::uint64_t root = agent(*bob_).shared().store().root();
  bob_->events.clear();
  send_entry(*mallory, {Keyspace::kMember, "bob", "a"}, "bob", nullptr);
  send_entry(*mallory, {Keyspace::kMember, "bob", "b"}, "bob", &mallory_);
  send_entry(*mallory, {Keyspace::kMember, "mallory", "c"}, "mallory", nullptr);
  EXPECT_EQ(agent(*bob_).shared().store().root(), root);

  // An entry from an earlier incarnation is deleted without ever being visible.
  send_entry(*mallory, {Keyspace::kMember, "bob", "d"}, "bob", &bob_->identity);
  std::vector<std::string> seen;
  for (const Event& event : bob_->events) {
    const auto* gossiped = std::get_if<GossipEvent>(&event);
    const auto* change =
        gossiped ? std::get_if<swim::metadata::Changed>(&gossiped->event) : nullptr;
    if (change) seen.push_back((change->deleted ? "del " : "put ") + change->key.name);
  }
  EXPECT_EQ(seen, std::vector<std::string>{"del d"});
}

TEST_F(HostileGossip, CannotReflectEntriesAtThirdParty) {
  start_cluster();
  ByteVector value(900'000);
  rng_.fill(value);  // random data prevents compression
  const Key key{Keyspace::kShared, "", "big"};
  ASSERT_TRUE(agent(*hub_).put(wire_.now(), key, value));
  ASSERT_TRUE(wire_.run(60s, [&] { return agent(*alice_).shared().get(key).has_value(); }));
  run_for(10s);
  const auto mallory = connect_mallory(*hub_);
  const std::uint64_t hash = swim::metadata::key_hash(key.wire());
  const std::size_t sent = bytes_to_alice([&] {
    const ByteVector want = swim::metadata::encode(swim::metadata::Want{{hash}, "alice"});
    for (int i = 0; i < 20; ++i) send_user_message(*mallory, want);
    run_for(10s);
  });
  EXPECT_LT(sent, value.size());
}

TEST_F(HostileGossip, CannotReflectQueryResponsesAtThirdParty) {
  start_cluster();
  std::vector<std::shared_ptr<TestNode>> more;
  for (int i = 0; i < 7; ++i) more.push_back(join_and_start("p" + std::to_string(i)));
  ASSERT_TRUE(wire_.run(120s, [&] {
    return std::ranges::all_of(more, [](const auto& n) { return alive(*n) == 10; });
  }));
  const auto mallory = connect_mallory(*hub_);
  const std::size_t quiet = bytes_to_alice([&] { run_for(5s); });
  const std::size_t sent = bytes_to_alice([&] {
    for (std::uint32_t i = 0; i < 50; ++i) {
      auto query = make_query("alice", overlay(alice_->node->self()), i);
      query.flags = swim::serf::kFlagAck;
      query.relay_factor = 8;
      send_user_message(*mallory, encode(query));
    }
    run_for(5s);
  });
  EXPECT_LT(sent, 2 * quiet + 5000);
}

TEST_F(HostileGossip, CannotExhaustMetadataStore) {
  start_cluster();
  const auto mallory = connect_mallory(*bob_);
  const auto time = static_cast<std::uint64_t>(wall().ns);
  std::size_t created = 0;
  for (int datagrams = 1; created < swim::metadata::kEntriesMax; ++datagrams) {
    std::vector<std::string> keys;
    for (int i = 0; i < 24; ++i) keys.push_back(std::string(1, '\x01') + std::to_string(created++));
    swim::metadata::Entries entries{false, {}, "mallory"};
    for (const auto& key : keys) entries.changes.push_back(Change{key, time, "m", false, {}});
    send_user_message(*mallory, swim::metadata::encode(entries));
    if (datagrams % 64 == 0) run_for(1ms);
  }
  run_for(5s);
  EXPECT_GT(agent(*bob_).shared().store().size(), swim::metadata::kEntriesMax / 3);
  const Key key{Keyspace::kShared, "", "config"};
  ASSERT_TRUE(agent(*alice_).put(wire_.now(), key, bytes_of("1")));
  EXPECT_TRUE(wire_.run(60s, [&] { return value(*bob_, key) == "1"; }));
}

TEST_F(HostileGossip, RulesDecideWhoGetsEventsAndQueries) {
  using acl::testing::rule;
  start_cluster();
  ASSERT_TRUE(hub_->node->admin().apply_policy(
      wire_.now(),
      {.rules = {rule(alice_->node->self().id.text(), bob_->node->self().id.text(), "event/a*"),
                 rule(alice_->node->self().id.text(), bob_->node->self().id.text(), "query/a*")}},
      0s));
  run_for(3s);
  for (const auto& from : {alice_, bob_, hub_}) {
    for (const std::string name : {"allowed", "other"}) {
      for (const auto& node : {alice_, bob_, hub_}) node->events.clear();
      ASSERT_TRUE(agent(*from).event(wire_.now(), name, {}, false));
      ASSERT_TRUE(agent(*from).query(wire_.now(), name, {}, {.timeout = 3s}));
      run_for(60s);
      for (const auto& to : {alice_, bob_, hub_}) {
        const bool is_allowed = from == to || (from == alice_ && to == bob_ && name == "allowed");
        EXPECT_EQ(event_count(*to, name), is_allowed ? 1u : 0u);
        EXPECT_EQ(serf_events<swim::serf::QueryReceived>(*to).size(), is_allowed ? 1u : 0u);
      }
    }
  }
}

TEST_F(HostileGossip, ForgedOrReplayedEventDoesNotPassRules) {
  using swim::serf::UserEvent;
  start_cluster();
  bob_->node->access().set_local_rules(
      {acl::testing::rule(alice_->node->self().id.text(), "*", "event/*")});
  const auto mallory = connect_mallory(*hub_);
  const auto reaches_bob = [&](const std::string& name, const LocalIdentity& signer,
                               Nanoseconds age) {
    const Directory directory;
    const Pins pins;
    swim::serf::SignedEvent envelope{
        {}, static_cast<std::uint64_t>((Nanoseconds(wall().ns) - age) / 1s), "alice", {}};
    const ByteVector signature =
        GossipAuthenticator(directory, pins, signer, nullptr)
            .sign(swim::ClaimType::kEvent, encode(UserEvent{9, name, envelope.bytes(), false}));
    envelope.signature = signature;
    send_user_message(*mallory, encode(UserEvent{9, name, envelope.bytes(), false}));
    send_user_message(*mallory, encode(UserEvent{9, name, {}, false}));
    run_for(1s);
    return event_count(*bob_, name) > 0;
  };
  EXPECT_FALSE(reaches_bob("forged", mallory_, 0s));
  EXPECT_FALSE(reaches_bob("replayed", alice_->identity, 1h));
  EXPECT_TRUE(reaches_bob("genuine", alice_->identity, 0s));
  bob_->node->set_wall(wire_.now(), Wall{});
  EXPECT_FALSE(reaches_bob("replayed in 1970", alice_->identity, 1h));
  EXPECT_TRUE(reaches_bob("genuine in 1970", alice_->identity, 0s));
}

TEST_F(HostileGossip, OldQueryCannotBeReplayedEvenWithoutRules) {
  start_cluster();
  run_for(2min);
  const auto mallory = connect_mallory(*bob_);
  const Directory directory;
  const Pins pins;
  const GossipAuthenticator signer(directory, pins, alice_->identity, nullptr);
  const std::string sender = "alice";
  std::uint32_t last_id = 0;
  const auto reaches_bob = [&](Nanoseconds age, Nanoseconds timeout) {
    auto query = make_query(sender, overlay(alice_->node->self()), ++last_id);
    query.timeout = timeout;
    query.signed_at = static_cast<std::uint64_t>((Nanoseconds(wall().ns) - age) / 1s);
    ByteVector message = encode(query);
    swim::append_signature(&signer, swim::ClaimType::kQuery, message);
    send_user_message(*mallory, message);
    run_for(1s);
    return !serf_events<swim::serf::QueryReceived>(*bob_).empty();
  };
  EXPECT_FALSE(reaches_bob(30min, 1h)) << "from before Bob started";
  EXPECT_FALSE(reaches_bob(6min, 1s)) << "expired";
  EXPECT_TRUE(reaches_bob(6min, 1h));
}

TEST_F(HostileGossip, EventThatOvertakesItsSendersCertificateIsNotLost) {
  using swim::serf::UserEvent;
  start_cluster();
  hub_->node->access().set_local_rules(
      {acl::testing::rule(alice_->node->self().id.text(), "*", "event/*")});
  const Directory directory;
  const Pins pins;
  swim::serf::SignedEvent envelope{
      {}, static_cast<std::uint64_t>(Nanoseconds(wall().ns) / 1s), "carol", {}};
  const ByteVector signature =
      GossipAuthenticator(directory, pins, alice_->identity, nullptr)
          .sign(swim::ClaimType::kEvent, encode(UserEvent{9, "early", envelope.bytes(), false}));
  envelope.signature = signature;
  const auto mallory = connect_mallory(*hub_);
  const auto deliveries = [&] {
    send_user_message(*mallory, encode(UserEvent{9, "early", envelope.bytes(), false}));
    run_for(1s);
    return event_count(*hub_, "early");
  };
  EXPECT_EQ(deliveries(), 0u);
  ASSERT_TRUE(hub_->node->admin().rename(wire_.now(), "alice", "carol"));
  run_for(3s);
  EXPECT_EQ(deliveries(), 1u);
}

}  // namespace
}  // namespace ginnel::node
