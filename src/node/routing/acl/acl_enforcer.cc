#include "node/routing/acl/acl_enforcer.h"

#include "base/peer_spec.h"
#include "base/printable.h"
#include "base/problem_ids.h"
#include "node/core/reserved_channels.h"
#include "node/routing/wg_clients/client_principal.h"
#include "proto/records/registry.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// Denials beyond this many per pump() are not reported.
constexpr std::size_t kUnreportedMax = 256;

// A WireGuard client's name covers its host addresses, but not the subnets behind it.
acl::Principal configured_client_principal(const WgClientConfig& client) {
  acl::Principal out{.name = client.name, .tags = client.tags, .uses_our_dns = true};
  for (const Prefix& prefix : client.allowed) {
    if (prefix.is_host()) out.addresses.push_back(prefix.address);
  }
  return out;
}

}  // namespace

void AclEnforcer::set_local_rules(acl::Rules rules) {
  if (rules == local_rules_) return;
  local_rules_ = std::move(rules);
  out_.forwarding_changed();
}

// Warns if local rules still use the old name. The admin who renamed this node cannot check that,
// because it does not see local rules.
void AclEnforcer::handle_renamed(const std::string& old_name) {
  const auto uses_old_name = [&](const acl::Rule& rule) { return rule.has_name(old_name); };
  if (std::ranges::none_of(local_rules_, uses_old_name)) return;
  out_.notice(Notice::Level::kWarning, Errc::kDenied,
              "this node was renamed to " + self_.name +
                  ", but [[allow]] in ginnel.toml still refers to " + old_name,
              hints::kUpdateLocalRules);
}

// --- Principals

acl::Principal AclEnforcer::principal_of(const Id& id) const {
  const Peer* peer = directory_.find(id);
  if (!peer && id != self_.id) return {.id = id};
  return network_.principal_of(id == self_.id ? self_ : peer->record);
}

std::vector<acl::Principal> AclEnforcer::principals() const {
  std::vector<acl::Principal> out{network_.principal_of(self_)};
  for (const auto& [id, peer] : directory_.peers())
    out.push_back(network_.principal_of(peer.record));
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (!session->has_mesh_access())
      out.push_back(configured_client_principal(*session->wg_client));
  }
  for (const auto& [name, client] : names_->clients().all()) {
    out.push_back(client_principal(client, *names_));
    out.back().uses_our_dns = client.gateway == self_.id;
  }
  return out;
}

Result<acl::Principal, Error> AclEnforcer::find_principal(std::string_view text) const {
  if (const auto id = names_->resolve(text)) return principal_of(*id);
  const auto address = Address::parse(text);
  const std::string name = PeerSpec::parse(text, config_.network_name).name;
  // A node that only claims the name comes last. It is found so that its denials can be explained.
  std::vector<acl::Principal> all = principals();
  std::ranges::stable_sort(all, std::greater(), &acl::Principal::holds_name);
  for (const acl::Principal& principal : all) {
    if (address ? std::ranges::count(principal.addresses, *address) > 0 : principal.name == name)
      return principal;
  }
  if (address) return tables_.host_ranges().principal_at(*address);
  for (const records::Member& member :
       records::Registry(trust_.authority(), self_.identity_key).members()) {
    if (member.verdict == records::Verdict::kValid &&
        (member.name == text || member.id.text() == text))
      return network_.principal_of(trust_.describe(member.membership));
  }
  return Fail(names_->resolve(text).error());
}

// --- Enforcement

const std::shared_ptr<const dataplane::AclGate>& AclEnforcer::access_policy() const {
  const bool is_missing = !access_policy_ && !has_no_rules();
  if (!is_missing && !out_.has_acl_changes()) return access_policy_;
  const ForwardingChanges changes = out_.take_acl_changes();
  if (has_no_rules()) {
    access_policy_.reset();
  } else if (is_missing || changes.is_all || !update_nodes(changes.peers)) {
    rebuild_policy();
  }
  return access_policy_;
}

