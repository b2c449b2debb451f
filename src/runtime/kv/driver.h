// Passes a hub's key-value jobs to the backend that their store is in. Event loop thread only.
#pragma once
#include <filesystem>

#include "runtime/kv/backend.h"

namespace ginnel::kv {

class Driver {
 public:
  Driver(io::EventLoop& loop, node::KvServer& server, const std::filesystem::path& state_directory);

  // Only the daemon links an etcd client.
  void enable_etcd(Backend::Opener open) {
    etcd_.emplace(loop_, server_, Backend::Options{std::move(open), /*is_shared=*/true});
  }
  void pump();

 private:
  io::EventLoop& loop_;
  node::KvServer& server_;
  Backend sqlite_;
  std::optional<Backend> etcd_;
};

}  // namespace ginnel::kv
