// Runs a node core for the library, on real sockets (api/embedded) or in the simulator.
//
// The core is confined to the executor's I/O thread.
#pragma once
#include <functional>
#include <memory>

#include "api/admin_request.h"
#include "api/completion.h"
#include "node/core/events.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::api {

class Driver {
 public:
  using Work = std::function<void(node::Node& core, Instant now)>;
  using EventHandler = std::function<void(node::Node& core, Instant now, const node::Event& event)>;

  virtual ~Driver() = default;

  virtual std::shared_ptr<Executor> executor() = 0;
  // Starts the core and delivers its events to `handler` on the I/O thread. Call once.
  virtual void start(EventHandler handler) = 0;
  // Runs `work` synchronously on the I/O thread. Returns false without running it if the driver is
  // closed.
  virtual bool with_core(const Work& work) = 0;
  // The default is for simulated nodes, which have no files. It can revoke, tag and rename.
  virtual void administer(const AdminRequest& request, const AdminDone& done);
  // Calls `done` once the metadata writes so far are on disk.
  virtual void save_metadata(const ResultCallback<void>& done) { done({}); }
  // Leaves the network and shuts the executor down; no events follow. Call once, after start().
  virtual void close() = 0;
};

}  // namespace ginnel::api
