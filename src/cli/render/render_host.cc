#include "cli/render/render_host.h"

#include <algorithm>
#include <cstdio>

#include "base/printable.h"
#include "base/problems.h"
#include "cli/render/humanize.h"
#include "cli/render/table.h"

namespace ginnel::cli {
namespace {

using diagnostics::NetcheckReport;

constexpr std::size_t kLabelColumn = 10;

std::string severity_cell(Severity severity, const Style& style) {
  std::string out(severity_name(severity));
  out.resize(kLabelColumn, ' ');
  const char* code = severity == Severity::kOk        ? "32"
                     : severity == Severity::kWarning ? "33"
                                                      : "31";
  return colored(out, style, code);
}

std::string labeled(std::string label, const std::string& text) {
  label.resize(kLabelColumn, ' ');
  return label + printable(text) + "\n";
}

std::string offset_text(const NetcheckReport::Hub& row) {
  const auto offset = row.clock_offset;
  if (!offset) return "-";
  return (*offset < 0s ? "-" : "+") + rtt_text(std::chrono::abs(*offset));
}

std::string clock_text(const NetcheckReport& report) {
  const auto offset = report.clock_offset;
  if (!offset) return "not checked (needs a reachable remote hub)";
  return "hub is " + rtt_text(std::chrono::abs(*offset)) + (*offset < 0s ? " behind" : " ahead");
}

std::string family_text(const NetcheckReport::Family& family) {
  std::string out = family.address.empty() ? "no address" : family.address;
  if (!family.mapped.empty()) out += ", seen as " + family.mapped;
  if (family.udp == false) out += ", no hub reachable over UDP";
  return out;
}

std::string nat_line(const NetcheckReport::Nat& nat) {
  return nat_text(nat.mapping, nat.filtering) + " (mapping " + nat.mapping + ", filtering " +
         nat.filtering + "; measured on the " +
         (nat.of == "daemon" ? "daemon's socket" : "netcheck socket") + ")";
}

std::string udp_text(const NetcheckReport& report) {
  if (!report.udp) return "no hub is known yet";
  if (*report.udp) return "ok";
  const bool has_tcp = std::ranges::count(report.hubs, "tcp", &NetcheckReport::Hub::state) > 0;
  return has_tcp ? "blocked" : "blocked, or no hub is up";
}

std::string tcp_lines(const NetcheckReport& report) {
  if (report.verdict.empty()) return "";
  const auto& [port, https, proxy] = report.tcp;
  return labeled("TCP", port ? port->text : "not tried") +
         labeled("TCP 443",
                 https ? https->text : "not tried: no hub listens on this port (hub.tcp)") +
         labeled("proxy", proxy ? proxy->text : "none") + labeled("summary", report.verdict);
}

// Advice is shown only for symmetric NATs; hole punching handles the others.
std::string port_mapping_lines(const NetcheckReport& report) {
  if (!report.port_mapping) return "";
  const std::string& state = report.port_mapping->state;
  const std::string nat = report.nat.mapping;
  std::string out = labeled("port map", report.port_mapping->text);
  if ((state == "silent" || state == "refused") && (nat == "adm" || nat == "apdm")) {
    out += labeled("",
                   "-> for direct paths, enable UPnP on the router, or forward a UDP port manually "
                   "and set node.public");
  }
  return out;
}

std::string mtu_cell(const NetcheckReport::Hub& row) {
  const auto mtu = row.mtu;
  if (!mtu) return "-";
  return std::to_string(*mtu) + (row.black_hole ? "!" : "");
}

}  // namespace

std::string render_checks(const diagnostics::Diagnosis& diagnosis, const Style& style) {
  std::string out;
  for (const std::string& line : diagnosis.fixes) out += printable(line) + "\n";
  for (const diagnostics::Check& check : diagnosis.checks) {
    out += severity_cell(check.severity, style) + printable(check.text);
    if (check.severity != Severity::kOk) out += " [" + check.code.name() + "]";
    out += "\n";
    if (!check.fix.empty())
      out += std::string(kLabelColumn, ' ') + "-> " + printable(check.fix) + "\n";
  }
  return out;
}

std::string render_netcheck(const NetcheckReport& report) {
  const auto mtu = report.mtu;
  std::string out = labeled("UDP", udp_text(report));
  out += tcp_lines(report);
  out += labeled("NAT", nat_line(report.nat));
  out += labeled("IPv4", family_text(report.ipv4));
  out += labeled("IPv6", family_text(report.ipv6));
  out += port_mapping_lines(report);
  out += labeled("MTU", mtu ? std::to_string(*mtu) + " bytes to the hubs" : "-");
  out += labeled("clock", clock_text(report));
  if (report.hubs.empty()) return out;
  Table table({"HUB", "ENDPOINT", "STATE", "RTT", "MTU", "CLOCK"});
  for (const NetcheckReport::Hub& hub : report.hubs) {
    table.add({printable(hub.name), or_dash(hub.endpoint), hub.state, rtt_text(hub.rtt),
               mtu_cell(hub), offset_text(hub)});
  }
  return out + "\n" + table.text();
}

}  // namespace ginnel::cli
