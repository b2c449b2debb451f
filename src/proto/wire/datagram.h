// DATAGRAM carries unreliable, unordered channel data. Parsed fields borrow from the frame.
//
//     0  channel text8 (1..64)    …  data
#pragma once

#include <string_view>

#include "proto/wire/frame.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

struct Datagram {
  static constexpr FrameType kType = FrameType::kDatagram;

  std::string_view channel;
  ConstBytes data;

  static void layout(auto& codec, auto& x) {
    channel_layout(codec, x.channel);
    codec.rest(x.data);
  }
};

}  // namespace ginnel::wire
