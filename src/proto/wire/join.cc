#include "proto/wire/join.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {

Result<Join, Drop> parse_join(ConstBytes body) {
  Reader r(body);
  const std::uint8_t version = r.u8();
  const Join out{read_blob16(r), read_blob16(r), version};
  if (version > kWireVersion || !r.finished()) return Fail(Drop::kBadVersion);
  return out;
}

void encode(const Join& join, Writer& w) {
  write_blob16(w.u8(join.version), join.records);
  write_blob16(w, join.enrollment);
}

}  // namespace ginnel::wire
