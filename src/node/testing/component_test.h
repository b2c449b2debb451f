// Fixture for testing one component in isolation, with fake services.
//
//   struct LocalEndpointsTest : ComponentTest {
//     LocalEndpoints local_endpoints{context(), own, 1, Rng::from_seed(1)};
//   };
#pragma once
#include <gtest/gtest.h>

#include "node/core/component.h"
#include "node/core/identity/bootstrap.h"

namespace ginnel::node {

struct FakeServices final : NameResolver,
                            SessionOpener,
                            SessionControl,
                            AdmissionPolicy,
                            ChannelAcl,
                            SharedStateAcl,
                            PinReclaimer,
                            RegisteredPeers,
                            ChannelDirectory,
                            DirectoryService,
                            ChangeObserver {
  explicit FakeServices(SessionTable& all, const Directory& names)
      : sessions(all), directory(names) {}

  Result<Id, Error> resolve(std::string_view peer) const override {
    if (const Peer* found = directory.find_name(peer)) return found->record.id;
    return Fail(Error{Errc::kUnknownPeer, "no peer named " + std::string(peer), ""});
  }
  std::optional<NameHolder> holder_of(std::string_view) const override { return {}; }
  std::optional<bool> is_reported_online(const WgClientList::Client&) const override {
    return false;
  }
  bool is_unresolvable(std::string_view) const override { return false; }
  std::string_view service_tag(std::string_view) const override { return ""; }
  std::vector<const PeerRecord*> service_members(std::string_view) const override { return {}; }
  Session* ensure_session(Instant, const Id& id) override { return sessions.find(id); }
  Session* ensure_background_session(Instant, const Id& id) override { return sessions.find(id); }
  Session* create_session(Instant, const crypto::SessionPublic& key) override {
    return &sessions.add(wireguard::PeerHandle(++handles), key);
  }
  void drop_session(wireguard::PeerHandle handle, const Error&) override {
    if (Session* session = sessions.find(handle)) sessions.close(*session);
  }
  void set_route(Instant, Session& session, const wireguard::Route& route) override {
    session.route = route;
  }
  void set_direct_route(Instant, Session&, const std::optional<wireguard::Route>&) override {}
  void unregister(Instant, const Id&) override {}
  bool apply_key_rotation(Instant, Session&, const PeerRecord&) override { return false; }
  Result<PeerRecord, Rejection> admit(Instant, ConstBytes) override { return Fail(Rejection{}); }
  Result<PeerRecord, Rejection> admit_listed(Instant now, ConstBytes chain) override {
    return admit(now, chain);
  }
  bool verify(const Id&) override { return true; }
  void reclaim_if_stopped(Instant, const std::string&) override {}
  void reclaim_for(Instant, const PeerRecord&) override {}
  void report_rejection(Instant, Session&, const Rejection&) override {}
  bool is_allowed(const Id&) const override { return true; }
  bool allows(Instant, const Id&, const acl::Service&) override { return true; }
  bool allows_to(Instant, const Id&, const Id&, const acl::Service&) override { return true; }
  std::optional<Error> check_stream(const Id&, const Id&, const KcpStreamKey&) override {
    return {};
  }
  bool is_registered(const Id&) const override { return false; }
  const WgClientList& clients() const override { return no_clients; }
  WgClientList no_clients;
  void advertise(Instant, const std::vector<KcpStreamKey>&) override {}
  bool is_visible(Instant, std::uint64_t, std::uint64_t) override { return true; }
  std::vector<Listener> listeners(const KcpStreamKey&) const override { return {}; }
  Coverage coverage(Instant, const KcpStreamKey&) override { return Coverage::kCurrent; }
  bool look_up(directory::Key) override { return false; }
  bool is_partial() const override { return false; }
  void set_reachable(Instant, std::vector<directory::Key>) override {}
  void set_routers(Instant, std::set<directory::Key>) override {}
  void use_relays(Instant) override {}
  void add_metadata_owner(Instant, const Id&) override {}
  void set_member(Instant, directory::Member) override {}
  void set_global(Instant, GlobalRole, bool) override {}
  void member_changed(Instant, const Id&, const Id&, const directory::Member*) override {}
  void peer_evicted(const Id&) override {}
  void nodes_changed(Instant) override {}
  void registrations_changed(Instant) override {}
  void hubs_changed(Instant) override {}
  void cluster_left(Instant) override {}
  void registry_changed(Instant) override {}
  void records_changed(Instant) override {}
  void master_changed(Instant) override {}
  void route_changed(Instant, Session&) override {}
  void self_changed(Instant, const PeerRecord&) override {}

  SessionTable& sessions;
  const Directory& directory;
  std::uint32_t handles = 1000;
};

class ComponentTest : public ::testing::Test {
 protected:
  static constexpr Wall kWall{1'800'000'000'000'000'000};

  // The local node is the first hub.
  ComponentTest()
      : own(create_network({"hub", overlay}, rng, kWall).value()), trust(own.network, own.id()) {
    config.overlay_v4 = overlay;
    self = trust.inspect(own.chain, kWall).value();
  }
  NodeContext context() {
    return {config, self, clock, directory, sessions, device, out, services, idle, work};
  }
  // Adds a peer with an established session.
  Session& add_peer(std::string name, Role role = Role::kPeer) {
    const LocalIdentity identity = make_identity(role, own.network, rng);
    PeerRecord record;
    record.id = identity.id();
    record.name = std::move(name);
    record.identity_key = crypto::derive_public_key(identity.identity);
    record.session_key = crypto::derive_public_key(identity.session);
    directory.set_record(record);
    Session& session = sessions.add(wireguard::PeerHandle(++handles), record.session_key);
    sessions.bind(session, record.id);
    session.has_key_pair = true;
    session.hello.accept(now, {.epoch = 7}, now);
    return session;
  }
  // The next event of this type; others before it are dropped.
  template <class E>
  std::optional<E> next() {
    while (auto event = out.poll_event()) {
      if (auto* found = std::get_if<E>(&*event)) return std::move(*found);
    }
    return std::nullopt;
  }

  const Prefix overlay = *Prefix::parse("10.66.0.0/16");
  Instant now{1'000'000'000};
  Rng rng = Rng::from_seed(1);
  Config config;
  LocalIdentity own;
  TrustStore trust;
  PeerRecord self;
  Clock clock{kWall, now};
  Directory directory;
  wireguard::Device device{{}, own.session.clone(), Rng::from_seed(2), now, kWall};
  SessionTable sessions{1};
  Outputs out{false};
  IdleTracker idle{config, now};
  WorkBudget work;
  FakeServices fake{sessions, directory};
  Services services{&fake, &fake, &fake, nullptr, &fake, &fake,
                    &fake, &fake, &fake, &fake,   &fake, &fake};
  std::uint32_t handles = 0;
};

}  // namespace ginnel::node
