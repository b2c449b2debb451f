// The implementation behind a public Metadata handle. Thread-safe.
#pragma once
#include <ginnel/metadata.h>

#include "api/completion.h"
#include "base/bytes.h"

namespace ginnel::api {

// A key or a prefix, or nullopt for the published value.
using MetadataKey = std::optional<std::string_view>;

class MetadataBackend {
 public:
  virtual ~MetadataBackend() = default;

  virtual std::shared_ptr<Executor> executor() const = 0;
  // Deletes the key if there is no value.
  virtual void write(const MetadataKey& key, std::optional<ConstBytes> value,
                     ResultCallback<void> done, const CancelToken& token) = 0;
  virtual void get(const MetadataKey& key, ResultCallback<std::optional<SharedValue>> done,
                   const CancelToken& token) = 0;
  virtual void keys(std::string_view prefix, ResultCallback<std::vector<std::string>> done,
                    const CancelToken& token) = 0;
  virtual void wait_synced(Nanoseconds timeout, ResultCallback<void> done,
                           const CancelToken& token) = 0;
  virtual Subscription watch(const MetadataKey& prefix, SharedHandler handler) = 0;
};

}  // namespace ginnel::api
