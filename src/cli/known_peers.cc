#include "cli/known_peers.h"

#include "base/peer_spec.h"
#include "cli/daemon.h"
#include "daemon/api/wait_reason.h"
#include "local_api/http/percent_encoding.h"

namespace ginnel::cli {
std::vector<const doc::Peer*> find_peers(const doc::Status& status, std::string_view name) {
  const PeerSpec selector = PeerSpec::parse(name, status.network);
  std::vector<const doc::Peer*> out;
  for (const doc::Peer& peer : status.peers) {
    if (selector.matches(peer)) out.push_back(&peer);
  }
  return out;
}

const doc::Peer* find_peer(const doc::Status& status, std::string_view name) {
  const std::vector<const doc::Peer*> matches = find_peers(status, name);
  return matches.empty() ? nullptr : matches.front();
}

void look_up_peer(const Context& context, const Arguments& arguments, std::string_view name) {
  (void)resolve_peer(context, arguments, name);
}

bool is_known_peer(const Context& context, const Arguments& arguments, std::string_view name) {
  const auto status = fetch<doc::Status>(context, arguments, {"GET", "/v1/status"});
  return status && find_peer(*status, name) != nullptr;
}

bool is_service(const Context& context, const Arguments& arguments, std::string_view name) {
  const auto response = fetch<doc::Resolved>(
      context, arguments, {"GET", "/v1/resolve/" + local_api::percent_encoded(name)});
  return response && !response->service_tag.empty();
}

Result<Resolution, Error> resolve_peer(const Context& context, const Arguments& arguments,
                                       std::string_view name) {
  const auto response = fetch<doc::Resolved>(
      context, arguments, {"GET", "/v1/resolve/" + local_api::percent_encoded(name)});
  if (!response) return Fail(response.error());
  Resolution out{response->id, response->timeout.value_or(0s), response->wait_reason};
  if (response->error) out.id = Fail(response->error->error);
  return out;
}

void print_wait_reason(const Context& context, const Arguments& arguments,
                       const Resolution& resolution, Nanoseconds timeout) {
  if (resolution.wait_reason.empty()) return;
  print_note(context, arguments, daemon::waiting_text(resolution.wait_reason, timeout));
}

std::string no_listener_note(const std::string& peer, const std::string& channel) {
  return "no program on " + peer + " is listening on channel " + channel + " yet; waiting";
}

}  // namespace ginnel::cli
