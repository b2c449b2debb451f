#include "daemon/systemd/resolved.h"

#include <sys/socket.h>
#include <systemd/sd-bus.h>

#include <functional>
#include <sstream>

#include "io/as_invoker.h"
#include "io/blocking.h"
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

constexpr std::uint64_t kCallTimeoutMicroseconds = 2'000'000;

// Adds the arguments of a call. Returns a negative errno value on failure, as sd-bus does.
using Append = std::function<int(sd_bus_message*)>;

// The first argument of each method is the link.
Result<void, Error> call_for_link(sd_bus* bus, const char* method, std::uint32_t link,
                                  const Append& append) {
  io::assert_may_block("D-Bus");
  sd_bus_message* message = nullptr;
  sd_bus_error error = SD_BUS_ERROR_NULL;
  int rc = sd_bus_message_new_method_call(bus, &message, kService, kPath, kManager, method);
  // Do not reactivate a service that was stopped deliberately.
  if (rc >= 0) rc = sd_bus_message_set_auto_start(message, 0);
  if (rc >= 0) rc = sd_bus_message_append(message, "i", static_cast<int>(link));
  if (rc >= 0 && append) rc = append(message);
  if (rc >= 0) rc = sd_bus_call(bus, message, kCallTimeoutMicroseconds, &error, nullptr);
  sd_bus_message_unref(message);
  if (rc >= 0) return {};
  const bool denied =
      sd_bus_error_has_name(&error, SD_BUS_ERROR_ACCESS_DENIED) != 0 ||
      sd_bus_error_has_name(&error, SD_BUS_ERROR_INTERACTIVE_AUTHORIZATION_REQUIRED);
  const std::string reason = error.message ? error.message : io::errno_text(-rc);
  sd_bus_error_free(&error);
  return Fail(Error{denied ? Errc::kPermission : Errc::kInternal,
                    std::string("systemd-resolved, ") + method + ": " + reason,
                    "resolvectl status"});
}

// Appends a list of one server: the address family, the address, the port, and the name for TLS.
int append_server(sd_bus_message* m, const Endpoint& server) {
  const ConstBytes address = server.address.wire();
  int rc = sd_bus_message_open_container(m, 'a', "(iayqs)");
  if (rc >= 0) rc = sd_bus_message_open_container(m, 'r', "iayqs");
  if (rc >= 0) rc = sd_bus_message_append(m, "i", server.address.is_v4() ? AF_INET : AF_INET6);
  if (rc >= 0) rc = sd_bus_message_append_array(m, 'y', address.data(), address.size());
  if (rc >= 0) rc = sd_bus_message_append(m, "qs", server.port, "");
  if (rc >= 0) rc = sd_bus_message_close_container(m);
  return rc < 0 ? rc : sd_bus_message_close_container(m);
}

