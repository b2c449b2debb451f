// Lets the WireGuard clients of this node resume at once after it restarts or crashes.
//
// A client cannot tell that its gateway has lost the session keys. It goes on using them, and
// starts a handshake only after 15 s without a reply (WireGuard paper, section 6.5). The gateway
// therefore stores where it last reached each client, and starts the handshake itself.
#pragma once
#include <map>

#include "base/timers.h"
#include "node/paths/endpoints/source_selector.h"

namespace ginnel::node {

class ClientEndpointCache : Component {
 public:
  // A client that is not connected keeps its entry for this long after the start. This is shorter
  // than a handshake attempt, so that the failure of the attempt removes the entry.
  static constexpr Nanoseconds kResumeTime = 60s;
  // A client that keeps changing its port must not wear out the disk. After a burst of writes,
  // there is one per interval, and a crash loses the changes since the last.
  static constexpr int kSaveBurst = 16;
  static constexpr Nanoseconds kSaveInterval = 10s;

  ClientEndpointCache(const NodeContext& context, SourceSelector& sources)
      : Component(context), session_control_(context.services.session_control), sources_(sources) {}
  // Call once the tunnels are open. The first timeout dials only those, so not a revoked client.
  void start(Instant now, ConstBytes stored);

  // Call when the session of a WireGuard client may have changed its route or its keys.
  void review(Instant now, const Session& session);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return earlier(resume_at_, save_at_); }
  // Stores any unsaved change.
  void flush();

 private:
  struct Entry {
    Endpoint remote{};
    // The client's NAT accepts packets only from the address that the client sends to.
    Address source{};  // unspecified if the host has no other
    static auto fields(auto& x) { return std::tie(x.remote, x.source); }
    friend bool operator==(const Entry&, const Entry&) = default;
  };
  using Entries = std::map<crypto::SessionPublic, Entry>;

  void resume(Instant now, Session& session, const Entry& entry);
  Session* find_tunnel(const crypto::SessionPublic& key) const;
  bool remove_closed();
  void schedule_save(Instant now);

  Service<SessionControl> session_control_;
  SourceSelector& sources_;
  Entries entries_;
  std::optional<Instant> resume_at_;
  Instant resume_until_;
  std::optional<Instant> save_at_;
  Instant save_bucket_;
};

}  // namespace ginnel::node
