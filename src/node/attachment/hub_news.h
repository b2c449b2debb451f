// How a node finds hubs that have moved while no other hub is there to tell it: by its peers. Each
// hub signs its own addresses (hub_proof.h), so anybody may pass them on.
//
//   1. a node whose hubs are all lost asks each peer that it talks to (HUBS_WANTED)
//   2. the peer answers with the hubs that it knows of (HUBS)
//   3. it remembers who asked, and tells them when it learns more, until a hub has them again
#pragma once
#include <set>

#include "node/attachment/attachment.h"
#include "node/part.h"
#include "node/place/place.h"

namespace ginnel::node {

class HubNews : Part {
 public:
  // At the limit a further node gets an answer, but nothing later.
  static constexpr std::size_t kAskersMax = 256;

  HubNews(const Surroundings& node, const Attachment& attachment, Place& place)
      : Part(node), attachment_(attachment), place_(place) {}

  // A node has shown its certificate.
  void greet(Session& session);
  // A hub came online, or was lost.
  void hubs_changed();
  // We learned of a hub, or that one has moved.
  void learned() { tell_askers(); }
  void handle_wanted(Instant now, Session& session);

 private:
  void ask(Session& session);
  void tell_askers();
  void tell(Session& session);

  const Attachment& attachment_;
  Place& place_;
  bool is_lost_ = false;  // we have asked
  std::set<Id> askers_;   // to be told when we learn more
  Allowances<Id> answers_{kLongAnswers};
};

}  // namespace ginnel::node