// The boolean marks a routing-only domain (1) or a search domain (0). resolved queries all links'
// search domains in parallel, so we would beat a corporate server to a short name. A dedicated
// search domain lets our server recognize and filter those queries.
int append_domains(sd_bus_message* m, const LinkDnsConfig& config) {
  int rc = sd_bus_message_open_container(m, 'a', "(sb)");
  for (const std::string& domain : config.domains) {
    if (rc >= 0) rc = sd_bus_message_append(m, "(sb)", domain.c_str(), 1);
  }
  if (rc >= 0) rc = sd_bus_message_append(m, "(sb)", config.search_domain.c_str(), 0);
  return rc < 0 ? rc : sd_bus_message_close_container(m);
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

std::unique_ptr<Resolved> Resolved::connect(std::string_view resolv_conf,
                                            std::string_view nsswitch_conf) {
  const io::AsInvoker invoker;
  sd_bus* bus = nullptr;
  if (!host_uses_resolved(resolv_conf, nsswitch_conf) || sd_bus_open_system(&bus) < 0)
    return nullptr;
  auto out = std::make_unique<Resolved>(bus);
  return out->is_running() ? std::move(out) : nullptr;
}

Resolved::Resolved(sd_bus* bus) : bus_(bus) {
  io::assert_may_block("D-Bus");
  (void)sd_bus_set_method_call_timeout(bus, kCallTimeoutMicroseconds);
  (void)sd_bus_add_match(bus, nullptr, kRestartMatch, on_bus_signal, &changed_);
  (void)sd_bus_add_match(bus, nullptr, kSettingsMatch, on_bus_signal, &changed_);
}

Resolved::~Resolved() { sd_bus_flush_close_unref(bus_); }

Result<void, Error> Resolved::set_link(const LinkDnsConfig& config) {
  config_ = config;
  const Append no = [](auto* m) { return sd_bus_message_append(m, "s", "no"); };
  const std::pair<const char*, Append> settings[] = {
      // A link inherits these two, but our server offers neither TLS nor signatures.
      {"SetLinkDNSOverTLS", no},
      {"SetLinkDNSSEC", no},
      {"SetLinkDNSEx", [&](auto* m) { return append_server(m, config.server); }},
      {"SetLinkDomains", [&](auto* m) { return append_domains(m, config); }},
      // Keeps unrelated queries away from our server.
      {"SetLinkDefaultRoute", [](auto* m) { return sd_bus_message_append(m, "b", 0); }}};
  for (const auto& [method, append] : settings) {
    if (auto done = call_for_link(bus_, method, config.link, append); !done) {
      revert(config.link);
      return done;
    }
  }
  return {};
}

int Resolved::fd() const { return sd_bus_get_fd(bus_); }

bool Resolved::take_changes() {
  while (sd_bus_process(bus_, nullptr) > 0) continue;
  return std::exchange(changed_, false);
}

bool Resolved::is_running() {
  io::assert_may_block("D-Bus");
  sd_bus_message* reply = nullptr;
  int owned = 0;
  int rc =
      sd_bus_call_method(bus_, "org.freedesktop.DBus", "/org/freedesktop/DBus",
                         "org.freedesktop.DBus", "NameHasOwner", nullptr, &reply, "s", kService);
  if (rc >= 0) rc = sd_bus_message_read(reply, "b", &owned);
  sd_bus_message_unref(reply);
  return rc >= 0 && owned != 0;
}

// The Domains property lists (interface, domain, routing only) for all links.
std::optional<bool> Resolved::is_set() {
  io::assert_may_block("D-Bus");
  sd_bus_message* reply = nullptr;
  if (sd_bus_get_property(bus_, kService, kPath, kManager, "Domains", nullptr, &reply, "a(isb)") <
      0)
    return std::nullopt;
  std::vector<std::string> missing = config_.domains;
  int link = 0;
  const char* domain = nullptr;
  int routing_only = 0;
  (void)sd_bus_message_enter_container(reply, 'a', "(isb)");
  while (sd_bus_message_read(reply, "(isb)", &link, &domain, &routing_only) > 0) {
    if (static_cast<std::uint32_t>(link) == config_.link) std::erase(missing, domain);
  }
  sd_bus_message_unref(reply);
  return missing.empty();
}

void Resolved::revert(std::uint32_t link) { (void)call_for_link(bus_, "RevertLink", link, {}); }

bool host_uses_resolved(std::string_view resolv_conf, std::string_view nsswitch_conf) {
  const auto has_line = [](std::string_view text, std::string_view key, std::string_view word) {
    std::istringstream lines{std::string(text)};
    for (std::string line; std::getline(lines, line);) {
      if (line.starts_with(key) && line.find(word) != line.npos) return true;
    }
    return false;
  };
  return has_line(resolv_conf, "nameserver", "127.0.0.53") ||
         has_line(resolv_conf, "nameserver", "127.0.0.54") ||
         has_line(nsswitch_conf, "hosts:", "resolve");
}

}  // namespace ginnel::daemon
