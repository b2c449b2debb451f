// Tests the embedding API over loopback and over a custom transport.
#include <ginnel/memberlist.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <thread>

#include "proto/swim/wire.h"

namespace ginnel::gossip {
namespace {

using namespace std::chrono_literals;

std::span<const std::byte> bytes(std::string_view text) {
  return std::as_bytes(std::span(text.data(), text.size()));
}
std::string text(const std::optional<Data>& data) {
  return data ? std::string(reinterpret_cast<const char*>(data->data()), data->size()) : "(none)";
}

// Polls in real time, since the sockets are real.
bool eventually(const std::function<bool()>& condition, std::chrono::seconds limit = 20s) {
  const auto end = std::chrono::steady_clock::now() + limit;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(10ms);
  }
  return true;
}

std::string value(const Memberlist& member, std::string_view key) {
  return member.metadata().get(key).value().value_or(SharedValue()).text();
}

MemberlistOptions make_options(std::string name) {
  MemberlistOptions out;
  out.name = std::move(name);
  out.bind = "127.0.0.1:0";
  out.preset = "local";
  // Use a generous timeout so that the tests pass on a busy machine.
  out.tuning.probe_timeout = 900ms;
  out.tuning.tcp_timeout = 10s;
  return out;
}

TEST(Memberlist, JoinsSendsAndSharesData) {
  std::mutex mutex;
  std::multiset<std::string> received;
  MemberlistOptions options = make_options("a");
  options.delegate.on_message = [&](const Data& data) {
    const std::lock_guard lock(mutex);
    received.insert(text(data));
  };
  Memberlist a = Memberlist::create(options).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  ASSERT_EQ(b.join({a.address()}).value(), 1u);
  EXPECT_TRUE(eventually([&] { return a.members().size() == 2 && b.get().size() == 2; }));
  ASSERT_TRUE(b.send_reliable("a", bytes("stream")).get());
  ASSERT_TRUE(b.send_best_effort("a", bytes("datagram")));
  EXPECT_TRUE(eventually([&] {
    const std::lock_guard lock(mutex);
    return received.contains("stream") && received.contains("datagram");
  }));
  EXPECT_EQ(b.send_reliable("nobody", bytes("x")).get().error().code, Errc::kUnknownPeer);

  EXPECT_FALSE(b.read());
  ASSERT_TRUE(a.publish(bytes("blob")).get());
  EXPECT_TRUE(eventually([&] { return text(b.read()) == "blob"; }));
  ASSERT_TRUE(a.metadata().put("k", bytes("1")).get());
  EXPECT_TRUE(eventually([&] { return value(b, "k") == "1"; }));
  ASSERT_TRUE(b.metadata().erase("k").get());
  EXPECT_TRUE(eventually([&] { return !a.metadata().get("k").value(); }));
  EXPECT_EQ(a.metadata().erase("k").get().error().code, Errc::kUnknownKey);

  ASSERT_TRUE(a.update_node(bytes("meta")));
  EXPECT_TRUE(eventually([&] { return text(b.members()[0].meta) == "meta"; }));
  ASSERT_TRUE(b.leave().get());
  EXPECT_TRUE(eventually([&] { return a.members().size() == 1; }));
  EXPECT_EQ(a.all_members()[1].state, MemberState::kLeft);
}

TEST(Memberlist, AnswersQueries) {
  std::optional<Request> kept;  // outlives the members
  {
    Memberlist a = Memberlist::create(make_options("a")).value();
    Memberlist b = Memberlist::create(make_options("b")).value();
    ASSERT_TRUE(b.join({a.address()}).get());
    const auto keeper = a.on_query("load.cpu", [&](const Request& query) { kept = query; });
    const auto largest = a.on_query("load.*", [](const Request& query) {
      std::string response = query.text() + std::string(query.from_name()) + std::string(1024, '.');
      while (!query.reply(response)) response.pop_back();
    });
    const QueryResult result =
        b.query("load.cpu", bytes("for "), {.timeout = 60s, .max_responses = 1}).value();
    EXPECT_EQ(result.acks, (std::vector<std::string>{"b", "a"}));
    ASSERT_EQ(result.responses.size(), 1u);
    EXPECT_EQ(result.responses[0].from, "a");
    EXPECT_TRUE(result.responses[0].text().starts_with("for b" + std::string(900, '.')));
  }
  EXPECT_EQ(kept.value().reply("late").error().code, Errc::kClosed);
}

TEST(Memberlist, DelegateCanRejectMerge) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  MemberlistOptions options = make_options("b");
  options.delegate.accept_merge = [](const std::vector<MemberSnapshot>& members) {
    return std::ranges::count(members, "a", &MemberSnapshot::name) == 0;
  };
  Memberlist b = Memberlist::create(options).value();
  EXPECT_EQ(b.join({a.address()}).get().error().code, Errc::kDenied);
}

