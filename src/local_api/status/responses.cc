#include "local_api/status/responses.h"

#include "base/join_text.h"
#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "config/ports.h"
#include "io/clock.h"
#include "local_api/status/election_status.h"
#include "local_api/status/health.h"
#include "local_api/status/kv_status.h"
#include "local_api/status/level_status.h"
#include "local_api/status/status_tag.h"
#include "local_api/status/subjects.h"
#include "node/hub/registrar.h"
#include "node/members/directory/directory_client.h"
#include "node/members/gossip/cluster.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "node/routing/acl/acl_enforcer.h"
#include "proto/records/wg_client.h"

namespace ginnel {

namespace {

// Shorter than the validity that remains when a renewal is due, so healthy nodes never qualify.
constexpr std::chrono::days kExpiryWarningPeriod{14};
constexpr std::size_t kListedNamesMax = 5;
// A new node normally receives its records well within this time.
constexpr Nanoseconds kFirstSyncGrace = 5s;

std::vector<std::string> find_expiring_members(const node::Node& node) {
  std::vector<std::string> out;
  const Wall now = io::wall();
  for (const records::Member& member : node.registry().members()) {
    if (now < member.not_after && member.not_after <= now + kExpiryWarningPeriod &&
        member.verdict == records::Verdict::kValid && member.id != node.self().id &&
        !member.membership.terms().is_ephemeral &&
        member.not_after <
            records::end_of(node.authority().tenure_of(member.membership.provenance())))
      out.push_back(member.name);
  }
  std::ranges::sort(out);
  return out;
}

void add_expiry_warnings(const node::Node& node, const std::vector<std::string>& names,
                         std::vector<doc::Problem>& out) {
  const auto warn = [&](std::string text, std::string subject) {
    const Error error{Errc::kCertificate, std::move(text), "ginnel help E_EXPIRES_SOON"};
    out.push_back(health_problem(HealthCode::kExpiresSoon, error, std::move(subject)));
  };
  const Wall expiry = node.self().not_after;
  if (!node.self().is_ephemeral && expiry > io::wall() &&
      expiry <= io::wall() + kExpiryWarningPeriod)
    warn("this node's certificate has not been renewed and expires at " + rfc3339(expiry), "");
  if (names.empty()) return;
  warn("certificates expire within " + std::to_string(kExpiryWarningPeriod.count()) +
           " days: " + join_first(names, kListedNamesMax),
       "certificates");
}

std::optional<Error> level_reminder(const node::Node& node, const std::vector<Id>& members) {
  // A new hub has yet to receive the level, and `members` can predate a raise.
  if (node.replication().is_new() || node.authority().signed_level() == records::kNewestLevel)
    return std::nullopt;
  const auto is_ready = [&](const Id& id) {
    return readiness_of(node, id) == LevelReadiness::kReady;
  };
  if (members.empty() || !std::ranges::all_of(members, is_ready)) return std::nullopt;
  return Error{Errc::kVersion,
               "every node is ready for network level " + std::to_string(records::kNewestLevel) +
                   "; an admin can finish the upgrade with `ginnel level --raise`",
               "ginnel help E_LEVEL"};
}

// Replicas may share a bound token, so a suffix is a problem only if the policy uses the name.
std::optional<Error> lost_name_problem(const node::Node& node) {
  const auto& self = node.self();
  if (!self.is_ephemeral || self.name != self.enrolled_name) return std::nullopt;
  const auto certificate = records::parse_certificate(self.chain);
  if (!certificate || !certificate->grant().has_suffix) return std::nullopt;
  const std::string name = certificate->terms().name;
  if (name.empty() || !node.access().network().policy().relies_on(name)) return std::nullopt;
  // Hubs receive only the text, so it includes the fix.
  return Error{Errc::kNameClash,
               "the name " + name + " was taken, so the policy for it does not apply to " +
                   self.name +
                   "; if the other node has crashed, this one gets the name within three minutes",
               "otherwise stop the other node and restart this one; for replicas, use a tag in "
               "the policy"};
}

// Hubs receive the text whenever it changes, so it has no time of day.
std::optional<Error> clock_problem(const node::Node& node) {
  const auto certificate = records::parse_certificate(node.self().chain);
  if (!certificate) return std::nullopt;
  const std::string now = rfc3339(io::wall());
  const std::string wrong = "the clock is wrong: its date is " + now.substr(0, now.find('T'));
  const std::string fix = "synchronize the clock (timedatectl set-ntp true)";
  // With other hubs, the comparison of their clocks says more.
  if (node.is_hub() && node.sessions().hubs().empty() &&
      node::is_clock_unset(*certificate, io::wall()))
    return Error{Errc::kClock, wrong + ", and a hub cannot work until it is set", fix};
  if (!node.status().clock().lead) return std::nullopt;
  return Error{Errc::kClock,
               wrong + ", but this node's certificate was issued at " +
                   rfc3339(certificate->not_before()) +
                   "; until it is set, certificates are checked against the hubs' time",
               fix + "; the time server can be inside the tunnel"};
}

std::optional<Error> end_date_problem(const node::Node& node) {
  const Wall end = records::end_of(node.authority().tenure_of(node.self().provenance));
  if (node.status().clock().validation_time(io::now()) < end) return std::nullopt;
  return Error{Errc::kRevoked, "this node's access ended at " + rfc3339(end),
               "ask an admin to extend it: ginnel nodes set " + node.self().name + " --until DATE"};
}

// Those of the other hubs.
std::vector<doc::Problem> full_disk_problems(const node::Node& node) {
  std::vector<doc::Problem> out;
  for (const node::HubStatus& hub : node.status().hubs()) {
    const auto member = hub.id == node.self().id ? std::nullopt : node.cluster().member(hub.id);
    if (!member || member->state != MemberState::kAlive ||
        !StatusTag::disk_full().is_set_on(*member))
      continue;
    const Error error{
        Errc::kFile,
        "hub " + member->name + " cannot write to its disk, so it cannot enroll nodes or vote",
        "free up space on that hub; run `ginnel doctor` there to see which disk is full"};
    out.push_back(health_problem(HealthCode::kDisk, error, node_subject(member->name, true),
                                 Severity::kWarning));
  }
  return out;
}

// No command can prevent these, because they result from concurrent changes or from a theft.
void add_authority_problems(const node::Node& node, const RegistryChecks& registry,
                            std::vector<doc::Problem>& out) {
  if (!node.has_history()) return;
  const auto warn = [&](std::string subject, const Error& error) {
    out.push_back(health_problem(error.code, error, std::move(subject)));
  };
  const records::Authority& authority = node.authority();
  for (const auto& [key, admin] : authority.admins()) {
    if (admin.removal) continue;
    const auto& appointed = admin.appointment->as<records::Appointment>();
    const auto holder = node.registry().find(appointed.holder);
    const bool outlasts = holder ? holder->verdict > records::Verdict::kUnconfirmed ||
                                       authority.tenure_of(holder->membership.provenance()).end != 0
                                 : authority.is_revoked(appointed.holder);
    if (outlasts)
      warn("admin key " + appointed.name,
           {Errc::kConflict, "the admin key " + appointed.name + " outlasts the access of its node",
            "ginnel admin remove " + appointed.name});
  }
  for (const records::Hash& invitation : registry.overused_invitations()) {
    const std::string id = records::short_id(invitation);
    warn("token " + id,
         {Errc::kTokenUsed, "the token " + id + " has enrolled more nodes than it allows",
          "find them with `ginnel audit`; revoke the excess, or keep all with `ginnel "
          "invite --cancel " +
              id + "`"});
  }
}

std::map<Id, std::size_t> find_orphaned_clients(const node::Node& node) {
  std::map<Id, std::size_t> out;
  for (const records::WgClientState& client : records::wg_clients(node.authority())) {
    if (client.is_orphaned && !client.is_revoked && io::wall() < records::end_of(client.tenure))
      ++out[client.gateway];
  }
  return out;
}

doc::Problem orphaned_clients_problem(const node::Node& node, const Id& gateway,
                                      std::size_t count) {
  const auto revocation = node.authority().current<records::Revocation>(gateway);
  const auto member = node.registry().find(gateway);
  std::string name = revocation ? revocation->as<records::Revocation>().name : "";
  if (name.empty()) name = member ? member->name : gateway.text();
  return health_problem(
      HealthCode::kNoGateway,
      {Errc::kUnreachable,
       "the gateway " + name + " is no longer a member, and has left " + std::to_string(count) +
           (count == 1 ? " WireGuard client" : " WireGuard clients") + " behind",
       "list them with `ginnel nodes --state orphaned`, and export them again or revoke them"},
      node_subject(name, gateway.is_hub()));
}

// Covers the outages that only peers have noticed. Any member can send such a report, so it is only
// a warning, and the hub does not adopt the subject that the member has chosen.
void add_reported_outages(const node::Node& node, std::vector<doc::Problem>& health) {
  const auto is_news = [&](const wire::HealthProblem& reported) {
    return reported.code == HealthCode::kNoRouter &&
           std::ranges::none_of(health, [&](const doc::Problem& own) {
             return own.code == HealthCode::kNoRouter && own.subject == reported.subject;
           });
  };
  std::set<std::string> names;
  for (const Id& peer : peers_reporting(node, HealthCode::kNoRouter)) {
    const node::Peer* known = node.directory().find(peer);
    if (known && std::ranges::any_of(*node.health().problems_of(peer), is_news))
      names.insert(known->record.name);
  }
  if (names.empty()) return;
  const Error error{Errc::kUnreachable,
                    "a route has no router on " + join_first(names, kListedNamesMax),
                    "ginnel nodes --search E_NO_ROUTER"};
  health.push_back(
      health_problem(HealthCode::kNoRouter, error, "the routes of peers", Severity::kWarning));
}

}  // namespace

void RegistryChecks::update(const node::Node& node, Nanoseconds delay) {
  constexpr Nanoseconds kAgeMax = 5min;
  if (!node.has_history()) {
    *this = {};
    return;
  }
  const Wall now = io::wall();
  const Nanoseconds age = std::chrono::abs(now - checked_at_);
  if (age < delay) return;
  const records::SetDigest digest = node.authority().set().digest(records::Audience::kHistory);
  if (std::exchange(digest_, digest) == digest && age < kAgeMax) return;
  checked_at_ = now;
  expiring_members_ = find_expiring_members(node);
  overused_invitations_ = node.registry().overused_invitations(now);
  if (node.is_hub()) orphaned_clients_ = find_orphaned_clients(node);
  members_to_upgrade_.clear();
  if (!node.is_hub() || node.authority().signed_level() == records::kNewestLevel) return;
  for (const records::Member& member : members_with_access(node))
    members_to_upgrade_.push_back(member.id);
}

DaemonInfo engine_info(const runtime::Engine& engine, Instant started,
                       const RecentWarnings& warnings, const RegistryChecks& registry,
                       const TrafficRates& rates) {
  DaemonInfo out;
  out.version = GINNEL_VERSION;
  out.uptime_seconds = std::chrono::duration<double>(io::now() - started).count();
  out.listen = engine.local().text();
  out.port_mapping = engine.port_mapping();
  out.uplinks = engine.node().uplinks(io::now());
  out.unused_uplinks = engine.uplinks().unused;
  out.interface_counters = io::read_interface_counters();
  out.warnings = warnings.active(io::now());
  if (const auto disk = engine.disk_error() ? engine.disk_error() : engine.metadata_error())
    out.warnings.push_back(
        {node::Notice::Level::kError, HealthCode::kDisk, "cannot " + disk->text});
  const node::RecordService& records = engine.node().replication();
  const bool is_starting =
      records.is_new() && !records.has_lost_records() && io::now() - started < kFirstSyncGrace;
  if (const auto closed = records.incompleteness(); closed && !is_starting)
    out.warnings.push_back(*closed);
  if (const auto ignored = records.ignored_records()) out.warnings.push_back(*ignored);
  if (const auto reminder = level_reminder(engine.node(), registry.members_to_upgrade()))
    out.shared_problems.push_back(
        health_problem(HealthCode::kLevel, *reminder, "the network level"));
  add_expiry_warnings(engine.node(), registry.expiring_members(), out.shared_problems);
  if (const auto lost = lost_name_problem(engine.node())) out.conflicts.push_back(*lost);
  if (const auto behind = clock_problem(engine.node())) out.conflicts.push_back(*behind);
  if (const auto ended = end_date_problem(engine.node())) out.conflicts.push_back(*ended);
  add_authority_problems(engine.node(), registry, out.shared_problems);
  for (const auto& [gateway, count] : registry.orphaned_clients())
    out.shared_problems.push_back(orphaned_clients_problem(engine.node(), gateway, count));
  std::ranges::move(full_disk_problems(engine.node()), std::back_inserter(out.shared_problems));
  out.lacks_public_address = config::is_missing_public_address(engine.config());
  out.rates = &rates;
  out.hub = engine.config().hub.has_value();
  return out;
}

doc::Status status_response(const node::Node& node, const DaemonInfo& info,
                            const local_api::Page& page) {
  const node::StatusView& view = node.status();
  const Instant now = io::now();
  doc::Status out = status_document(
      page.limit == 0u ? view.snapshot_without_peers(now) : view.snapshot(now), info, page);
  out.partial = node.directory_client().is_partial();
  if (const node::NetworkRules& rules = node.access().network(); rules.rollback_at()) {
    out.pending_policy = {records::short_id(rules.in_effect()->hash),
                          *rules.rollback_at() - io::now()};
  }
  if (const auto& server = node.relay_server(); !info.hub && server.capacity() > 0) {
    out.self.relay = doc::PeerRelay{.clients = server.slots_in_use()};
    if (server.rate() != relay::kUnlimited) out.self.relay->rate = server.rate() * 8;
  }
  const auto [confirmed, problem] =
      node.registrar() ? node.registrar()->reachability() : node::Reachability{};
  if (confirmed) out.self.reached_at = confirmed->text();
  if (problem)
    out.health.push_back(
        health_problem(HealthCode::kHubPublic, *problem, node_subject(out.self.name, info.hub)));
  add_reported_outages(node, out.health);
  add_election_status(node, out);
  add_kv_status(node, out);
  return out;
}

doc::Peers peers_response(const node::Node& node, const TrafficRates& rates,
                          const local_api::Page& page) {
  doc::Peers out = peer_rows(node.status().snapshot(io::now()).peers, rates, page);
  out.partial = node.directory_client().is_partial();
  return out;
}

doc::Hubs hubs_response(const node::Node& node) {
  doc::Hubs out;
  out.hubs = hub_rows(node.status().hubs());
  for (const doc::Problem& full : full_disk_problems(node)) out.full_disks.push_back(full.text);
  add_hub_roles(node, out);
  return out;
}

}  // namespace ginnel
