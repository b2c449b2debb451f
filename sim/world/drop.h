// Reasons for dropping a packet, counted by Fabric::dropped().
#pragma once
#include <cstdint>
#include <string_view>

namespace ginnel::sim {

enum class DropReason : std::uint8_t {
  kLoss,       // random or burst loss
  kQueueFull,  // link queue overflow
  kLinkDown,   // partition, path cut or link failure
  kTooBig,     // larger than a link's MTU (DF is always set)
  kTtlExpired,
  kNoRoute,         // unknown destination address
  kBadSource,       // source address is not local
  kNatNoMapping,    // no mapping for the destination port
  kNatFiltered,     // the mapping does not admit this remote
  kNatBlocked,      // the NAT blocks all UDP
  kNatNoHairpin,    // the NAT does not support hairpinning
  kNatFull,         // out of ports or table entries
  kNatLocal,        // consumed by the NAT itself (Unsolicited::kAccept)
  kNoSocket,        // the machine has no socket on this port
  kMachineDown,     // crashed, or not started
  kTooManyPackets,  // packet pool exhausted
  kCount,
};

std::string_view drop_name(DropReason reason);

}  // namespace ginnel::sim
