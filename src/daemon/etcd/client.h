// Drives a Campaign. A worker thread makes the calls, so that DNS and TLS never block the event
// loop. The campaign itself runs on the loop, so that a stalled hub stops renewing its lease.
#pragma once
#include <condition_variable>
#include <mutex>
#include <thread>

#include "daemon/etcd/campaign.h"
#include "daemon/etcd/transport.h"
#include "io/event_loop.h"

namespace ginnel::etcd {

/// Loop thread only. Must not be destroyed until the loop has stopped.
class Client {
 public:
  using Handler = std::function<void(const Result<Observation, Error>&)>;

  Client(io::EventLoop& loop, Campaign campaign, std::unique_ptr<Transport> transport,
         Handler handler);
  /// Waits for the call in progress, and resigns if this hub is Master.
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// See Campaign.
  void request_confirmation();
  void request_token();

 private:
  void schedule();
  void start_call();
  void run_worker();
  void finish_call(const Result<std::string, Error>& response);

  io::EventLoop& loop_;
  const io::Alarm alarm_;
  Campaign campaign_;
  const std::unique_ptr<Transport> transport_;  // used by the worker
  const Handler handler_;
  bool is_calling_ = false;
  Instant paused_until_;

  std::mutex mutex_;  // guards request_ and is_stopping_
  std::condition_variable changed_;
  std::optional<Request> request_;
  bool is_stopping_ = false;
  std::thread worker_;
};

}  // namespace ginnel::etcd
