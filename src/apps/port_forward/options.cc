#include "apps/port_forward/options.h"

#include "apps/allow_list.h"
#include "apps/peer_name.h"
#include "base/peer_spec.h"

namespace ginnel::apps {
namespace {

// Ensures that a client is reset within 2 s if the peer is unreachable.
constexpr Nanoseconds kOpenTimeoutWithoutPath = 1800ms;
// A reachable peer rejects streams explicitly, so silence means only that it or the path is busy.
constexpr Nanoseconds kOpenTimeout = 10s;
// Added to the timeout: two round trips to open the stream, the rest for packet loss.
constexpr int kOpenRoundTrips = 8;

Nanoseconds open_timeout(const Node& node, const std::string& peer) {
  if (is_any_target(peer)) return kOpenTimeout;
  const auto path = node.diagnostics().path(peer).get();
  if (!path || !path->rtt) return kOpenTimeoutWithoutPath;
  return kOpenTimeout + kOpenRoundTrips * *path->rtt;
}

void report_failure(std::ostream& log, const api::PeerPort& to, Error error) {
  if (error.code == Errc::kNotServed)
    error.hint = "on " + (is_any_target(to.peer) ? "a server" : to.peer) + ": ginnel serve " +
                 std::to_string(to.port);
  // For a TCP client, these are timeouts.
  if (error.code == Errc::kUnknownPeer || error.code == Errc::kUnreachable)
    error.code = Errc::kTimeout;
  log << "ginnel: forward to " << to.peer << ":" << to.port << ": " << error.text << " ["
      << code_name(error.code) << "]\n"
      << (error.hint.empty() ? "" : "  -> " + error.hint + "\n") << std::flush;
}

}  // namespace

api::PortForwarder::Options forward_options(Node& node, std::ostream& log, const api::PeerPort& to,
                                            bool is_service) {
  return {
      .to = to,
      .timeout = [&node, to,
                  is_service] { return is_service ? kOpenTimeout : open_timeout(node, to.peer); },
      .on_failed = [&log, to](const Error& error) { report_failure(log, to, error); },
      .on_saturated =
          [&log](const std::string& reason) {
            log << "ginnel: forward: " << reason << "\n" << std::flush;
          }};
}

api::PortService::Options serve_options(Node& node, std::ostream& log, const Endpoint& to,
                                        std::vector<PeerSpec> allow) {
  const auto allowed = std::make_shared<AllowedIds>(std::move(allow), node);
  return {.connect = [to](std::uint64_t) { return io::TcpStream::dial(to); },
          .target = to.text(),
          .is_allowed = [allowed](const Id& peer) { return allowed->contains(peer); },
          .on_rejected =
              [&node, &log](const Id& peer, const std::string& reason) {
                log << "ginnel: serve: rejected " << peer_name(node, peer.text()) << ": " << reason
                    << "\n"
                    << std::flush;
              }};
}

}  // namespace ginnel::apps
