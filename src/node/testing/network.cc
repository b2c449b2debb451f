#include "node/testing/network.h"

#include "node/admin/administration.h"
#include "node/messaging/message_receiver.h"
#include "node/reporting/status_view.h"

namespace ginnel::node {

void Wire::send(const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
  ++sent_;
  if (tap) tap(from, to, bytes);
  constexpr std::size_t kIpAndUdpBytes = 28;
  if (bytes.size() + kIpAndUdpBytes > mtu_bytes || (drop && drop(from, to))) return;
  const Nanoseconds delay = kOneWayDelay + (extra_delay ? extra_delay(from, to) : 0ns);
  in_flight_.emplace(std::pair(now_ + delay, sent_), Packet{from, to, to_vector(bytes)});
}

bool Wire::run(Nanoseconds limit, const std::function<bool()>& until) {
  const Instant end = now_ + limit;
  for (;;) {
    pump();
    if (until()) return true;
    Instant next = end;
    if (!in_flight_.empty()) next = std::min(next, in_flight_.begin()->first.first);
    for (const auto& s : hosts_) {
      if (!s->down && s->deadline) next = std::min(next, std::max(*s->deadline, now_));
    }
    if (next >= end) {
      now_ = end;
      return false;
    }
    now_ = next;
    step();
  }
}

void Wire::pump() {
  for (const auto& s : hosts_) {
    if (!s->down) s->deadline = s->pump(now_);
  }
}

void Wire::step() {
  for (const auto& s : hosts_) {
    if (!s->down && s->deadline && *s->deadline <= now_) s->timeout(now_);
  }
  while (!in_flight_.empty() && in_flight_.begin()->first.first <= now_) {
    Packet packet = std::move(in_flight_.begin()->second);
    in_flight_.erase(in_flight_.begin());
    for (const auto& s : hosts_) {
      if (s->endpoint == packet.to && !s->down) s->receive(now_, packet.from, packet.bytes);
    }
  }
}

void NodeTest::SetUp() {
  identity_ = create_network({"hub", kOverlay}, rng_, wall()).value();
  PersistentState stored;
  stored.election = bootstrap_election(identity_);
  hub_ = start_hub(identity_, 1, stored);
}

std::shared_ptr<TestNode> NodeTest::start(Config config, LocalIdentity identity, const Endpoint& at,
                                          std::uint64_t epoch, const PersistentState& stored) {
  auto out = std::make_shared<TestNode>();
  config.gossip = gossip_;
  config.watch_limit = watch_limit_;
  out->config = config;
  out->identity = identity.clone();
  out->node = std::make_unique<Node>(std::move(config), std::move(identity), stored, epoch,
                                     rng_.fork("node"), wire_.now(), wall());
  out->host = std::make_shared<TestHost>();
  out->host->endpoint = at;
  TestNode* self = out.get();
  out->host->receive = [self](Instant now, const Endpoint& from, Bytes bytes) {
    self->node->handle_datagram(now, kSocket, from, bytes);
  };
  out->host->timeout = [self](Instant now) { self->node->handle_timeout(now); };
  out->host->pump = [this, self](Instant now) {
    Wire::Slot sink{wire_, self->host->endpoint};
    std::optional<Instant> next;
    for (std::size_t before = 0;;) {
      next = drain(*self->node, now, sink, [&](Event event) { handle(*self, std::move(event)); });
      if (self->events.size() == before) return next;
      before = self->events.size();
    }
  };
  wire_.add(out->host);
  add_probe_socket(out);
  return out;
}

void NodeTest::add_probe_socket(const std::shared_ptr<TestNode>& node) {
  auto host = std::make_shared<TestHost>();
  host->endpoint = probe_socket_endpoint(node->host->endpoint);
  host->receive = [self = node.get()](Instant now, const Endpoint& from, Bytes bytes) {
    if (!self->host->down) self->node->handle_datagram(now, kProbeSocket, from, bytes);
  };
  host->pump = [node](Instant) { return std::optional<Instant>(); };
  wire_.add(host);
}

void NodeTest::handle(TestNode& test_node, Event event) {
  if (auto* store = std::get_if<StoreRequest>(&event)) {
    if (test_node.store) return test_node.store(*store);
    if (test_node.fail_stores) return test_node.node->handle_store_failed(store->ticket);
    test_node.disk[store->name] = store->bytes;
    if (store->bytes.empty()) test_node.disk.erase(store->name);
    test_node.node->handle_stored(store->ticket);
  } else if (auto* ready = std::get_if<MessageReady>(&event)) {
    while (auto message =
               test_node.node->receiver().take(wire_.now(), ready->from, ready->channel)) {
      const auto info = test_node.node->status().peer_info(wire_.now(), ready->from);
      test_node.messages.emplace_back(info ? info->name : "?",
                                      std::string(as_string_view(message->first_message())));
      test_node.node->receiver().acknowledge(*message);
    }
  } else if (auto* ack = std::get_if<AckCompleted>(&event)) {
    test_node.acks.push_back(*ack);
  } else if (std::get_if<PongReceived>(&event)) {
    ++test_node.pongs;
  }
  test_node.events.push_back(std::move(event));
}

std::shared_ptr<TestNode> NodeTest::start_hub(const LocalIdentity& identity, std::uint64_t epoch,
                                              const PersistentState& stored) {
  Config config;
  config.network_name = "home";
  config.overlay_v4 = kOverlay;
  config.hub = HubConfig{.public_endpoint = kHubEndpoint,
                         .probe_port = static_cast<std::uint16_t>(kHubEndpoint.port + 1)};
  return start(std::move(config), identity.clone(), kHubEndpoint, epoch, stored);
}

Joiner::Outcome NodeTest::join(const std::string& token_text, LocalIdentity& identity,
                               const std::string& name, std::optional<Endpoint> hub_endpoint) {
  const auto token = wire::parse_token(token_text);
  identity.network = token->network;
  Joiner::Options options{
      .token = {}, .endpoints = {{hub_endpoint.value_or(kHubEndpoint)}}, .name = name};
  options.token = *wire::parse_token(token_text);
  for (std::size_t i = 1; i < options.token.hubs.size(); ++i) {
    options.endpoints.push_back({*Endpoint::parse(options.token.hubs[i].endpoints.front())});
  }
  const Endpoint at{Address::v4(198, 51, 100, 99), ++port_};
  auto joiner = std::make_shared<Joiner>(std::move(options), identity, rng_.fork("join"),
                                         wire_.now(), wall());
  auto host = std::make_shared<TestHost>();
  host->endpoint = at;
  host->receive = [joiner](Instant now, const Endpoint& from, Bytes bytes) {
    joiner->handle_datagram(now, kSocket, from, bytes);
  };
  host->timeout = [joiner](Instant now) { joiner->handle_timeout(now); };
  host->pump = [this, joiner, at](Instant now) {
    Wire::Slot sink{wire_, at};
    return drain(*joiner, now, sink, [](auto) {});
  };
  wire_.add(host);
  wire_.run(10s, [&] { return joiner->outcome().has_value(); });
  host->down = true;
  if (joiner->outcome()) return *joiner->outcome();
  return Fail(joiner->last_rejection().value_or(Rejection{}));
}

std::shared_ptr<TestNode> NodeTest::join_and_start(const std::string& name) {
  auto [config, identity] = enroll(name);
  return start(std::move(config), std::move(identity), next_endpoint(), 5);
}

std::pair<Config, LocalIdentity> NodeTest::enroll(const std::string& name, Role role) {
  const InviteOptions options{.role = role, .name = role == Role::kHub ? name : ""};
  const std::string token = hub_->node->admin().invite(wire_.now(), options).value();
  LocalIdentity identity = make_identity(role, identity_.network, rng_);
  auto joined = join(token, identity, name);
  if (!joined) {
    ADD_FAILURE() << joined.error().text;
    return {Config(), std::move(identity)};
  }
  identity.chain = joined->chain;
  Config config;
  config.network_name = joined->network_name;
  config.overlay_v4 = joined->overlay_v4;
  for (const auto& hub : joined->hubs) config.hubs.push_back({hub.session, {kHubEndpoint}});
  return {std::move(config), std::move(identity)};
}

void NodeTest::make_admin(TestNode& holder, const std::string& key_name) {
  const auto& key = holder.identity.admin_key.emplace(records::SigningKey::generate(rng_));
  holder.node->admin_signer().set_key(key.clone());
  AdminKeys& keys = holder.node->admin_keys();
  const auto request = keys.request_appointment(
      crypto::derive_public_key(key), key_name.empty() ? holder.node->self().name : key_name);
  ASSERT_TRUE(request) << request.error().text;
  const auto list = sign_as_root(records::root_key(*identity_.root_key), *request,
                                 {RootIntent::Action::kAdd}, wall());
  ASSERT_TRUE(keys.publish(wire_.now(), list.value()));
}

void NodeTest::remove_admin(Node& on, const std::string& key, const RemovalOptions& options) {
  AdminKeys& keys = on.admin_keys();
  const auto plan = keys.plan_removal(key, options);
  ASSERT_TRUE(plan) << plan.error().text;
  const auto list =
      sign_as_root(records::root_key(*identity_.root_key), keys.request_removal(*plan).value(),
                   {RootIntent::Action::kRemove, key}, wall());
  ASSERT_TRUE(keys.publish(wire_.now(), list.value()));
}

std::shared_ptr<Impostor> NodeTest::start_impostor(const LocalIdentity& identity,
                                                   const TestNode& target, const Endpoint& at) {
  const Impostor::Target destination{target.node->self().session_key, target.host->endpoint};
  auto out = std::make_shared<Impostor>(identity, destination, wire_.now(), wall());
  auto host = std::make_shared<TestHost>();
  host->endpoint = at;
  host->receive = [out](Instant now, const Endpoint& from, Bytes bytes) {
    out->receive(now, from, bytes);
  };
  host->timeout = [out](Instant now) { out->timeout(now); };
  host->pump = [this, out, at](Instant now) {
    Wire::Slot sink{wire_, at};
    return out->pump(now, sink);
  };
  wire_.add(host);
  return out;
}

bool NodeTest::sees_online(const TestNode& observer, const std::string& name) {
  const auto id = observer.node->resolve(name);
  if (!id) return false;
  const auto info = observer.node->status().peer_info(wire_.now(), *id);
  return info && info->state == PeerState::kOnline;
}

}  // namespace ginnel::node
