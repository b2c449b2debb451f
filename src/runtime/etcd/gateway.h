// Blocking calls to etcd's JSON gateway, with TLS, authentication and endpoint failover.
// Implemented by gateway.cc or gateway_disabled.cc according to GINNEL_WITH_ETCD.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <vector>

#include "runtime/etcd/messages.h"

namespace ginnel::etcd {

/// May be used by one thread at a time.
class Gateway {
 public:
  /// Empty strings are unset. The files are read again when needed, so they can be rotated.
  struct Options {
    std::vector<std::string> urls;  ///< At least one, without a trailing slash.
    std::string ca_file;            ///< Replaces the system's trust store.
    std::string cert_file;
    std::string key_file;
    std::string user;
    std::string password_file;
    Nanoseconds timeout{0};  ///< Of one request.
  };

  /// Does not connect. Errors: kConfigValue (built without etcd support), kInternal.
  static Result<std::unique_ptr<Gateway>, Error> open(Options options);
  virtual ~Gateway() = default;

  /// Returns the response body. After an error, the next call uses the next endpoint.
  /// Errors: kNoQuorum (no response, or etcd is unavailable), kDenied (etcd rejected the request),
  /// those of io::read_file for the password.
  virtual Result<std::string, Error> call(const Request& request) = 0;
};

}  // namespace ginnel::etcd
