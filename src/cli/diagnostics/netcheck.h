// Builds the `ginnel netcheck` report from survey results.
#pragma once

#include "cli/diagnostics/survey.h"
#include "cli/diagnostics/tcp_survey.h"
#include "local_api/doc/status.h"
#include "runtime/engine/host_network.h"

namespace ginnel::diagnostics {

struct NetcheckInput {
  const Survey& survey;
  const runtime::HostNetwork* network = nullptr;  // null if unavailable
  std::vector<Address> overlay;                   // excluded from the host's addresses
  // NAT behavior observed by the running daemon. If empty, the survey's result is used.
  std::string daemon_mapping;
  std::string daemon_filtering;
};

// Unknown values are null in JSON.
struct NetcheckReport {
  struct Nat : doc::Nat {
    std::string of;  // "daemon" or "own socket"
    GINNEL_FIELDS(mapping, filtering, of)
  };
  struct Family {
    std::string address;
    std::optional<bool> udp;  // unset if no hub of this address family is known
    std::string mapped;
    GINNEL_FIELDS((address, or_null), udp, (mapped, or_null))
  };
  struct Hub {
    std::string name;
    std::string endpoint;
    std::string state = "down";
    std::optional<Nanoseconds> rtt;
    std::optional<std::size_t> mtu;
    bool black_hole = false;
    std::string mapped;
    std::optional<Nanoseconds> clock_offset;
    GINNEL_FIELDS(name, (endpoint, or_null), state, rtt, mtu, black_hole, (mapped, or_null),
                  clock_offset)
  };

  std::optional<bool> udp;
  TcpResults tcp;
  std::string verdict;
  Nat nat;
  Family ipv4;
  Family ipv6;
  std::optional<std::size_t> mtu;  // the smallest to any hub
  std::optional<Nanoseconds> clock_offset;
  std::vector<Hub> hubs;
  std::optional<portmap::Report> port_mapping;  // left to the caller
  GINNEL_FIELDS(udp, tcp, verdict, nat, ipv4, ipv6, mtu, clock_offset, hubs, port_mapping)
};

NetcheckReport netcheck_report(const NetcheckInput& input);

}  // namespace ginnel::diagnostics
