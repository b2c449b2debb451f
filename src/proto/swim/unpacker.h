// Recursively expands compound and compressed messages.
//
//   struct Visitor {
//     void on_message(MessageType type, ConstBytes body);   // `body` is valid during the call
//     void on_drop(Drop reason);
//   };
//   Unpacker(visitor).unpack(message);
//
// Work is bounded by kNestingMax and kDatagramPlainBytesMax.
#pragma once
#include "proto/swim/compound.h"
#include "proto/swim/frame.h"
#include "proto/swim/limits.h"

namespace ginnel::swim {

template <class Visitor>
class Unpacker {
 public:
  explicit Unpacker(Visitor& visitor, bool accept_compressed = true)
      : visitor_(visitor), accept_compressed_(accept_compressed) {}

  void unpack(ConstBytes message, int depth = 0) {
    if (message.empty()) return visitor_.on_drop(Drop::kEmpty);
    const auto type = static_cast<MessageType>(message[0]);
    const ConstBytes body = message.subspan(1);
    if (type != MessageType::kCompound && type != MessageType::kCompress) {
      return visitor_.on_message(type, body);
    }
    if (depth == kNestingMax) return visitor_.on_drop(Drop::kTooDeep);
    if (type == MessageType::kCompound)
      unpack_compound(body, depth + 1);
    else
      unpack_compressed(body, depth + 1);
  }

 private:
  void unpack_compound(ConstBytes body, int depth) {
    Reader r(body);
    Reader lengths(r.take(kCompoundPartBytes * r.u8()));
    // As in memberlist, the complete parts of a truncated compound are used.
    while (r.ok() && lengths.remaining() > 0) {
      const ConstBytes part = r.take(lengths.u16be());
      if (r.ok()) unpack(part, depth);
    }
    if (!r.ok()) visitor_.on_drop(Drop::kTooShort);
  }

  void unpack_compressed(ConstBytes body, int depth) {
    if (!accept_compressed_) return visitor_.on_drop(Drop::kBadCompression);
    const auto plain = parse_compressed(body, plain_bytes_left_);
    if (!plain) return visitor_.on_drop(plain.error());
    plain_bytes_left_ -= plain->size();
    unpack(*plain, depth);
  }

  Visitor& visitor_;
  bool accept_compressed_;
  std::size_t plain_bytes_left_ = kDatagramPlainBytesMax;
};

}  // namespace ginnel::swim
