// An Executor without threads, for Loop::kExternal and the simulator. I/O and handlers alternate on
// the calling thread. A handler that blocks drives the I/O, but no other handler.
//
// Only stop() is thread-safe.
#pragma once
#include "api/executor.h"

namespace ginnel::api {

class InlineExecutor : public Executor {
 public:
  void shutdown() override;
  bool in_handler() const override { return in_handler_ && !is_forked(); }
  void defer(Task task) override { deferred_ = std::move(task); }
  bool wait_until(const Condition& condition, Nanoseconds timeout, Handlers handlers) override;
  Result<void, Error> future_step(const std::future<void>& ready, Nanoseconds max_wait) override;
  void run() override;
  void stop() override { stopped_ = true; }

 protected:
  // Runs one iteration of the I/O loop. Returns false if that is not possible at present.
  virtual bool step(Nanoseconds max_wait) = 0;
  // A step, followed by handlers. The caller must hold a reference to this object, because a
  // handler may destroy the node.
  bool turn(Nanoseconds max_wait, Handlers handlers);
  // Runs handlers for one kHandlerSlice.
  void run_handlers();
  bool is_open() const { return !closed_ && !is_forked(); }
  bool is_stopped() const { return stopped_; }

 private:
  void leave_handlers();

  bool in_handler_ = false;
  bool closed_ = false;
  std::atomic<bool> stopped_{false};
  Task deferred_;
};

}  // namespace ginnel::api
