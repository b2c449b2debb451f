// Several messages in one datagram (memberlist compoundMsg). Unpacker parses them.
//
//    0    1       2                     2 + 2 x count
//    +----+-------+---------------------+-----------------------------+
//    | 07 | count | count x u16 lengths | the messages, back to back  |   big-endian
//    +----+-------+---------------------+-----------------------------+
#pragma once
#include <ginnel/result.h>

#include "base/bytes.h"

namespace ginnel::swim {

inline constexpr std::size_t kCompoundPartsMax = 255;
inline constexpr std::size_t kCompoundHeaderBytes = 2;
inline constexpr std::size_t kCompoundPartBytes = 2;  // overhead per message

// Appends a compound of 1 to 255 messages, each of 1 to 65535 bytes.
void write_compound(std::span<const ByteVector> messages, ByteVector& out);

}  // namespace ginnel::swim
