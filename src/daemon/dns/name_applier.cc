#include "daemon/dns/name_applier.h"

#include <spdlog/spdlog.h>

#include <ranges>

#include "base/peer_spec.h"
#include "io/clock.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::daemon {
namespace {

// A check covers all names, so it is rare unless a notification or a failed lookup calls for it.
constexpr Nanoseconds kCheckInterval = 60s;
// An attempt to use a hung systemd-resolved takes seconds, during which /etc/hosts is not updated.
constexpr Nanoseconds kResolvedRetryInterval = 5s;

void warn(const Error& error) { spdlog::warn("names: {} [{}]", error.text, code_name(error.code)); }

std::unique_ptr<Resolved> connect_to_resolved() {
  return Resolved::connect(read_system_file("/etc/resolv.conf"),
                           read_system_file("/etc/nsswitch.conf"));
}

}  // namespace

NameApplier::~NameApplier() {
  unwatch_hosts();
  if (resolved_) loop_.unwatch(resolved_->fd());
}

NameApplier::Report NameApplier::apply(const Desired& desired) {
  Report out;
  if (std::exchange(state_, State::kPublished) != State::kPublished) watch_hosts();
  // The server has gone with the node's address. The link stays as it is until there is another, so
  // that queries for split domains fail instead of leaking.
  if (resolved_ && !desired.server) {
    domains_.clear();
    out.needs_server = true;
    return out;
  }
  if (resolved_ && !*desired.server) close_resolved();  // falls back, and tries again later
  const bool checks = is_check_due(desired);
  if (checks || !resolved_) choose_backend(desired);
  if (resolved_ && domains_ != desired.domains) {
    if (const auto done = set_link(*resolved_, desired); !done)
      out.repair = {"systemd-resolved is out of date", done.error()};
  } else if (checks) {
    out.repair = check(desired);
  }
  // Other entries may have changed, and with them the names that are available.
  if (checks || desired.entries != entries_) write_hosts(desired);
  if (write_error_ && !out.repair.failure) out.repair = {"/etc/hosts is out of date", write_error_};
  if (checks) hosts_.request_access();
  if (written_ && !write_error_) out.written = entries_;
  out.conflicting_names = hosts_.conflicting_names();
  if (resolved_) out.domains = domains_;
  if (!awaits_server_) out.backend = resolved_ ? Backend::kResolved : Backend::kHosts;
  out.needs_server = resolved_ || awaits_server_;
  if (checks) next_check_ = io::now() + kCheckInterval;
  if (out.repair.failure) next_check_ = {};
  return out;
}

void NameApplier::withdraw() {
  if (std::exchange(state_, State::kWithdrawn) == State::kWithdrawn) return;
  if (!resolved_) resolved_ = connect_to_resolved();  // for the settings of an earlier daemon
  close_resolved();
  unwatch_hosts();
  (void)hosts_.write("");
  entries_.reset();
  write_error_.reset();
}

bool NameApplier::is_check_due(const Desired& desired) {
  // A blocking call may have consumed the signal that would have made fd() readable.
  if (resolved_ && resolved_->take_changes()) return true;
  return desired.doubt != Doubt::kNone || io::now() >= next_check_;
}

Repair NameApplier::check(const Desired& desired) {
  Repair out;
  Result<void, Error> done;
  if (!hosts_.is_intact()) {
    out.drift = "another program overwrote /etc/hosts";
    done = hosts_.rewrite();
  }
  if (const auto is_set = resolved_ && done ? resolved_->is_set() : std::nullopt) {
    if (!*is_set) out.drift = "systemd-resolved lost its link settings";
    // Only a lookup shows whether the link's other settings are in effect.
    if (!*is_set || desired.doubt == Doubt::kFailedLookup) done = set_link(*resolved_, desired);
  }
  if (!done) out.failure = done.error();
  return out;
}

void NameApplier::choose_backend(const Desired& desired) {
  awaits_server_ = false;
  if (!resolved_ && io::now() < next_resolved_attempt_) return;
  auto resolved = connect_to_resolved();
  if (resolved && resolved_ && resolved_->is_running()) return;
  if (resolved_) spdlog::warn("names: systemd-resolved is no longer available");
  close_resolved();
  if (resolved) {
    awaits_server_ = !desired.server;
    if (awaits_server_) return;
    const auto done = open_resolved(std::move(resolved), desired);
    if (done) return;
    if (next_resolved_attempt_ == Instant()) warn(done.error());
    const bool is_denied = done.error().code == Errc::kPermission;
    next_resolved_attempt_ = io::now() + (is_denied ? kCheckInterval : kResolvedRetryInterval);
  }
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
  if (!resolved_) return;
  loop_.unwatch(resolved_->fd());
  std::exchange(resolved_, nullptr)->revert(link_);
}

Result<void, Error> NameApplier::set_link(Resolved& resolved, const Desired& desired) {
  domains_.clear();
  const Result<Endpoint, Error>& server = *desired.server;
  if (!server) return Fail(server.error());
  auto done = resolved.set_link({link_, *server, desired.domains, desired.search_domain});
  if (done) domains_ = desired.domains;
  return done;
}

void NameApplier::watch_hosts() {
  hosts_.request_access();
  auto watch = io::FileWatch::open(kHostsPath);
  if (!watch) return warn(watch.error());
  hosts_watch_ = *std::move(watch);
  (void)loop_.watch(hosts_watch_->fd(), {.read = true}, [this](io::Ready) {
    if (hosts_watch_->poll_changed()) suspect_drift();
  });
}

void NameApplier::unwatch_hosts() {
  if (hosts_watch_) loop_.unwatch(hosts_watch_->fd());
  hosts_watch_.reset();
}

void NameApplier::write_hosts(const Desired& desired) {
  entries_ = desired.entries;
  if (!entries_) return;
  const std::string domain = "." + network_domain(desired.network);
  const auto full_name = [&](const std::string& name) {
    return wire::is_absolute_name(name) ? name : name + domain;
  };
  std::set<std::string> short_names = entries_->short_names, all = short_names;
  std::array groups{entries_->primary, entries_->others};
  for (const auto& [name, address] : groups | std::views::join) all.insert(full_name(name));
  const std::set<std::string> taken = names_in_hosts(read_system_file(kHostsPath), all);
  for (const std::string& name : taken) short_names.erase(name);
  // A reverse lookup returns the first line with the address.
  std::string lines;
  for (auto& group : groups) {
    std::erase_if(group, [&](const auto& entry) { return taken.contains(full_name(entry.first)); });
    lines += hosts_lines(desired.network, group, short_names, entries_->first_name);
  }
  const auto done = hosts_.write(lines);
  // `ginnel doctor` reports a file that was never writable.
  written_ = written_ || done;
  write_error_ = done || !written_ ? std::nullopt : std::optional(done.error());
}

void NameApplier::suspect_drift() {
  next_check_ = {};
  hosts_.request_access();
  on_change_();
}

}  // namespace ginnel::daemon
