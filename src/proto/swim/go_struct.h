// Go structs in msgpack, as go-msgpack encodes them. An overload of fields() in a struct's
// namespace describes it for both directions:
//
//   static Fields fields(Ack& m) { return {{"SeqNo", m.seq}, {"Payload", m.payload}}; }
//
//   write_struct(MessageType::kAck, ack, out);
//   auto ack = parse_struct<Ack>(body);
//
// Strings and spans are borrowed from the input. As in Go, trailing bytes are ignored.
#pragma once
#include <string>
#include <utility>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "base/strong_int.h"
#include "proto/swim/msgpack.h"
#include "proto/swim/vsn.h"

namespace ginnel::swim {

// Binds a Go field name to a variable of any type that has read_value() and write_value().
struct Field {
  // `limit` bounds a number, or the length of a string or list; see MsgpackReader::check_limit().
  template <class T>
  Field(std::string_view key, T& variable, std::optional<std::uint64_t> limit = {})
      : name(key),
        max(limit),
        value(&variable),
        read([](MsgpackReader& r, void* to) { read_value(r, *static_cast<T*>(to)); }),
        write([](MsgpackWriter& w, void* from) { write_value(w, *static_cast<T*>(from)); }) {}

  std::string_view name;
  std::optional<std::uint64_t> max;
  void* value;
  void (*read)(MsgpackReader&, void*);
  void (*write)(MsgpackWriter&, void*);
  bool is_omitted = false;
};
// In the order of the Go struct, on which its array encoding depends.
using Fields = std::vector<Field>;

// Go's omitempty: the field is read, but not written if `is_empty`.
Field omit_if(bool is_empty, Field field);

// Reads a map or, as Go also accepts, an array. Skips unknown keys and nil values.
void read_fields(MsgpackReader& r, const Fields& fields);
// Writes a map with its keys in bytewise order.
void write_fields(MsgpackWriter& w, Fields fields);

template <class T>
concept GoStruct = requires(T& value) { fields(value); };

void read_value(MsgpackReader& r, bool& value);
void read_value(MsgpackReader& r, double& value);
void read_value(MsgpackReader& r, std::string_view& value);
void read_value(MsgpackReader& r, std::string& value);
void read_value(MsgpackReader& r, ConstBytes& value);
void read_value(MsgpackReader& r, ByteVector& value);
void read_value(MsgpackReader& r, Address& value);      // unspecified unless 4 or 16 bytes
void read_value(MsgpackReader& r, Vsn& value);          // kNoVsn unless 6 bytes
void read_value(MsgpackReader& r, Nanoseconds& value);  // a time.Duration
template <std::unsigned_integral Int>
void read_value(MsgpackReader& r, Int& value) {
  value = r.number<Int>();
}
template <class Tag, class Int>
void read_value(MsgpackReader& r, StrongInt<Tag, Int>& value) {
  value = StrongInt<Tag, Int>(r.number<Int>());
}
void read_value(MsgpackReader& r, GoStruct auto& value) { read_fields(r, fields(value)); }
// Skips nil pointers to structs.
template <class T>
void read_value(MsgpackReader& r, std::vector<T>& list) {
  list.clear();
  for (std::size_t count = r.array_size(); count > 0 && !r.error(); --count) {
    if (!GoStruct<T> || !r.take_nil()) read_value(r, list.emplace_back());
  }
}
template <class T>
void read_value(MsgpackReader& r, std::vector<std::pair<std::string, T>>& map) {
  map.clear();
  for (std::size_t count = r.map_size(); count > 0 && !r.error(); --count)
    read_value(r, map.emplace_back(r.text(), T()).second);
}

void write_value(MsgpackWriter& w, bool value);
void write_value(MsgpackWriter& w, double value);
void write_value(MsgpackWriter& w, std::string_view value);
void write_value(MsgpackWriter& w, ConstBytes value);
void write_value(MsgpackWriter& w, const ByteVector& value);
void write_value(MsgpackWriter& w, const Address& value);
void write_value(MsgpackWriter& w, const Vsn& value);
void write_value(MsgpackWriter& w, Nanoseconds value);
void write_value(MsgpackWriter& w, std::unsigned_integral auto value) { w.number(value); }
template <class Tag, class Int>
void write_value(MsgpackWriter& w, StrongInt<Tag, Int> value) {
  w.number(value.value());
}
// fields() takes a mutable struct for the sake of reading. Writing does not modify it.
template <GoStruct T>
void write_value(MsgpackWriter& w, const T& value) {
  write_fields(w, fields(const_cast<T&>(value)));
}
template <class T>
void write_value(MsgpackWriter& w, const std::vector<T>& list) {
  w.array(list.size());
  for (const T& element : list) write_value(w, element);
}
template <class T>
void write_value(MsgpackWriter& w, const std::vector<std::pair<std::string, T>>& map) {
  w.map(map.size());
  for (const auto& [key, value] : map) write_value(w.key(key), value);
}

// Errors are reported through `r`.
template <GoStruct T>
T read_struct(MsgpackReader& r) {
  T out;
  read_value(r, out);
  return out;
}
// Absent fields keep the values that they have in `out`.
template <GoStruct T>
Result<T, Drop> parse_struct(ConstBytes body, T out = {}) {
  MsgpackReader r(body);
  read_value(r, out);
  if (r.error()) return Fail(*r.error());
  return out;
}
// Appends a type byte and the struct.
void write_struct(auto type, const GoStruct auto& value, ByteVector& out) {
  out.push_back(static_cast<std::byte>(type));
  MsgpackWriter w(out);
  write_value(w, value);
}

}  // namespace ginnel::swim
