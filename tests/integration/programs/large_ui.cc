// Serves the web UI for a synthetic network of 10,000 nodes, with the daemon's own server, feed and
// paging. Prints its URL.
#include <cstdio>

#include "base/problem_ids.h"
#include "daemon/api/node_selection.h"
#include "daemon/web_ui/web_server.h"
#include "local_api/doc/paths.h"
#include "local_api/status/documents.h"

namespace ginnel {
namespace {

constexpr std::size_t kHubs = 3;
constexpr std::size_t kNodes = 10'000;

// Every 20th node is offline, and every 100th has a problem.
class SyntheticHub {
 public:
  SyntheticHub() {
    for (std::size_t i = 0; i < kNodes; ++i) add(i);
    const PeerInfo self = status_.peers.front();
    status_.peers.erase(status_.peers.begin());
    status_.network = "large";
    status_.id = self.id;
    status_.name = self.name;
    status_.addresses = self.addresses;
  }

  void handle(const local_api::Request& request, const local_api::Responder& responder) const {
    const std::string_view path = local_api::path_of(request.target);
    if (path == "/v1/status") {
      const DaemonInfo info{.version = "simulated", .hub = true, .rates = &rates_};
      const auto page = local_api::Page::parse(request.target).value();
      responder.ok(doc::encode(status_document(status_, info, page)));
    } else if (path == "/v1/nodes" || path == "/v1/table") {
      const doc::Nodes list = daemon::select_nodes(rows_, request.target).value();
      std::vector<PeerInfo> peers;
      for (const PeerInfo& peer : status_.peers) {
        if (path == "/v1/table" && std::ranges::count(list.nodes, peer.name, &doc::NodeRow::name))
          peers.push_back(peer);
      }
      responder.ok(doc::encode(doc::Object{{"nodes", list.nodes},
                                           {"omitted", list.omitted},
                                           {"peers", peer_rows(peers, rates_).peers}}));
    } else if (path == "/v1/map") {
      responder.ok(doc::encode(doc::LinkMap{.has_more = true}));
    } else if (path != "/v1/events") {
      responder.ok(R"({"peers":[]})");
    }
  }

 private:
  void add(std::size_t i) {
    const std::string role = i < kHubs ? "hub" : "peer";
    const bool is_online = i % 20 != 19;
    PeerInfo peer;
    peer.id = Id::parse((i < kHubs ? "S" : "C") + std::string("00112233-4455-8677-8899-aabbccd") +
                        std::to_string(kNodes + i))
                  .value();
    peer.name = (i < kHubs ? "hub-" : "node-") + std::to_string(kNodes + i).substr(1);
    peer.addresses = {"10.1." + std::to_string(i / 250) + "." + std::to_string(i % 250 + 1)};
    peer.state = is_online ? PeerState::kOnline : PeerState::kDown;
    if (is_online)
      peer.path = {
          .kind = PathKind::kDirect, .endpoint = "192.0.2.1:7700", .rtt = 1ms * (i % 150 + 1)};
    if (i < kHubs) status_.hubs.push_back({peer.id, peer.name, peer.state});
    doc::NodeRow row{.id = peer.id.text(),
                     .name = peer.name,
                     .address = peer.addresses.front(),
                     .state = is_online ? "online" : "offline",
                     .role = role,
                     .tags = {{"site", "s" + std::to_string(i % 40)}},
                     .version = "simulated"};
    if (is_online) row.health.emplace();
    if (i % 100 == 50)
      row.health->push_back({HealthCode::kDisk, Severity::kError, "cannot write to the disk"});
    rows_.push_back(std::move(row));
    status_.peers.push_back(std::move(peer));
  }

  node::StatusSnapshot status_;
  std::vector<doc::NodeRow> rows_;
  TrafficRates rates_;
};

}  // namespace
}  // namespace ginnel

int main(int, char** argv) {
  using namespace ginnel;
  const auto loop = io::EventLoop::make().value();
  const SyntheticHub hub;
  web_ui::WebServer server(*loop, std::bind_front(&SyntheticHub::handle, &hub),
                           [] { return kNodes; });
  if (!server.listen(Endpoint::parse(argv[1]).value(), {.is_public = true})) return 1;
  std::printf("http://%s/\n", argv[1]);
  std::fflush(stdout);
  loop->run();
}