// Returns false if the filter must be rebuilt. Most changes affect only paths and keys, and leave
// it as it is.
bool AclEnforcer::update_nodes(const std::set<Id>& ids) const {
  std::shared_ptr<dataplane::AclGate> next;
  for (const Id& id : ids) {
    if (id == self_.id) continue;
    const auto current = directory_.find(id) ? std::optional(principal_of(id)) : std::nullopt;
    const acl::Principal* before = access_policy_->filter.find_node(id);
    if (before ? current == *before : !current) continue;
    policy_changed_ |= before != nullptr;  // rules only allow, so a new node ends no access
    if (!next) next = std::make_shared<dataplane::AclGate>(*access_policy_);
    if (!next->filter.set_node(id, current)) return false;
  }
  if (!next) return true;
  if (next->filter.host() != tables_.host_ranges()) return false;  // a router has changed
  access_policy_ = std::move(next);
  return true;
}

void AclEnforcer::rebuild_policy() const {
  if (!flows_) {
    const auto key = crypto::blake2s_256({bytes_of("ginnel flows v1"), own_.identity.bytes()});
    flows_ = std::make_shared<acl::FlowTables>(Reader(key).array<crypto::kSipKeyBytes>());
  }
  dataplane::AclGate next{acl::Filter(policy(), principals(), flows_, tables_.host_ranges())};
  if (access_policy_) {
    next.denied_in = access_policy_->denied_in;
    next.denied_out = access_policy_->denied_out;
  }
  access_policy_ = std::make_shared<const dataplane::AclGate>(std::move(next));
  policy_changed_ = true;
}

bool AclEnforcer::allow_inbound(Instant now, Session& from, acl::Direction direction,
                                ConstBytes packet, const dataplane::IpPacket& ip) {
  if (!access_policy()) return true;
  const auto verdict = access_policy_->filter.evaluate(now, direction, packet.first(ip.size));
  if (verdict.icmp_error_target &&
      !tables_.is_allowed_source(from, *verdict.icmp_error_target, ip.destination))
    return false;
  if (!verdict.denied_flow) return verdict.allowed;
  const ConstBytes icmp_error = deny(now, acl::Direction::kIn, *verdict.denied_flow, packet, ip);
  if (!icmp_error.empty() && from.packets.size() < kSessionPacketsMax) {
    from.packets.push_back(to_vector(icmp_error));
    wake(from);
  }
  return false;
}

bool AclEnforcer::allow_outbound(Instant now, ConstBytes packet, const dataplane::IpPacket& ip) {
  if (!access_policy()) return true;
  const auto verdict =
      access_policy_->filter.evaluate(now, acl::Direction::kOut, packet.first(ip.size));
  if (!verdict.denied_flow) return verdict.allowed;
  const ConstBytes icmp_error = deny(now, acl::Direction::kOut, *verdict.denied_flow, packet, ip);
  if (!icmp_error.empty()) emit(TunPacket{to_vector(icmp_error)});
  return false;
}

// Returns the ICMP error to send, if any.
ConstBytes AclEnforcer::deny(Instant now, acl::Direction direction, const acl::Flow& flow,
                             ConstBytes packet, const dataplane::IpPacket& ip) {
  record_denial(direction, flow);
  const ConstBytes icmp_error = icmp_.prohibited(now, packet.first(ip.size), ip);
  return icmp_error.empty() ? icmp_error : icmp_error.subspan(dataplane::kVnetHeaderBytes);
}

std::optional<Error> AclEnforcer::check_stream(const Id& from, const Id& to,
                                               const KcpStreamKey& stream_key) {
  if (!access_policy() || stream_key.kind == KcpStreamKind::kReplies || from == to)
    return std::nullopt;
  if (stream_key.kind == KcpStreamKind::kRequests && is_private_channel(stream_key.channel))
    return std::nullopt;
  const Denial attempt{to == self_.id ? acl::Direction::kIn : acl::Direction::kOut,
                       principal_of(from), principal_of(to),
                       stream_key.is_stream() ? acl::Service::stream(stream_key.channel)
                                              : acl::Service::messages(stream_key.channel)};
  const acl::Policy& rules = access_policy_->filter.policy();
  const auto set = rules.denied_by(attempt.from, attempt.to, attempt.service);
  if (!set) return std::nullopt;
  record_denial(attempt);
  if (to == self_.id) ++inbound_denials_;
  return Error{Errc::kDenied, rules.explain(*set, attempt.from, attempt.to, attempt.service),
               hints::kShowPolicy};
}

