// Passes an embedded node's log to the application, on the handler thread. Thread-safe.
#pragma once
#include <ginnel/log.h>

#include "api/executor.h"
#include "node/core/events.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::api {

class NodeLog : public std::enable_shared_from_this<NodeLog> {
 public:
  // Further lines are dropped, and their number is logged.
  static constexpr std::size_t kQueuedMax = 1024;

  // `executor` must outlive all calls.
  NodeLog(Executor& executor, LogHandler handler)
      : executor_(executor), handler_(std::move(handler)) {}

  void write(LogLevel level, const std::string& text);
  // Logs the event if it is of interest. I/O thread only.
  void handle(const node::Node& core, Instant now, const node::Event& event);

 private:
  void deliver(LogLevel level, const std::string& text);

  Executor& executor_;
  const LogHandler handler_;
  std::atomic<std::size_t> queued_{0};
  std::atomic<std::size_t> dropped_{0};
};

}  // namespace ginnel::api
