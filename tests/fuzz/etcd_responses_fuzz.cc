#include <cstdint>

#include "base/assert.h"
#include "runtime/etcd/messages.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel::etcd;
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  if (const auto snapshot = parse_snapshot(body)) {
    GINNEL_ASSERT(snapshot->offset + snapshot->master_revision <= kFenceMax);
    Transactions("net/").claim(*snapshot, snapshot->master, snapshot->master_lease, 0);
  }
  if (const auto lease = parse_lease(body)) {
    GINNEL_ASSERT(lease->ttl.count() >= 0);
    GINNEL_ASSERT(parse_lease(keep_alive(lease->id).body)->id == lease->id);
  }
  GINNEL_ASSERT(parse_auth_token(body).value_or("").find_first_of("\r\n") == body.npos);
  GINNEL_ASSERT(parse_error_text(body).find('\n') == body.npos);
  return 0;
}
