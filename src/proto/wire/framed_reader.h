// Splits a reliable byte stream into length-prefixed messages.
//
//   while (!bytes.empty() && !reader.failed()) {
//     bytes = bytes.subspan(reader.feed(bytes));
//     if (reader.ready()) deliver(reader.take());
//   }
//
// By default, memory grows with the bytes received, not with the announced length. Only one message
// is buffered, which applies backpressure to the sender.
#pragma once
#include <ginnel/result.h>

#include <algorithm>
#include <array>
#include <concepts>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/message_pool.h"
#include "proto/wire/drop.h"

namespace ginnel::wire {

// A fixed-size header that contains the body length.
template <class H>
concept StreamHeader = requires(const H& header, ConstBytes bytes) {
  { H::kBytes } -> std::convertible_to<std::size_t>;
  { H::parse(bytes) } -> std::same_as<Result<H, Drop>>;
  { header.body_size() } -> std::convertible_to<std::size_t>;
};

template <StreamHeader Header>
class FramedReader {
 public:
  struct Message {
    Header header;
    ByteVector body;
  };

  // Consumes input up to the end of the current message and returns the byte count. Returns 0 while
  // a message is ready or after a failure.
  std::size_t feed(ConstBytes bytes) {
    std::size_t consumed = 0;
    if (!header_ && !drop_) consumed = feed_header(bytes);
    if (!header_) return consumed;
    const std::size_t body_bytes =
        std::min(bytes.size() - consumed, header_->body_size() - body_.size());
    const ConstBytes part = bytes.subspan(consumed, body_bytes);
    body_.insert(body_.end(), part.begin(), part.end());
    return consumed + body_bytes;
  }
  bool ready() const { return header_ && body_.size() == header_->body_size(); }
  // Bytes needed to complete the current header or body; 0 if ready or failed.
  std::size_t bytes_needed() const {
    if (drop_) return 0;
    return header_ ? header_->body_size() - body_.size() : Header::kBytes - header_size_;
  }
  // Total size of the current message including its header; 0 until the header is complete.
  std::size_t message_size() const { return header_ ? Header::kBytes + header_->body_size() : 0; }
  // Allocates the announced size of the current body, for a caller that has accounted for it.
  void reserve_body(MessagePool* pool = nullptr) {
    if (!header_ || body_.capacity() >= header_->body_size()) return;
    if (pool && body_.empty()) {
      body_ = pool->take(header_->body_size());
    } else {
      body_.reserve(header_->body_size());
    }
  }
  // Undoes reserve_body().
  void shrink_body() { body_.shrink_to_fit(); }
  // Requires ready().
  Message take() {
    Message out{*std::exchange(header_, std::nullopt), std::exchange(body_, {})};
    header_size_ = 0;
    return out;
  }
  // The fatal parse error, if any.
  std::optional<Drop> drop() const { return drop_; }
  bool failed() const { return drop_.has_value(); }

 private:
  std::size_t feed_header(ConstBytes bytes) {
    const std::size_t consumed = std::min(bytes.size(), Header::kBytes - header_size_);
    std::ranges::copy(bytes.first(consumed),
                      header_bytes_.begin() + static_cast<std::ptrdiff_t>(header_size_));
    header_size_ += consumed;
    if (header_size_ < Header::kBytes) return consumed;
    auto header = Header::parse(header_bytes_);
    if (header) {
      header_ = *header;
    } else {
      drop_ = header.error();
    }
    return consumed;
  }

  std::array<std::byte, Header::kBytes> header_bytes_{};
  std::size_t header_size_ = 0;   // bytes filled in header_bytes_
  std::optional<Header> header_;  // set once parsed
  ByteVector body_;               // at most header_->body_size() bytes
  std::optional<Drop> drop_;      // sticky
};

}  // namespace ginnel::wire
