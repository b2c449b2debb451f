// Lets a call or a packet wait until the hubs have answered for the nodes that it refers to, but
// only briefly. Afterward it proceeds as in a small network: a node that is still unknown does not
// exist. See docs/design/directory.md.
#pragma once
#include "node/members/directory/directory_client.h"
#include "node/routing/peer_resolver.h"

namespace ginnel::node {

struct Lookup {
  // Below the timeouts of DNS clients and of the library's calls.
  static constexpr Nanoseconds kTimeout = 3s, kTimeoutForAll = 15s;

  std::vector<std::string> peers{};  // as for Node::resolve()
  bool wants_all = false;            // see DirectoryClient::watch_all()
};

class Lookups : Component {
 public:
  // Further calls proceed without waiting.
  static constexpr std::size_t kCallsMax = 1024;
  // Further packets are dropped. The quota applies to each WireGuard client, and to each
  // destination of the host's own packets.
  static constexpr std::size_t kPacketsMax = 256;
  static constexpr std::ptrdiff_t kPacketQuota = kPacketsMax / 4;

  struct Packet {
    Address destination;
    ByteVector bytes;
    std::optional<wireguard::PeerHandle> client;  // unset if it is from the TUN device
  };

  Lookups(const NodeContext& context, const PeerResolver& resolver, DirectoryClient& client)
      : Component(context), resolver_(resolver), client_(client) {}

  // Returns the ticket of a later LookupFinished, or nullopt if there is nothing to wait for.
  std::optional<std::uint64_t> start(Instant now, Lookup lookup);
  // Returns true if it has taken the packet, because the destination is being looked up.
  bool hold(Instant now, const Address& destination, ConstBytes packet,
            std::optional<wireguard::PeerHandle> client = std::nullopt);

  // See ForwardingTable::set_starting().
  bool is_starting() const { return client_.is_starting(); }
  // Call when a hub may have answered or gone offline.
  void review(Instant now);
  // Returns the packets whose wait has ended, in the order of their arrival.
  std::vector<Packet> handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return review_at_; }

 private:
  template <class T>
  struct Waiting {
    T value;
    Instant deadline;
  };

  bool is_pending(const Lookup& lookup) const;
  // Returns false if the deadline has passed.
  bool wait_until(Instant now, Instant deadline);

  const PeerResolver& resolver_;
  DirectoryClient& client_;
  std::map<std::uint64_t, Waiting<Lookup>> calls_;
  std::vector<Waiting<Packet>> packets_;
  std::uint64_t last_ticket_ = 0;
  std::optional<Instant> review_at_;
};

// Holds a driver's continuations, so that the node itself calls none.
class LookupWaiter {
 public:
  using Task = std::function<void(Instant now)>;

  // Returns false, and discards `task`, if there is nothing to wait for.
  bool defer(Lookups& lookups, Instant now, Lookup lookup, const Task& task);
  // Runs `task` now or after the lookup.
  void run(Lookups& lookups, Instant now, Lookup lookup, const Task& task) {
    if (!defer(lookups, now, std::move(lookup), task)) task(now);
  }
  void handle(Instant now, const Event& event);

 private:
  std::map<std::uint64_t, Task> tasks_;
};

}  // namespace ginnel::node
