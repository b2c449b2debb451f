// hub moved.
#include "base/host_port.h"
#include "base/printable.h"
#include "cli/daemon.h"
#include "io/resolve.h"
#include "runtime/config/config.h"

namespace ginnel::cli {
namespace {

// A hub answers within a round trip. More only helps where packets are lost.
constexpr int kAnswerSeconds = 10;

Outcome run_hub_moved(Context& context, const Arguments& arguments) {
  const std::string& text = arguments.words[0];
  const auto place = HostPort::parse(text);
  if (!place) return Fail(usage("hub moved", text + " is no address: HOST, or HOST:PORT"));
  std::vector<std::string> places;
  for (const Endpoint& at :
       io::resolve(place->host, place->port.value_or(config::kDefaultHubPort))) {
    places.push_back(at.text());
  }
  if (places.empty()) {
    return Fail(Error{Errc::kHubName, "hub moved: the name " + place->host + " has no address",
                      "check the name, or give the hub's IP address"});
  }
  const auto told = ask(context, arguments, {"POST", "/v1/hub/moved", Json{{"at", places}}.dump()});
  if (!told) return Fail(told.error());
  const Json wish = {{"for", "hub"}, {"at", places}, {"timeout", kAnswerSeconds}};
  const auto answer = ask(context, arguments, {"POST", "/v1/wait", wish.dump()});
  if (answer) {
    const Json hub = child(parse_document(*answer), "hub");
    context.out << (arguments.json ? hub.dump()
                                   : printable(text_at(hub, "name")) + " is at " +
                                         text_at(hub, "endpoint") + " now")
                << "\n";
    return 0;
  }
  const bool is_over =
      answer.error().code == Errc::kCancelled || answer.error().code == Errc::kNotRunning;
  if (is_over) return Fail(answer.error());
  return Fail(
      Error{Errc::kHubUnreachable, "hub moved: no hub of this network answers at " + text,
            "is that its public address, and does its firewall let UDP in? This node goes on "
            "trying it"});
}

}  // namespace

std::vector<Verb> hub_moved_verbs() {
  return {
      {"hub moved",
       "HOST[:PORT]",
       "Tell this node where its hub is now",
       {"ginnel hub moved 198.51.100.7", "ginnel hub moved hub.example.net:7700"},
       {},
       {1, 3, 4, 6},
       1,
       1,
       run_hub_moved,
       {},
       {},
       "For when the only hub has moved, and no hub answers. The address is believed when the hub "
       "proves its key there. The other peers learn it from this node, so one of them is enough."},
  };
}

}  // namespace ginnel::cli
