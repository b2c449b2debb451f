// Windows lacks the Unix sockets and the credentials on which these calls rely.
#include "api/sockets/socket_table.h"

namespace ginnel::api {
namespace {

Error unsupported_error() {
  return {Errc::kUsage, "sockets are not supported on Windows",
          "use open_stream() and on_stream()"};
}

}  // namespace

Result<ListeningSocket, Error> listen(Backend&, std::uint16_t) { return Fail(unsupported_error()); }

Result<SocketPath, Error> forward(Backend&, std::string_view, std::uint16_t, Nanoseconds) {
  return Fail(unsupported_error());
}

void dial(Backend&, std::string_view, std::uint16_t, Nanoseconds, const DialCallback& done,
          const CancelToken&) {
  done(Fail(unsupported_error()));
}

Result<PeerIdentity, Error> whois(Backend&, std::string_view) { return Fail(unsupported_error()); }
Result<PeerIdentity, Error> whois(Backend&, int) { return Fail(unsupported_error()); }

}  // namespace ginnel::api
