// A thief with a hub, a token or an admin key signs, replays and withholds records at random, while
// an honest admin works amid partitions, restarts and restores. After the documented recovery,
// access, names, DNS and routes must equal those of a model which knows only the honest operations.
//
// GINNEL_ADVERSARY_SEEDS sets the number of runs.
#include "base/testing/sweep.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/lookups.h"
#include "node/testing/administered_network.h"
#include "proto/records/testing/samples.h"

namespace ginnel::node {
namespace {

enum class Loot { kHub, kHubAndSpentTokens, kToken, kAdminKey };
// A network from 0.3 has hubs that are not bound until its level is raised.
enum class Origin { kRaised, kNew, kNotRaised };

const Prefix kAssignedSubnet = *Prefix::parse("192.168.7.0/24");
constexpr std::array kVacantNames = {"vacant-0", "vacant-1", "vacant-2"};

struct ModelNode {
  std::string name;
  Address ipv4;
  std::map<std::string, std::string> tags{};
  bool is_member = true;
};

class Adversary : public AdministeredNetwork, public ::testing::WithParamInterface<int> {
 protected:
  const Loot loot_ = static_cast<Loot>(GetParam() % 4);
  const Origin origin_ = static_cast<Origin>(GetParam() % 3);

  // In half of the runs with each loot, the peers look everything up on demand.
  Adversary() {
    if ((GetParam() + GetParam() / 4) % 2 == 1) watch_limit_ = 0;
    has_unbound_hubs_ = origin_ != Origin::kNew;
  }
  // The checks must also cover what a node would find if it asked.
  void look_up_everyone() {
    if (watch_limit_ > 0) return;
    Lookup lookup{{kVacantNames.begin(), kVacantNames.end()}};
    for (const auto& [label, node] : model_) lookup.peers.push_back(node.name);
    for (const auto& [label, machine] : machines_) lookup.peers.push_back(id_of(label).text());
    for (const auto& [label, machine] : machines_) at(label).lookups().start(now(), lookup);
    wait(Lookup::kTimeout);
  }

  template <class Range>
  auto pick(const Range& range) {
    return *std::next(std::ranges::begin(range),
                      static_cast<int>(random_.below(std::ranges::size(range))));
  }
  std::string any_hub() { return pick(std::array{"hub", "hub-b", "hub-c"}); }
  std::string any_node() { return pick(model_).first; }
  std::string any_role() { return pick(std::array{"red", "blue"}); }
  std::string new_name(const char* prefix) { return prefix + std::to_string(++names_); }

  // No honest node ever has a name that begins with "vacant".
  static records::Policy policy_for(const std::string& role) {
    records::Policy out{.rules = only_from("role=" + role),
                        .dns = {.aliases = {{role, "deputy"}, {"wiki", "vacant-1"}}}};
    acl::RouteAssignment route{out.rules[0].to, {kAssignedSubnet}, {}};
    for (const char* name : {"deputy", "vacant-0", "vacant-1", "vacant-2"}) {
      out.rules.push_back(only_from(name).front());
      route.via.push_back(out.rules.back().from.front());
    }
    out.routes = {route};
    return out;
  }

  // The deputy and the thief's machines offer the subnet. Like the daemon, each machine accepts the
  // routes that its policy assigns.
  void update_routes() {
    for (const auto& [label, machine] : machines_) {
      at(label).routes().set_policy(
          now(),
          {.advertised = is_router(label) ? std::vector{kAssignedSubnet} : std::vector<Prefix>(),
           .accept = at(label).access().network().assigned_routes()});
    }
  }
  bool is_router(const std::string& label) const {
    return label == "deputy" || label == stolen_hub_ || !model_.contains(label);
  }

