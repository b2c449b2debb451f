// Handles `POST /v1/ping`, writing one line per reply or timeout. Event loop thread only.
#pragma once
#include <map>

#include "io/event_loop.h"
#include "local_api/doc/paths.h"
#include "local_api/server/message.h"
#include "node/core/events.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class PingApi {
 public:
  explicit PingApi(runtime::Engine& engine) : engine_(engine) {}

  void start(const doc::PingRequest& request, const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  // One invocation of `ginnel ping`.
  struct PingJob {
    local_api::Responder responder;
    std::string peer;
    Id id;
    std::uint32_t count = 0;  // 0 for unlimited
    std::size_t size = 0;     // padding bytes
    Nanoseconds interval{};
    bool until_direct = false;
    std::uint32_t sent = 0;
    bool answered = false;     // the last ping was answered
    Instant reply_deadline{};  // two RTTs after sending
    bool is_overdue = false;   // the next ping is waiting for a reply
    io::Alarm alarm = {};      // triggers the next ping
  };

  void send(std::uint64_t job_id);
  void handle_pong(const node::PongReceived& pong);
  void write(const PingJob& job, std::uint32_t sequence, std::optional<Nanoseconds> rtt) const;
  void finish(std::uint64_t job_id);

  runtime::Engine& engine_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, PingJob> jobs_;
};

}  // namespace ginnel::daemon
