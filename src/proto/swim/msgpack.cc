#include "proto/swim/msgpack.h"

#include <bit>

namespace ginnel::swim {
namespace {

constexpr std::uint8_t kNil = 0xc0;
constexpr std::uint8_t kFalse = 0xc2;
constexpr std::uint8_t kTrue = 0xc3;
constexpr int kSkipDepthMax = 16;

}  // namespace

MsgpackWriter& MsgpackWriter::put_tagged(std::uint8_t tag, std::uint64_t value, int bytes) {
  out_.push_back(std::byte{tag});
  for (int i = bytes; i-- > 0;) out_.push_back(static_cast<std::byte>(value >> (8 * i)));
  return *this;
}

// Sizes up to 15 fit in the tag. Larger ones follow `tag16` as 16 bits, or `tag16 + 1` as 32 bits.
MsgpackWriter& MsgpackWriter::container_header(std::uint8_t fix, std::uint8_t tag16,
                                               std::size_t size) {
  if (size <= 15) return put_tagged(static_cast<std::uint8_t>(fix | size), 0, 0);
  if (size <= 0xffff) return put_tagged(tag16, size, 2);
  return put_tagged(static_cast<std::uint8_t>(tag16 + 1), size, 4);
}

MsgpackWriter& MsgpackWriter::map(std::size_t fields) {
  return container_header(0x80, 0xde, fields);
}

MsgpackWriter& MsgpackWriter::array(std::size_t values) {
  return container_header(0x90, 0xdc, values);
}

MsgpackWriter& MsgpackWriter::real(double value) {
  return put_tagged(0xcb, std::bit_cast<std::uint64_t>(value), 8);
}

MsgpackWriter& MsgpackWriter::raw(ConstBytes bytes) {
  const std::size_t size = bytes.size();
  // The old format has no str8 (d9): 32 bytes already take the 16-bit length.
  if (size < 32)
    put_tagged(static_cast<std::uint8_t>(0xa0 | size), 0, 0);
  else if (size <= 0xffff)
    put_tagged(0xda, size, 2);
  else
    put_tagged(0xdb, size, 4);
  out_.insert(out_.end(), bytes.begin(), bytes.end());
  return *this;
}

MsgpackWriter& MsgpackWriter::text(std::string_view text) { return raw(bytes_of(text)); }

MsgpackWriter& MsgpackWriter::bytes(ConstBytes bytes) {
  return bytes.data() == nullptr ? put_tagged(kNil, 0, 0) : raw(bytes);
}

MsgpackWriter& MsgpackWriter::number(std::uint64_t value) {
  if (value <= 0x7f) return put_tagged(static_cast<std::uint8_t>(value), 0, 0);
  if (value <= 0xff) return put_tagged(0xcc, value, 1);
  if (value <= 0xffff) return put_tagged(0xcd, value, 2);
  if (value <= 0xffffffff) return put_tagged(0xce, value, 4);
  return put_tagged(0xcf, value, 8);
}

MsgpackWriter& MsgpackWriter::boolean(bool value) {
  return put_tagged(value ? kTrue : kFalse, 0, 0);
}

void MsgpackReader::fail(Drop drop) {
  if (!error_) error_ = drop;
  in_.fail();
}

std::uint8_t MsgpackReader::tag() {
  const std::uint8_t out = in_.u8();
  if (!in_.ok()) fail(Drop::kTooShort);
  return out;
}

std::size_t MsgpackReader::length(int bytes) {
  std::size_t out = 0;
  for (int i = 0; i < bytes; ++i) out = out << 8 | tag();
  return out;
}

std::uint64_t MsgpackReader::u64() {
  const std::uint64_t high = length(4);
  return high << 32 | length(4);
}

ConstBytes MsgpackReader::take(std::size_t size) {
  const ConstBytes out = in_.take(size);
  if (!in_.ok()) fail(Drop::kTooShort);
  return out;
}

// See "Formats" in the MessagePack specification. Each tag of a range doubles the width.
MsgpackReader::Header MsgpackReader::header() {
  const std::uint8_t t = tag();
  if (t <= 0x7f || t >= 0xe0) return {};  // fixint
  if (t <= 0x8f) return {Family::kMap, t & 0x0fu};
  if (t <= 0x9f) return {Family::kArray, t & 0x0fu};
  if (t <= 0xbf) return {Family::kRaw, t & 0x1fu};
  if (t == 0xc1) fail(Drop::kMalformed);  // never used
  if (t <= kTrue) return {};
  if (t <= 0xc6) return {Family::kRaw, length(1 << (t - 0xc4))};  // bin
  if (t <= 0xc9) {
    const std::size_t size = length(1 << (t - 0xc7));
    tag();  // the extension type
    return {Family::kOther, size};
  }
  if (t <= 0xcb) return {Family::kOther, 4u << (t - 0xca)};        // float
  if (t <= 0xd3) return {Family::kOther, 1u << (t - 0xcc) % 4};    // uint, int
  if (t <= 0xd8) return {Family::kOther, (1u << (t - 0xd4)) + 1};  // fixext
  if (t <= 0xdb) return {Family::kRaw, length(1 << (t - 0xd9))};   // str
  if (t <= 0xdd) return {Family::kArray, length(2 << (t - 0xdc))};
  return {Family::kMap, length(2 << (t - 0xde))};
}

std::size_t MsgpackReader::size_of(Family family) {
  const Header next = header();
  if (next.family != family) fail(Drop::kMalformed);
  return error_ ? 0 : next.size;
}

bool MsgpackReader::next_is_array() const {
  return MsgpackReader(*this).header().family == Family::kArray;
}

void MsgpackReader::check_limit(std::uint64_t max) {
  const Header next = MsgpackReader(*this).header();
  const bool is_number = next.family == Family::kOther;
  if ((is_number ? MsgpackReader(*this).integer() : next.size) > max) fail(Drop::kTooLarge);
}

bool MsgpackReader::take_nil() {
  Reader peek = in_;
  if (peek.u8() != kNil || !peek.ok()) return false;
  in_ = peek;
  return true;
}

std::size_t MsgpackReader::map_size() { return size_of(Family::kMap); }

std::size_t MsgpackReader::array_size() { return size_of(Family::kArray); }

ConstBytes MsgpackReader::raw() { return take(size_of(Family::kRaw)); }

bool MsgpackReader::boolean() {
  const std::uint8_t t = tag();
  if (t != kFalse && t != kTrue) fail(Drop::kMalformed);
  return t == kTrue;
}

double MsgpackReader::real() {
  const Reader before = in_;
  const std::uint8_t t = tag();
  if (error_) return 0;
  if (t == 0xca) return std::bit_cast<float>(static_cast<std::uint32_t>(length(4)));
  if (t == 0xcb) return std::bit_cast<double>(u64());
  in_ = before;
  return static_cast<double>(integer());
}

std::uint64_t MsgpackReader::non_negative(std::int64_t value) {
  if (value < 0) fail(Drop::kMalformed);
  return value < 0 ? 0 : static_cast<std::uint64_t>(value);
}

// Newer go-msgpack writes Go's `int` in the signed forms d0..d3, older ones never do.
std::uint64_t MsgpackReader::integer() {
  const std::uint8_t t = tag();
  if (error_) return 0;
  if (t <= 0x7f) return t;
  switch (t) {
    case 0xcc: return length(1);
    case 0xcd: return length(2);
    case 0xce: return length(4);
    case 0xcf: return u64();
    case 0xd0: return non_negative(static_cast<std::int8_t>(length(1)));
    case 0xd1: return non_negative(static_cast<std::int16_t>(length(2)));
    case 0xd2: return non_negative(static_cast<std::int32_t>(length(4)));
    case 0xd3: return non_negative(static_cast<std::int64_t>(u64()));
    default: fail(Drop::kMalformed); return 0;
  }
}

void MsgpackReader::skip(int depth) {
  if (depth > kSkipDepthMax) return fail(Drop::kTooDeep);
  const auto [family, size] = header();
  if (family == Family::kRaw || family == Family::kOther) return void(take(size));
  // Each value takes a byte at least, so the input bounds the loop.
  const std::uint64_t values = std::uint64_t{size} * (family == Family::kMap ? 2 : 1);
  for (std::uint64_t i = 0; i < values && !error_; ++i) skip(depth + 1);
}

}  // namespace ginnel::swim
