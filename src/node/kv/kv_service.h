// The key-value store. Connects this node's KvClient to the KvServer of a hub, over control
// messages, or directly if this node is that hub. See docs/design/kv.md.
#pragma once
#include "node/kv/kv_server.h"

namespace ginnel::node {

class KvService : Component {
 public:
  KvService(const NodeContext& context, const LocalIdentity& own,
            const records::Authority& authority, const RecordService& records, Rng rng);

  const std::optional<records::StoreLocation>& location() const { return location_; }
  KvClient& client() { return client_; }
  const KvClient& client() const { return client_; }
  // Null unless this node is a hub.
  KvServer* server() { return server_.get(); }
  const KvServer* server() const { return server_.get(); }

  void handle_request(Instant now, const Session& session, ConstBytes body);
  void handle_response(Instant now, const Session& session, ConstBytes body);
  // Call when the messages in flight to and from `peer` have been lost.
  void handle_session_reset(Instant now, const Id& peer);
  void handle_hubs_changed(Instant now);
  void handle_records(Instant now);
  // Passes messages between this hub's own client and server.
  void pump(Instant now);
  // Queues messages while the session has buffer space.
  void pump(Instant now, Session& session);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  const records::Authority& authority_;
  std::optional<records::StoreLocation> location_;
  KvClient client_;
  std::unique_ptr<KvServer> server_;
};

}  // namespace ginnel::node
