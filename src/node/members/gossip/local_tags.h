// This node's member tags: the certificate's tags with the user's persistent overrides applied.
// `role` always comes from the certificate.
//
//   LocalTags tags;
//   tags.set_certified(Role::kPeer, record.tags);
//   tags.load(stored);
//   tags.change({{"rack", "7"}}, {"os"});   // then persist tags.serialize()
#pragma once
#include <ginnel/id.h>

#include <set>

#include "base/bytes.h"
#include "proto/swim/serf/tags.h"

namespace ginnel::node {

class LocalTags {
 public:
  using Tags = swim::serf::Tags;

  // Replaces the certificate's tags.
  void set_certified(Role role, const std::vector<std::pair<std::string, std::string>>& tags);
  // Returns false, changing nothing, if `role` is among the keys.
  bool change(const Tags& set, const std::vector<std::string>& del);

  Tags all() const;
  ByteVector serialize() const;
  // Corrupt input is ignored.
  void load(ConstBytes stored);

 private:
  Tags certified_;
  Tags set_;
  std::set<std::string> del_;
};

}  // namespace ginnel::node
