#include "proto/acl/messages.h"

#include "proto/wire/fields.h"

namespace ginnel::acl {

Result<Denied, wire::Drop> parse_denied(ConstBytes body) {
  Reader r(body);
  const auto set = static_cast<RuleSource>(r.u8());
  const std::string_view text = as_string_view(wire::read_text8(r));
  const auto service = Service::parse(text);
  if (!service || service->text() != text || set < RuleSource::kNetwork || set > RuleSource::kLocal)
    return wire::parse_error(r);
  return wire::finish(r, Denied{set, *service});
}

void encode(const Denied& message, Writer& w) {
  wire::write_text8(w.u8(static_cast<std::uint8_t>(message.set)), message.service.text());
}

}  // namespace ginnel::acl
