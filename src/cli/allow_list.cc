#include "cli/allow_list.h"

#include "cli/daemon.h"
#include "cli/known_peers.h"
#include "config/suggest.h"

namespace ginnel::cli {
namespace {

void warn_unknown_peer(Context& context, const Arguments& arguments, const doc::Status& status,
                       const std::string& name) {
  std::vector<std::string_view> known;
  for (const doc::Peer& peer : status.peers) known.push_back(peer.name);
  const std::string_view suggestion = config::closest_match(name, known);
  print_note(context, arguments,
             "no peer named " + name + " yet" +
                 (suggestion.empty() ? "" : "; did you mean " + std::string(suggestion) + "?"));
}

}  // namespace

Result<std::vector<PeerSpec>, Error> allowed_peers(Context& context, const Arguments& arguments) {
  std::vector<PeerSpec> out;
  if (!arguments.has("--allow")) return out;
  for (const std::string& name : arguments.all("--allow")) look_up_peer(context, arguments, name);
  const auto response = fetch<doc::Status>(context, arguments, {"GET", "/v1/status"});
  if (!response) return Fail(response.error());
  const doc::Status& status = *response;
  const std::string network = status.network;
  PeerInfo self;
  self.id = status.self.id;
  self.name = status.self.name;
  self.addresses = status.self.addresses;
  for (const std::string& name : arguments.all("--allow")) {
    out.push_back(PeerSpec::parse(name, network));
    if (out.back().has_foreign_domain()) return Fail(foreign_domain_error(name, network));
    // The lists of peers, by which a name is later checked, do not include this node.
    if (out.back().matches(self)) {
      out.back() = PeerSpec::parse(self.id.text(), network);
    } else if (find_peer(status, name) == nullptr) {
      warn_unknown_peer(context, arguments, status, name);
    }
  }
  return out;
}

}  // namespace ginnel::cli
