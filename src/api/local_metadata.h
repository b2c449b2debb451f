// The metadata store of a gossip agent in this process, for an embedded node or a Memberlist.
#pragma once
#include "api/metadata_backend.h"
#include "proto/swim/agent.h"

namespace ginnel::api {

swim::metadata::Key to_store_key(const MetadataKey& key);

class LocalMetadata : public MetadataBackend {
 public:
  Result<void, Error> put(const MetadataKey& key, ConstBytes data) override;
  Result<void, Error> erase(std::string_view key) override;
  Result<std::optional<SharedValue>, Error> get(const MetadataKey& key) override;
  Result<std::vector<std::string>, Error> keys(std::string_view prefix) override;
  Result<void, Error> wait_synced(Nanoseconds timeout) override;

 protected:
  using AgentWork = std::function<void(swim::Agent&, Instant)>;

 private:
  // Runs `work` on the agent's thread, unless the store is unavailable.
  virtual Result<void, Error> with_store(const AgentWork& work) = 0;
  // `condition` may call with_store().
  virtual void wait_for_store(const std::function<bool()>& condition, Nanoseconds timeout) = 0;

  // Waits until the writes so far are on disk, if this member saves them.
  virtual Result<void, Error> save() = 0;

  // Deletes the key if there is no value.
  Result<void, Error> write(const swim::metadata::Key& key, std::optional<ConstBytes> value);
};

}  // namespace ginnel::api