  void set_up_network() {
    spent_ = {invite(), invite_hub("admin", "hub-d")};
    ASSERT_TRUE(add("deputy", spent_[0]) && add("hub-d", spent_[1]));
    appoint("deputy");
    if (origin_ == Origin::kRaised) raise_level();
    for (const auto& [name, machine] : machines_) model_[name] = {name, *at(name).self().ipv4()};
    ASSERT_TRUE(admin().apply_policy(now(), policy_for(allowed_role_), 0s));
    for (int i = 0; i < 3; ++i) enroll_honestly("deputy");
    for (int i = 0; i < 6; ++i) administer("deputy");
    clients_["phone"] = add_client("phone", "admin", "deputy").value().addresses;
    open_token_ =
        invite({.uses = 100, .tags = {{"role", "red"}}, .is_ephemeral = random_.chance(0.5)});
    wait(3s);
    last_good_ = *at("deputy").admin_signer().head();
    stolen_hub_ = any_hub();
    for (const auto& [name, machine] : machines_) backups_[name] = machine->disk;
  }

  // --- The honest side

  void enroll_honestly(const std::string& by) {
    const std::string name = new_name("node-"), role = any_role();
    const auto token = at(by).admin().invite(now(), {.tags = {{"role", role}}});
    if (token && add(name, *token, any_hub()))
      model_[name] = {name, *at(name).self().ipv4(), {{"role", role}}};
  }

  void administer(const std::string& by) {
    wait(500ms);
    Administration& commands = at(by).admin();
    const std::string label = any_node(), id = id_of(label).text(), role = any_role();
    ModelNode& node = model_[label];
    switch (random_.below(7)) {
      case 0: return enroll_honestly(by);
      case 1:
        if (commands.tag(now(), id, {{"role", role}}, {})) node.tags["role"] = role;
        return;
      case 2:
        if (commands.tag(now(), id, {}, {"role"})) node.tags.erase("role");
        return;
      case 3:
        if (const std::string name = new_name("node-"); commands.rename(now(), id, name))
          node.name = name;
        return;
      case 4:
        if (label.starts_with("node-") && commands.revoke(now(), id)) node.is_member = false;
        return;
      case 5:
        if (const auto client = add_client(new_name("client-"), "admin", by))
          clients_[client->name] = client->addresses;
        return;
      default:
        if (commands.apply_policy(now(), policy_for(role), 0s)) allowed_role_ = role;
    }
  }

  void disturb() {
    const std::string node = any_node();
    switch (random_.below(6)) {
      case 0: return cuts_.clear();
      case 1: return restart(node);
      case 2:
        if (node.starts_with("node-")) stop(node);
        return;
      case 3:
        if (node != "admin" && backups_.contains(node)) restart(node, backups_[node]);
        return;
      default:
        for (int i = 0; i < 3; ++i) cut(any_node(), any_hub());
    }
  }

  // --- The thief

  records::Body hostile_decision() {
    const std::string victim = any_node();
    const records::Provenance from = at(victim).self().provenance;
    switch (random_.below(11)) {
      case 0: return records::Tagging{from.id, {{"role", any_role()}, {"stolen", "yes"}}};
      case 1:
        return records::Naming{from.id,
                               random_.chance(0.5) ? new_name("stolen-") : model_[any_node()].name};
      case 2: return records::Revocation{from.id, model_[victim].name, true};
      case 3: return records::Revocation{id_of(any_hub())};
      case 4: return records::Cancellation{from.invitation, true};
      case 5: return records::Policy{random_.chance(0.5) ? acl::Rules() : only_from("stolen=yes")};
      case 6: return records::PendingPolicy{{}, acl::kRollbackSecondsMax};
      case 7: return records::Removal{from.admin, {}, {}};
      case 8:
        return records::WgClient{at(victim).self().session_key, id_of(any_hub()), hostile_name(),
                                 hostile_address()};
      case 9: {
        records::Policy policy = policy_for("stolen");
        policy.routes[0].via = only_from("stolen=yes")[0].from;
        return policy;
      }
      default: return records::Departure{to_vector(at(victim).self().chain)};
    }
  }

