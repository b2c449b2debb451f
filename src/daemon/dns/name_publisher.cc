#include "daemon/dns/name_publisher.h"

#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

#include "base/peer_spec.h"
#include "base/token_bucket.h"
#include "daemon/dns/hosts_text.h"
#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// A check covers all names, so it is rare unless a notification or a failed lookup calls for it.
constexpr Nanoseconds kCheckInterval = 60s;
// Each call to a hung systemd-resolved blocks the event loop.
constexpr Nanoseconds kResolvedRetryInterval = 5s;
// Each write of /etc/hosts covers all names.
constexpr TokenBucket kPublishLimit{16, 2s};

void warn(const Error& error) { spdlog::warn("names: {} [{}]", error.text, code_name(error.code)); }

}  // namespace

NamePublisher::NamePublisher(io::EventLoop& loop, const NamePublisherOptions& options,
                             std::function<void()> request_repair)
    : loop_(loop),
      options_(options),
      request_repair_(std::move(request_repair)),
      table_(options.network, {}),
      short_names_(
          loop,
          [this] {
            resume();
            schedule_publish();
          },
          std::bind_front(query_resolver, table_.search_domain()), options.remembered),
      probe_(loop, [this] { handle_failed_lookup(); }),
      settings_probe_(loop, [this] { handle_failed_lookup(); }) {
  probe_.set_names({{options.name + "." + table_.domain(), options.addresses}});
  publish_alarm_ = loop_.add_alarm([this] {
    kPublishLimit.try_consume(io::now(), publish_bucket_);
    publish();
  });
  choose_backend();
  next_check_ = io::now() + kCheckInterval;
}

NamePublisher::~NamePublisher() {
  close_resolved();
  close_hosts();
  loop_.remove(publish_alarm_);
}

// Returns true if the backend has changed.
bool NamePublisher::choose_backend() {
  if (hosts_ && io::now() < next_resolved_attempt_) return false;
  auto resolved = Resolved::connect(read_system_file("/etc/resolv.conf"),
                                    read_system_file("/etc/nsswitch.conf"));
  if (resolved && resolved_ && resolved_->is_running()) return false;
  if (resolved_) spdlog::warn("names: systemd-resolved is no longer available");
  close_resolved();
  if (resolved && !options_.addresses.empty()) {
    const auto done = open_resolved(std::move(resolved));
    if (done) {
      close_hosts();
      return true;
    }
    if (!hosts_) warn(done.error());
    const bool is_denied = done.error().code == Errc::kPermission;
    next_resolved_attempt_ = io::now() + (is_denied ? kCheckInterval : kResolvedRetryInterval);
  }
  if (hosts_) return false;
  open_hosts();
  return true;
}

Result<void, Error> NamePublisher::open_resolved(std::unique_ptr<Resolved> resolved) {
  // The port is ephemeral, because other programs may bind port 53 on all addresses.
  const Address own = options_.addresses.front();
  auto server =
      DnsServer::open(loop_, {.bind = {own, 0},
                              .names = [this]() -> const NameTable& { return table_; },
                              .is_client = [own](const Address& source) { return source == own; },
                              .may_forward = options_.may_forward,
                              .host_resolvers = [] { return read_resolv_conf(kUplinkResolvConf); },
                              .on_no_response = options_.on_no_response,
                              .prepare = std::bind_front(&NamePublisher::prepare, this)});
  if (!server) return Fail(server.error());
  if (const auto done = set_link(*resolved, **server); !done) return done;
  resolved_ = std::move(resolved);
  server_ = *std::move(server);
  (void)loop_.watch(resolved_->fd(), {.read = true}, [this](io::Ready) {
    if (resolved_->take_changes()) suspect_drift();
  });
  return {};
}

void NamePublisher::close_resolved() {
  if (resolved_) loop_.unwatch(resolved_->fd());
  resolved_.reset();
  server_.reset();
}

void NamePublisher::close_hosts() {
  if (hosts_watch_) loop_.unwatch(hosts_watch_->fd());
  hosts_watch_.reset();
  hosts_.reset();
  write_error_.reset();
}

