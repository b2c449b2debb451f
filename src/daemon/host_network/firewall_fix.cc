#include "daemon/host_network/firewall_fix.h"

#include <fstream>

#include "base/internet.h"
#include "io/as_invoker.h"

namespace ginnel::daemon {
namespace {

// One rule, in the syntax of each program.
struct Exemption {
  std::string ufw, iptables, nft;
};

std::vector<Exemption> exemptions(NftHook hook, const std::string& device) {
  if (hook == NftHook::kForward) {
    return {{"route allow in on " + device, "FORWARD -i " + device, "iifname " + device},
            {"route allow out on " + device, "FORWARD -o " + device, "oifname " + device}};
  }
  const std::string port = std::to_string(kOverlayDnsPort);
  const auto dns = [&](const std::string& protocol) {
    return Exemption{"allow in on " + device + " proto " + protocol + " to any port " + port,
                     "INPUT -i " + device + " -p " + protocol + " --dport " + port,
                     "iifname " + device + " " + protocol + " dport " + port};
  };
  return {dns("udp"), dns("tcp")};
}

bool file_has_line(const char* path, std::string_view wanted) {
  const io::AsInvoker invoker;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    if (line == wanted) return true;
  }
  return false;
}

std::vector<NftChain> foreign_filters(NftHook hook, bool is_v4) {
  std::vector<NftChain> out = chains_at(hook);
  std::erase_if(out, [&](const NftChain& entry) {
    return entry.family == (is_v4 ? "ip6" : "ip") || entry.table.starts_with("ginnel") ||
           entry.table == "mangle" || entry.table == "nat" || entry.table == "security";
  });
  return out;
}

}  // namespace

// The counters do not reveal which chain drops a packet, so this covers every candidate.
std::string firewall_fix(NftHook hook, const std::string& device, bool is_v4) {
  const std::vector<NftChain> filters = foreign_filters(hook, is_v4);
  if (std::ranges::count(filters, "firewalld", &NftChain::table) > 0) {
    return "firewall-cmd --permanent --zone=trusted --add-interface=" + device +
           " && firewall-cmd --reload";
  }
  const bool has_ufw = file_has_line("/etc/ufw/ufw.conf", "ENABLED=yes");
  // Only root can read the list of legacy tables.
  const bool has_legacy =
      filters.empty() ||
      file_has_line(is_v4 ? "/proc/net/ip_tables_names" : "/proc/net/ip6_tables_names", "filter");
  const std::string iptables = is_v4 ? "iptables" : "ip6tables";
  std::string out;
  const auto add = [&](const std::string& command) {
    out += (out.empty() ? "" : " && ") + command;
  };
  for (const Exemption& rule : exemptions(hook, device)) {
    if (has_ufw) add("ufw " + rule.ufw);
    if (has_legacy && !has_ufw) add(iptables + "-legacy -I " + rule.iptables + " -j ACCEPT");
    for (const auto& [family, table, name] : filters) {
      if (family == "inet" || table != "filter" || !rule.iptables.starts_with(name)) {
        add("nft insert rule " + family + " " + table + " " + name + " " + rule.nft + " accept");
      } else if (!has_ufw) {
        add(iptables + "-nft -I " + rule.iptables + " -j ACCEPT");
      }
    }
  }
  return out;
}

}  // namespace ginnel::daemon
