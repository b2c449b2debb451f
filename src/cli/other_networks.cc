#include "cli/other_networks.h"

#include <algorithm>
#include <fstream>
#include <set>

#include "base/peer_spec.h"
#include "cli/daemon.h"
#include "cli/document.h"
#include "cli/known_peers.h"

namespace ginnel::cli {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr std::string_view kSocketName = "/ginnel.sock";
constexpr std::size_t kDaemonsMax = 32;

// Finds control sockets in /proc/net/unix, which shows the name that each was bound with
// ("ginnel.sock.new"). Relative paths cannot be resolved and are skipped.
std::set<fs::path> find_control_sockets() {
  std::set<fs::path> out;
  std::ifstream list("/proc/net/unix");
  for (std::string line; out.size() < kDaemonsMax && std::getline(list, line);) {
    const std::size_t start = line.find(" /");
    const std::size_t end = line.rfind(kSocketName);
    if (start == line.npos || end == line.npos) continue;
    out.insert(line.substr(start + 1, end - start - 1) + std::string(kSocketName));
  }
  return out;
}

// Returns an empty string if no node responds.
std::string network_at(const fs::path& socket) {
  auto client = local_api::Client::connect(socket);
  if (!client) return "";
  client->set_timeout(500ms);
  const auto status =
      doc::decode_response<doc::Status>(client->call({"GET", "/v1/status?limit=0"}));
  return status ? status->network : "";
}

// Arguments with a network domain, as in "bob.lab.ginnel.internal:80".
std::vector<std::string> peers_with_domain(const Arguments& arguments) {
  std::vector<std::string> out;
  const auto collect = [&](const std::string& arg) {
    const std::string peer = arg.substr(0, arg.find(':'));
    if (peer.find(".ginnel.") != peer.npos) out.push_back(peer);
  };
  std::ranges::for_each(arguments.positional, collect);
  for (const auto& [name, values] : arguments.flags) std::ranges::for_each(values, collect);
  return out;
}

}  // namespace

Error suggest_other_network(Error error, const Context& context, const Arguments& arguments) {
  if (error.code != Errc::kUnknownPeer) return error;
  const std::vector<std::string> peers = peers_with_domain(arguments);
  if (peers.empty()) return error;
  const fs::path own_socket = control_socket_path(context, arguments);
  const store::StatePathsOptions defaults{{}, context.root, context.get_environment};
  for (const fs::path& socket : find_control_sockets()) {
    if (socket == own_socket) continue;
    const std::string network = network_at(socket);
    const bool matches = std::ranges::any_of(peers, [&](const std::string& peer) {
      return !PeerSpec::parse(peer, network).has_foreign_domain();
    });
    if (!matches) continue;
    const bool is_default = socket == store::daemon_socket(defaults);
    error.hint = "to use this host's node in " + network + ", run the same command " +
                 (is_default ? "without --dir" : "with --dir " + socket.parent_path().string());
    return error;
  }
  return error;
}

Result<void, Error> check_domain(const Context& context, const Arguments& arguments,
                                 const std::string& peer) {
  if (auto error = check_any_target(peer)) return Fail(*std::move(error));
  if (is_any_target(peer)) return {};  // the value of a tag may contain dots
  if (!PeerSpec::parse(peer, "").has_foreign_domain()) return {};
  const auto status = fetch<doc::Status>(context, arguments, {"GET", "/v1/status?limit=0"});
  if (!status) return Fail(status.error());
  const std::string& network = status->network;
  if (PeerSpec::parse(peer, network).has_foreign_domain() && !is_service(context, arguments, peer))
    return Fail(foreign_domain_error(peer, network));
  return {};
}

}  // namespace ginnel::cli