bool AclEnforcer::allows_to(Instant now, const Id& member, const Id& destination,
                            const acl::Service& service) {
  if (!access_policy()) return true;
  const acl::Policy& rules = access_policy_->filter.policy();
  // No selector can match a name with spaces.
  acl::Principal from =
      member.is_nil() ? acl::Principal{.name = "an unverified member"} : principal_of(member);
  if (from.name.empty()) {  // a metadata entry can arrive after its writer has gone offline
    if (const auto record = trust_.find_enrolled(member)) from = network_.principal_of(*record);
  }
  const acl::Principal to = destination.is_nil() ? acl::Principal() : principal_of(destination);
  const auto set = rules.denied_by(from, to, service);
  if (set) log_denial(now, from.text(), rules.explain(*set, from, to, service));
  return !set;
}

// --- Reporting

void AclEnforcer::record_denial(Denial denial) {
  if (unreported_.size() < kUnreportedMax) unreported_.push_back(std::move(denial));
}

void AclEnforcer::record_denial(acl::Direction direction, const acl::Flow& flow) {
  record_denial({direction, access_policy_->filter.principal_at(flow.source),
                 access_policy_->filter.principal_at(flow.destination),
                 acl::Service::ip(flow.protocol, flow.destination_port)});
}

bool AclEnforcer::pump(Instant now) {
  if (!access_policy()) return false;
  for (const Denial& denial : std::exchange(unreported_, {})) report(now, denial);
  return std::exchange(policy_changed_, false);
}

void AclEnforcer::report(Instant now, const Denial& denial) {
  const auto& [direction, from, to, service] = denial;
  const acl::Policy& rules = access_policy_->filter.policy();
  const auto set = rules.denied_by(from, to, service);
  if (!set) return;  // the rules have changed meanwhile
  const bool is_in = direction == acl::Direction::kIn;
  if (!log_denial(now, (is_in ? from : to).text(), rules.explain(*set, from, to, service))) return;
  if (is_in) notify(from.id, {*set, service});
}

void AclEnforcer::notify(const Id& peer, const acl::Denied& denied) {
  Session* session = find(peer);
  if (!session || !session->hello.was_ever_accepted()) return;
  sessions_.send_control(*session, wire::ControlType::kDenied, wire::to_bytes(denied));
}

// Logged as info, since a denial is normal operation.
bool AclEnforcer::log_denial(Instant now, const std::string& peer, const std::string& text) {
  if (!log_.record(now, peer, text)) return false;
  out_.notice(Notice::Level::kInfo, Errc::kDenied, text);
  return true;
}

void AclEnforcer::handle_denied(Instant now, const Session& session, ConstBytes body) {
  const auto denied = out_.parsed(acl::parse_denied(body));
  if (!denied) return;
  const std::string peer = principal_of(*session.id).text();
  const char* where =
      denied->set == acl::RuleSource::kLocal ? "in its ginnel.toml" : "in the network ACL";
  log_denial(now, peer,
             peer + " denied " + printable(denied->service.text()) + " from " + self_.name +
                 ": no rule " + where + " allows it");
}

// --- Node events

// With forwarding threads this runs four times per second.
void AclEnforcer::handle_timeout(Instant now) {
  if (network_.rollback_at() && *network_.rollback_at() <= now) network_.refresh(now);
  if (const std::uint64_t count = log_.take_suppressed(now)) {
    out_.notice(
        Notice::Level::kInfo, Errc::kDenied,
        "denials omitted from the log in the last minute: at least " + std::to_string(count));
  }
  if (!access_policy()) return;
  for (std::size_t n = 0; n < dataplane::DeniedFlowQueue::kCapacity; ++n) {
    const auto in = access_policy_->denied_in->poll();
    const auto out = access_policy_->denied_out->poll();
    if (in) record_denial(acl::Direction::kIn, *in);
    if (out) record_denial(acl::Direction::kOut, *out);
    if (!in && !out) return;
  }
}

}  // namespace ginnel::node
