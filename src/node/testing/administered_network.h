// Test fixture: three hubs without keys, and a peer that holds the only admin key.
#pragma once
#include "node/admin/administration.h"
#include "node/messaging/message_sender.h"
#include "node/testing/forgery.h"
#include "node/testing/network.h"
#include "proto/records/codec.h"

namespace ginnel::node {

class AdministeredNetwork : public NodeTest {
 protected:
  using Machine = std::shared_ptr<TestNode>;

  void SetUp() override {
    if (has_unbound_hubs_) {
      start_unbound_first_hub();
    } else {
      NodeTest::SetUp();
    }
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return cuts_.contains(std::minmax(from.address, to.address));
    };
    machines_["hub"] = hub_;
    for (const char* name : {"hub-b", "hub-c"}) {
      ASSERT_TRUE(add(name, invite_hub("hub", name)));
      wait(2s);
    }
    ASSERT_TRUE(add("admin", at("hub").admin().invite(now(), {}).value()));
    appoint("admin");
    remove_admin("admin", "hub", {.keep_all = true});
    wait(2s);
  }

  Instant now() const { return wire_.now(); }
  void wait(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  Node& at(const std::string& name) { return *machines_.at(name)->node; }
  Id id_of(const std::string& name) { return machines_.at(name)->identity.id(); }
  Administration& admin() { return at("admin").admin(); }
  std::string invite(const InviteOptions& options = {}) {
    return admin().invite(now(), options).value();
  }

  void appoint(const std::string& name) {
    make_admin(*machines_.at(name), name);
    wait(3s);
  }
  void remove_admin(const std::string& on, const std::string& key, const RemovalOptions& options) {
    NodeTest::remove_admin(at(on), key, options);
  }

  // Only signs the records.
  void move_store(std::string_view to) {
    const auto plan = admin().plan_store_move(now(), to).value();
    EXPECT_TRUE(admin().stop_store(now(), plan));
    EXPECT_TRUE(admin().start_store(now(), plan));
  }

  // --- Networks that 0.3 has created

  void start_unbound_first_hub() {
    const LocalIdentity founder = create_network({"hub", kOverlay}, rng_, wall()).value();
    identity_ = make_identity(Role::kHub, founder.network, rng_);
    identity_.root_key = founder.root_key->clone();
    identity_.admin_key = founder.admin_key->clone();
    const records::SigningKey& key = identity_.identity;
    records::Certificate own = forgery::certificate_of(founder);
    auto appointment = own.appointment->as<records::Appointment>();
    appointment.holder = identity_.id();
    own.appointment = sign(records::root_key(*founder.root_key), appointment);
    own.invitation =
        sign(*founder.admin_key, records::Invitation{crypto::derive_public_key(key), Role::kHub});
    records::Lease lease = own.grant();
    lease.enrollment = records::sign_enrollment(*own.invitation, key, key, "hub");
    own.lease = sign(key, lease);
    own.session = crypto::derive_public_key(identity_.session);
    identity_.chain = records::sign_certificate(own, key);
    PersistentState stored;
    stored.election = bootstrap_election(identity_);
    hub_ = start_hub(identity_, 1, stored);
  }
  std::string invite_hub(const std::string& by, const std::string& name) {
    if (has_unbound_hubs_) return invite_unnamed_hub(by, std::nullopt);
    return at(by).admin().invite(now(), {.role = Role::kHub, .name = name}).value();
  }
  std::string invite_unnamed_hub(const std::string& by, const std::optional<Address>& ipv4) {
    wire::Token token = *wire::parse_token(
        at(by).admin().invite(now(), {.role = Role::kHub, .name = "template"}).value());
    std::vector<records::RecordPtr> list = records::parse_records(token.records);
    auto terms = list[1]->as<records::Invitation>();
    token.secret = records::SigningKey::generate(rng_);
    terms.key = crypto::derive_public_key(token.secret);
    terms.name.clear();
    terms.ipv4 = ipv4;
    list[1] = at(by).admin_signer().sign(now(), terms).value();
    token.records = records::encode_records(list);
    return wire::encode_token(token);
  }
  void raise_level() {
    ASSERT_EQ(at("admin").authority().level(), records::kBaseLevel);
    const auto raised = admin().raise_level(now());
    ASSERT_TRUE(raised) << raised.error().text;
    wait(3s);
  }

  // --- Machines

  // Enrolls at the hub `via`, or at any. The machine is called `label`, by default like the node.
  bool add(const std::string& name, const std::string& token_text, const std::string& via = "",
           const std::string& label = "") {
    wire::Token token = *wire::parse_token(token_text);
    if (!via.empty())
      token.hubs = {{at(via).self().session_key, {machines_.at(via)->host->endpoint.text()}}};
    LocalIdentity identity = make_identity(token.role, identity_.network, rng_);
    const auto joined = join(wire::encode_token(token), identity, name,
                             Endpoint::parse(token.hubs[0].endpoints[0]));
    wire_.remove(Address::v4(198, 51, 100, 99));
    if (!joined) return false;
    identity.chain = joined->chain;
    launch(label.empty() ? name : label, std::move(identity));
    return true;
  }
  void launch(const std::string& label, LocalIdentity identity) {
    const Endpoint endpoint{Address::v4(Address::v4(198, 18, 0, 0).v4_value() + ++hosts_), 7700};
    Config config{.network_name = "home", .overlay_v4 = kOverlay};
    for (const auto& [name, other] : machines_) {
      if (name.starts_with("hub"))
        config.hubs.push_back({other->node->self().session_key, {other->host->endpoint}});
    }
    if (identity.role == Role::kHub) config.hub = HubConfig{.public_endpoint = endpoint};
    machines_[label] = start(std::move(config), std::move(identity), endpoint, ++epoch_);
  }
  Result<records::WgClientState, Error> add_client(const std::string& name,
                                                   const std::string& gateway = "hub",
                                                   const std::string& by = "admin",
                                                   const TenureOptions& tenure = {}) {
    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    auto added = at(by).admin().add_wg_client(now(), {name, key, id_of(gateway), {}, tenure});
    wait(3s);
    return added;
  }
  void stop(const std::string& name) { machines_.at(name)->host->down = true; }
  // Starts the machine from `backup`, or else from its disk.
  void restart(const std::string& name, std::optional<StoredRecords> backup = std::nullopt) {
    const Machine old = machines_.at(name);
    wait(1ms);
    StoredRecords disk = backup.value_or(old->disk);
    EXPECT_EQ(remove_invalid_records(disk), std::vector<std::string>())
        << "as a daemon's start does";
    if (disk.contains("certificate")) old->identity.chain = disk["certificate"];
    wire_.remove(old->host->endpoint.address);
    machines_[name] = start(old->config, old->identity.clone(), old->host->endpoint, ++epoch_,
                            PersistentState::from_records(disk));
    machines_[name]->disk = std::move(disk);
  }
  void cut(const std::string& a, const std::string& b) {
    cuts_.insert(std::minmax(machines_.at(a)->host->endpoint.address,
                             machines_.at(b)->host->endpoint.address));
  }
  void skip_ahead(Nanoseconds time) {
    clock_error_ += time;
    for (const auto& [name, machine] : machines_) machine->node->set_wall(now(), wall());
  }

  // --- Access

  static acl::Rules only_from(const std::string& selector) {
    return {{{*acl::PrincipalSelector::parse(selector)},
             {*acl::PrincipalSelector::parse("*")},
             {*acl::Service::parse("*")}}};
  }
  std::uint64_t send(const std::string& from, const std::string& to) {
    at(to).receiver().subscribe("probe");
    at(from).messages().send_acked(now(), ++calls_, id_of(to).text(), "probe", bytes_of("x"), 20s);
    return calls_;
  }
  bool was_delivered(const std::string& from, std::uint64_t call) {
    const std::vector<AckCompleted>& acks = machines_.at(from)->acks;
    const auto find = [&] { return std::ranges::find(acks, call, &AckCompleted::call); };
    return wire_.run(30s, [&] { return find() != acks.end(); }) && !find()->error;
  }
  bool reaches(const std::string& from, const std::string& to) {
    return was_delivered(from, send(from, to));
  }

  // --- Forgery

  records::RecordPtr sign(const records::SigningKey& key, records::Body body,
                          std::uint64_t version = 0) {
    return records::sign_record(
        key, identity_.network,
        {records::next_version(wall(), version), records::to_seconds(wall())}, std::move(body));
  }
  // Sends a record on all of the machine's sessions, whether or not its own node would accept it.
  void inject(const std::string& from, const records::RecordPtr& record) {
    auto& sessions = const_cast<SessionTable&>(at(from).sessions());
    const records::message::Message message = records::message::Transfer{{{record->bytes(), 0}}};
    for (const auto& [handle, session] : sessions.all())
      sessions.send_control(*session, wire::ControlType::kRecords, records::encode(message));
    at(from).replication().publish(now(), record);
  }
  // Makes a stolen hub honor a token whatever its state, with a backdated lease.
  LocalIdentity force_enrollment(const std::string& hub, const std::string& token_text,
                                 const std::string& name, const Address& ipv4,
                                 bool names_sponsor = true) {
    const wire::Token token = *wire::parse_token(token_text);
    const std::vector<records::RecordPtr> list = records::parse_records(token.records);
    LocalIdentity identity = make_identity(token.role, identity_.network, rng_);
    const records::RecordPtr lease = sign(
        machines_.at(hub)->identity.identity,
        records::Lease{
            .enrollment = records::sign_enrollment(*list[1], token.secret, identity.identity, name),
            .ipv4 = ipv4,
            .enrolled_at = 1,
            .expiry = records::kSecondsMax,
            .contestable_until = records::kSecondsMax,
            .sponsor = names_sponsor ? std::optional(id_of("hub")) : std::nullopt});
    identity.chain = records::sign_certificate(
        {{list[0], list[1], lease}, crypto::derive_public_key(identity.session), 1, name},
        identity.identity);
    return identity;
  }
  void force_join(const std::string& hub, const std::string& token, const std::string& label,
                  const std::string& name, const Address& ipv4, bool names_sponsor = true) {
    // No node could start with another name or address than its invitation has.
    const records::RecordPtr invitation =
        records::parse_records(wire::parse_token(token)->records)[1];
    const auto& terms = invitation->as<records::Invitation>();
    LocalIdentity identity = force_enrollment(hub, token, terms.name.empty() ? name : terms.name,
                                              terms.ipv4.value_or(ipv4), names_sponsor);
    inject(hub, records::parse_certificate(identity.chain)->lease);
    launch(label, std::move(identity));
  }
  static std::string invitation_id(const std::string& token) {
    return records::short_id(
        records::parse_records(wire::parse_token(token)->records).back()->hash);
  }

  std::map<std::string, Machine> machines_;
  std::set<std::pair<Address, Address>> cuts_;
  bool has_unbound_hubs_ = false;  // set before SetUp(), for a network as 0.3 creates it

 private:
  std::uint32_t hosts_ = 0;
  std::uint64_t epoch_ = 10;
  std::uint64_t calls_ = 0;
};

}  // namespace ginnel::node
