#include "cli/known_peers.h"

#include "base/peer_spec.h"
#include "cli/daemon.h"
#include "daemon/wait_reason.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/percent_encoding.h"

namespace ginnel::cli {
namespace {

PeerInfo peer_identity(const Json& entry) {
  PeerInfo out;
  out.id = Id::parse(string_at(entry, "id")).value_or(Id());
  out.name = string_at(entry, "name");
  for (const Json& address : child(entry, "addresses"))
    if (address.is_string()) out.addresses.push_back(address.get<std::string>());
  return out;
}

}  // namespace

std::vector<const Json*> find_peers(const Json& document, std::string_view name) {
  const PeerSpec selector = PeerSpec::parse(name, string_at(document, "network"));
  std::vector<const Json*> out;
  for (const Json& peer : child(document, "peers")) {
    if (selector.matches(peer_identity(peer))) out.push_back(&peer);
  }
  return out;
}

const Json* find_peer(const Json& document, std::string_view name) {
  const std::vector<const Json*> matches = find_peers(document, name);
  return matches.empty() ? nullptr : matches.front();
}

bool is_known_peer(const Context& context, const Arguments& arguments, std::string_view name) {
  const auto response = call_daemon(context, arguments, {"GET", "/v1/peers"});
  return response && find_peer(parse_document(*response), name) != nullptr;
}

Result<Resolution, Error> resolve_peer(const Context& context, const Arguments& arguments,
                                       std::string_view name) {
  const auto response =
      call_daemon(context, arguments, {"GET", "/v1/resolve/" + local_api::percent_encoded(name)});
  if (!response) return Fail(response.error());
  const Json document = parse_document(*response);
  Resolution out{Id::parse(string_at(document, "id")).value_or(Id()),
                 seconds_at(document, "timeout", 0s), string_at(document, "wait_reason")};
  if (auto error = local_api::parse_error_document(*response)) out.id = Fail(*std::move(error));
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
