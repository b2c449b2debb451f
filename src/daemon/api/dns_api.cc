#include "daemon/api/dns_api.h"

#include "daemon/daemon.h"
#include "daemon/dns/settings_file.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;

template <class T>
json dns_lists_json(const wire::DnsSettings::ByName<std::vector<T>>& table) {
  json out = json::object();
  for (const auto& [name, list] : table) {
    for (const T& item : list) out[name].push_back(item.text());
  }
  return out;
}

std::vector<std::string> dns_name_warnings(const NameTable::Sources& sources) {
  const wire::DnsSettings& settings = sources.settings;
  const auto is_defined = [&](const std::string& name) {
    return settings.records.contains(name) || settings.aliases.contains(name);
  };
  std::vector<std::string> out;
  for (const auto& [name, addresses] : sources.members) {
    if (is_defined(name)) out.push_back(name + " hides the member of the same name");
  }
  for (const std::string& name : sources.underlay_names) {
    if (is_defined(wire::canonical_dns_name(name)))
      out.push_back(name + " is ignored, because this node needs that name to connect");
  }
  for (const auto& [name, target] : settings.aliases) {
    if (!is_defined(target) && !sources.members.contains(target))
      out.push_back(name + " points to " + target + ", which is not a known member or record");
  }
  return out;
}

}  // namespace

bool DnsApi::handle_request(const local_api::Request& request, const json& body,
                            const local_api::Responder& responder) {
  const std::string call = request.method + " " + request.target;
  if (call == "GET /v1/dns") return responder.ok(dump(show())), true;
  if (call != "POST /v1/dns/set") return false;
  daemon_.admin().run(body, [=, this] { return set(body); }, admin::respond_to(responder));
  return true;
}

json DnsApi::show() const {
  const wire::DnsSettings& settings = daemon_.node().dns();
  json out{{"v", 1},
           {"records", dns_lists_json(settings.records)},
           {"aliases", settings.aliases},
           {"split", dns_lists_json(settings.split)},
           {"published_in", nullptr},
           {"warnings", warnings()}};
  if (const NamePublisher* publisher = daemon_.name_publisher())
    out["published_in"] = publisher->uses_hosts_file() ? kHostsPath : "systemd-resolved";
  return out;
}

std::vector<std::string> DnsApi::warnings() const {
  const NameTable::Sources sources = daemon_.overlay_dns().sources();
  std::vector<std::string> out = dns_name_warnings(sources);
  const NamePublisher* publisher = daemon_.name_publisher();
  if (publisher && publisher->uses_hosts_file() && !sources.settings.split.empty())
    out.emplace_back(kNoSplitDnsInHosts);
  for (const Error& problem : daemon_.split_dns_problems())
    out.push_back(problem.text + "; " + problem.hint);
  return out;
}

Result<json, Error> DnsApi::set(const json& body) {
  // A missing field must not be treated as empty settings.
  if (!child(body, "toml").is_string()) return Fail(local_api::malformed_request_error());
  auto settings = load_dns_settings(string_at(body, "toml"));
  if (!settings) {
    Error error{settings.error().front().code, "the DNS settings were not changed",
                "ginnel dns set --help"};
    for (const config::Problem& problem : settings.error())
      error.text += "\n" + config::format_problem(string_at(body, "file", "-"), problem);
    return Fail(std::move(error));
  }
  // Equal settings are signed too, in order to supersede a version that this node has not seen.
  const bool changed = *settings != daemon_.node().dns();
  const auto done = daemon_.node().admin().set_dns(io::now(), *std::move(settings));
  if (!done) return Fail(done.error());
  json out = show();
  out["changed"] = changed;
  return out;
}

}  // namespace ginnel::daemon
