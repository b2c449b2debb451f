// The implementation behind a public Metadata handle. Thread-safe.
#pragma once
#include <ginnel/metadata.h>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::api {

// A key or a prefix, or nullopt for the published value.
using MetadataKey = std::optional<std::string_view>;

class MetadataBackend {
 public:
  virtual ~MetadataBackend() = default;

  virtual Result<void, Error> put(const MetadataKey& key, ConstBytes data) = 0;
  virtual Result<void, Error> erase(std::string_view key) = 0;
  virtual Result<std::optional<SharedValue>, Error> get(const MetadataKey& key) = 0;
  virtual Result<std::vector<std::string>, Error> keys(std::string_view prefix) = 0;
  virtual Result<void, Error> wait_synced(Nanoseconds timeout) = 0;
  virtual Subscription watch(const MetadataKey& prefix, SharedHandler handler) = 0;
};

}  // namespace ginnel::api