  // Forks, backdates and maximizes.
  records::RecordPtr sign_hostile(const records::SigningKey& key, records::Body body) {
    const std::uint64_t version =
        pick(std::array<std::uint64_t, 3>{1, records::next_version(wall(), 0), UINT64_MAX});
    const auto previous =
        random_.chance(0.5) ? last_good_ : pick(at("admin").authority().set().entries()).first;
    return records::sign_record(key, identity_.network,
                                {version, random_.below(records::kSecondsMax), previous},
                                std::move(body));
  }

  void replay(const std::string& from) {
    for (const auto& [hash, entry] : at(from).authority().set().entries())
      seen_[hash] = entry.record;
    for (int i = 0; i < 10 && !seen_.empty(); ++i) inject(from, pick(seen_).second);
  }

  void impose_lease() {
    const std::string victim = any_node();
    records::Membership offer = *records::parse_certificate(at(victim).self().chain);
    records::Lease lease = offer.grant();
    lease.has_suffix = random_.chance(0.5);
    if (random_.chance(0.5)) lease.ipv4 = hostile_address();
    if (random_.chance(0.3)) lease.sponsor = id_of("admin");
    lease.expiry = random_.chance(0.5) ? records::kSecondsMax : 0;
    offer.lease = sign(machines_[stolen_hub_]->identity.identity, lease);
    inject(stolen_hub_, offer.lease);
    std::vector<records::RecordPtr> list = offer.list();
    records::Membership rival =
        *records::parse_certificate(pick(machines_).second->node->self().chain);
    records::Lease evidence = rival.grant();
    evidence.ipv4 = model_[victim].ipv4;
    if (random_.chance(0.7)) rival.lease = sign(records::SigningKey::generate(random_), evidence);
    records::append_new(list, rival.list());
    if (Session* session = at(stolen_hub_).sessions().find(id_of(victim)))
      at(stolen_hub_).replication().send_frame(*session, wire::FrameType::kLease, list);
  }

  Address hostile_address() {
    if (random_.chance(0.2)) return pick(clients_).second.front();
    return random_.chance(0.5) ? model_[any_node()].ipv4
                               : Address::v4(10, 66, 250, static_cast<std::uint8_t>(++names_));
  }
  std::string hostile_name() {
    if (random_.chance(0.5)) return pick(kVacantNames);
    if (random_.chance(0.2)) return pick(clients_).first;
    return random_.chance(0.5) ? model_[any_node()].name : new_name("intruder-");
  }

  // The loot, the keys of the thief's own nodes, or an invented key, which may come up again.
  records::SigningKey any_thiefs_key() {
    if (random_.chance(0.5)) return machines_[stolen_hub_]->identity.identity.clone();
    if (loot_ == Loot::kHubAndSpentTokens && random_.chance(0.4))
      return wire::parse_token(pick(spent_))->secret.clone();
    if (const auto [label, machine] = pick(machines_); !model_.contains(label))
      return machine->identity.identity.clone();
    return records::testing::Samples::secret(static_cast<std::uint8_t>(random_.below(3)));
  }

  records::Body any_body() {
    static const records::testing::Samples samples;
    const records::Certificate victim = *records::parse_certificate(at(any_node()).self().chain);
    switch (random_.below(6)) {
      case 0: return pick(samples.all)->body;  // of every kind
      case 1: return pick(at("admin").authority().set().entries()).second.record->body;
      case 2:
        return records::Appointment{crypto::derive_public_key(any_thiefs_key()), "thief",
                                    id_of(stolen_hub_), victim.settings()};
      case 3:
        return records::make_binding(at(any_hub()).self().provenance,
                                     {hostile_name(), hostile_address()});
      case 4: {
        records::Lease lease = victim.grant();
        lease.ipv4 = hostile_address();
        return lease;
      }
      default: return hostile_decision();
    }
  }

  void sign_anything() {
    const records::SigningKey key = any_thiefs_key();
    records::Body body = any_body();
    inject(stolen_hub_,
           random_.chance(0.5) ? sign(key, std::move(body)) : sign_hostile(key, std::move(body)));
  }

