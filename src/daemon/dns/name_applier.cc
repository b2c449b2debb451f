#include "daemon/dns/name_applier.h"

#include <spdlog/spdlog.h>

#include "daemon/dns/hosts_text.h"
#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// A check covers all names, so it is rare unless a notification or a failed lookup calls for it.
constexpr Nanoseconds kCheckInterval = 60s;
// An attempt to use a hung systemd-resolved takes seconds, during which /etc/hosts is not updated.
constexpr Nanoseconds kResolvedRetryInterval = 5s;

void warn(const Error& error) { spdlog::warn("names: {} [{}]", error.text, code_name(error.code)); }

}  // namespace

NameApplier::Report NameApplier::apply(const Desired& desired) {
  Report out;
  // The server has gone with the node's address. The link stays as it is until there is another, so
  // that queries for split domains fail instead of leaking.
  if (resolved_ && !desired.server) {
    domains_.clear();
    out.needs_server = true;
    return out;
  }
  if (resolved_ && !*desired.server) close_resolved();  // falls back, and tries again later
  out.has_checked = is_check_due(desired);
  if (out.has_checked || !resolved_) choose_backend(desired);
  if (resolved_ && domains_ != desired.domains) {
    if (const auto done = set_link(*resolved_, desired); !done)
      out.repair = {"systemd-resolved is out of date", done.error()};
  } else if (out.has_checked) {
    out.repair = check(desired);
  }
  if (hosts_) {
    // Other entries may have changed, and with them the short names that are available.
    if (out.has_checked || desired.entries != entries_) write_hosts(desired);
    if (write_error_ && !out.repair.failure)
      out.repair = {"/etc/hosts is out of date", write_error_};
    if (out.has_checked) hosts_->request_access();
    out.backend = Backend::kHosts;
    if (written_ && !write_error_) out.written = entries_;
    out.conflicting_names = hosts_->conflicting_names();
  } else if (resolved_) {
    out.backend = Backend::kResolved;
    out.domains = domains_;
  }
  out.needs_server = resolved_ || awaits_server_;
  if (out.has_checked) next_check_ = io::now() + kCheckInterval;
  if (out.repair.failure) next_check_ = {};
  return out;
}

void NameApplier::withdraw() {
  close_resolved();
  close_hosts();
}

bool NameApplier::is_check_due(const Desired& desired) {
  // A blocking call may have consumed the signal that would have made fd() readable.
  if (resolved_ && resolved_->take_changes()) return true;
  return desired.doubt != Doubt::kNone || io::now() >= next_check_;
}

Repair NameApplier::check(const Desired& desired) {
  Repair out;
  Result<void, Error> done;
  if (hosts_ && !hosts_->is_intact()) {
    out.drift = "another program overwrote /etc/hosts";
    done = hosts_->rewrite();
  } else if (resolved_) {
    const std::optional<bool> is_set = resolved_->is_set();
    if (!is_set) return out;  // it does not respond
    if (!*is_set) out.drift = "systemd-resolved lost its link settings";
    // Only a lookup shows whether the link's other settings are in effect.
    if (!*is_set || desired.doubt == Doubt::kFailedLookup) done = set_link(*resolved_, desired);
  }
  if (!done) out.failure = done.error();
  return out;
}

void NameApplier::choose_backend(const Desired& desired) {
  awaits_server_ = false;
  if (hosts_ && io::now() < next_resolved_attempt_) return;
  auto resolved = Resolved::connect(read_system_file("/etc/resolv.conf"),
                                    read_system_file("/etc/nsswitch.conf"));
  if (resolved && resolved_ && resolved_->is_running()) return;
  if (resolved_) spdlog::warn("names: systemd-resolved is no longer available");
  close_resolved();
  if (resolved) {
    awaits_server_ = !desired.server;
    if (awaits_server_) return;
    const auto done = open_resolved(std::move(resolved), desired);
    if (done) return close_hosts();
    if (!hosts_) warn(done.error());
    const bool is_denied = done.error().code == Errc::kPermission;
    next_resolved_attempt_ = io::now() + (is_denied ? kCheckInterval : kResolvedRetryInterval);
  }
  if (!hosts_) open_hosts(desired.id);
}

Result<void, Error> NameApplier::open_resolved(std::unique_ptr<Resolved> resolved,
                                               const Desired& desired) {
  if (auto done = set_link(*resolved, desired); !done) return done;
  resolved_ = std::move(resolved);
  (void)loop_.watch(resolved_->fd(), {.read = true}, [this](io::Ready) {
    if (resolved_->take_changes()) suspect_drift();
  });
  return {};
}

void NameApplier::close_resolved() {
  if (resolved_) loop_.unwatch(resolved_->fd());
  resolved_.reset();
}

Result<void, Error> NameApplier::set_link(Resolved& resolved, const Desired& desired) {
  domains_.clear();
  const Result<Endpoint, Error>& server = *desired.server;
  if (!server) return Fail(server.error());
  auto done = resolved.set_link({desired.link, *server, desired.domains, desired.search_domain});
  if (done) domains_ = desired.domains;
  return done;
}

void NameApplier::open_hosts(const Id& id) {
  hosts_.emplace(kHostsPath, id);
  hosts_->request_access();
  auto watch = io::FileWatch::open(kHostsPath);
  if (!watch) return warn(watch.error());
  hosts_watch_ = *std::move(watch);
  (void)loop_.watch(hosts_watch_->fd(), {.read = true}, [this](io::Ready) {
    if (hosts_watch_->poll_changed()) suspect_drift();
  });
}

void NameApplier::close_hosts() {
  if (hosts_watch_) loop_.unwatch(hosts_watch_->fd());
  hosts_watch_.reset();
  hosts_.reset();
  entries_.reset();
  write_error_.reset();
}

void NameApplier::write_hosts(const Desired& desired) {
  entries_ = desired.entries;
  if (!entries_) return;
  std::set<std::string> short_names = entries_->short_names;
  for (const std::string& taken : names_in_hosts(read_system_file(kHostsPath), short_names))
    short_names.erase(taken);
  // A reverse lookup returns the first line with the address.
  const auto done = hosts_->write(hosts_lines(desired.network, entries_->primary, short_names) +
                                  hosts_lines(desired.network, entries_->others, short_names));
  // `ginnel doctor` reports a file that was never writable.
  written_ = written_ || done;
  write_error_ = done || !written_ ? std::nullopt : std::optional(done.error());
}

void NameApplier::suspect_drift() {
  next_check_ = {};
  if (hosts_) hosts_->request_access();
  on_change_();
}

}  // namespace ginnel::daemon
