// `ginnel help TOPIC`.
#include <array>

#include "cli/help/help.h"

namespace ginnel::cli {
namespace {

struct Topic {
  std::string_view name;
  std::string_view text;
};

constexpr std::array kTopics = {
    Topic{"exit-codes",
          "Exit codes\n\n"
          "    0  ok\n"
          "    1  failed\n"
          "    2  usage\n"
          "    3  daemon not running\n"
          "    4  permission denied\n"
          "    5  no such peer or key\n"
          "    6  unreachable or timed out\n"
          "    7  config invalid\n"
          "    8  degraded (status --check, doctor)\n"
          "    9  no quorum or not Master\n"
          "   10  a write may or may not have been applied\n"
          "  130  interrupted\n"
          "  141  broken pipe\n"},
    Topic{"environment",
          "Environment\n\n"
          "  GINNEL_DIR    node directory, same as --dir\n"
          "  GINNEL_TOKEN  join token, if --token-file is not given\n"
          "  GINNEL_PASSPHRASE, GINNEL_ROOT_PASSPHRASE, GINNEL_NEW_PASSPHRASE\n"
          "                see `ginnel admin passphrase --help`\n"
          "  GINNEL_LOG    log level: trace, debug, info, warn, error\n"
          "  NO_COLOR      disable colored output\n"},
    Topic{"errors",
          "Errors\n\n"
          "Errors are printed to stderr as two lines: the cause with an error code, and\n"
          "a suggested next step. With --json, they are printed as one document:\n\n"
          "  {\"v\":1,\"error\":{\"code\",\"text\",\"hint\",\"exit\"}}\n\n"
          "It may also have \"remedy\" and \"remedy_arguments\", which identify the hint.\n"
          "`ginnel help E_CODE` explains each code.\n"},
    Topic{"directories",
          "Directories\n\n"
          "With --dir DIR (or GINNEL_DIR), all of a node's files are in DIR, so several\n"
          "nodes can run on one machine:\n\n"
          "  DIR/ginnel.toml  configuration\n"
          "  DIR/state/       keys and persistent state (mode 0700)\n"
          "  DIR/ginnel.sock  control socket, while the daemon is running\n\n"
          "The defaults are /etc/ginnel, /var/lib/ginnel and /run/ginnel for root, and\n"
          "the XDG directories for other users. Users without their own node connect to\n"
          "the one in /run/ginnel, which requires a group named in [control].\n"},
    Topic{"paths",
          "Paths: how packets reach a peer\n\n"
          "  lan        over a local subnet\n"
          "  direct     to the peer's own or mapped address\n"
          "  punched    through NAT hole punching\n"
          "  direct-tcp over TCP, when UDP is blocked or throttled\n"
          "  relay-udp  relayed by a hub or a peer relay\n"
          "  relay-tcp  through a relay that this node reaches over TCP\n"
          "  none       no session yet, or all paths have failed\n\n"
          "Traffic is relayed at first, while direct paths are probed in the background.\n"
          "`ginnel why PEER` shows each attempt.\n"},
    Topic{"repair",
          "Link repair: throughput on lossy links\n\n"
          "TCP treats packet loss as congestion and slows down. When that hurts, the node\n"
          "retransmits lost packets before TCP notices. No configuration is needed.\n"
          "`ginnel status` shows the state of outgoing traffic to each peer:\n\n"
          "  on +8%  repair is active, with 8% overhead\n"
          "  paced   paced at the path's rate, small packets first, but not repaired\n"
          "  off     too little loss or traffic, or link.repair is \"off\"\n\n"
          "While repair is on, the LOSS column covers roughly the last 1000 packets sent,\n"
          "so it is imprecise on a node that mostly receives. While repair is off, LOSS\n"
          "is measured by the node's background pings. Losses expire after two minutes.\n\n"
          "Once about 15000 packets have arrived without loss, repair waits a minute and\n"
          "then turns off.\n\n"
          "  ginnel why PEER    show loss, recovered packets and why repair is on\n"
          "  iperf3 -c PEER     measure throughput (run `iperf3 -s` on the peer)\n\n"
          "To reduce latency, repair also sends redundant data, up to link.overhead_max.\n"
          "Retransmissions do not count toward this limit. Small packets get an extra\n"
          "10 KB/s, or 30 KB/s under burst loss unless you have lowered the limit.\n"},
};

constexpr auto kNames = [] {
  std::array<std::string_view, kTopics.size() + 1> out = {"config"};
  for (std::size_t i = 0; i < kTopics.size(); ++i) out[i + 1] = kTopics[i].name;
  return out;
}();

}  // namespace

std::span<const std::string_view> topics() { return kNames; }

std::string topic_help(std::string_view topic) {
  if (topic == "config") return config_help();
  for (const Topic& entry : kTopics) {
    if (entry.name == topic) return std::string(entry.text);
  }
  return "";
}

}  // namespace ginnel::cli