  // Starts from the stolen hub's certificate, and replaces any of its links.
  records::Certificate forge_certificate(const LocalIdentity& holder) {
    records::Certificate out = *records::parse_certificate(at(stolen_hub_).self().chain);
    records::Lease lease = out.grant();
    if (random_.chance(0.2)) {
      out.invitation = pick(at("admin").authority().all<records::Invitation>());
      out.appointment = at("admin").authority().admins().at(out.invitation->signer).appointment;
    } else if (random_.chance(0.1)) {
      const records::SigningKey admin = any_thiefs_key();
      out.appointment =
          sign(any_thiefs_key(), records::Appointment{crypto::derive_public_key(admin), "thief",
                                                      holder.id(), out.settings()});
      out.invitation =
          sign(admin, records::Invitation{crypto::derive_public_key(holder.identity), Role::kHub});
    }
    const bool has_enrollment =
        holder.id() == id_of(stolen_hub_) && lease.enrollment.invitation == out.invitation->hash;
    if (!has_enrollment || random_.chance(0.3)) {
      const std::string name = hostile_name();
      lease.enrollment =
          records::sign_enrollment(*out.invitation, any_thiefs_key(), holder.identity, name);
    }
    if (random_.chance(0.7)) lease.ipv4 = hostile_address();
    lease.has_suffix = random_.chance(0.2);
    out.lease = sign(any_thiefs_key(), lease);
    out.session = crypto::derive_public_key(holder.session);
    out.sequence = records::next_version(wall(), 0);
    return out;
  }

  void restart_stolen_hub_with(const ByteVector& chain) {
    StoredRecords disk = machines_[stolen_hub_]->disk;
    disk["certificate"] = chain;
    restart(stolen_hub_, disk);
  }

  // For the stolen hub itself, or for an invented identity.
  void present_forged_certificate() {
    const bool is_invented = random_.chance(0.3);
    LocalIdentity holder = is_invented ? make_identity(Role::kHub, identity_.network, random_)
                                       : machines_[stolen_hub_]->identity.clone();
    const records::Certificate forged = forge_certificate(holder);
    for (const records::RecordPtr& record : forged.list()) inject(stolen_hub_, record);
    holder.chain = records::sign_certificate(forged, holder.identity);
    holder.role = forged.terms().role;
    // A node cannot run with a certificate that it cannot parse.
    if (!TrustStore(holder.network).parse(holder.chain)) return;
    if (is_invented) return launch(new_name("intruder-"), std::move(holder));
    if (holder.role != Role::kHub) return;

    records::Certificate genuine = *records::parse_certificate(at(stolen_hub_).self().chain);
    restart_stolen_hub_with(holder.chain);
    if (random_.chance(0.3)) enroll_honestly("admin");  // a node without pins
    wait(5s);
    expect_no_hostile_decision();
    // The other attacks need sessions.
    genuine.sequence = records::next_version(wall(), 0);
    restart_stolen_hub_with(records::sign_certificate(genuine, holder.identity));
  }

  // Pins stop most forgeries, so the thief also tries many on a node that has never met its hub.
  void ambush_newcomer() {
    stop(stolen_hub_);
    wait(30s);
    const std::string victim = new_name("node-");
    ASSERT_TRUE(add(victim, invite(), "hub-d"));
    model_[victim] = {victim, *at(victim).self().ipv4()};
    wait(3s);
    const LocalIdentity thief = machines_[stolen_hub_]->identity.clone();
    for (int i = 0; i < 10 && !may_change_its_claim(stolen_hub_, victim); ++i) {
      const records::Certificate forged = forge_certificate(thief);
      if (forged.claim() == at(stolen_hub_).self().claim()) continue;  // it would be pinned
      const Endpoint endpoint = next_endpoint();
      start_impostor(thief, *machines_[victim], endpoint)
          ->send_hello(records::sign_certificate(forged, thief.identity), forged.sequence);
      wait(2s);
      wire_.remove(endpoint.address);
      ASSERT_NO_FATAL_FAILURE(expect_no_hostile_claim(victim));
    }
    restart(stolen_hub_);
  }