// Covers the equivalents of pekonode's Set, Stop and Start.
TEST(Memberlist, JoinsSeedAndFailsWhileStopped) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  ASSERT_TRUE(b.set(a.address()));
  ASSERT_TRUE(eventually([&] { return a.members().size() == 2; }));
  b.stop();
  EXPECT_TRUE(eventually([&] { return a.members().size() == 1; }, 40s));
  b.start();
  EXPECT_TRUE(eventually([&] { return a.members().size() == 2; }));
}

TEST(Memberlist, WorksOverTcpOnly) {
  std::atomic<bool> has_datagram = false;
  std::atomic<bool> has_broadcast = false;
  MemberlistOptions options = make_options("a");
  options.protocol = "tcp";
  options.delegate.on_message = [&](const Data& data) {
    (data.size() == bytes("a datagram").size() ? has_datagram : has_broadcast) = true;
  };
  Memberlist a = Memberlist::create(options).value();
  options.name = "b";
  options.delegate = {};
  Memberlist b = Memberlist::create(options).value();
  ASSERT_EQ(b.join({a.address()}).value(), 1u);
  ASSERT_TRUE(eventually([&] { return a.members().size() == 2; }));
  // Both sends are best effort, so retry until they arrive.
  EXPECT_TRUE(eventually([&] {
    EXPECT_TRUE(b.send_best_effort("a", bytes("a datagram")));
    EXPECT_TRUE(b.broadcast(bytes("a rumor")));
    return has_datagram && has_broadcast;
  }));
  ASSERT_TRUE(b.leave().get());
  EXPECT_TRUE(eventually([&] { return a.members().size() == 1; }));
}

TEST(Memberlist, InvalidOptionErrorNamesOption) {
  const auto rejected_option = [](auto&& change) {
    MemberlistOptions options = make_options("a");
    change(options);
    const auto created = Memberlist::create(options);
    if (created) return std::string("(made)");
    EXPECT_EQ(created.error().code, Errc::kUsage);
    return created.error().text.substr(0, created.error().text.find(' '));
  };
  using O = MemberlistOptions;
  EXPECT_EQ(rejected_option([](O& o) { o.protocol = "sctp"; }), "protocol");
  EXPECT_EQ(rejected_option([](O& o) { o.preset = "fast"; }), "preset");
  EXPECT_EQ(rejected_option([](O& o) { o.app = "consul"; }), "app");
  EXPECT_EQ(rejected_option([](O& o) { o.bind = "somewhere"; }), "bind");
  EXPECT_EQ(rejected_option([](O& o) { o.advertise = "a:b"; }), "advertise");
  EXPECT_EQ(rejected_option([](O& o) { o.allowed = {"10.0.0.0/64"}; }), "allowed");
  EXPECT_EQ(rejected_option([](O& o) { o.tuning.gossip_nodes = 0; }), "tuning:");
  EXPECT_EQ(rejected_option([](O& o) { o.delegate_protocol = {1, 3, 2}; }), "delegate_protocol:");
}

TEST(Memberlist, AdvertiseDefaultsToBoundPort) {
  MemberlistOptions options = make_options("a");
  options.advertise = "127.0.0.7";
  const std::string address = Memberlist::create(options).value().address();
  EXPECT_EQ(address.substr(0, 10), "127.0.0.7:");
  EXPECT_NE(address, "127.0.0.7:7946");
}

