// Applies what the NamePublisher wants to /etc/hosts and, if the host uses it, to systemd-resolved.
// Runs on a Reconciler's thread. The settings outlive this object.
#pragma once
#include "daemon/dns/hosts_file.h"
#include "daemon/dns/hosts_text.h"
#include "daemon/host_network/repair_log.h"
#include "daemon/systemd/resolved.h"
#include "io/event_loop.h"
#include "io/linux/file_watch.h"

namespace ginnel::daemon {

struct HostsEntries {
  // Pairs of a name and an address. A reverse lookup returns the primary name. A name that
  // the file has elsewhere is left out.
  std::vector<std::pair<std::string, std::string>> primary, others;
  std::set<std::string> short_names;
  FirstName first_name = FirstName::kShort;
  friend bool operator==(const HostsEntries&, const HostsEntries&) = default;
};

class NameApplier {
 public:
  enum class Backend : std::uint8_t { kNone, kResolved, kHosts };  // for what the file lacks
  // Grounds for checking the host's settings early, in ascending order.
  enum class Doubt : std::uint8_t { kNone, kRequested, kFailedLookup };

  // The server is supplied only after a report has called for it. The entries are shared, because
  // they are large and seldom change.
  struct Desired {
    std::string network;
    std::vector<std::string> domains;
    std::string search_domain;
    std::optional<Result<Endpoint, Error>> server;
    std::shared_ptr<const HostsEntries> entries;
    Doubt doubt = Doubt::kNone;
  };
  struct Report {
    Backend backend = Backend::kNone;
    bool needs_server = false;
    Repair repair;
    std::vector<std::string> domains;             // those that systemd-resolved has accepted
    std::shared_ptr<const HostsEntries> written;  // null if the last write failed
    std::set<std::string> conflicting_names;      // see HostsFile
  };

  // `loop` is that of the thread. It calls `on_change` when another program may have interfered.
  NameApplier(io::EventLoop& loop, const Id& id, std::string device, std::uint32_t link,
              std::function<void()> on_change)
      : loop_(loop),
        link_(link),
        on_change_(std::move(on_change)),
        hosts_(kHostsPath, id, std::move(device)) {}
  ~NameApplier();
  NameApplier(const NameApplier&) = delete;

  // These block for seconds if systemd-resolved hangs.
  Report apply(const Desired& desired);
  void withdraw();

 private:
  void choose_backend(const Desired& desired);
  Result<void, Error> open_resolved(std::unique_ptr<Resolved> resolved, const Desired& desired);
  void close_resolved();
  void watch_hosts();
  void unwatch_hosts();
  Result<void, Error> set_link(Resolved& resolved, const Desired& desired);
  void write_hosts(const Desired& desired);
  bool is_check_due(const Desired& desired);
  Repair check(const Desired& desired);
  void suspect_drift();

  io::EventLoop& loop_;
  std::uint32_t link_;  // the device's index
  std::function<void()> on_change_;
  std::unique_ptr<Resolved> resolved_;  // null if the host does not use it
  bool awaits_server_ = false;          // systemd-resolved is available
  std::vector<std::string> domains_;    // empty if setting them failed
  Instant next_resolved_attempt_;
  HostsFile hosts_;
  enum class State : std::uint8_t { kUnknown, kPublished, kWithdrawn } state_ = State::kUnknown;
  std::unique_ptr<io::FileWatch> hosts_watch_;   // null if the file cannot be watched
  std::shared_ptr<const HostsEntries> entries_;  // of the last write
  bool written_ = false;                         // at least one write succeeded
  std::optional<Error> write_error_;             // likewise, but the last one failed
  Instant next_check_;
};

}  // namespace ginnel::daemon