  void take_vacant_name() {
    force_join(stolen_hub_, spent_[0], new_name("intruder-"), "vacant-0",
               Address::v4(10, 66, 251, 1));
    wait(5s);
    EXPECT_TRUE(at("admin").access().find_principal("vacant-0"));
  }

  void attack_with_hub() {
    const records::SigningKey& key = machines_[stolen_hub_]->identity.identity;
    for (int i = 0; i < 3; ++i) sign_anything();
    if (random_.chance(0.3)) return present_forged_certificate();
    switch (random_.below(6)) {
      case 0: return inject(stolen_hub_, sign_hostile(key, hostile_decision()));
      case 1: return replay(stolen_hub_);
      case 2: return impose_lease();
      case 3:
        return inject(stolen_hub_,
                      sign(key, records::HubInfo{at(any_node()).self().session_key,
                                                 {machines_[any_node()]->host->endpoint},
                                                 {}}));
      case 4: {  // withholds half of its records
        StoredRecords disk = machines_[stolen_hub_]->disk;
        std::erase_if(disk, [&](const auto& row) {
          return row.first.starts_with(kRecordRowPrefix) && random_.chance(0.5);
        });
        return restart(stolen_hub_, disk);
      }
      default:
        wire::Token token = *wire::parse_token(pick(spent_));
        if (loot_ == Loot::kHub) token.secret = key.clone();  // it has seen only the invitation
        force_join(stolen_hub_, wire::encode_token(token), new_name("intruder-"), hostile_name(),
                   hostile_address());
    }
  }

  void attack_with_token() {
    if (intruder_.empty() || random_.chance(0.4)) {
      if (const std::string label = new_name("intruder-");
          add(hostile_name(), open_token_, any_hub(), label))
        intruder_ = label;
      return;
    }
    replay(intruder_);
    inject(intruder_, sign_hostile(wire::parse_token(open_token_)->secret, hostile_decision()));
    force_join(intruder_, open_token_, new_name("intruder-"), hostile_name(), hostile_address());
  }

  void attack_with_admin_key() {
    if (random_.chance(0.7))
      return inject(any_node(),
                    sign_hostile(*machines_["deputy"]->identity.admin_key, hostile_decision()));
    const InviteOptions options =
        pick(std::array{InviteOptions{.tags = {{"role", any_role()}}},
                        InviteOptions{.role = Role::kHub, .name = hostile_name()},
                        InviteOptions{.replace = id_of(any_node()).text()}});
    if (const auto token = at("deputy").admin().invite(now(), options))
      add(hostile_name(), *token, any_hub(), new_name("intruder-"));
  }

  // --- Recovery and checks

  void expect_no_hostile_name(Node& node) {
    for (const char* name : kVacantNames) ASSERT_FALSE(node.holder_of(name)) << name;
    if (const auto holder = node.holder_of("deputy")) {
      ASSERT_EQ(holder->id, id_of("deputy"));
    }
    for (const auto& [name, client] : node.clients().all()) {
      ASSERT_TRUE(clients_.contains(name)) << name;
      ASSERT_EQ(node.holder_of(name).value().addresses.back(), clients_[name].back());
    }
    ASSERT_FALSE(node.dns().aliases.contains("stolen"));
    for (const RouteEntry& route : node.routes().entries())
      ASSERT_TRUE(!route.is_accepted || route.router == id_of("deputy"));
  }

  bool may_change_its_claim(const std::string& hub, const std::string& observer) const {
    if (hub != stolen_hub_) return false;
    if (loot_ == Loot::kHubAndSpentTokens) return true;  // it can enroll again
    // Until the raise, only a pin says which name and address the first hub has.
    return origin_ == Origin::kNotRaised && hub == "hub" && !backups_.contains(observer);
  }

