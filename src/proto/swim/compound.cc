#include "proto/swim/compound.h"

#include "base/assert.h"
#include "proto/swim/wire.h"

namespace ginnel::swim {

void write_compound(std::span<const ByteVector> messages, ByteVector& out) {
  GINNEL_ASSERT(!messages.empty());
  GINNEL_ASSERT(messages.size() <= kCompoundPartsMax);
  out.push_back(static_cast<std::byte>(MessageType::kCompound));
  out.push_back(static_cast<std::byte>(messages.size()));
  for (const ByteVector& message : messages) {
    GINNEL_ASSERT(!message.empty());  // an empty part makes memberlist 0.2.2 panic
    GINNEL_ASSERT(message.size() <= 0xffff);
    out.push_back(static_cast<std::byte>(message.size() >> 8));
    out.push_back(static_cast<std::byte>(message.size()));
  }
  for (const ByteVector& message : messages) out.insert(out.end(), message.begin(), message.end());
}

}  // namespace ginnel::swim
