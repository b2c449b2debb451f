// The network-wide ACL: signed with the network key, distributed by hubs and stored by every node.
//
//   rules.set(now, new_rules, 60s);  // each node rolls back on its own timer...
//   rules.confirm(now);              // ...unless this reaches it first
#pragma once
#include "node/acl/network_record.h"
#include "proto/acl/messages.h"

namespace ginnel::node {

class NetworkRules : Component {
 public:
  NetworkRules(const NodeContext& context, const LocalIdentity& own, const HubServer& hub);
  // A restart rolls back unconfirmed rules.
  void start(ConstBytes stored) { record_.start(stored); }

  // A zero `confirm_timeout` commits immediately. Errors: kSharedSecret, kNotAHub, kDenied (no
  // network key), kUsage (rules too large or timeout too long).
  Result<void, Error> set(Instant now, acl::Rules rules, std::chrono::seconds confirm_timeout);
  // Fails like set(), or with kUsage if nothing is pending.
  Result<void, Error> confirm(Instant now);

  // While set, active() is a single rule that matches nothing.
  void set_deny_all(bool deny);

  const acl::Rules& active() const {
    if (deny_all_) return *deny_all_;
    return rollback_at_ ? record_.current().pending : record_.current().confirmed;
  }
  // Returns 0 if rules have never been set.
  std::uint64_t version() const { return record_.current().version; }
  std::optional<Instant> rollback_at() const { return rollback_at_; }

  void handle_session_up(Instant now, const Session& session);
  void handle_rules(Instant now, const Session& session, ConstBytes body);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(rollback_at_, record_.next_timeout());
  }

 private:
  void apply(Instant now);
  void distribute(Instant now);

  NetworkRecord<acl::SignedRules, acl::parse_signed_rules> record_;
  std::optional<acl::Rules> deny_all_;
  std::optional<Instant> rollback_at_;
};

}  // namespace ginnel::node