// Covers the equivalent of memberlist's Events delegate.
TEST(Memberlist, InvokesMembershipCallbacks) {
  std::mutex mutex;
  std::vector<std::string> events;
  const auto record = [&](const char* prefix) {
    return [&, prefix](const MemberSnapshot& member) {
      const std::lock_guard lock(mutex);
      events.push_back(prefix + member.name);
    };
  };
  MemberlistOptions options = make_options("a");
  options.delegate.on_join = record("join ");
  options.delegate.on_update = record("update ");
  options.delegate.on_leave = record("leave ");
  Memberlist a = Memberlist::create(options).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  ASSERT_TRUE(b.join({a.address()}).get());
  ASSERT_TRUE(eventually([&] { return a.members().size() == 2; }));
  ASSERT_TRUE(b.update_node(bytes("m")));
  ASSERT_TRUE(eventually([&] { return text(a.members()[1].meta) == "m"; }));
  ASSERT_TRUE(b.leave().get());
  ASSERT_TRUE(eventually([&] { return a.members().size() == 1; }));
  EXPECT_TRUE(eventually([&] {
    const std::lock_guard lock(mutex);
    return events.size() >= 4;
  }));
  ASSERT_TRUE(a.update_node(bytes("m")));
  ASSERT_TRUE(a.leave().get());
  const std::lock_guard lock(mutex);
  EXPECT_EQ(events, (std::vector<std::string>{"join a", "join b", "update b", "leave b", "update a",
                                              "leave a"}));
}

// Covers the equivalents of memberlist's LocalState, MergeRemoteState, AckPayload,
// NotifyPingComplete and Ping.
TEST(Memberlist, ExchangesDelegateStateAndAckPayload) {
  for (const char* app : {"none", "ginnel"}) {
    std::atomic<int> states = 0, pings = 0;
    MemberlistOptions options = make_options("a");
    options.app = app;
    options.delegate.merge_remote_state = [&](const Data& state, bool join) {
      if (text(state) == "state of b" && join) ++states;
    };
    options.delegate.on_ping = [&](const MemberSnapshot& member, std::chrono::nanoseconds rtt,
                                   const Data& data) {
      if (member.name == "b" && rtt > 0ns && text(data) == "payload") ++pings;
    };
    Memberlist a = Memberlist::create(options).value();
    options = make_options("b");
    options.app = app;
    options.delegate.local_state = [](bool) { return to_data("state of b"); };
    options.delegate.ack_payload = [] { return to_data("payload"); };
    Memberlist b = Memberlist::create(options).value();
    ASSERT_TRUE(b.join({a.address()}).get());
    EXPECT_TRUE(eventually([&] { return states == 1 && pings > 0; })) << app;
    EXPECT_TRUE(eventually([&] { return a.ping("b").get().value_or(0ns) > 0ns; }));
    EXPECT_EQ(a.ping("nobody").get().error().code, Errc::kUnknownPeer);
  }
}

TEST(Memberlist, RejectsIncompatibleDelegateProtocol) {
  MemberlistOptions options = make_options("a");
  options.app = "none";
  options.delegate_protocol = {2, 3, 3};
  Memberlist a = Memberlist::create(options).value();
  options.name = "b";
  options.delegate_protocol = {3, 4, 3};
  Memberlist b = Memberlist::create(options).value();
  EXPECT_TRUE(b.join({a.address()}).get());
  options.name = "c";
  options.delegate_protocol = {4, 4, 4};
  Memberlist c = Memberlist::create(options).value();
  EXPECT_EQ(c.join({a.address()}).get().error().code, Errc::kWrongApp);
}

// See the upstream issues memberlist#140 and memberlist#217.
TEST(Memberlist, RejoinsAfterLeave) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(b.join({a.address()}).get());
    ASSERT_TRUE(eventually([&] { return a.members().size() == 2; }));
    ASSERT_TRUE(b.leave().get());
    ASSERT_TRUE(eventually([&] { return a.members().size() == 1; }));
  }
}

Data key(int number) { return Data(16, static_cast<std::byte>(number)); }

// Covers the equivalent of memberlist's Keyring.
TEST(Memberlist, RotatesKeysAtRuntime) {
  MemberlistOptions options = make_options("a");
  options.keys = {key(1)};
  Memberlist a = Memberlist::create(options).value();
  options.name = "b";
  Memberlist b = Memberlist::create(options).value();
  ASSERT_TRUE(b.join({a.address()}).get());
  for (Memberlist* member : {&a, &b}) ASSERT_TRUE(member->add_key(key(2)));
  for (Memberlist* member : {&a, &b}) ASSERT_TRUE(member->use_key(key(2)));
  EXPECT_EQ(a.remove_key(key(2)).error().code, Errc::kRefused);  // the key is in use
  for (Memberlist* member : {&a, &b}) ASSERT_TRUE(member->remove_key(key(1)));
  EXPECT_EQ(a.key_ring(), std::vector<Data>{key(2)});
  EXPECT_EQ(a.use_key(key(1)).error().code, Errc::kRefused);  // there is no such key
  EXPECT_EQ(a.add_key(bytes("short")).error().code, Errc::kUsage);
  EXPECT_TRUE(b.send_reliable("a", bytes("x")).get());
  EXPECT_TRUE(eventually([&] { return static_cast<bool>(b.ping("a").get()); }));
}

