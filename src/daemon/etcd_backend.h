// Connects a hub's election and lock service to etcd. Event loop thread only.
#pragma once
#include "runtime/engine/engine.h"
#include "runtime/etcd/client.h"

namespace ginnel::daemon {

class EtcdBackend {
 public:
  explicit EtcdBackend(runtime::Engine& engine) : engine_(engine) {}

  /// Does nothing unless hub.etcd is set. Errors: those of etcd::Gateway::open.
  Result<void, Error> open();
  void handle(const node::ConfirmationNeeded& needed);

 private:
  etcd::Campaign make_campaign();
  void handle_observation(const etcd::Observation& seen);

  runtime::Engine& engine_;
  std::optional<etcd::Client> client_;
};

}  // namespace ginnel::daemon
