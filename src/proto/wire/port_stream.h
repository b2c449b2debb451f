// Streams that carry one TCP connection to a port of a node (docs/protocol.md section 13.1).
#pragma once
#include <charconv>

#include "base/address.h"

namespace ginnel::wire {

// What the opener may send before the stream is accepted. The rest waits.
inline constexpr std::size_t kEarlyBytesMax = std::size_t{128} << 10;

// The first byte from the accepting side.
enum class PortStatus : std::uint8_t {
  kConnected = 0,
  kNoListener = 1,   // the port is published, but its server refused the connection
  kNotAllowed = 2,   // by an allow list or a firewall
  kUnreachable = 3,  // timeout, no route or other error
  kTooMany = 4,      // a connection limit, or the server is overloaded
  kNotServed = 5,    // the port is neither published nor open on the host
};

// The name of such a stream's channel.
struct PortChannel {
  // All forms reach the published port, or else a server of the host. They differ in the address
  // at which that server is tried.
  enum class Via : std::uint8_t { kAny, kIpv4, kIpv6 };

  std::uint16_t port = 0;
  Via via = Via::kAny;

  static PortChannel to_address(const Endpoint& to) {
    return {to.port, to.address.is_v4() ? Via::kIpv4 : Via::kIpv6};
  }
  // Returns nullopt for any other channel.
  static std::optional<PortChannel> parse(std::string_view channel) {
    if (!channel.starts_with(kPrefix)) return std::nullopt;
    PortChannel out;
    const char* const end = channel.data() + channel.size();
    const auto [rest, error] = std::from_chars(channel.data() + kPrefix.size(), end, out.port);
    if (error != std::errc()) return std::nullopt;
    for (const Via via : {Via::kAny, Via::kIpv4, Via::kIpv6}) {
      if (std::string_view(rest, end) == suffix(via)) return PortChannel{out.port, via};
    }
    return std::nullopt;
  }

  // Like parse(), but only for the result of text(). Other spellings are ordinary channels.
  static std::optional<PortChannel> parse_exact(std::string_view channel) {
    const auto out = parse(channel);
    return out && out->port != 0 && out->text() == channel ? out : std::nullopt;
  }

  bool is_by_address() const { return via != Via::kAny; }
  std::string text() const { return kPrefix.data() + std::to_string(port) + suffix(via); }

 private:
  static constexpr std::string_view kPrefix = "tcp:";
  static const char* suffix(Via via) {
    if (via == Via::kAny) return "";
    return via == Via::kIpv4 ? "/ip4" : "/ip6";
  }
};

// The channel on which a port is published.
inline std::string port_channel(std::uint16_t port) { return PortChannel{port}.text(); }
// The inverse. Returns nullopt if a listener on `channel` publishes no port.
inline std::optional<std::uint16_t> published_port(std::string_view channel) {
  const auto parsed = PortChannel::parse_exact(channel);
  return parsed && !parsed->is_by_address() ? std::optional(parsed->port) : std::nullopt;
}

}  // namespace ginnel::wire
