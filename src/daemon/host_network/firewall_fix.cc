#include "daemon/host_network/firewall_fix.h"

#include <fstream>
#include <set>

#include "base/internet.h"
#include "base/join_text.h"
#include "daemon/host_network/iptables.h"
#include "io/as_invoker.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kOptInCommand =
    "ginnel config set tun.open_firewall yes && ginnel config reload";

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

std::string firewalld_command(const std::string& device) {
  return "firewall-cmd --permanent --zone=trusted --add-interface=" + device +
         " && firewall-cmd --reload";
}

bool is_ufw_enabled() { return file_has_line("/etc/ufw/ufw.conf", "ENABLED=yes"); }

// Otherwise it uses iptables-legacy.
bool ufw_uses_nftables() { return has_rule_with({"ip", "filter", "INPUT"}, "ufw-"); }

// Only root can read the list of legacy tables.
bool has_legacy_filter(bool is_v4) {
  return file_has_line(is_v4 ? "/proc/net/ip_tables_names" : "/proc/net/ip6_tables_names",
                       "filter");
}

}  // namespace

// The counters do not reveal which chain drops a packet, so this covers every candidate.
std::string firewall_fix(NftHook hook, const std::string& device, bool is_v4,
                         OpenFirewall setting) {
  std::vector<NftChain> filters = foreign_filters(hook, is_v4);
  const bool has_effect = setting != OpenFirewall::kNoEffect;
  const bool needs_ufw = is_ufw_enabled() && !(has_effect && ufw_uses_nftables());
  std::vector<std::string> commands;
  if (has_effect || needs_ufw) {
    const bool had_iptables = std::erase_if(filters, is_iptables_chain) > 0;
    if (had_iptables && setting == OpenFirewall::kOff) commands.emplace_back(kOptInCommand);
  }
  if (std::ranges::count(filters, "firewalld", &NftChain::table) > 0) {
    commands.push_back(firewalld_command(device));
    return join_text(commands, " && ");
  }
  const bool needs_legacy =
      !needs_ufw && ((filters.empty() && commands.empty()) || has_legacy_filter(is_v4));
  const std::string legacy = is_v4 ? "iptables-legacy" : "ip6tables-legacy";
  for (const Exemption& rule : exemptions(hook, device)) {
    if (needs_ufw) commands.push_back("ufw " + rule.ufw);
    if (needs_legacy) commands.push_back(legacy + " -I " + rule.iptables + " -j ACCEPT");
    for (const NftChain& chain : filters) {
      commands.push_back("nft insert rule " + chain.family + " " + chain.table + " " + chain.name +
                         " " + rule.nft + " accept");
    }
  }
  const bool is_permanent = !needs_legacy && filters.empty();
  return join_text(commands, " && ") + (is_permanent ? "" : " # add this to your saved rules too");
}

std::string describe_firewalls(const std::string& device, bool opens_firewall) {
  std::set<std::string> covered, others;
  std::vector<std::string> advice;
  bool has_iptables = false, has_firewalld = false;
  for (const NftHook hook : {NftHook::kInput, NftHook::kForward}) {
    for (const bool is_v4 : {true, false}) {
      for (const NftChain& chain : foreign_filters(hook, is_v4)) {
        if (!chain.drops_by_default && !has_rule_with(chain, "")) continue;
        if (is_iptables_chain(chain)) {
          has_iptables = true;
          if (has_rule_with(chain, "DOCKER")) covered.insert("Docker");
        } else if (chain.table == "firewalld") {
          has_firewalld = true;
        } else {
          others.insert("nftables table " + chain.table);
        }
      }
    }
  }
  const bool has_legacy = has_legacy_filter(true) || has_legacy_filter(false);
  if (has_legacy) others.insert("iptables-legacy");
  if (is_ufw_enabled()) (has_legacy && !ufw_uses_nftables() ? others : covered).insert("ufw");
  if (has_iptables && covered.empty()) covered.insert("iptables");

  if (!covered.empty()) {
    advice.push_back(join_text(covered, " and ") +
                     (opens_firewall
                          ? " (tun.open_firewall is on)"
                          : " (to allow what Ginnel serves: " + std::string(kOptInCommand) + ")"));
  }
  if (has_firewalld)
    advice.push_back("firewalld (to allow all of " + device + ": " + firewalld_command(device) +
                     ")");
  if (!others.empty())
    advice.push_back(join_text(others, " and ") + " (allow what Ginnel serves yourself)");
  return join_text(advice, ", ");
}

}  // namespace ginnel::daemon
