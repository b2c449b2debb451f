// The msgpack subset used by memberlist and serf: map, array, raw, unsigned, double, bool and nil.
// This is the old format, with a single "raw" type for text and binary.
//
//   MsgpackWriter(out).map(2).key("Node").text("a").key("SeqNo").number(7);
//
//   MsgpackReader r(bytes);
//   const std::string_view name = r.text();
//   if (r.error()) ...
//
// The reader is safe on any input, borrows from it and never allocates. After an error it returns
// zeros and empty spans. See go_struct.h for whole messages.
#pragma once
#include <limits>

#include "base/reader.h"
#include "proto/swim/drop.h"

namespace ginnel::swim {

class MsgpackWriter {
 public:
  explicit MsgpackWriter(ByteVector& out) : out_(out) {}  // appends

  MsgpackWriter& map(std::size_t fields);
  MsgpackWriter& array(std::size_t values);
  MsgpackWriter& key(std::string_view name) { return raw(bytes_of(name)); }
  MsgpackWriter& text(std::string_view text);
  // A null span is encoded as Go's nil slice (c0), and any other empty span as a0.
  MsgpackWriter& bytes(ConstBytes bytes);
  MsgpackWriter& number(std::uint64_t value);
  MsgpackWriter& real(double value);
  MsgpackWriter& boolean(bool value);

 private:
  MsgpackWriter& container_header(std::uint8_t fix, std::uint8_t tag16, std::size_t size);
  MsgpackWriter& raw(ConstBytes bytes);
  MsgpackWriter& put_tagged(std::uint8_t tag, std::uint64_t value, int bytes);

  ByteVector& out_;
};

class MsgpackReader {
 public:
  explicit MsgpackReader(ConstBytes bytes) : in_(bytes) {}

  bool next_is_array() const;
  std::size_t map_size();
  std::size_t array_size();
  // Consumes the next value and returns true if it is nil.
  bool take_nil();
  ConstBytes raw();  // any str or bin encoding; data() is never null
  std::string_view text() { return as_string_view(raw()); }
  bool boolean();
  double real();  // also accepts float32 and integers, like Go
  // Accepts any integer encoding. Fails with kMalformed outside the range of Int.
  template <std::unsigned_integral Int>
  Int number() {
    const std::uint64_t value = integer();
    if (value > std::numeric_limits<Int>::max()) fail(Drop::kMalformed);
    return error_ ? Int{0} : static_cast<Int>(value);
  }

  void skip_value() { skip(0); }
  // Fails with kTooLarge if the next value is a number above `max`, or announces more than `max`
  // bytes or elements. Consumes nothing.
  void check_limit(std::uint64_t max);
  // The first error is the one that is reported.
  void fail(Drop drop);

  // kTooShort means that more input could complete the value.
  std::optional<Drop> error() const { return error_; }
  std::size_t remaining() const { return in_.remaining(); }
  ConstBytes take(std::size_t size);  // bytes that are not msgpack
  ConstBytes rest() { return in_.rest(); }

 private:
  enum class Family { kMap, kArray, kRaw, kOther };
  struct Header {
    Family family = Family::kOther;
    std::size_t size = 0;  // the entries, elements or bytes that follow
  };

  Header header();
  std::size_t size_of(Family family);
  std::uint64_t integer();
  std::uint64_t non_negative(std::int64_t value);
  void skip(int depth);
  std::uint8_t tag();
  std::size_t length(int bytes);  // at most 4 bytes, so that it fits on 32-bit targets
  std::uint64_t u64();

  Reader in_;
  std::optional<Drop> error_;
};

}  // namespace ginnel::swim