// serf#292, memberlist#59: the three steps in memberlist's documentation, without a restart.
TEST(Memberlist, EnablesEncryptionWithoutDowntime) {
  std::vector<Memberlist> all;
  for (const char* name : {"a", "b", "c"}) {
    all.push_back(Memberlist::create(make_options(name)).value());
    if (all.size() > 1) {
      ASSERT_TRUE(all.back().join({all[0].address()}).get());
    }
  }
  const auto all_reach_all = [&] {
    for (Memberlist& from : all) {
      for (Memberlist& to : all) {
        if (&from == &to) continue;
        EXPECT_TRUE(from.send_reliable(to.name(), bytes("x")).get());
      }
    }
  };
  ASSERT_TRUE(eventually([&] {
    return std::ranges::all_of(all, [](const Memberlist& m) { return m.members().size() == 3; });
  }));
  const auto step = [&](auto&& change) {
    for (Memberlist& member : all) {
      change(member);
      all_reach_all();  // including mid-rollout
    }
  };
  step([](Memberlist& m) {
    m.require_encryption(false, false);
    EXPECT_TRUE(m.add_key(key(1)));
  });
  step([](Memberlist& m) { m.require_encryption(false, true); });
  step([](Memberlist& m) { m.require_encryption(true, true); });
  Memberlist outsider = Memberlist::create(make_options("outsider")).value();
  EXPECT_FALSE(outsider.join({all[0].address()}, {.timeout = 5s}).get());
}

TEST(Memberlist, DelegateCanRejectMember) {
  MemberlistOptions options = make_options("a");
  options.delegate.accept_alive = [](const MemberSnapshot& member) { return member.name != "b"; };
  Memberlist a = Memberlist::create(options).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  (void)b.join({a.address()}).get();
  Memberlist c = Memberlist::create(make_options("c")).value();
  ASSERT_TRUE(c.join({a.address()}).get());
  EXPECT_TRUE(eventually([&] { return a.members().size() == 2; }));
  EXPECT_EQ(a.members()[1].name, "c");
}

TEST(Memberlist, FailsOnUnreachableSeedAndAfterShutdown) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  EXPECT_FALSE(a.join({"127.0.0.1:1"}, {.timeout = 3s}).get());
  a.shutdown();
  EXPECT_EQ(a.update_node(bytes("m")).error().code, Errc::kClosed);
  EXPECT_TRUE(a.members().empty());
}

// An in-process network with immediate delivery.
class Switch {
 public:
  class Port final : public Transport {
   public:
    Port(Switch& hub, std::string address) : hub_(hub), address_(std::move(address)) {}
    std::string address() const override { return address_; }
    Result<void, Error> start(Receiver& receiver) override {
      const std::lock_guard lock(hub_.mutex_);
      hub_.receivers_[address_] = &receiver;
      return {};
    }
    void stop() override {
      const std::lock_guard lock(hub_.mutex_);
      hub_.receivers_.erase(address_);
    }
    void send(const std::string& to, std::span<const std::byte> datagram) override {
      const std::lock_guard lock(hub_.mutex_);
      if (auto* r = hub_.at(to)) r->on_datagram(address_, Data(datagram.begin(), datagram.end()));
    }
    Stream dial(const std::string& to) override {
      const std::lock_guard lock(hub_.mutex_);
      const Stream local_id = ++hub_.streams_;
      const Stream remote_id = ++hub_.streams_;
      auto* r = hub_.at(to);
      if (r == nullptr) {
        hub_.at(address_)->on_closed(local_id, true);
        return local_id;
      }
      hub_.peers_[local_id] = {to, remote_id};
      hub_.peers_[remote_id] = {address_, local_id};
      r->on_accepted(remote_id, address_);
      return local_id;
    }
    void write(Stream stream, std::span<const std::byte> data) override {
      const std::lock_guard lock(hub_.mutex_);
      const auto it = hub_.peers_.find(stream);
      auto* r = it == hub_.peers_.end() ? nullptr : hub_.at(it->second.first);
      if (r != nullptr) r->on_data(it->second.second, Data(data.begin(), data.end()));
    }
    void close(Stream stream) override {
      const std::lock_guard lock(hub_.mutex_);
      const auto it = hub_.peers_.find(stream);
      if (it == hub_.peers_.end()) return;
      const auto [to, remote_id] = it->second;
      hub_.peers_.erase(it);
      if (hub_.peers_.erase(remote_id) == 0) return;
      if (auto* r = hub_.at(to)) r->on_closed(remote_id, false);
    }