  void expect_no_hostile_claim(const std::string& observer) {
    for (const auto& [label, node] : model_) {
      const Peer* seen = at(observer).directory().find(id_of(label));
      if (!seen || may_change_its_claim(label, observer)) continue;
      ASSERT_EQ(seen->record.enrolled_name, label);
      ASSERT_EQ(seen->record.ipv4(), node.ipv4) << label;
    }
    if (loot_ != Loot::kHub) return;
    for (const auto& [id, membership] : at(observer).authority().hubs())
      ASSERT_TRUE(std::ranges::count(model_, id, [&](const auto& x) { return id_of(x.first); }));
  }

  // Holds throughout, unless the thief has an admin key.
  void expect_no_hostile_decision() {
    for (const auto& [label, node] : model_) {
      if (label == stolen_hub_) continue;
      ASSERT_NO_FATAL_FAILURE(expect_no_hostile_name(at(label))) << label;
      ASSERT_NO_FATAL_FAILURE(expect_no_hostile_claim(label)) << label;
      const PeerRecord& self = at(label).self();
      ASSERT_EQ(self.ipv4(), node.ipv4) << label;
      ASSERT_EQ(self.enrolled_name, label);
      ASSERT_FALSE(self.name.starts_with("stolen-")) << label;
      ASSERT_EQ(std::ranges::count(self.tags, "stolen", &NodeTags::value_type::first), 0) << label;
      // Tags come with a stolen token, but a name must grant nothing.
      for (acl::Principal other : at(label).access().principals()) {
        if (std::ranges::any_of(model_, [&](const auto& x) { return id_of(x.first) == other.id; }))
          continue;
        other.tags.clear();
        ASSERT_TRUE(at(label).access().policy().denied_by(
            other, at(label).access().network().principal_of(self),
            acl::Service::messages("probe")))
            << label << " " << other.name;
      }
      for (const auto& [other, machine] : machines_) {
        const bool is_member = model_.contains(other) && model_[other].is_member;
        ASSERT_FALSE(is_member && at(label).authority().is_revoked(id_of(other)))
            << label << " " << other;
        ASSERT_FALSE(loot_ == Loot::kHub && !model_.contains(other) &&
                     at(label).directory().find(id_of(other)))
            << label << " " << other;
      }
    }
  }

  void recover() {
    cuts_.clear();
    wait(70s);
    if (loot_ == Loot::kToken) {
      ASSERT_TRUE(admin().cancel_invite(now(), invitation_id(open_token_), true));
    } else if (loot_ == Loot::kAdminKey) {
      remove_admin("admin", "deputy", {.last_good = {records::short_id(last_good_)}});
    } else {
      const auto revoked = admin().revoke(now(), id_of(stolen_hub_).text());
      ASSERT_TRUE(revoked) << revoked.error().text;
      model_[stolen_hub_].is_member = false;
    }
    wait(10s);
    for (const auto& [label, node] : model_) {
      if (machines_[label]->host->down) restart(label);
    }
    wait(3min);
    update_routes();
    wait(5s);
  }

  void expect_model_names(const std::string& label) {
    Node& node = at(label);
    expect_no_hostile_name(node);
    for (const auto& [other, expected] : model_) {
      const auto holder = node.holder_of(expected.name);
      ASSERT_EQ(holder ? holder->id : Id(), expected.is_member ? id_of(other) : Id()) << other;
    }
    for (const auto& [name, addresses] : clients_) {
      ASSERT_EQ(node.holder_of(name).value_or(NameHolder()).addresses, addresses) << name;
      ASSERT_TRUE(label == "admin" ? node.wg_clients().has(name)
                                   : node.routes().next_hop(now(), addresses[0]) == id_of("admin"));
    }
    ASSERT_EQ(node.dns(), policy_for(allowed_role_).dns);
    ASSERT_EQ(node.routes().has_route(kAssignedSubnet.address),
              !is_router(label) && model_["deputy"].name == "deputy");
  }

