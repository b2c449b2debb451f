// Runs a hub's key-value jobs on a thread, so that neither the disk nor etcd blocks the event loop.
// The jobs that arrive during one commit share the next. A second thread follows the changes to a
// shared storage. Each thread starts with its first job.
#pragma once
#include <atomic>
#include <condition_variable>
#include <thread>

#include "io/event_loop.h"
#include "node/coordination/kv/kv_server.h"

namespace ginnel::kv {

// Event loop thread only. Must not be destroyed until the loop has stopped.
class Backend {
 public:
  // Called on any thread. A call of the storage should end soon after `is_stopping` is set.
  using Opener = std::function<std::unique_ptr<Storage>(const StoreAddress& store,
                                                        const std::atomic<bool>& is_stopping)>;
  struct Options {
    Opener open;
    bool is_shared = false;  // see Storage::is_shared()
  };

  Backend(io::EventLoop& loop, node::KvServer& server, Options options);
  ~Backend();
  Backend(const Backend&) = delete;
  Backend& operator=(const Backend&) = delete;

  // A job's result goes to the server.
  void submit(std::vector<node::KvJob> jobs);

 private:
  struct Queued {
    node::KvJob job;
    Instant expiry;
  };
  struct Jobs {
    StoreAddress store;
    std::vector<std::uint64_t> tickets;
    std::vector<Operation> operations;
  };
  struct OpenStore {
    StoreAddress address;
    std::unique_ptr<Storage> storage;
    std::optional<Store> store;
  };

  Store& open(OpenStore& cached, const StoreAddress& address);
  std::optional<Jobs> take_jobs();
  void run_worker();
  void run_follower();

  io::EventLoop& loop_;
  node::KvServer& server_;
  const Options options_;
  std::atomic<bool> is_stopping_ = false;
  std::mutex mutex_;  // guards the next two
  std::deque<Queued> queue_;
  std::optional<StoreAddress> followed_;
  std::condition_variable queue_changed_, follower_changed_;
  std::thread worker_, follower_;
};

}  // namespace ginnel::kv
