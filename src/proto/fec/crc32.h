#pragma once
#include "base/bytes.h"

namespace ginnel::fec {

/// CRC-32 as specified by IEEE 802.3 and used by zlib and memberlist.
std::uint32_t crc32(ConstBytes bytes);

}  // namespace ginnel::fec
