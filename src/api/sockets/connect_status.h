// The status byte that a PortService sends before any data. See docs/protocol.md.
#pragma once
#include <cstdint>
#include <string>

namespace ginnel::api {

enum class ConnectStatus : std::uint8_t {
  kConnected = 0,
  kNoListener = 1,   // connection refused
  kNotAllowed = 2,   // peer not in --allow
  kUnreachable = 3,  // timeout, no route or other error
  kTooMany = 4,      // per-peer connection limit, or the server is overloaded
};

inline std::string forward_channel(std::uint16_t port) { return "tcp:" + std::to_string(port); }

}  // namespace ginnel::api
