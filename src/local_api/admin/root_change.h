// The requests for the root key, and the records that it signs. Both may have traveled as files.
#pragma once
#include "node/admin/admin_keys.h"

namespace ginnel::admin {

// What node::sign_as_root() has signed for one request. A rotation has both parts.
struct RootChange {
  std::vector<records::RecordPtr> list;
  std::optional<records::Appointment> appointment{};
  std::optional<records::Removal> removal{};
  std::vector<records::Hash> kept{};
};

// Returns nullopt unless these are all the records that the change needs, and no others. Does not
// verify signatures.
std::optional<RootChange> parse_root_change(ConstBytes bytes);
// Returns nullopt if the request is malformed or asks for nothing.
std::optional<node::RootRequest> parse_root_request(ConstBytes bytes);

// Describes a parsed request to the holder of the root key. The last line is a digest of all of it.
std::string describe_root_request(const node::RootRequest& request);

}  // namespace ginnel::admin
