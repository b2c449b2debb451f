// The server side of SOCKS5 (RFC 1928) and HTTP CONNECT (RFC 9110 section 9.3.6), which the first
// byte distinguishes. Supports only TCP, without authentication. Sans-I/O.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>

#include "base/address.h"
#include "base/bytes.h"

namespace ginnel::tcp_switch {

struct Target {
  std::string host;  ///< A name or an address.
  std::uint16_t port = 0;
  std::vector<Address> sources{};  ///< If the client is a peer, its address in each family.
  friend bool operator==(const Target&, const Target&) = default;
};

class ProxyHandshake {
 public:
  /// Consumes bytes from the client and returns those to send to it. Call until there is a target()
  /// or has_failed(). Buffers at most http::kHeadBytesMax plus the last input.
  std::string feed(std::string_view bytes);
  bool has_failed() const { return has_failed_; }
  const std::optional<Target>& target() const { return target_; }
  /// What the client sent after its request.
  ConstBytes early_data() const { return bytes_of(input_); }
  /// Returns the response that reports the outcome of connecting to target().
  std::string response(const Result<void, Error>& outcome) const;

 private:
  std::string read_socks_greeting();
  std::string read_socks_request();
  std::string read_http_request();
  std::string fail(std::string reply);

  std::string input_;
  bool is_socks_ = false;  // the greeting has been read
  bool has_failed_ = false;
  std::optional<Target> target_;
};

}  // namespace ginnel::tcp_switch
