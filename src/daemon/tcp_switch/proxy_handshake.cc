#include "daemon/tcp_switch/proxy_handshake.h"

#include "base/host_port.h"
#include "base/reader.h"
#include "proto/http/parser.h"

namespace ginnel::tcp_switch {
namespace {

constexpr char kSocks4 = 4, kSocks5 = 5;
constexpr char kNoAuthentication = 0, kNoAcceptableMethod = '\xff';
constexpr char kConnectCommand = 1;
constexpr char kIpv4Type = 1, kNameType = 3, kIpv6Type = 4;

// RFC 1928 section 6.
enum class SocksReply : char {
  kSucceeded = 0,
  kFailure = 1,
  kNotAllowed = 2,
  kHostUnreachable = 4,
  kRefused = 5,
  kBadCommand = 7,
  kBadAddressType = 8,
};

// Clients of CONNECT ignore the bound address, so it is left as zero.
std::string socks_response(SocksReply reply) {
  return {kSocks5, static_cast<char>(reply), 0, kIpv4Type, 0, 0, 0, 0, 0, 0};
}

std::string http_failure(const std::string& status, const std::string& text) {
  return "HTTP/1.1 " + status + "\r\nConnection: close\r\nContent-Type: text/plain\r\n" +
         "Content-Length: " + std::to_string(text.size() + 1) + "\r\n\r\n" + text + "\n";
}

std::pair<SocksReply, const char*> failure_codes(Errc code) {
  switch (code) {
    case Errc::kDenied: return {SocksReply::kNotAllowed, "403 Forbidden"};
    case Errc::kRefused: return {SocksReply::kRefused, "502 Bad Gateway"};
    case Errc::kTimeout: return {SocksReply::kHostUnreachable, "504 Gateway Timeout"};
    default: return {SocksReply::kHostUnreachable, "502 Bad Gateway"};
  }
}

}  // namespace

std::string ProxyHandshake::feed(std::string_view bytes) {
  input_ += bytes;
  if (is_socks_) return read_socks_request();
  if (input_.starts_with(kSocks4)) return fail("");
  return input_.starts_with(kSocks5) ? read_socks_greeting() : read_http_request();
}

std::string ProxyHandshake::read_socks_greeting() {
  Reader reader(bytes_of(input_).subspan(1));
  const std::string_view methods = as_string_view(reader.take(reader.u8()));
  if (!reader.ok()) return "";
  if (methods.find(kNoAuthentication) == methods.npos) return fail({kSocks5, kNoAcceptableMethod});
  input_.erase(0, input_.size() - reader.remaining());
  is_socks_ = true;
  return std::string{kSocks5, kNoAuthentication} + read_socks_request();
}

std::string ProxyHandshake::read_socks_request() {
  Reader reader(bytes_of(input_));
  const auto [version, command, reserved, type] = reader.array<4>();
  if (!reader.ok()) return "";
  if (version != kSocks5) return fail(socks_response(SocksReply::kFailure));
  if (command != kConnectCommand) return fail(socks_response(SocksReply::kBadCommand));
  std::string host;
  switch (type) {
    case kIpv4Type: host = Address::from_wire(reader.take(4)).text(); break;
    case kIpv6Type: host = Address::from_wire(reader.take(16)).text(); break;
    case kNameType: host = as_string_view(reader.take(reader.u8())); break;
    default: return fail(socks_response(SocksReply::kBadAddressType));
  }
  const std::uint16_t port = reader.u16be();
  if (!reader.ok()) return "";
  if (port == 0 || host.empty() || host.find('\0') != host.npos)
    return fail(socks_response(SocksReply::kFailure));
  input_.erase(0, input_.size() - reader.remaining());
  target_ = Target{std::move(host), port};
  return "";
}

std::string ProxyHandshake::read_http_request() {
  constexpr std::string_view kHeadEnd = "\r\n\r\n";
  const std::size_t end = input_.find(kHeadEnd);
  if (end == input_.npos && input_.size() < http::kHeadBytesMax) return "";
  const auto head = http::parse_request_head(input_);
  if (!head) return fail(http_failure("400 Bad Request", "malformed request"));
  if (head->method != "CONNECT") {
    return fail(
        http_failure("501 Not Implemented",
                     "this proxy supports only CONNECT; for http:// URLs, use it as socks5h://"));
  }
  const std::size_t start = head->method.size() + 1;
  const auto authority = HostPort::parse(input_.substr(start, input_.find(' ', start) - start));
  if (!authority || authority->port.value_or(0) == 0)
    return fail(http_failure("400 Bad Request", "the target must be HOST:PORT"));
  input_.erase(0, end + kHeadEnd.size());
  target_ = Target{authority->host, *authority->port};
  return "";
}

std::string ProxyHandshake::fail(std::string reply) {
  has_failed_ = true;
  return reply;
}

std::string ProxyHandshake::response(const Result<void, Error>& outcome) const {
  if (outcome)
    return is_socks_ ? socks_response(SocksReply::kSucceeded) : "HTTP/1.1 200 OK\r\n\r\n";
  const auto [reply, status] = failure_codes(outcome.error().code);
  return is_socks_ ? socks_response(reply) : http_failure(status, outcome.error().text);
}

}  // namespace ginnel::tcp_switch
