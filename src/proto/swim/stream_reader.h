// Incrementally reads one message from a stream.
//
//   StreamReader reader(Framer::Side::kListener);
//   const auto complete = reader.feed(bytes, framer);
//   if (complete && *complete) use(reader.type(), reader.body());
//
// memberlist sends one message per direction, so trailing data is ignored. Buffers at most
// kStreamPlainBytesMax, and decompresses only complete frames.
#pragma once
#include "proto/swim/frame.h"

namespace ginnel::swim {

class StreamReader {
 public:
  explicit StreamReader(Framer::Side side) : side_(side) {}

  // Returns true once the message is complete. Must not be called again after an error.
  Result<bool, Drop> feed(ConstBytes bytes, Framer& framer);

  MessageType type() const { return static_cast<MessageType>(message_[0]); }
  ConstBytes body() const { return ConstBytes(message_).subspan(1); }
  std::size_t buffered_bytes() const { return buffer_.size(); }
  // The raw input, for diagnostics after an error.
  ConstBytes unread() const { return buffer_; }

 private:
  Result<bool, Drop> read_label(const Framer& framer);
  Result<bool, Drop> read_sealed(Framer& framer);
  Result<bool, Drop> read_plain(Framer& framer);
  Result<bool, Drop> complete(const Framer& framer, ConstBytes message);
  ConstBytes rest() const { return ConstBytes(buffer_).subspan(offset_); }

  Framer::Side side_;
  bool label_read_ = false;
  bool complete_ = false;
  std::size_t offset_ = 0;  // end of the label header
  ByteVector buffer_;
  MessageScanner scanner_;
  ByteVector message_;
};

}  // namespace ginnel::swim
