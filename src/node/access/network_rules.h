// The access rules of the whole network: the network key signs them, hubs hand them out, and every
// node stores them (docs/decisions/0111).
//
//   rules.set(now, new_rules, 60s);      // on trial: each node goes back by its own timer ...
//   rules.confirm(now);                  // ... unless this reaches it first
#pragma once
#include "node/access/handout.h"
#include "node/hub/hub_role.h"
#include "proto/access/messages.h"

namespace ginnel::node {

class NetworkRules : Part {
 public:
  NetworkRules(const Surroundings& node, const OwnIdentity& own, const HubRole& hub)
      : Part(node), own_(own), hub_(hub), handout_(node) {}
  // A trial does not outlive a restart.
  void start(ConstBytes stored);

  // A `trial` of 0 needs no confirmation. Errors: kSharedSecret, kNotAHub, kDenied (no network key
  // here), kUsage (too large, or too long).
  Result<void, Error> set(Instant now, access::Rules rules, std::chrono::seconds trial);
  // Errors: as set(); kUsage (nothing is on trial).
  Result<void, Error> confirm(Instant now);

  const access::Rules& in_force() const { return trial_end_ ? held_.on_trial : held_.confirmed; }
  // 0: the network never had rules.
  std::uint64_t version() const { return held_.version; }
  std::optional<Instant> trial_end() const { return trial_end_; }

  void greet(Instant now, const Session& session);
  void handle_rules(Instant now, const Session& session, ConstBytes body);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(trial_end_, handout_.next_timeout());
  }

 private:
  Result<void, Error> may_sign(Instant now) const;
  void adopt(Instant now, access::SignedRules rules, const Session* from);
  void hand_out(Instant now);

  const OwnIdentity& own_;
  const HubRole& hub_;
  access::SignedRules held_;
  std::optional<Instant> trial_end_;
  Handout<std::monostate> handout_;
  Allowances<Id> false_records_{kFalseRecords};
};

}  // namespace ginnel::node
