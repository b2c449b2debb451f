// Local API endpoints for `ginnel metadata`. Event loop thread only.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "io/event_loop.h"
#include "proto/swim/agent.h"
#include "proto/swim/metadata/watch.h"
#include "runtime/api_server/message.h"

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

  bool handle_request(const local_api::Request& request, const local_api::Responder& responder);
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
  class Body;

  void dispatch(const std::string& command, const Body& body,
                const local_api::Responder& responder);
  void get(const Body& body, const local_api::Responder& responder) const;
  void put(const Body& body, const local_api::Responder& responder);
  void del(const Body& body, const local_api::Responder& responder);
  void respond_when_saved(std::string document, const local_api::Responder& responder);
  void list(const Body& body, const local_api::Responder& responder) const;
  void watch(const Body& body, const local_api::Responder& responder);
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
