// The status calls between a Client and the Broker (see protocol.h).
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace ginnel::broker {

using TagMap = std::map<std::string, std::string>;

// The data of a Call::Kind::kStatus. The result has the type that Node's method returns.
struct StatusRequest {
  enum class Kind : std::uint8_t {
    kSelf,  // the result is a PeerIdentity with the Id and the name
    kPeers,
    kHubs,
    kMembers,
    kMaster,
    kTags,
    kChangeTags,  // the result is that of kTags
    kPath,
    kWhy,
    kCount
  };
  Kind kind = Kind::kSelf;
  std::string peer = {};  // for kPath and kWhy
  TagMap set = {};        // for kChangeTags
  std::vector<std::string> del = {};
};

}  // namespace ginnel::broker
