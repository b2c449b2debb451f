// Connects a hub's election, locks and key-value store to etcd. Event loop thread only.
#pragma once
#include "daemon/etcd/client.h"
#include "proto/raft/quorum_certificate.h"
#include "runtime/engine/engine.h"

namespace ginnel::kv {
class Storage;
}

namespace ginnel::daemon {

/// For a backup. Returns null unless hub.etcd is set. Thread-safe.
std::unique_ptr<kv::Storage> open_etcd_snapshot(const config::ConfigFile& file,
                                                const crypto::NetworkPublic& network,
                                                const records::StoreAddress& store);

class EtcdBackend {
 public:
  explicit EtcdBackend(runtime::Engine& engine) : engine_(engine) {}

  /// Does nothing unless hub.etcd is set. Errors: those of etcd::Transport::open.
  Result<void, Error> open();
  void handle(const node::ConfirmationNeeded& needed);

 private:
  etcd::Campaign make_campaign();
  void handle_observation(const etcd::Observation& seen);

  runtime::Engine& engine_;
  raft::Fence saved_bound_ = 0;  // the reserved fence as of the last commit that was awaited
  std::optional<etcd::Observation> deferred_;  // the latest, during such a commit
  std::optional<etcd::Client> client_;
};

}  // namespace ginnel::daemon
