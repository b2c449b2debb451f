// The ancillary data of each datagram (cmsg(3)): source address, TTL, ECN, segment size.
//
// Never allocates.
#pragma once
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstddef>

#include "base/bytes.h"
#include "io/udp_batch.h"

namespace ginnel::io {

// Writes the ancillary data for `message` and returns its size. `buffer` must be aligned for
// cmsghdr and large enough for all four items.
std::size_t write_control(const Outgoing& message, sa_family_t family, bool segment, Bytes buffer);
// Reads the ancillary data of a received datagram into local, segment_size and ecn.
void read_control(msghdr& header, Received& out);

}  // namespace ginnel::io