Result<void, Error> NamePublisher::set_link(Resolved& resolved, const DnsServer& server) const {
  return resolved.set_link(
      {options_.link, server.local(), table_.routing_domains(), table_.search_domain()});
}

void NamePublisher::open_hosts() {
  hosts_.emplace(kHostsPath, options_.id);
  hosts_->request_access();
  auto watch = io::FileWatch::open(kHostsPath);
  if (!watch) return warn(watch.error());
  hosts_watch_ = *std::move(watch);
  (void)loop_.watch(hosts_watch_->fd(), {.read = true}, [this](io::Ready) {
    if (hosts_watch_->poll_changed()) suspect_drift();
  });
}

void NamePublisher::set(NameTable::Sources sources) {
  split_domains_ = sources.settings.split;
  const NameTable before = std::exchange(table_, NameTable(options_.network, std::move(sources)));
  if (resolved_ && table_.routing_domains() != before.routing_domains()) {
    if (const auto done = set_link(*resolved_, *server_); !done) warn(done.error());
    suspect_drift();
  }
  publish();
}

void NamePublisher::set_member(const std::string& name, std::optional<NameTable::Member> member) {
  if (table_.set_member(name, std::move(member))) schedule_publish();
}

bool NamePublisher::is_published(std::string_view name) {
  publish();  // applies what is scheduled, and starts the checks for it
  if (hosts_ && short_names_.is_pending(name)) return false;
  if (name.empty()) return true;
  const bool is_written = !hosts_ || (written_ && !write_error_);
  return table_.names().contains(name) && is_written && is_intact().value_or(true);
}

void NamePublisher::schedule_publish() {
  loop_.set(publish_alarm_, std::max(io::now(), kPublishLimit.next_allowed(publish_bucket_)));
}

void NamePublisher::publish() {
  if (hosts_) write_hosts(select_short_names());
  settings_probe_.set_names(table_.check_names(resolved_ != nullptr));
}

// Decides on a short name when systemd-resolved asks for it.
bool NamePublisher::prepare(const std::string& name) {
  if (!options_.look_up(table_, name)) return false;
  const auto label = table_.short_label(name);
  if (!label) return true;
  const bool is_in_hosts = !names_in_hosts(read_system_file(kHostsPath), {*label}).empty();
  const std::optional<bool> is_available =
      is_in_hosts ? false : short_names_.check(*label, table_.names().at(*label));
  table_.set_short_name(*label, is_available.value_or(false));
  return is_available.has_value();
}

ShortNames::NameSet NamePublisher::select_short_names() {
  const bool had_all_checked = short_names_.unchecked() == 0;
  ShortNames::NameSet out = short_names_.select(table_, read_search_domains());
  if (had_all_checked && short_names_.unchecked() > 0) {
    spdlog::warn(
        "names: more than {} members have chosen their own names, so new ones resolve only as "
        "NAME.{}; install systemd-resolved, or assign names with `ginnel invite --name`",
        ShortNames::kSelfChosenMax, table_.domain());
  }
  if (!short_names_.is_pending() && options_.remembered != short_names_.remembered()) {
    options_.remembered = short_names_.remembered();
    options_.remember(options_.remembered);
  }
  for (const std::string& taken : names_in_hosts(read_system_file(kHostsPath), out))
    out.erase(taken);
  return out;
}

// A reverse lookup returns the first line with the address.
void NamePublisher::write_hosts(const std::set<std::string>& short_names) {
  std::vector<std::pair<std::string, std::string>> primary, others;
  for (const auto& [name, addresses] : table_.names()) {
    for (const Address& address : addresses)
      (table_.is_primary_name(name, address) ? primary : others).emplace_back(name, address.text());
  }
  const auto done = hosts_->write(hosts_lines(options_.network, std::move(primary), short_names) +
                                  hosts_lines(options_.network, std::move(others), short_names));
  // `ginnel doctor` reports a file that was never writable.
  written_ = written_ || done;
  write_error_ = done || !written_ ? std::nullopt : std::optional(done.error());
}

