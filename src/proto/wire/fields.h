// Codecs for common field types. Readers return nullopt for invalid values; truncation is reported
// through the Reader. Never allocates.
#pragma once
#include <ginnel/id.h>
#include <ginnel/result.h>

#include <optional>
#include <string_view>
#include <utility>

#include "base/address.h"
#include "base/reader.h"
#include "base/writer.h"
#include "proto/wire/drop.h"

namespace ginnel::wire {

inline constexpr std::size_t kIdBytes = 17;        // role letter, UUID
inline constexpr std::size_t kEndpointBytes = 18;  // address 16, port 2
inline constexpr std::size_t kNameBytesMax = 63;   // one DNS label
inline constexpr std::size_t kHostPortBytesMax = 255;
inline constexpr std::size_t kCertificateBytesMax = 2560;  // see proto/records/certificate.h

// Puts `w` into the error state. For encoders given a value that cannot be represented.
inline void fail(Writer& w) { (void)w.claim(w.remaining() + 1); }

inline ConstBytes read_text8(Reader& r) { return r.take(r.u8()); }
inline ConstBytes read_blob16(Reader& r) { return r.take(r.u16le()); }
void write_text8(Writer& w, std::string_view text);  // fails above 255 bytes
void write_blob16(Writer& w, ConstBytes blob);       // fails above 65535 bytes

template <class Key>
Key read_key(Reader& r) {
  return Key::from(r.take(Key{}.bytes().size())).value_or(Key{});
}

std::optional<Role> read_role(Reader& r);
std::optional<Id> read_id(Reader& r);
void write_id(Writer& w, const Id& id);

Endpoint read_endpoint(Reader& r);
void write_endpoint(Writer& w, const Endpoint& endpoint);
// Family, 4- or 16-byte address, port. Rejects IPv4-mapped addresses to keep the encoding
// canonical.
std::optional<Endpoint> read_compact_endpoint(Reader& r);
void write_compact_endpoint(Writer& w, const Endpoint& endpoint);

// Host bits must be zero.
bool is_ipv4_range(const Prefix& range);

// Returns true for a lowercase DNS label: 1 to 63 of [a-z0-9-], not starting or ending with '-'.
bool is_valid_name(std::string_view text);
// 1 to 63 characters from a-z, 0-9 and ".-_+@", starting with a letter or digit. Uppercase is
// excluded so that an offboarding or a rule cannot miss another spelling.
bool is_valid_owner(std::string_view name);
// Also requires at most one @, so that the domain is unambiguous. Stored records may have more.
bool is_valid_new_owner(std::string_view name);
// Checks only that `text` is 1 to 255 printable, non-space ASCII characters.
bool is_host_port(std::string_view text);

// Returns `value` if the input was consumed exactly.
template <class T>
Result<T, Drop> finish(const Reader& r, T value) {
  if (!r.ok()) return Fail(Drop::kTooShort);
  if (r.remaining() > 0) return Fail(Drop::kTrailing);
  return value;
}
// Reader returns zeros past the end, so report truncation in preference to a bad field.
inline Fail<Drop> parse_error(const Reader& r, Drop reason = Drop::kBadField) {
  return Fail(r.ok() ? reason : Drop::kTooShort);
}

}  // namespace ginnel::wire
