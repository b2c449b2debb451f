// What the handlers of the local API need from the daemon that owns them. Event loop thread only.
#pragma once
#include "config/reload.h"
#include "daemon/host_network/reconciler.h"
#include "local_api/status/documents.h"
#include "node/routing/lookups.h"

namespace ginnel::daemon {

class DropLog;
class KillSwitch;
class NamePublisher;
class NetworkPlanner;

// What the daemon has set up on this host. A reload can replace the parts, so keep no pointer.
class HostView {
 public:
  // Whether the userspace stack replaces the TUN device.
  virtual bool is_userspace() const = 0;
  // Overlay addresses reachable from this host. Empty without a TUN device.
  virtual std::vector<Address> tun_addresses() const = 0;
  // Null without a TUN device.
  virtual const NetworkPlanner* routes() const = 0;
  virtual const KillSwitch& kill_switch() const = 0;
  // Null if names are not published on this host.
  virtual const NamePublisher* name_publisher() const = 0;
  // Returns true if `peer` (or every peer, if empty) resolves on this host, or if name publishing
  // is disabled.
  virtual bool is_name_published(std::string_view peer) = 0;
  // These run `task` once the host reflects the changes so far; see Reconciler::after_updates().
  virtual void after_network_updates(const Reconciler::Task& task,
                                     std::optional<Nanoseconds> timeout) = 0;
  virtual void after_checking_names(const Reconciler::Task& task,
                                    std::optional<Nanoseconds> timeout) = 0;

 protected:
  ~HostView() = default;
};

// What becomes of the host's network once the daemon has stopped.
enum class StopMode : std::uint8_t {
  kKeep,         // nothing changes
  kReleaseExit,  // the host gets its internet back, unless the kill switch is on
  kCleanUp,      // nothing remains
  kRestart,      // as kKeep, and another daemon replaces this one, whose TUN device was deleted
};

// The calls that concern all parts of the daemon.
class DaemonControl {
 public:
  // The checks of the whole registry may ignore the changes of the last `delay`.
  virtual DaemonInfo status_info(Nanoseconds delay) const = 0;
  // Reads the drop counters of all filters and limits.
  virtual const DropLog& sample_drops() = 0;
  // See NodeWebUi::admin_url().
  virtual Result<std::string, Error> web_ui_url() const = 0;
  // Runs `task` now, or once the hubs have answered, but never inside an event handler.
  virtual void after_lookup(node::Lookup lookup, const std::function<void()>& task) = 0;
  // Reloads ginnel.toml, leaving the configuration unchanged on failure. Errors: kConfig*, kFile,
  // kPermission.
  virtual Result<config::ReloadPlan, Error> reload() = 0;
  // Leaves the network gracefully and makes Daemon::run() return.
  virtual void stop(StopMode mode) = 0;
  virtual bool is_stopping() const = 0;

 protected:
  ~DaemonControl() = default;
};

}  // namespace ginnel::daemon