std::optional<Error> NamePublisher::conflict_error() const {
  constexpr std::size_t kShown = 3;
  const std::set<std::string> names =
      hosts_ ? hosts_->conflicting_names() : short_names_.claimed_by_other_networks();
  if (names.empty()) return std::nullopt;
  const auto shown_end = std::ranges::next(names.begin(), kShown, names.end());
  std::string list = fmt::format("{}", fmt::join(names.begin(), shown_end, ", "));
  if (names.size() > kShown) list += " and " + std::to_string(names.size() - kShown) + " more";
  return Error{
      Errc::kNameClash, "short names already used by another network on this host: " + list,
      "use the full name, such as " + *names.begin() + "." + network_domain(options_.network)};
}

std::optional<Error> NamePublisher::resolution_error() const {
  const std::string& failure = (probe_.failure().empty() ? settings_probe_ : probe_).failure();
  if (failure.empty()) return std::nullopt;
  const char* hint =
      "check that the hosts line of /etc/nsswitch.conf starts with `files`, and that /etc/hosts "
      "has no other entry for this name";
  if (!hosts_ && probe_.failure().empty()) {
    hint =
        "check that /etc/hosts, /etc/nsswitch.conf and `resolvectl domain` send this name nowhere "
        "else";
  } else if (!hosts_) {
    hint =
        "check that /etc/resolv.conf points to systemd-resolved and that the firewall allows "
        "loopback traffic";
  } else if (!written_ || write_error_) {
    hint =
        "make /etc/hosts writable for the daemon and unlocked (see lslocks), or set dns.names = "
        "\"off\"";
  }
  return Error{Errc::kUnreachable, failure, hint};
}

std::optional<Error> NamePublisher::split_domain_error() const {
  if (!hosts_ || split_domains_.empty()) return std::nullopt;
  const std::vector<Endpoint> servers = read_resolv_conf("/etc/resolv.conf");
  const auto is_usable = [&](const Endpoint& resolver) {
    return !options_.addresses.empty() && options_.may_forward(options_.addresses[0], resolver);
  };
  for (const auto& [domain, resolvers] : split_domains_) {
    // Without a route, this host is not meant to use the domain.
    if (std::ranges::none_of(resolvers, is_usable)) continue;
    if (!servers.empty() && std::ranges::count(resolvers, servers.front()) > 0) continue;
    return Error{Errc::kUnreachable, domain + ": " + kNoSplitDnsInHosts,
                 "install systemd-resolved"};
  }
  return std::nullopt;
}

void NamePublisher::suspect_drift() {
  next_check_ = {};
  if (hosts_) hosts_->request_access();
  request_repair_();
}

void NamePublisher::handle_failed_lookup() {
  has_failed_lookup_ = true;
  suspect_drift();
}

std::optional<bool> NamePublisher::is_intact() {
  return hosts_ ? hosts_->is_intact() : resolved_->is_set();
}

Repair NamePublisher::repair() {
  // A blocking call may have consumed the signal that would have made fd() readable.
  const bool is_due =
      (resolved_ && resolved_->take_changes()) || write_error_ || io::now() >= next_check_;
  const bool has_switched = (is_due || hosts_) && choose_backend();
  if (!is_due && !has_switched) return {};
  Repair out;
  const std::optional<bool> is_set = is_intact();
  if (is_set == false) {
    out.drift =
        hosts_ ? "another program overwrote /etc/hosts" : "systemd-resolved lost its link settings";
  }
  // Only a lookup shows whether the link's other settings are in effect.
  const bool is_suspect = std::exchange(has_failed_lookup_, false) && resolved_ && is_set == true;
  if (is_set == false || is_suspect) {
    if (auto done = hosts_ ? hosts_->rewrite() : set_link(*resolved_, *server_); !done)
      out.failure = done.error();
  }
  publish();  // other hosts entries may have changed
  if (write_error_ && !out.failure) out = {"/etc/hosts is out of date", write_error_};
  if (out.failure && hosts_) hosts_->request_access();
  if (!out.failure) next_check_ = io::now() + kCheckInterval;
  return out;
}

}  // namespace ginnel::daemon