   private:
    Switch& hub_;
    std::string address_;
  };

 private:
  Transport::Receiver* at(const std::string& address) {
    const auto it = receivers_.find(address);
    return it == receivers_.end() ? nullptr : it->second;
  }
  std::mutex mutex_;
  std::map<std::string, Transport::Receiver*> receivers_;
  std::map<Transport::Stream, std::pair<std::string, Transport::Stream>> peers_;
  Transport::Stream streams_ = 0;
};

TEST(Memberlist, WorksOverCustomTransport) {
  Switch network;
  const auto over = [&](const char* name, const char* address) {
    MemberlistOptions options = make_options(name);
    options.transport = std::make_shared<Switch::Port>(network, address);
    return Memberlist::create(options).value();
  };
  Memberlist a = over("a", "10.0.0.1:7946");
  Memberlist b = over("b", "10.0.0.2:7946");
  ASSERT_EQ(b.join({"10.0.0.1:7946"}).value(), 1u);
  EXPECT_TRUE(eventually([&] { return a.members().size() == 2; }));
  const std::string big(300'000, 'v');
  ASSERT_TRUE(a.metadata().put("big", bytes(big)).get());
  EXPECT_TRUE(eventually([&] { return value(b, "big") == big; }));
  EXPECT_FALSE(b.join({"10.0.0.9:7946"}, {.timeout = 5s}).get());
}

TEST(Memberlist, SendsToAddressOfNonMember) {
  std::atomic<bool> received = false;
  MemberlistOptions options = make_options("a");
  options.delegate.on_message = [&](const Data& data) { received = text(data) == "hello"; };
  Memberlist a = Memberlist::create(options).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  ASSERT_TRUE(b.send_to(a.address(), bytes("hello")));
  EXPECT_TRUE(eventually([&] { return received.load(); }));
  EXPECT_FALSE(b.send_to("not an address", bytes("hello")));
}

TEST(Memberlist, RejectsRawMessagesInSerfCluster) {
  MemberlistOptions options = make_options("a");
  options.app = "serf";
  Memberlist a = Memberlist::create(options).value();
  options.name = "b";
  Memberlist b = Memberlist::create(options).value();
  ASSERT_TRUE(b.join({a.address()}).get());
  for (const auto& sent :
       {b.send_reliable("a", bytes("x")).get(), b.send_best_effort("a", bytes("x")),
        b.send_to(a.address(), bytes("x")), b.broadcast(bytes("x"))}) {
    ASSERT_FALSE(sent);
    EXPECT_EQ(sent.error().code, Errc::kWrongApp);
  }
}

// Injects pings and records the destinations of the ACKs.
class PingInjector final : public Transport {
 public:
  void ping(std::string from, std::string_view target) {
    swim::Ping message;
    message.node = target;
    receiver_->on_datagram(std::move(from), swim::encode(message));
  }
  bool was_answered(const std::string& from) {
    const std::lock_guard lock(mutex_);
    return answered_.contains(from);
  }

  std::string address() const override { return "10.0.0.1:1"; }
  Result<void, Error> start(Receiver& receiver) override {
    receiver_ = &receiver;
    return {};
  }
  void stop() override {}
  void send(const std::string& to, std::span<const std::byte>) override {
    const std::lock_guard lock(mutex_);
    answered_.insert(to);
  }
  Stream dial(const std::string&) override { return 0; }
  void write(Stream, std::span<const std::byte>) override {}
  void close(Stream) override {}

 private:
  Receiver* receiver_ = nullptr;
  std::mutex mutex_;
  std::set<std::string> answered_;
};

TEST(Memberlist, RequireNodeNamesIgnoresUnnamedPings) {
  for (const bool required : {false, true}) {
    const auto injector = std::make_shared<PingInjector>();
    const auto member =
        Memberlist::create({.name = "a", .require_node_names = required, .transport = injector})
            .value();
    injector->ping("10.0.0.2:1", "");
    injector->ping("10.0.0.3:1", "a");
    ASSERT_TRUE(eventually([&] { return injector->was_answered("10.0.0.3:1"); }));
    EXPECT_EQ(injector->was_answered("10.0.0.2:1"), !required);
  }
}

TEST(Memberlist, LogsMembershipChanges) {
  std::atomic<bool> logged = false;
  Memberlist a = Memberlist::create(make_options("a")).value();
  MemberlistOptions options = make_options("b");
  options.log = [&, expected = "a (" + a.address() + ") joined"](LogLevel level,
                                                                 std::string_view line) {
    if (level == LogLevel::kInfo && line == expected) logged = true;
  };
  Memberlist b = Memberlist::create(options).value();
  ASSERT_TRUE(b.join({a.address()}).get());
  EXPECT_TRUE(eventually([&] { return logged.load(); }));
}

TEST(Memberlist, WaitsForSeedsMetadata) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  ASSERT_TRUE(a.metadata().put("k", bytes("configured")).get());
  Memberlist b = Memberlist::create(make_options("b")).value();
  ASSERT_TRUE(b.set(a.address()));
  EXPECT_TRUE(b.metadata().wait_synced(20s).get());
  EXPECT_EQ(value(b, "k"), "configured");
}

