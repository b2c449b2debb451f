// The on_query() handlers of a Memberlist. Use it on the member's thread.
#pragma once
#include <ginnel/message.h>
#include <ginnel/subscription.h>

#include "runtime/gossip/member_driver.h"

namespace ginnel::gossip {

class QueryHandlers {
 public:
  using Handler = std::function<void(const Request&)>;

  // `driver` must stay valid until close().
  explicit QueryHandlers(MemberDriver& driver);

  Subscription add(std::string_view pattern, Handler handler);
  void deliver(const swim::serf::QueryReceived& query, const std::function<bool()>& is_stopped);
  // Later replies fail with kClosed.
  void close();

 private:
  struct Entry;
  struct Link;

  std::vector<std::weak_ptr<Entry>> entries_;
  std::shared_ptr<Link> link_;  // shared with requests, which may outlive the member
};

}  // namespace ginnel::gossip
