// Parses and encodes a message from one description of its layout.
//
//   struct Cancel {
//     std::uint64_t message_id = 0;
//     static void layout(auto& codec, auto& x) {
//       codec(x.message_id);
//       codec.require(x.message_id != 0);
//     }
//   };
//   const auto cancel = parse<Cancel>(body);
//
// `codec` is a Decoder or an Encoder. Calling it handles each argument according to its type:
//
//   integer, enum       little-endian, in the size of the type
//   bool                0 or 1
//   string              text8
//   Id, Endpoint        see fields.h
//   Prefix              address 16, length u8
//   optional            0, or 1 and the value
//   vector              the elements, up to the end of the message
//
// Parsed spans and string views borrow from the input.
#pragma once
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "proto/wire/fields.h"

namespace ginnel::wire {

// After the first error, all further fields are zero or empty.
class Decoder {
 public:
  explicit Decoder(ConstBytes bytes) : r_(bytes), size_(bytes.size()) {}

  void operator()(auto&... values) { (get(values), ...); }
  void u16be(std::uint16_t& value) { value = r_.u16be(); }
  void u24(std::uint32_t& value) { value = r_.u24le(); }
  void blob16(ConstBytes& bytes) { bytes = read_blob16(r_); }
  void blob16(std::string& text) { text = as_string_view(read_blob16(r_)); }
  void rest(ConstBytes& bytes) { bytes = r_.rest(); }
  template <class Key>
  void key(Key& value) {
    value = read_key<Key>(r_);
  }
  // One byte, starting at bit 0. The other bits must be zero.
  void flags(auto&... values) {
    unsigned bits = r_.u8();
    for (bool* value : {&values...}) *value = (std::exchange(bits, bits >> 1) & 1) != 0;
    require(bits == 0);
  }
  void zeros(std::size_t count) { require(std::ranges::all_of(r_.take(count), is_zero)); }
  // Zeros up to the end of the message.
  void padding(std::size_t& count) { zeros(count = r_.remaining()); }
  // A count u8, and the elements. Those of a set must ascend.
  void list(auto& items, std::size_t count_max) {
    std::size_t count = r_.u8();
    require(count <= count_max, Drop::kTooMany);
    for (; count > 0 && r_.ok(); --count) append(items);
  }
  // The alternative with this index, which precedes it somewhere in the message.
  template <class... T>
  void alternative(std::size_t index, std::variant<T...>& value) {
    require(index < sizeof...(T));
    ((index-- == 0 ? get(value.template emplace<T>()) : void()), ...);
  }
  // The value of an optional that earlier fields have shown to be present.
  template <class T>
  T& present(std::optional<T>& value, T initial = {}) {
    return value.emplace(std::move(initial));
  }

  // The Encoder ignores this condition, so that tests can build invalid messages.
  void require(bool condition, Drop reason = Drop::kBadField) {
    if (condition || !r_.ok()) return;
    drop_ = reason;
    r_.fail();
  }
  // The Encoder checks this one too.
  void limit(bool condition, Drop reason = Drop::kBadField) { require(condition, reason); }
  std::size_t size() const { return size_; }  // of the message

  // Returns the error, unless the input was valid and has been consumed exactly.
  std::optional<Drop> drop() const {
    if (!r_.ok()) return drop_;
    return r_.remaining() > 0 ? std::optional(Drop::kTrailing) : std::nullopt;
  }

 private:
  static bool is_zero(std::byte value) { return value == std::byte{0}; }