// Blocks handlers until it is opened.
class Gate {
 public:
  void pass() {
    was_reached = true;
    opened_.wait();
  }
  void open() { promise_.set_value(); }

  std::atomic<bool> was_reached = false;

 private:
  std::promise<void> promise_;
  std::shared_future<void> opened_ = promise_.get_future();
};

TEST(Memberlist, AnswersProbesWhileAnyHandlerBlocks) {
  for (const std::string hook :
       {"on_message", "on_join", "accept_alive", "accept_merge", "local_state",
        "merge_remote_state", "ack_payload", "log", "watch"}) {
    Gate gate;
    const auto enter = [&](std::string_view name) {
      if (name == hook) gate.pass();
      return true;
    };
    MemberlistOptions options = make_options("a");
    options.delegate = {
        .on_join = [&](const auto&) { enter("on_join"); },
        .on_message = [&](const auto&) { enter("on_message"); },
        .accept_alive = [&](const auto&) { return enter("accept_alive"); },
        .accept_merge = [&](const auto&) { return enter("accept_merge"); },
        .local_state = [&](bool) { return Data(enter("local_state")); },
        .merge_remote_state = [&](const auto&, bool) { enter("merge_remote_state"); },
        .ack_payload = [&] { return Data(enter("ack_payload")); }};
    options.log = [&](LogLevel, std::string_view) { enter("log"); };
    Memberlist a = Memberlist::create(options).value();
    const std::string address = a.address();
    const auto watch = a.metadata().watch("", [&](const SharedValue&) { enter("watch"); });
    EXPECT_TRUE(a.metadata().put("k", "v").get());

    options = make_options("b");
    options.delegate.local_state = [](bool) { return Data(1); };
    Memberlist b = Memberlist::create(options).value();
    (void)b.join({address});
    EXPECT_TRUE(eventually([&] { return b.send_to(address, bytes("x")) && gate.was_reached; }))
        << hook;
    // A ping to itself passes through the socket, and does not depend on the join.
    EXPECT_TRUE(eventually([&] { return static_cast<bool>(a.ping("a").get()); })) << hook;
    gate.open();
  }
}

