#include "proto/wire/datagram.h"

#include "proto/wire/fields.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

Result<Datagram, Drop> parse_datagram(ConstBytes body) {
  Reader r(body);
  Datagram out;
  out.channel = as_string_view(read_text8(r));
  if (out.channel.empty()) return parse_error(r);
  if (out.channel.size() > kChannelBytesMax) return Fail(Drop::kTooLong);
  if (has_control_character(out.channel)) return parse_error(r);
  out.data = r.rest();
  return out;
}

void encode(const Datagram& datagram, Writer& w) {
  if (datagram.channel.empty() || datagram.channel.size() > kChannelBytesMax) return fail(w);
  write_text8(w, datagram.channel);
  w.put(datagram.data);
}

}  // namespace ginnel::wire
