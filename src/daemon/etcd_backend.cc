#include "daemon/etcd_backend.h"

#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// A Master must be able to give up on one member and reach another before its lease expires.
constexpr int kEtcdRequestsPerTtl = 4;
// Networks with the same name can share a cluster, because the prefix includes part of the key.
constexpr std::size_t kEtcdPrefixDigits = 16;

etcd::Gateway::Options gateway_options(const runtime::ConfigFile& file) {
  const config::Config::Etcd& settings = file.loaded.config.hub->etcd;
  const auto path = [&](const std::string& name) {
    return name.empty() ? name : runtime::resolve_config_path(file, name).string();
  };
  return {.urls = settings.urls,
          .ca_file = path(settings.ca_file),
          .cert_file = path(settings.cert_file),
          .key_file = path(settings.key_file),
          .user = settings.user,
          .password_file = path(settings.password_file),
          .timeout = settings.ttl / kEtcdRequestsPerTtl};
}

}  // namespace

Result<void, Error> EtcdBackend::open() {
  if (!engine_.config().hub || engine_.config().hub->etcd.urls.empty()) return {};
  auto gateway = etcd::Gateway::open(gateway_options(engine_.startup_state().config));
  if (!gateway) return Fail(gateway.error());
  client_.emplace(engine_.loop(), make_campaign(), *std::move(gateway),
                  [this](const Result<etcd::Observation, Error>& seen) {
                    if (seen) {
                      handle_observation(*seen);
                    } else {
                      engine_.node().election_manager().set_external_error(io::now(), seen.error());
                    }
                    engine_.pump();
                  });
  return {};
}

etcd::Campaign EtcdBackend::make_campaign() {
  const node::ElectionManager& election = engine_.node().election_manager();
  const auto& network = engine_.startup_state().identity.enrollment.network;
  return etcd::Campaign({.self = engine_.node().self().id.text(),
                         .prefix = "ginnel/" + network.hex().substr(0, kEtcdPrefixDigits) + "/",
                         .ttl = engine_.config().hub->etcd.ttl,
                         .high_water = election.last_raft_fence(),
                         .floor = election.reserved_fence(),
                         .is_eligible = [&election](const std::string& text) {
                           const auto id = Id::parse(text);
                           return id && election.may_lead_externally(*id);
                         }});
}

void EtcdBackend::handle_observation(const etcd::Observation& seen) {
  const Instant now = io::now();
  node::ElectionManager& election = engine_.node().election_manager();
  election.reserve_fence(seen.high_water);
  election.set_external_leader(now, {*Id::parse(seen.master), seen.fence}, seen.valid_until);
  engine_.node().locks().handle_confirmation(now, {.sent_at = seen.sent_at, .token = seen.token});
}

void EtcdBackend::handle(const node::ConfirmationNeeded& needed) {
  if (client_) needed.with_token ? client_->request_token() : client_->request_confirmation();
}

}  // namespace ginnel::daemon
