#include "proto/access/amendment.h"

#include "proto/control/fields.h"
#include "proto/control/signing.h"

namespace ginnel::access {

ByteVector Amendment::signed_bytes(const crypto::NetworkPublic& network) const {
  return control::signed_message("ginnel amendment v1",
                                 {network.bytes(), control::unsigned_bytes(*this)});
}

Result<Amendment, control::Drop> parse_amendment(ConstBytes body) {
  if (body.size() > Amendment::kBytesMax) return Fail(control::Drop::kTooLong);
  Reader r(body);
  const auto id = control::read_id(r);
  if (!id) return control::refused(r);
  Amendment out{*id, static_cast<Amendment::Kind>(r.u8()), r.u64le()};
  if (out.kind == Amendment::Kind::kTags) {
    auto tags = control::read_tags(r);
    if (!tags) return Fail(tags.error());
    out.tags = *std::move(tags);
  } else {
    out.name = text_of(control::read_text8(r));
    if (out.kind != Amendment::Kind::kName || !control::is_name(out.name))
      return control::refused(r);
  }
  out.signer = to_vector(control::read_blob16(r));
  out.signature = control::read_key<crypto::Signature>(r);
  return control::finish(r, std::move(out));
}

void encode_unsigned(const Amendment& message, Writer& w) {
  control::write_id(w, message.id);
  w.u8(static_cast<std::uint8_t>(message.kind)).u64le(message.version);
  if (message.kind == Amendment::Kind::kTags) {
    control::write_tags(w, message.tags);
  } else {
    control::write_text8(w, message.name);
  }
  control::write_blob16(w, message.signer);
}

void encode(const Amendment& message, Writer& w) {
  encode_unsigned(message, w);
  w.put(message.signature.bytes());
}

}  // namespace ginnel::access
