// The event loop on which a daemon client does its I/O. Streams share ownership of it.
//
// Thread-safe, except with Loop::kExternal, where only the polling thread may use it.
#pragma once
#include "api/daemon_client/rpc_client.h"
#include "api/embedded/loop_executor.h"

namespace ginnel::api {

class ClientLoop {
 public:
  // Accessible on the I/O thread.
  struct Inner {
    std::shared_ptr<RpcClient> link;
    std::unique_ptr<io::EventLoop> events;

    // Calls a handler unless the node is closed.
    void invoke_handler(const std::function<void()>& work) const {
      if (!link->is_closed()) work();
    }
  };
  using Work = std::function<void(Inner&)>;

  ClientLoop(Inner inner, Loop loop)
      : inner_(std::move(inner)), executor_(make_executor(*inner_.events, loop)) {
    inner_.events->close_on_fork();
  }

  const RpcClient& link() const { return *inner_.link; }
  const std::shared_ptr<Executor>& executor() const { return executor_; }
  // Queues `work` on the I/O thread. Returns false if the queue is full.
  bool post(Work work) {
    return inner_.events->post([this, work = std::move(work)] { work(inner_); });
  }
  // Runs `work` synchronously on the I/O thread. Returns false if the node is closed.
  bool run(const Work& work) {
    return executor_->call([&] { work(inner_); });
  }
  // Returns true in a forked child, where the loop is inert.
  bool is_forked() const { return executor_->is_forked(); }

 private:
  Inner inner_;
  const std::shared_ptr<Executor> executor_;
};

}  // namespace ginnel::api
