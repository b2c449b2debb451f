// The key-value store. Passes the messaging component's events about the store's channels to this
// node's KvClient and, on a hub, its KvServer. See docs/design/kv.md.
#pragma once
#include "node/coordination/kv/kv_server.h"

namespace ginnel::node {

class KvService : Component {
 public:
  KvService(const NodeContext& context, MessageSender& sender, MessageReceiver& receiver,
            const LocalIdentity& own, const records::Authority& authority,
            const RecordService& records, Rng rng);

  const std::optional<records::StoreLocation>& location() const { return location_; }
  KvClient& client() { return client_; }
  const KvClient& client() const { return client_; }
  // Null unless this node is a hub.
  KvServer* server() { return server_.get(); }
  const KvServer* server() const { return server_.get(); }

  void handle_peer_restarted(const Id& peer);
  void handle_hubs_changed(Instant now);
  void handle_records(Instant now);
  // Returns true if it had work, which can cause more for the messaging component.
  bool pump(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  const records::Authority& authority_;
  std::optional<records::StoreLocation> location_;
  KvClient client_;
  std::unique_ptr<KvServer> server_;
};

}  // namespace ginnel::node
