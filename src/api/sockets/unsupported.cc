// Windows lacks the Unix sockets and the credentials on which these calls rely.
#include "api/backend.h"

namespace ginnel {
namespace {

Error unsupported_error() {
  return {Errc::kUsage, "sockets are not supported on Windows",
          "use open_stream() and on_stream()"};
}

}  // namespace

Result<ListeningSocket, Error> Node::listen(std::uint16_t) { return Fail(unsupported_error()); }

Result<SocketPath, Error> Node::forward(const PeerRef&, std::uint16_t, const ForwardOptions&) {
  return Fail(unsupported_error());
}

Future<Result<Socket, Error>> Node::dial(const PeerRef&, std::uint16_t, Nanoseconds) {
  return api::start_call<Socket>(
      impl_.get(), [](const auto& done, const auto&) { done(Fail(unsupported_error())); });
}

Result<PeerIdentity, Error> Node::whois(std::string_view) { return Fail(unsupported_error()); }
Result<PeerIdentity, Error> Node::whois(int) { return Fail(unsupported_error()); }
Result<PeerIdentity, Error> whois(int) { return Fail(unsupported_error()); }
Result<std::size_t, Error> receive(int, std::span<std::byte>, Node*) {
  return Fail(unsupported_error());
}

}  // namespace ginnel
