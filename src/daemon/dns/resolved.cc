#include "daemon/dns/resolved.h"

#include <sys/socket.h>
#include <systemd/sd-bus.h>

#include <algorithm>
#include <cstring>

#include "io/system_error.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kService = "org.freedesktop.resolve1";
constexpr const char* kPath = "/org/freedesktop/resolve1";
constexpr const char* kManager = "org.freedesktop.resolve1.Manager";
constexpr const char* kRestartMatch =
    "type='signal',interface='org.freedesktop.DBus',member='NameOwnerChanged',"
    "arg0='org.freedesktop.resolve1'";
constexpr const char* kSettingsMatch =
    "type='signal',interface='org.freedesktop.DBus.Properties',member='PropertiesChanged',"
    "path='/org/freedesktop/resolve1'";

std::uint64_t microseconds(Nanoseconds duration) {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(duration).count());
}

class Message {
 public:
  Message(sd_bus* bus, const char* method) : bus_(bus), method_(method) {
    rc_ = sd_bus_message_new_method_call(bus, &message_, kService, kPath, kManager, method);
    // Do not reactivate a service that was stopped deliberately.
    if (rc_ >= 0) rc_ = sd_bus_message_set_auto_start(message_, 0);
  }
  ~Message() { sd_bus_message_unref(message_); }
  Message(const Message&) = delete;

  // Runs one sd_bus_message_… call, unless an earlier one failed.
  template <class Append>
  Message& then(Append append) {
    if (rc_ >= 0) rc_ = append(message_);
    return *this;
  }
  Result<void, Error> call();

 private:
  sd_bus* bus_;
  std::string method_;
  sd_bus_message* message_ = nullptr;
  int rc_ = 0;
};

Result<void, Error> Message::call() {
  sd_bus_error error = SD_BUS_ERROR_NULL;
  if (rc_ >= 0)
    rc_ = sd_bus_call(bus_, message_, microseconds(Resolved::kCallTimeout), &error, nullptr);
  if (rc_ >= 0) return {};
  const bool denied =
      sd_bus_error_has_name(&error, SD_BUS_ERROR_ACCESS_DENIED) != 0 ||
      sd_bus_error_has_name(&error, SD_BUS_ERROR_INTERACTIVE_AUTHORIZATION_REQUIRED);
  const std::string reason = error.message ? error.message : io::errno_text(-rc_);
  sd_bus_error_free(&error);
  return Fail(Error{denied ? Errc::kPermission : Errc::kInternal,
                    "systemd-resolved, " + method_ + ": " + reason, "resolvectl status"});
}

// Appends the address family, the address, the port, and the name for TLS.
int append_server(sd_bus_message* m, const Endpoint& server) {
  const bool v4 = server.address.is_v4();
  const std::uint8_t* bytes = server.address.bytes.data() + (v4 ? 12 : 0);
  int rc = sd_bus_message_open_container(m, 'r', "iayqs");
  if (rc >= 0) rc = sd_bus_message_append(m, "i", v4 ? AF_INET : AF_INET6);
  if (rc >= 0) rc = sd_bus_message_append_array(m, 'y', bytes, v4 ? 4 : 16);
  if (rc >= 0) rc = sd_bus_message_append(m, "qs", server.port, "");
  return rc < 0 ? rc : sd_bus_message_close_container(m);
}

int append_servers(sd_bus_message* m, const std::vector<Endpoint>& servers) {
  int rc = sd_bus_message_open_container(m, 'a', "(iayqs)");
  for (const Endpoint& server : servers) {
    if (rc >= 0) rc = append_server(m, server);
  }
  return rc < 0 ? rc : sd_bus_message_close_container(m);
}

bool has_owner(sd_bus* bus) {
  sd_bus_message* reply = nullptr;
  int owned = 0;
  int rc =
      sd_bus_call_method(bus, "org.freedesktop.DBus", "/org/freedesktop/DBus",
                         "org.freedesktop.DBus", "NameHasOwner", nullptr, &reply, "s", kService);
  if (rc >= 0) rc = sd_bus_message_read(reply, "b", &owned);
  sd_bus_message_unref(reply);
  return rc >= 0 && owned != 0;
}

int on_bus_signal(sd_bus_message* message, void* changed, sd_bus_error*) {
  const char* before = nullptr;
  const char* after = "";
  // Ignore the service going away, since it may be restarting.
  const bool owner = sd_bus_message_is_signal(message, nullptr, "NameOwnerChanged") > 0;
  if (owner) (void)sd_bus_message_read(message, "sss", nullptr, &before, &after);
  if (!owner || *after != '\0') *static_cast<bool*>(changed) = true;
  return 0;
}

}  // namespace

Result<std::unique_ptr<Resolved>, Error> Resolved::connect() {
  sd_bus* bus = nullptr;
  const int rc = sd_bus_open_system(&bus);
  const Error not_running{Errc::kNotRunning, "systemd-resolved is not running",
                          "names are published in /etc/hosts"};
  if (rc < 0) return Fail(not_running);
  auto out = std::make_unique<Resolved>(bus);
  if (!has_owner(bus)) return Fail(not_running);
  return out;
}

