// Signatures cover a domain separation label, a context, and the message bytes that precede the
// signature. These helpers allocate, so avoid them on the per-packet path.
#pragma once
#include <initializer_list>
#include <string_view>

#include "proto/wire/codec.h"

namespace ginnel::wire {

ByteVector make_signing_input(std::string_view label, std::initializer_list<ConstBytes> parts);

// Returns an empty vector if `message` exceeds T::kBytesMax (a caller bug).
template <class T>
ByteVector to_bytes(const T& message) {
  ByteVector out(T::kBytesMax);
  Writer w(out);
  encode(message, w);
  out.resize(w.ok() ? w.size() : 0);
  return out;
}

// Like to_bytes(), but omits the signature.
template <class T>
ByteVector unsigned_bytes(const T& message) {
  ByteVector out(T::kBytesMax);
  Writer w(out);
  encode_unsigned(message, w);
  out.resize(w.ok() ? w.size() : 0);
  return out;
}

}  // namespace ginnel::wire