// Each message that was confirmed is handled, even if the member shuts down first.
TEST(Memberlist, RefusesReliableMessagesWhileItsQueueIsFull) {
  for (const char* app : {"none", "ginnel"}) {
    Gate gate;
    std::atomic<int> handled = 0;
    std::atomic<bool> warned = false;
    MemberlistOptions options = make_options("a");
    options.app = app;
    options.compress = false;
    Memberlist a = Memberlist::create(options).value();
    options.name = "b";
    options.delegate.on_message = [&](const Data&) {
      gate.pass();
      if (++handled > 2) std::this_thread::sleep_for(5ms);
    };
    options.log = [&](LogLevel, std::string_view line) {
      if (line.starts_with("the handlers are too slow")) warned = true;
    };
    Memberlist b = Memberlist::create(options).value();
    ASSERT_TRUE(a.join({b.address()}).get());
    const Data message(1 << 20);
    int confirmed = 0;
    while (confirmed < 100 && a.send_reliable("b", message).get()) ++confirmed;
    EXPECT_GE(confirmed, 32);
    EXPECT_LE(confirmed, 33);
    gate.open();
    EXPECT_TRUE(eventually([&] { return warned.load(); }));
    b.shutdown();
    EXPECT_EQ(handled, confirmed);
  }
}

TEST(Memberlist, JoinCompletesAfterItsHooks) {
  MemberlistOptions options = make_options("a");
  options.delegate.local_state = [](bool) { return Data(1); };
  Memberlist a = Memberlist::create(options).value();
  std::atomic<bool> has_joined = false, has_merged = false;
  const auto slowly = [](bool value) {
    std::this_thread::sleep_for(20ms);
    return value;
  };
  options = make_options("b");
  options.delegate.accept_alive = [&](const auto&) { return slowly(true); };
  options.delegate.on_join = [&](const auto& member) { has_joined = slowly(member.name == "a"); };
  options.delegate.merge_remote_state = [&](const Data&, bool) { has_merged = slowly(true); };
  Memberlist b = Memberlist::create(options).value();
  ASSERT_TRUE(b.join({a.address()}).get());
  EXPECT_TRUE(has_joined && has_merged);
}

TEST(Memberlist, LogsAnExceptionFromAHookAndRejects) {
  std::atomic<bool> logged = false;
  Memberlist a = Memberlist::create(make_options("a")).value();
  MemberlistOptions options = make_options("b");
  options.delegate.accept_merge = [](const auto&) -> bool { throw std::runtime_error("boom"); };
  options.log = [&](LogLevel, std::string_view line) {
    if (line.ends_with("boom")) logged = true;
  };
  Memberlist b = Memberlist::create(options).value();
  EXPECT_EQ(b.join({a.address()}).get().error().code, Errc::kDenied);
  EXPECT_TRUE(logged);
}

TEST(Memberlist, DefaultAppYieldsToTheClusterThatItJoins) {
  for (const std::string app : {"none", "serf", "ginnel"}) {
    std::mutex mutex;
    std::set<std::string> received;
    MemberlistOptions options = make_options("a");
    options.app = app;
    options.delegate.on_message = [&](const Data& data) {
      const std::lock_guard lock(mutex);
      received.insert(text(data));
    };
    Memberlist a = Memberlist::create(options).value();
    Memberlist b = Memberlist::create(make_options("b")).value();
    ASSERT_TRUE(b.metadata().put("k", "v").get());
    ASSERT_TRUE(b.join({a.address()}).get()) << app;
    EXPECT_EQ(b.members().size(), 2u);
    EXPECT_EQ(b.metadata().get("k").get().has_value(), app == "ginnel");
    if (app == "serf") continue;
    ASSERT_TRUE(b.broadcast(bytes("hello")));
    EXPECT_TRUE(eventually([&] {
      const std::lock_guard lock(mutex);
      return received == std::set<std::string>{"hello"};  // and nothing of the previous protocol
    }));
  }
}

// All members may share one seed list, or one host name.
TEST(Memberlist, JoiningItselfDoesNotSettleTheApp) {
  for (const char* app : {"", "auto"}) {
    MemberlistOptions options = make_options("a");
    options.app = "serf";
    Memberlist a = Memberlist::create(options).value();
    options = make_options("b");
    options.app = app;
    Memberlist b = Memberlist::create(options).value();
    ASSERT_TRUE(b.join({b.address()}).get());
    EXPECT_TRUE(b.join({a.address()}).get()) << app;
  }
}

TEST(Memberlist, DefaultAppDoesNotYieldToAJoiner) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  MemberlistOptions options = make_options("b");
  options.app = "serf";
  Memberlist b = Memberlist::create(options).value();
  const Error error = b.join({a.address()}).get().error();
  EXPECT_EQ(error.code, Errc::kWrongApp);
  EXPECT_NE(error.hint.find("`app`"), std::string::npos);
  EXPECT_TRUE(a.metadata().put("k", "v").get());
}

