// Validates MemberlistOptions and converts them to internal types. Errors are kUsage and name the
// option.
#pragma once
#include <ginnel/memberlist.h>

#include "gossip/datagram_transport.h"
#include "proto/swim/agent.h"

namespace ginnel::gossip {

Result<swim::AgentConfig, Error> to_agent_config(const MemberlistOptions& options);
Result<crypto::AesKey, Error> parse_key(std::span<const std::byte> bytes);
Result<std::vector<crypto::AesKey>, Error> parse_keys(const std::vector<Data>& keys);
Result<TransportKind, Error> parse_transport_kind(const std::string& protocol);

// Parses ADDR or ADDR:PORT; host names are rejected. `option` is used in the error message.
Result<Endpoint, Error> parse_endpoint(const std::string& text, std::string_view option,
                                       std::uint16_t default_port);
// Returns `advertise` if set, else the bind address, else the host's private address. Port 0 stands
// for the bound port.
Result<Endpoint, Error> advertise_endpoint(const MemberlistOptions& options, const Endpoint& bind);

}  // namespace ginnel::gossip
