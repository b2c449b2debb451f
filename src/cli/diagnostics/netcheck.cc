#include "cli/diagnostics/netcheck.h"

#include <algorithm>

namespace ginnel::diagnostics {
namespace {

NetcheckReport::Hub hub_report(const SurveyedHub& hub) {
  const ProbeResult& result = hub.result;
  NetcheckReport::Hub out{.name = hub.name,
                          .endpoint = result.endpoint.text(),
                          .rtt = result.rtt,
                          .black_hole = result.is_black_hole(),
                          .mapped = result.mapped ? result.mapped->text() : "",
                          .clock_offset = result.clock_offset};
  if (result.rtt) {
    out.state = "online";
    out.mtu = result.mtu_bytes;
  } else if (hub.is_reachable_by_tcp()) {
    out.state = "tcp";
  }
  return out;
}

bool is_family(const Address& address, bool v4) { return address.is_v4() == v4; }

NetcheckReport::Family family_report(const NetcheckInput& input, bool v4) {
  NetcheckReport::Family out;
  if (input.network) {
    const auto& hubs = input.survey.hubs;
    const Address destination =
        hubs.empty() ? runtime::kDefaultRouteProbe : hubs[0].result.endpoint.address;
    const auto uplink = runtime::uplink_toward(*input.network, destination, input.overlay);
    const auto own = runtime::reachable_addresses(*input.network, uplink).addresses;
    const auto found =
        std::ranges::find_if(own, [&](const Address& one) { return is_family(one, v4); });
    if (found != own.end()) out.address = found->text();
  }
  for (const SurveyedHub& hub : input.survey.hubs) {
    if (!is_family(hub.result.endpoint.address, v4)) continue;
    out.udp = out.udp.value_or(false) || hub.result.rtt.has_value();
    if (hub.result.mapped && out.mapped.empty()) out.mapped = hub.result.mapped->text();
  }
  return out;
}

NetcheckReport::Nat nat_report(const NetcheckInput& input) {
  if (!input.daemon_mapping.empty())
    return {{input.daemon_mapping, input.daemon_filtering}, "daemon"};
  const stun::NatClass own = input.survey.nat.value_or(stun::NatClass{});
  return {{std::string(mapping_name(own.mapping)), std::string(filtering_name(own.filtering))},
          "own socket"};
}

}  // namespace

NetcheckReport netcheck_report(const NetcheckInput& input) {
  NetcheckReport out{.tcp = tcp_results(input.survey),
                     .verdict = connectivity_summary(input.survey),
                     .nat = nat_report(input),
                     .ipv4 = family_report(input, true),
                     .ipv6 = family_report(input, false),
                     .clock_offset = input.survey.clock_offset()};
  for (const SurveyedHub& hub : input.survey.hubs) {
    out.hubs.push_back(hub_report(hub));
    if (const auto mtu = out.hubs.back().mtu) out.mtu = std::min(*mtu, out.mtu.value_or(*mtu));
  }
  for (const std::string& text : input.survey.unresolved) out.hubs.push_back({.name = text});
  if (!out.hubs.empty()) out.udp = input.survey.any_response();
  return out;
}

}  // namespace ginnel::diagnostics
