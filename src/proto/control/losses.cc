#include "proto/control/losses.h"

#include "proto/control/fields.h"

namespace ginnel::control {

Result<Losses, Drop> parse_losses(ConstBytes body) {
  Reader r(body);
  const Losses out{.sent = r.u32le(), .lost = r.u32le()};
  if (out.lost == 0 || out.lost > out.sent) return refused(r);
  return finish(r, out);
}

void encode(const Losses& losses, Writer& w) { w.u32le(losses.sent).u32le(losses.lost); }

}  // namespace ginnel::control
