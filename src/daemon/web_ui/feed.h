// Pushes status documents to browsers as server-sent events. Each is generated once for all viewers
// and sent only when it changes. Does no work without viewers.
//
//   feed.add(viewer);
//   while (feed.tick()) wait(Feed::kTick);
//
// Not thread-safe. `fetch` must respond on the same thread, while the feed is alive.
#pragma once
#include <vector>

#include "base/instant.h"
#include "local_api/server/message.h"

namespace ginnel::web_ui {

class Feed {
 public:
  static constexpr Nanoseconds kTick = 250ms;
  // add() fails beyond this.
  static constexpr std::size_t kViewersMax = 16;
  // The documents hold only the first page, but generating one visits every node. A network that
  // exceeds a page is therefore refreshed this much less often.
  static constexpr std::size_t kLargeNetworkSlowdown = 8;

  explicit Feed(local_api::Handler fetch);

  bool add(const local_api::Responder& viewer);
  // Fetches the documents that are due. Returns false if no viewers remain.
  bool tick(bool is_network_large = false);

 private:
  struct Topic {
    std::string name;          // event name and path under /v1
    std::size_t interval = 0;  // ticks
    std::string query = {};
    bool lists_nodes = true;
    std::size_t due = 0;
    bool is_pending = false;
    std::string last = {};
  };
  void publish(Topic& topic, std::string document);

  local_api::Handler fetch_;
  std::vector<Topic> topics_;
  std::vector<local_api::Responder> viewers_;
  std::size_t ticks_ = 0;
};

}  // namespace ginnel::web_ui
