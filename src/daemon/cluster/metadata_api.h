// Local API endpoints for `ginnel metadata`. Event loop thread only.
#pragma once
#include <vector>

#include "io/event_loop.h"
#include "local_api/doc/cluster.h"
#include "local_api/server/routing.h"
#include "proto/swim/agent.h"
#include "proto/swim/metadata/watch.h"

namespace ginnel::gossip {

class MetadataApi {
 public:
  // Further watchers get E_WOULD_BLOCK.
  static constexpr std::size_t kWatchersMax = 256;
  // Requests that wait for the first sync. Further ones do not wait.
  static constexpr std::size_t kHeldMax = 64;

  using Saved = std::function<void(const Result<void, Error>&)>;
  // Calls its argument once the writes so far are on disk.
  using Save = std::function<void(Saved)>;

  MetadataApi(swim::Agent& agent, io::EventLoop& loop, Save save);
  ~MetadataApi() { loop_.remove(alarm_); }
  MetadataApi(const MetadataApi&) = delete;
  MetadataApi& operator=(const MetadataApi&) = delete;

  void get(const local_api::RoutedRequest& call);
  void read(const local_api::RoutedRequest& call);
  void put(const local_api::RoutedRequest& call);
  void publish(const local_api::RoutedRequest& call);
  void del(const local_api::RoutedRequest& call);
  void list(const local_api::RoutedRequest& call);
  void sync(const local_api::RoutedRequest& call);
  void watch(const local_api::RoutedRequest& call);
  void handle(const swim::AgentEvent& event);

 private:
  struct Watcher {
    local_api::Responder responder;
    swim::metadata::Watch watch;
    Instant retry_at{};
  };
  struct HeldRequest {
    Instant deadline;
    local_api::Responder responder;
    std::function<void()> run;
  };
  struct Body {
    doc::MetadataRequest request;
    swim::metadata::Keyspace space;
  };
  using Action = void (MetadataApi::*)(const Body&, const local_api::Responder&);

  // Validates the request, and runs `action` after waiting up to `delay` for the first sync.
  void start(const local_api::RoutedRequest& call, swim::metadata::Keyspace space, Action action,
             Nanoseconds delay = 0ns);
  void send_sync_state(const Body& body, const local_api::Responder& responder);
  void send_value(const Body& body, const local_api::Responder& responder);
  void store(const Body& body, const local_api::Responder& responder);
  void erase(const Body& body, const local_api::Responder& responder);
  void respond_when_saved(std::string document, const local_api::Responder& responder);
  void send_keys(const Body& body, const local_api::Responder& responder);
  void add_watcher(const Body& body, const local_api::Responder& responder);
  swim::metadata::Key key_of(const Body& body) const;
  bool flush(Watcher& watcher) const;
  void resume();

  swim::Agent& agent_;
  io::EventLoop& loop_;
  Save save_;
  io::Alarm alarm_;  // calls resume()
  std::vector<Watcher> watchers_;
  std::vector<HeldRequest> held_;
};

}  // namespace ginnel::gossip