  template <class T>
  void get(T& value) {
    if constexpr (std::is_enum_v<T>) {
      std::underlying_type_t<T> number;
      get(number);
      value = static_cast<T>(number);
    } else {
      T::layout(*this, value);
    }
  }
  void get(bool& value) { flags(value); }
  void get(std::int8_t& value) { value = static_cast<std::int8_t>(r_.u8()); }
  void get(std::uint8_t& value) { value = r_.u8(); }
  void get(std::uint16_t& value) { value = r_.u16le(); }
  void get(std::uint32_t& value) { value = r_.u32le(); }
  void get(std::uint64_t& value) { value = r_.u64le(); }
  void get(std::string_view& text) { text = as_string_view(read_text8(r_)); }
  void get(std::string& text) { text = as_string_view(read_text8(r_)); }
  void get(Address& address) { get(address.bytes); }
  void get(Endpoint& endpoint) { endpoint = read_endpoint(r_); }
  void get(Prefix& prefix) {
    (*this)(prefix.address, prefix.length);
    require(prefix.length <= 128);
  }
  void get(Id& id) {
    const auto read = read_id(r_);
    require(read.has_value());
    id = read.value_or(Id());
  }
  template <std::size_t N>
  void get(std::array<std::uint8_t, N>& array) {
    array = r_.array<N>();
  }
  template <class T>
  void get(std::optional<T>& value) {
    bool is_present = false;
    get(is_present);
    if (is_present) get(value.emplace());
  }
  template <class T>
  void get(std::vector<T>& items) {
    while (r_.remaining() > 0) append(items);
  }
  template <class T>
  void append(std::vector<T>& items) {
    get(items.emplace_back());
  }
  template <class T>
  void append(std::set<T>& items) {
    T item;
    get(item);
    require(items.empty() || *items.rbegin() < item);
    items.insert(item);
  }

  Reader r_;
  std::size_t size_;
  Drop drop_ = Drop::kTooShort;  // applies once r_ has failed
};

// See Decoder. Errors are reported through the Writer.
class Encoder {
 public:
  explicit Encoder(Writer& w) : w_(w) {}

  void operator()(const auto&... values) { (put(values), ...); }
  void u16be(std::uint16_t value) { w_.u16be(value); }
  void u24(std::uint32_t value) { w_.u24le(value); }
  void blob16(ConstBytes bytes) { write_blob16(w_, bytes); }
  void blob16(const std::string& text) { blob16(bytes_of(text)); }
  void rest(ConstBytes bytes) { w_.put(bytes); }
  void key(const auto& value) { w_.put(value.bytes()); }
  void flags(auto... values) {
    unsigned bits = 0, position = 0;
    for (const bool value : {values...}) bits |= unsigned{value} << position++;
    w_.u8(static_cast<std::uint8_t>(bits));
  }
  void zeros(std::size_t count) { w_.zeros(count); }
  void padding(std::size_t count) { zeros(count); }
  void list(const auto& items, std::size_t count_max) {
    limit(items.size() <= count_max);
    w_.u8(static_cast<std::uint8_t>(items.size()));
    for (const auto& item : items) put(item);
  }
  void alternative(std::size_t, const auto& value) { std::visit(*this, value); }
  template <class T>
  const T& present(const std::optional<T>& value, const T& = {}) {
    return *value;
  }

  void require(bool, Drop = {}) {}
  void limit(bool condition, Drop = {}) {
    if (!condition) fail(w_);
  }
  std::size_t size() const { return w_.size(); }  // so far

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (std::is_enum_v<T>) {
      put(std::to_underlying(value));
    } else {
      T::layout(*this, value);
    }
  }
  void put(bool value) { flags(value); }
  void put(std::int8_t value) { w_.u8(static_cast<std::uint8_t>(value)); }
  void put(std::uint8_t value) { w_.u8(value); }
  void put(std::uint16_t value) { w_.u16le(value); }
  void put(std::uint32_t value) { w_.u32le(value); }
  void put(std::uint64_t value) { w_.u64le(value); }
  void put(std::string_view text) { write_text8(w_, text); }
  void put(const std::string& text) { write_text8(w_, text); }
  void put(const Address& address) { put(address.bytes); }
  void put(const Endpoint& endpoint) { write_endpoint(w_, endpoint); }
  void put(const Prefix& prefix) { (*this)(prefix.address, prefix.length); }
  void put(const Id& id) { write_id(w_, id); }
  template <std::size_t N>
  void put(const std::array<std::uint8_t, N>& array) {
    w_.array(array);
  }
  template <class T>
  void put(const std::optional<T>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& items) {
    for (const T& item : items) put(item);
  }

  Writer& w_;
};

// Errors: kTooShort, kTrailing, and those of the layout.
template <class T>
Result<T, Drop> parse(ConstBytes body) {
  Decoder decoder(body);
  T out{};
  decoder(out);
  if (const auto drop = decoder.drop()) return Fail(*drop);
  return out;
}

template <class T>
  requires requires(Encoder& encoder, const T& message) { T::layout(encoder, message); }
void encode(const T& message, Writer& w) {
  Encoder encoder(w);
  encoder(message);
}

}  // namespace ginnel::wire
