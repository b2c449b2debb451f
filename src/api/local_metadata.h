// The metadata store of a gossip agent in this process, for an embedded node or a Memberlist.
#pragma once
#include "api/metadata_backend.h"
#include "proto/swim/agent.h"

namespace ginnel::api {

swim::metadata::Key to_store_key(const MetadataKey& key);

class LocalMetadata : public MetadataBackend {
 public:
  void write(const MetadataKey& key, std::optional<ConstBytes> value, ResultCallback<void> done,
             const CancelToken& token) override;
  void get(const MetadataKey& key, ResultCallback<std::optional<SharedValue>> done,
           const CancelToken& token) override;
  void keys(std::string_view prefix, ResultCallback<std::vector<std::string>> done,
            const CancelToken& token) override;
  void wait_synced(Nanoseconds timeout, ResultCallback<void> done,
                   const CancelToken& token) override;

 protected:
  using AgentWork = std::function<void(swim::Agent&, Instant)>;

 private:
  // Runs `work` on the agent's thread, unless the store is unavailable.
  virtual Result<void, Error> with_store(const AgentWork& work) = 0;
  // Calls `done` once the writes so far are on disk, if this member saves them.
  virtual void save(ResultCallback<void> done) = 0;

  // Completes with what `find(metadata, out)` finds. A miss may wait for the first sync.
  template <class T>
  void read(auto find, ResultCallback<T> done, const CancelToken& token);
  void apply(const swim::metadata::Key& key, std::optional<ConstBytes> value,
             const ResultCallback<void>& done);
};

}  // namespace ginnel::api
