// The encoding of records and of the messages that carry them. A struct lists its members in
// `fields()`, and they are encoded in that order:
//
//   integer, bool, enum   unsigned LEB128
//   time, duration        likewise, in nanoseconds
//   string, vector, map   count, then the elements
//   optional              0, or 1 and the value
//   variant               index, then the alternative
//   Appended              nothing, or the value
//
// decode() accepts only the bytes that encode() produces, so equal values have equal hashes.
#pragma once
#include <map>
#include <tuple>
#include <variant>
#include "base/instant.h"
#include "base/shared_bytes.h"
#include "crypto/keys.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::records {

template <class T>
struct Appended;

namespace detail {

// Wraps a type that has a parser and an encoder of its own, which `WireCodec<T>` names.
template <class T>
struct WireCodec;

class Encoder {
 public:
  ByteVector bytes;

  template <class T>
  void put(const T& value) {
    if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      auto rest = static_cast<std::uint64_t>(value);
      for (; rest >= 0x80; rest >>= 7) bytes.push_back(static_cast<std::byte>(rest | 0x80));
      bytes.push_back(static_cast<std::byte>(rest));
    } else if constexpr (requires { T::fields(value); }) {
      std::apply([&](const auto&... field) { (put(field), ...); }, T::fields(value));
    } else {
      put(wire::to_bytes(value));
    }
  }
  template <class T>
  void put(const std::vector<T>& list) {
    put(list.size());
    for (const T& element : list) put(element);
  }
  template <class K, class V>
  void put(const std::map<K, V>& map) {
    put(map.size());
    for (const auto& [key, value] : map) {
      put(key);
      put(value);
    }
  }
  template <class T>
  void put(const std::optional<T>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const Appended<T>& value) {
    if (value) put(*value);
  }
  template <class... T>
  void put(const std::variant<T...>& value) {
    put(value.index());
    std::visit([&](const auto& alternative) { put(alternative); }, value);
  }
  template <std::size_t N>
  void put(const std::array<std::uint8_t, N>& array) {
    append(bytes_of(array));
  }
  template <class Tag, std::size_t N>
  void put(const crypto::PublicValue<Tag, N>& value) {
    append(value.bytes());
  }
  void put(const ByteVector& blob) { put_blob(blob); }
  void put(const SharedBytes& blob) { put_blob(blob); }
  void put(Instant time) { put(time.ns); }
  void put(Nanoseconds duration) { put(duration.count()); }
  void put(const std::string& text) { put_blob(bytes_of(text)); }
  void put(const Address& address) { put_blob(address.wire()); }
  void put(const Endpoint& endpoint) {
    put(endpoint.address);
    put(endpoint.port);
  }
  void put(const Prefix& range) {
    put(range.address);
    put(range.length);
  }
  void put(const Id& id) {
    put(id.role());
    put(id.uuid());
  }

 private:
  void append(ConstBytes more) { bytes.insert(bytes.end(), more.begin(), more.end()); }
  void put_blob(ConstBytes blob) {
    put(blob.size());
    append(blob);
  }
};

// Values that are out of range decode to something else, which decode() then detects.
class Decoder {
 public:
  Reader reader;

  template <class T>
  void get(T& value) {
    if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      value = static_cast<T>(integer());
    } else if constexpr (requires { T::fields(value); }) {
      std::apply([&](auto&... field) { (get(field), ...); }, T::fields(value));
    } else {
      assign(value, WireCodec<T>::kParse(blob()));
    }
  }
  template <class T>
  void get(std::vector<T>& list) {
    for (std::uint64_t count = integer(); count > 0 && reader.ok(); --count)
      get(list.emplace_back());
  }
  template <class K, class V>
  void get(std::map<K, V>& map) {
    for (std::uint64_t count = integer(); count > 0 && reader.ok(); --count) {
      K key{};
      get(key);
      get(map[key]);
    }
  }
  template <class T>
  void get(std::optional<T>& value) {
    value.reset();
    if (integer() != 0) get(value.emplace());
  }
  template <class T>
  void get(Appended<T>& value) {
    value.reset();
    if (!reader.finished()) get(value.emplace());
  }
  template <class... T>
  void get(std::variant<T...>& value) {
    std::uint64_t index = integer();
    ((index-- == 0 ? get(value.template emplace<T>()) : void()), ...);
  }
  template <std::size_t N>
  void get(std::array<std::uint8_t, N>& array) {
    array = reader.array<N>();
  }
  template <class Tag, std::size_t N>
  void get(crypto::PublicValue<Tag, N>& value) {
    value = wire::read_key<crypto::PublicValue<Tag, N>>(reader);
  }
  void get(ByteVector& bytes) { bytes = to_vector(blob()); }
  void get(SharedBytes& bytes) { bytes = SharedBytes(blob()); }
  void get(Instant& time) { get(time.ns); }
  void get(Nanoseconds& duration) { duration = Nanoseconds(static_cast<std::int64_t>(integer())); }
  void get(std::string& text) { text = as_string_view(blob()); }
  void get(Address& address) {
    const ConstBytes bytes = blob();
    if (bytes.size() == 4 || bytes.size() == 16) address = Address::from_wire(bytes);
  }
  void get(Endpoint& endpoint) {
    get(endpoint.address);
    get(endpoint.port);
  }
  void get(Prefix& range) {
    get(range.address);
    get(range.length);
    range = Prefix::make(range.address, std::min<std::uint8_t>(range.length, 128));
  }
  void get(Role& role) { assign(role, wire::read_role(reader)); }
  void get(Id& id) { assign(id, wire::read_id(reader)); }

 private:
  std::uint64_t integer() {
    std::uint64_t out = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const std::uint64_t byte = reader.u8();
      out |= (byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return out;
  }
  ConstBytes blob() { return reader.take(static_cast<std::size_t>(integer())); }
  void assign(auto& value, auto parsed) {
    if (!parsed) return reader.fail();
    value = *std::move(parsed);
  }
};

}  // namespace detail

template <class... T>
ByteVector encode(const T&... values) {
  detail::Encoder out;
  (out.put(values), ...);
  return std::move(out.bytes);
}

// Returns nullopt unless `bytes` is exactly the encoding of a T.
template <class T>
std::optional<T> decode(ConstBytes bytes) {
  detail::Decoder in{Reader(bytes)};
  T out{};
  in.get(out);
  if (!in.reader.finished() || !equal(records::encode(out), bytes)) return std::nullopt;
  return out;
}

// Also returns nullopt if the value violates a constraint that the encoding does not express.
template <class T>
std::optional<T> decode(ConstBytes bytes, bool (*is_valid)(const T&)) {
  auto out = decode<T>(bytes);
  if (out && !is_valid(*out)) out.reset();
  return out;
}

}  // namespace ginnel::records
