#pragma once
#include "local_api/server/message.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// Runs `task` on the event loop thread when `caller` disconnects.
inline void on_disconnect(runtime::Engine& engine, const local_api::Responder& caller,
                          std::function<void()> task) {
  caller.on_cancelled([&engine, &loop = engine.loop(), task = std::move(task)] {
    loop.post_unbounded([&engine, task] {
      task();
      engine.pump();
    });
  });
}

}  // namespace ginnel::daemon
