#include "daemon/etcd/etcd_backend.h"

#include "daemon/etcd/storage.h"
#include "io/clock.h"
#include "node/coordination/master/lock_service.h"
#include "node/node.h"
#include "runtime/kv/driver.h"

namespace ginnel::daemon {
namespace {

// A Master must be able to give up on one member and reach another before its lease expires.
constexpr int kEtcdRequestsPerTtl = 4;
// Networks with the same name can share a cluster, because the prefix includes part of the key.
constexpr std::size_t kEtcdPrefixDigits = 16;
// When this expires the operation fails, which makes its client try another hub.
constexpr Nanoseconds kStoreRequestTimeout = 2s;
constexpr Nanoseconds kSnapshotRequestTimeout = 10s;

etcd::Transport::Options transport_options(const config::ConfigFile& file) {
  const config::Config::Etcd& settings = file.loaded.config.hub->etcd;
  const auto path = [&](const std::string& name) {
    return name.empty() ? name : config::resolve_config_path(file, name).string();
  };
  return {.urls = settings.urls,
          .ca_file = path(settings.ca_file),
          .cert_file = path(settings.cert_file),
          .key_file = path(settings.key_file),
          .user = settings.user,
          .password_file = path(settings.password_file),
          .timeout = settings.ttl / kEtcdRequestsPerTtl};
}

std::string network_prefix(const crypto::NetworkPublic& network) {
  return "ginnel/" + network.hex().substr(0, kEtcdPrefixDigits) + "/";
}

std::unique_ptr<kv::Storage> open_etcd_storage(etcd::Transport::Options options,
                                               const crypto::NetworkPublic& network,
                                               const kv::StoreAddress& store,
                                               etcd::Storage::Reads reads) {
  options.timeout =
      reads == etcd::Storage::Reads::kLatest ? kStoreRequestTimeout : kSnapshotRequestTimeout;
  return std::make_unique<etcd::Storage>(etcd::Transport::open(std::move(options)),
                                         network_prefix(network) + kv::storage_name(store) + "/",
                                         reads);
}

}  // namespace

std::unique_ptr<kv::Storage> open_etcd_snapshot(const config::ConfigFile& file,
                                                const crypto::NetworkPublic& network,
                                                const records::StoreAddress& store) {
  if (!file.loaded.config.hub || file.loaded.config.hub->etcd.urls.empty()) return nullptr;
  return open_etcd_storage(transport_options(file), network, store,
                           etcd::Storage::Reads::kSnapshot);
}

Result<void, Error> EtcdBackend::open() {
  if (!engine_.config().hub || engine_.config().hub->etcd.urls.empty()) return {};
  const etcd::Transport::Options options = transport_options(engine_.startup_state().config);
  auto transport = etcd::Transport::open(options);
  if (!transport) return Fail(transport.error());
  if (kv::Driver* driver = engine_.kv_driver()) {
    driver->enable_etcd([options, network = engine_.node().authority().network()](
                            const kv::StoreAddress& store, const std::atomic<bool>& is_stopping) {
      etcd::Transport::Options cancelable = options;
      cancelable.is_canceled = &is_stopping;
      return open_etcd_storage(std::move(cancelable), network, store,
                               etcd::Storage::Reads::kLatest);
    });
  }
  client_.emplace(engine_.loop(), make_campaign(), *std::move(transport),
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
                         .prefix = network_prefix(network),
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
  // The first token, or one after a jump, may exceed the bound on disk. If this hub used it and
  // crashed, a restored etcd could repeat it. A failed write does not keep a hub from leading.
  if (deferred_ || seen.high_water > saved_bound_) {
    if (std::exchange(deferred_, seen)) return;
    const raft::Fence bound = std::max(election.reserved_fence(), seen.high_water);
    return engine_.flush_state([this, bound](const auto&) {
      saved_bound_ = bound;
      handle_observation(*std::exchange(deferred_, std::nullopt));
    });
  }
  election.set_external_leader(now, {*Id::parse(seen.master), seen.fence}, seen.valid_until);
  engine_.node().locks().handle_confirmation(now, {.sent_at = seen.sent_at, .token = seen.token});
}

void EtcdBackend::handle(const node::ConfirmationNeeded& needed) {
  if (client_) {
    if (needed.with_token) {
      client_->request_token();
    } else {
      client_->request_confirmation();
    }
  }
}

}  // namespace ginnel::daemon
