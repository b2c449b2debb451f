#include "node/identity/farewell.h"

namespace ginnel::node {

using control::RefusedCode;

bool Farewell::want() {
  // There is no hub to tell: this one is alone with the network key. In a network with a shared
  // secret no node can revoke another one.
  if (own_.is_by_secret() || (own_.network_key && sessions_.hubs().empty())) {
    raise(IdentityEnded{});
    return false;
  }
  if (config_.hub) {
    raise(IdentityEnded{
        Error{Errc::kDenied,
              "the name " + self_.name + " stays taken: only the network key revokes a hub",
              "on another hub that holds it: ginnel revoke " + self_.name}});
    return false;
  }
  departure_.want();
  return true;
}

void Farewell::handle_timeout(Instant now) {
  if (departure_.take_expired(now)) {
    return raise(IdentityEnded{Error{Errc::kHubUnreachable,
                                     "the name " + self_.name + " stays taken: no hub answers",
                                     "on a hub: ginnel revoke " + self_.name}});
  }
  if (!departure_.take_due(now)) return;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->refused_by() == RefusedCode::kRevoked)
      return handle_refused(*hub, RefusedCode::kRevoked);
    if (hub->is_ready()) {
      (void)sessions_.push_frame(*hub, control::Goodbye{control::Goodbye::Reason::kForGood});
    }
    if (departure_.was_told_before()) device_.begin_handshake(now, handle);
  }
}

// The refusal as revoked proves that the hub knows.
void Farewell::handle_refused(const Session& hub, RefusedCode answer) {
  if (!hub.is_to_hub() || !departure_.end()) return;
  if (answer == RefusedCode::kRevoked) return raise(IdentityEnded{});
  raise(IdentityEnded{Error{Errc::kDenied,
                            "the name " + self_.name + " stays taken: the hub cannot free it",
                            "on a hub: ginnel revoke " + self_.name}});
}

}  // namespace ginnel::node
