#include "daemon/dns/name_publisher.h"

#include <spdlog/fmt/ranges.h>

#include "base/peer_spec.h"
#include "base/token_bucket.h"
#include "daemon/dns/hosts_text.h"
#include "io/clock.h"
#include "io/host.h"

namespace ginnel::daemon {
namespace {

// Each write of /etc/hosts covers all names.
constexpr TokenBucket kPublishLimit{16, 2s};

HostsEntries entries_for(const HostsEntries& all, std::string_view name) {
  HostsEntries out;
  const auto has_name = [&](const auto& entry) { return entry.first == name; };
  std::ranges::copy_if(all.primary, std::back_inserter(out.primary), has_name);
  std::ranges::copy_if(all.others, std::back_inserter(out.others), has_name);
  if (all.short_names.contains(std::string(name))) out.short_names.emplace(name);
  return out;
}

}  // namespace

NamePublisher::NamePublisher(io::EventLoop& loop, const NamePublisherOptions& options,
                             NameTable::Sources sources, Reconciler& reconciler)
    : loop_(loop),
      options_(options),
      reconciler_(reconciler),
      table_(options.network, {}),
      probe_(loop, [this] { handle_failed_lookup(); }),
      settings_probe_(loop, [this] { handle_failed_lookup(); }) {
  set_own_name(options.name);
  publish_alarm_ = loop_.add_alarm([this] {
    kPublishLimit.try_consume(io::now(), publish_bucket_);
    publish();
  });
  desired_.network = options.network;
  desired_.search_domain = table_.search_domain();
  set(std::move(sources));
}

NamePublisher::~NamePublisher() {
  loop_.remove(publish_alarm_);
  reconciler_.update();
}

NameApplier::Desired NamePublisher::plan() {
  has_planned_ = true;
  NameApplier::Desired out = desired_;
  desired_.doubt = NameApplier::Doubt::kNone;
  return out;
}

void NamePublisher::handle_report(NameApplier::Report report) {
  if (!has_planned_) return;  // the pass was for the publisher that this one has replaced
  const bool has_switched = report.backend != report_.backend;
  report_ = std::move(report);
  if (!report_.needs_server) {
    server_.reset();
    desired_.server.reset();
  } else if (!desired_.server) {
    desired_.server = open_server();
    reconciler_.update();
  }
  if (has_switched) publish();
}

Result<Endpoint, Error> NamePublisher::open_server() {
  if (options_.addresses.empty()) return Fail(Error{Errc::kNoTun, "no overlay address", ""});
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
  server_ = *std::move(server);
  return server_->local();
}

void NamePublisher::set(NameTable::Sources sources) {
  table_ = NameTable(options_.network, std::move(sources));
  if (auto domains = table_.routing_domains(); domains != desired_.domains) {
    desired_.domains = std::move(domains);
    reconciler_.update();
  }
  publish();
}

void NamePublisher::set_own_name(const std::string& name) {
  probe_.set_names({{name + "." + table_.domain(), options_.addresses}});
}

void NamePublisher::set_member(const std::string& name, std::optional<NameTable::Member> member) {
  if (table_.set_member(name, std::move(member))) schedule_publish();
}

bool NamePublisher::is_published(std::string_view name) {
  publish();  // applies what is scheduled
  if (name.empty()) return !reconciler_.has_pending_update();
  if (!table_.names().contains(name) || report_.repair.failure) return false;
  if (!uses_hosts_file()) return report_.domains == desired_.domains;
  // While many members join, the file may never be entirely up to date.
  return report_.written &&
         entries_for(*report_.written, name) == entries_for(*desired_.entries, name);
}

void NamePublisher::request_check() {
  publish();
  desired_.doubt = std::max(desired_.doubt, NameApplier::Doubt::kRequested);
  reconciler_.update();
}

void NamePublisher::schedule_publish() {
  loop_.set(publish_alarm_, std::max(io::now(), kPublishLimit.next_allowed(publish_bucket_)));
}

void NamePublisher::publish() {
  if (update_entries()) reconciler_.update();
  settings_probe_.set_names(table_.check_names(report_.backend == NameApplier::Backend::kResolved));
}

// Decides on a short name when systemd-resolved asks for it.
bool NamePublisher::prepare(const std::string& name) {
  if (!options_.look_up(table_, name)) return false;
  const auto label = table_.short_label(name);
  if (!label) return true;
  table_.set_short_name(*label, has_short_name(*label, io::host_name()) &&
                                    names_in_hosts(read_system_file(kHostsPath), {*label}).empty());
  return true;
}

bool NamePublisher::has_short_name(const std::string& name, std::string_view host) const {
  return table_.has_short_name(name) && name != host.substr(0, host.find('.'));
}

// Returns true if /etc/hosts must be written.
bool NamePublisher::update_entries() {
  // Until the backend is known, the names of the previous daemon stay.
  if (report_.backend == NameApplier::Backend::kNone) return false;
  const std::string host = io::host_name();
  HostsEntries entries;
  entries.first_name = uses_hosts_file() ? FirstName::kShort : FirstName::kFull;
  for (const auto& [name, addresses] : table_.names()) {
    if (wire::is_wildcard(name)) continue;  // the file cannot express it
    // The server can ask the hubs for a service's current members.
    if (!uses_hosts_file() && table_.is_service(name)) continue;
    if (has_short_name(name, host)) entries.short_names.insert(name);
    for (const Address& address : addresses) {
      auto& lines = table_.is_primary_name(name, address) ? entries.primary : entries.others;
      lines.emplace_back(name, address.text());
    }
  }
  if (desired_.entries && *desired_.entries == entries) return false;
  desired_.entries = std::make_shared<const HostsEntries>(std::move(entries));
  return true;
}

std::optional<Error> NamePublisher::conflict_error() const {
  constexpr std::size_t kShown = 3;
  const std::set<std::string>& names = report_.conflicting_names;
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
  if (!uses_hosts_file()) {
    hint =
        "check that /etc/resolv.conf points to systemd-resolved, that the firewall allows loopback "
        "traffic, and that /etc/hosts, /etc/nsswitch.conf and `resolvectl domain` send this name "
        "nowhere else";
  } else if (!report_.written) {
    hint =
        "make /etc/hosts writable for the daemon and unlocked (see lslocks), or set dns.names = "
        "\"off\"";
  }
  return Error{Errc::kUnreachable, failure, hint};
}

void NamePublisher::handle_failed_lookup() {
  desired_.doubt = NameApplier::Doubt::kFailedLookup;
  reconciler_.schedule();
}

}  // namespace ginnel::daemon