TEST(Memberlist, ShutdownReleasesThePorts) {
  for (const char* protocol : {"udp", "tcp"}) {
    MemberlistOptions options = make_options("a");
    options.protocol = protocol;
    Memberlist first = Memberlist::create(options).value();
    options.bind = first.address();
    first.shutdown();
    Memberlist second = Memberlist::create(options).value();

    std::promise<bool> is_free;
    auto result = is_free.get_future();
    second.ping("a").then([&](const auto&) {
      second.shutdown();
      is_free.set_value(Memberlist::create(options).has_value());
    });
    EXPECT_TRUE(result.get());
    second.shutdown();  // waits for the handler
  }
}

TEST(Memberlist, WarnsOfAJoinerWithOtherSettings) {
  using O = MemberlistOptions;
  const std::map<std::string, std::function<void(O&)>> mistakes = {
      {"no matching key", [](O& o) { o.keys = {key(2)}; }},
      {"not encrypted", [](O& o) { o.keys = {}; }},
      {"wrong label", [](O& o) { o.label = "other"; }},
      {"the same `app`", [](O& o) { o.app = "none"; }}};
  for (const auto& mistake : mistakes) {
    std::atomic<bool> warned = false;
    MemberlistOptions options = make_options("a");
    options.keys = {key(1)};
    options.log = [&](LogLevel level, std::string_view line) {
      if (level == LogLevel::kWarning && line.find(mistake.first) != line.npos) warned = true;
    };
    Memberlist a = Memberlist::create(options).value();
    options.name = "b";
    options.log = [](LogLevel, std::string_view) {};
    mistake.second(options);
    Memberlist b = Memberlist::create(options).value();
    EXPECT_NE(b.join({a.address()}).get().error().hint, "") << mistake.first;
    EXPECT_TRUE(eventually([&] { return warned.load(); })) << mistake.first;
  }
}

TEST(Memberlist, TakesTextForEveryValue) {
  std::mutex mutex;
  std::set<std::string> received;
  MemberlistOptions options = make_options("a");
  options.meta = to_data("role=db");
  options.delegate.on_message = [&](const Data& data) {
    const std::lock_guard lock(mutex);
    received.insert(to_text(data));
  };
  Memberlist a = Memberlist::create(options).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  ASSERT_TRUE(b.join({a.address()}).get());
  EXPECT_EQ(to_text(b.members()[0].meta), "role=db");
  ASSERT_TRUE(b.update_node("role=web"));
  EXPECT_EQ(to_text(b.local().meta), "role=web");
  ASSERT_TRUE(b.update_node({}));
  ASSERT_TRUE(b.send_reliable("a", "literal").get());
  ASSERT_TRUE(b.send_best_effort("a", std::string("string")));
  ASSERT_TRUE(b.send_to(a.address(), std::string_view("view")));
  ASSERT_TRUE(b.broadcast("broadcast"));
  EXPECT_TRUE(eventually([&] {
    const std::lock_guard lock(mutex);
    return received == std::set<std::string>{"literal", "string", "view", "broadcast"};
  }));
  ASSERT_TRUE(b.publish("published").get());
  EXPECT_EQ(text(b.read()), "published");
  const auto echo =
      b.on_query("echo", [](const Request& query) { (void)query.reply(query.text()); });
  EXPECT_EQ(b.query("echo", "hi", {.max_responses = 1}).value().responses.at(0).text(), "hi");
}

TEST(Memberlist, LeaveForgetsTheSeeds) {
  Memberlist a = Memberlist::create(make_options("a")).value();
  Memberlist b = Memberlist::create(make_options("b")).value();
  Memberlist c = Memberlist::create(make_options("c")).value();
  Memberlist d = Memberlist::create(make_options("d")).value();
  ASSERT_TRUE(b.set(a.address()));
  ASSERT_TRUE(eventually([&] { return b.members().size() == 2; }));
  ASSERT_TRUE(b.leave().get());
  ASSERT_TRUE(b.join({c.address()}).get());
  ASSERT_TRUE(b.set(d.address()));  // tries all seeds
  EXPECT_TRUE(eventually([&] { return d.members().size() == 3; }));
  EXPECT_EQ(b.members().front().name, "b");
  EXPECT_EQ(a.members().size(), 1u);
}

}  // namespace
}  // namespace ginnel::gossip
