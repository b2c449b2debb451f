#include "daemon/link_bench/talk.h"

namespace ginnel::runtime::bench {

std::optional<Message> Talk::hear() {
  while (!is_over_ && heard_bytes_ < heard_.size()) {
    const auto read = streams_.read(id_, Bytes(heard_).subspan(heard_bytes_));
    if (!read && read.error().code == Errc::kWouldBlock) return std::nullopt;
    is_over_ = !read || *read == 0;
    heard_bytes_ += read.value_or(0);
  }
  heard_bytes_ = 0;
  const auto message = is_over_ ? std::nullopt : parse_message(heard_);
  is_over_ = !message;
  return message;
}

}  // namespace ginnel::runtime::bench