Resolved::Resolved(sd_bus* bus) : bus_(bus) {
  (void)sd_bus_set_method_call_timeout(bus, microseconds(kCallTimeout));
  (void)sd_bus_add_match(bus, nullptr, kRestartMatch, on_bus_signal, &changed_);
  (void)sd_bus_add_match(bus, nullptr, kSettingsMatch, on_bus_signal, &changed_);
}

Resolved::~Resolved() {
  revert();
  sd_bus_flush_close_unref(bus_);
}

Result<void, Error> Resolved::set_link(const LinkDnsConfig& names) {
  names_ = names;
  needs_revert_ = true;
  Result<void, Error> done = disable_tls(names.link);
  if (done) done = set_servers(names);
  if (done) done = set_domains(names);
  if (done) done = set_default_route(names.link);
  if (!done) revert();
  return done;
}

int Resolved::fd() const { return sd_bus_get_fd(bus_); }

bool Resolved::take_changes() {
  while (sd_bus_process(bus_, nullptr) > 0) continue;
  return std::exchange(changed_, false);
}

bool Resolved::is_running() { return has_owner(bus_); }

// The Domains property lists (interface, domain, routing only) for all links.
bool Resolved::is_set() {
  sd_bus_message* reply = nullptr;
  if (sd_bus_get_property(bus_, kService, kPath, kManager, "Domains", nullptr, &reply, "a(isb)") <
      0)
    return true;
  std::vector<std::string> missing = names_.domains;
  int link = 0;
  const char* domain = nullptr;
  int routing_only = 0;
  (void)sd_bus_message_enter_container(reply, 'a', "(isb)");
  while (sd_bus_message_read(reply, "(isb)", &link, &domain, &routing_only) > 0) {
    if (static_cast<std::uint32_t>(link) == names_.link) std::erase(missing, domain);
  }
  sd_bus_message_unref(reply);
  return missing.empty();
}

Result<void, Error> Resolved::set_servers(const LinkDnsConfig& names) {
  return Message(bus_, "SetLinkDNSEx")
      .then([&](auto* m) { return sd_bus_message_append(m, "i", static_cast<int>(names.link)); })
      .then([&](auto* m) { return append_servers(m, names.servers); })
      .call();
}

// The boolean marks a routing-only domain (1) or a search domain (0). resolved queries all links'
// search domains in parallel, so we would beat a corporate server to a short name. A dedicated
// search domain lets our server recognize and filter those queries.
Result<void, Error> Resolved::set_domains(const LinkDnsConfig& names) {
  Message message(bus_, "SetLinkDomains");
  message.then([&](auto* m) { return sd_bus_message_append(m, "i", static_cast<int>(names.link)); })
      .then([](auto* m) { return sd_bus_message_open_container(m, 'a', "(sb)"); });
  const auto append = [&](const std::string& domain, int routing_only) {
    message.then(
        [&](auto* m) { return sd_bus_message_append(m, "(sb)", domain.c_str(), routing_only); });
  };
  for (const std::string& domain : names.domains) append(domain, 1);
  append(names.search_domain, 0);
  return message.then(sd_bus_message_close_container).call();
}

// Keeps unrelated queries away from our server.
Result<void, Error> Resolved::set_default_route(std::uint32_t link) {
  return Message(bus_, "SetLinkDefaultRoute")
      .then([&](auto* m) { return sd_bus_message_append(m, "ib", static_cast<int>(link), 0); })
      .call();
}

// A link inherits DNSOverTLS=yes, but our server is local and does not offer TLS.
Result<void, Error> Resolved::disable_tls(std::uint32_t link) {
  return Message(bus_, "SetLinkDNSOverTLS")
      .then([&](auto* m) { return sd_bus_message_append(m, "is", static_cast<int>(link), "no"); })
      .call();
}

void Resolved::revert() {
  if (!std::exchange(needs_revert_, false)) return;
  const int link = static_cast<int>(names_.link);
  (void)Message(bus_, "RevertLink")
      .then([&](auto* m) { return sd_bus_message_append(m, "i", link); })
      .call();
}

bool host_uses_resolved(std::string_view resolv_conf, std::string_view nsswitch_conf) {
  const auto has_line = [](std::string_view text, std::string_view key, std::string_view word) {
    for (std::size_t at = 0; at < text.size();) {
      const std::size_t end = std::min(text.find('\n', at), text.size());
      const std::string_view line = text.substr(at, end - at);
      if (line.starts_with(key) && line.find(word) != std::string_view::npos) return true;
      at = end + 1;
    }
    return false;
  };
  return has_line(resolv_conf, "nameserver", "127.0.0.53") ||
         has_line(resolv_conf, "nameserver", "127.0.0.54") ||
         has_line(nsswitch_conf, "hosts:", "resolve");
}

std::unique_ptr<SplitDns> connect_split_dns(std::string_view resolv_conf,
                                            std::string_view nsswitch_conf) {
  if (!host_uses_resolved(resolv_conf, nsswitch_conf)) return nullptr;
  auto resolved = Resolved::connect();
  if (!resolved) return nullptr;
  return *std::move(resolved);
}

}  // namespace ginnel::daemon
