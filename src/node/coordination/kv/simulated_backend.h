// Executes the jobs of a simulated hub at once, on storage that outlives the hub's restarts.
#pragma once
#include "node/coordination/kv/kv_service.h"
#include "proto/kv/memory_storage.h"

namespace ginnel::node {

class SimulatedKvBackend {
 public:
  // Creates the first store, as `init` does.
  void bootstrap() { execute({0, {}, kv::Load()}); }
  // Returns true if there was a job.
  bool run(KvService& service) {
    auto job = service.server() ? service.server()->poll_job() : std::nullopt;
    if (!job) return false;
    kv::Store::Batch batch = execute(*job);
    service.server()->handle_feed(job->store, *std::move(batch.feed));
    service.server()->handle_result(job->ticket, std::move(batch.responses.front()));
    return true;
  }

 private:
  kv::Store::Batch execute(const KvJob& job) {
    return kv::Store(storages_[kv::storage_name(job.store)], job.store.generation)
        .execute(std::span(&job.operation, 1));
  }

  std::map<std::string, kv::MemoryStorage> storages_;
};

}  // namespace ginnel::node
