// Blocking calls to etcd's JSON gateway, with TLS, authentication and endpoint failover.
// Implemented by transport.cc or transport_disabled.cc according to GINNEL_WITH_ETCD.
#pragma once
#include <ginnel/error.h>

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "daemon/etcd/messages.h"

namespace ginnel::etcd {

/// May be used by one thread at a time.
class Transport {
 public:
  /// Empty strings are unset. The files are read again when needed, so they can be rotated.
  struct Options {
    std::vector<std::string> urls;  ///< At least one, without a trailing slash.
    std::string ca_file;            ///< Replaces the system's trust store.
    std::string cert_file;
    std::string key_file;
    std::string user;
    std::string password_file;
    Nanoseconds timeout{0};                          ///< Of one request.
    const std::atomic<bool>* is_canceled = nullptr;  ///< Ends a request within about a second.
  };

  /// Does not connect. Errors: kConfigValue (built without etcd support), kInternal.
  static Result<std::unique_ptr<Transport>, Error> open(Options options);
  virtual ~Transport() = default;

  /// Returns the response body. After an error, the next call uses the next endpoint.
  /// Errors: kNoQuorum (no response, or etcd is unavailable), kDenied (etcd rejected the request),
  /// those of io::read_file for the password.
  virtual Result<std::string, Error> call(const Request& request) = 0;
  /// Passes each line of a streamed response to `handler`, until that returns false or `duration`
  /// has passed. Relies on the login of an earlier call(). Errors: kTooLarge, and those of call().
  using LineHandler = std::function<bool(std::string_view)>;
  virtual Result<void, Error> stream(const Request& request, Nanoseconds duration,
                                     const LineHandler& handler) = 0;
};

}  // namespace ginnel::etcd