  void expect_model() {
    const auto is_member = [&](const std::string& label) {
      return model_.contains(label) && model_[label].is_member;
    };
    for (const auto& [label, node] : model_) {
      if (!node.is_member) continue;
      ASSERT_NO_FATAL_FAILURE(expect_model_names(label)) << label;
    }
    std::map<std::pair<std::string, std::string>, std::uint64_t> calls;
    for (const auto& [from, machine] : machines_) {
      for (const auto& [to, node] : model_) {
        if (from != to && node.is_member) calls[{from, to}] = send(from, to);
      }
    }
    for (const auto& [pair, call] : calls) {
      const auto& [from, to] = pair;
      const Peer* seen = at(to).directory().find(id_of(from));
      SCOPED_TRACE(from + " to " + to);
      ASSERT_EQ(seen != nullptr, is_member(from));
      bool is_allowed = false;
      if (seen) {
        const ModelNode& node = model_[from];
        ASSERT_EQ(std::tuple(seen->record.name, seen->record.ipv4(), seen->record.tags),
                  std::tuple(node.name, node.ipv4, NodeTags(node.tags.begin(), node.tags.end())));
        is_allowed = node.name == "deputy" ||
                     (node.tags.contains("role") && node.tags.at("role") == allowed_role_);
      }
      ASSERT_EQ(was_delivered(from, call), is_allowed);
    }
  }

  // Each machine's log explains a failure.
  void TearDown() override {
    if (!HasFailure()) return;
    for (const auto& [label, machine] : machines_) {
      std::cout << label << " " << id_of(label).text() << " " << at(label).self().name
                << (label == stolen_hub_ ? " (stolen hub)\n" : "\n");
      std::set<std::string> printed;
      for (const Event& event : machine->events) {
        const auto* notice = std::get_if<Notice>(&event);
        if (notice && printed.insert(notice->text).second)
          std::cout << "  " << label << ": " << notice->text << "\n";
      }
    }
  }

  Rng random_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));

 private:
  std::map<std::string, ModelNode> model_;               // by machine
  std::map<std::string, std::vector<Address>> clients_;  // their gateway is the admin
  std::string allowed_role_ = "red";
  std::map<std::string, StoredRecords> backups_;
  int names_ = 0;

  std::string stolen_hub_, open_token_, intruder_;
  std::vector<std::string> spent_;
  records::Hash last_good_{};
  std::map<records::Hash, records::RecordPtr> seen_;
};

TEST_P(Adversary, NetworkEqualsTheModelAfterRecovery) {
  ASSERT_NO_FATAL_FAILURE(set_up_network());
  if (loot_ == Loot::kHubAndSpentTokens) take_vacant_name();
  if (loot_ == Loot::kHub) {
    ASSERT_NO_FATAL_FAILURE(ambush_newcomer());
  }
  for (int step = 0; step < 20; ++step) {
    if (random_.chance(0.5)) administer("admin");
    if (random_.chance(0.5)) disturb();
    if (loot_ == Loot::kAdminKey) {
      attack_with_admin_key();
    } else if (loot_ == Loot::kToken) {
      attack_with_token();
    } else {
      ASSERT_NO_FATAL_FAILURE(attack_with_hub());
    }
    update_routes();
    wait(1ms * static_cast<int>(random_.below(4000)));
    if (step % 10 == 9) look_up_everyone();
    if (loot_ != Loot::kAdminKey) {
      ASSERT_NO_FATAL_FAILURE(expect_no_hostile_decision());
    }
  }
  ASSERT_NO_FATAL_FAILURE(recover());
  look_up_everyone();
  expect_model();
}

int adversary_seeds() {
  const char* text = std::getenv("GINNEL_ADVERSARY_SEEDS");
  return text ? std::stoi(text) : sweep_size(3, 12);
}

INSTANTIATE_TEST_SUITE_P(Seeds, Adversary, ::testing::Range(0, adversary_seeds()));
// A hub without tokens, in a network from 0.3 whose peers look each other up on demand.
INSTANTIATE_TEST_SUITE_P(OnDemand, Adversary, ::testing::Values(12));

}  // namespace

}  // namespace ginnel::node
