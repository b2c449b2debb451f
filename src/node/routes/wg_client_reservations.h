// On a hub, reserves a removed WireGuard client's name and addresses for its gateway. Otherwise a
// member could claim them and capture traffic still sent there.
#pragma once
#include <deque>

#include "base/instant.h"
#include "node/common/wg_client_list.h"

namespace ginnel::node {

class WgClientReservations {
 public:
  static constexpr Nanoseconds kRetention = std::chrono::days(7);

  void update(Instant now, const WgClientList& before, const WgClientList& after);
  // Returns true if the name or an address is reserved for another gateway. Hubs are exempt.
  bool conflicts_with(const KnownWgClient& client) const;

 private:
  struct RemovedClient {
    KnownWgClient client;
    Instant at;
  };
  void reserve(const KnownWgClient& client);

  std::map<Id, std::deque<RemovedClient>> removed_;  // bounded per gateway
  std::map<std::string, Id> names_;
  std::map<Address, Id> addresses_;
};

}  // namespace ginnel::node
