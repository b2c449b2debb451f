// The requests and responses of etcd's v3 JSON gateway that the election uses.
//
// A network has three keys under its prefix:
//   master  the Id of the Master, attached to its lease
//   offset  a decimal number that is added to revisions to form fencing tokens
//   token   empty; the Master writes it to obtain a new revision
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/instant.h"

namespace ginnel::etcd {

/// Fencing tokens must be exactly representable as doubles.
inline constexpr std::uint64_t kFenceMax = (std::uint64_t{1} << 53) - 1;

struct Request {
  std::string path;
  std::string body;
};

/// A linearizable view of the keys. The revision of a missing key is 0.
struct Snapshot {
  bool succeeded = false;      ///< The conditions of the transaction held.
  std::uint64_t revision = 0;  ///< Of the whole store.
  std::uint64_t offset = 0;
  std::uint64_t offset_revision = 0;
  std::string master;
  std::string master_lease;
  std::uint64_t master_revision = 0;

  /// An upper bound on the tokens issued so far. At most kFenceMax.
  std::uint64_t high_water() const { return offset + revision; }
};

/// Builds the transactions. The response to each one is a Snapshot.
class Transactions {
 public:
  explicit Transactions(std::string prefix) : prefix_(std::move(prefix)) {}

  Request read() const;
  /// Writes `master` and `offset`, unless either has changed since `seen`.
  Request claim(const Snapshot& seen, std::string_view id, const std::string& lease,
                std::uint64_t offset) const;
  /// Writes `token`, unless `master` has changed since `seen`.
  Request next_token(const Snapshot& seen) const;

 private:
  std::string prefix_;
};
std::optional<Snapshot> parse_snapshot(std::string_view body);

struct Lease {
  std::string id;
  Nanoseconds ttl{0};  ///< 0 if the lease has expired.
};
/// `ttl` is rounded up to whole seconds.
Request grant_lease(Nanoseconds ttl);
Request keep_alive(const std::string& lease);
Request revoke_lease(const std::string& lease);
/// Parses the response to grant_lease() or keep_alive().
std::optional<Lease> parse_lease(std::string_view body);

Request authenticate(const std::string& user, std::string_view password);
/// The result is safe to use as an HTTP header value.
std::optional<std::string> parse_auth_token(std::string_view body);

/// Returns a short, printable description of an error response.
std::string parse_error_text(std::string_view body);

}  // namespace ginnel::etcd
