// Base class of a node's components. A component owns its state, shares the objects below with the
// other components, and declares each service that it uses (services.h) as a member.
#pragma once
#include "base/problems.h"
#include "base/work_budget.h"
#include "node/core/clock.h"
#include "node/core/config.h"
#include "node/core/directory.h"
#include "node/core/identity/trust_store.h"
#include "node/core/idle_tracker.h"
#include "node/core/outputs.h"
#include "node/core/services.h"
#include "node/core/session_state/session_table.h"

namespace ginnel::node {

// A certificate from the directory counts as exchanged, so the first message can accompany HELLO.
inline bool can_use_streams(const Session& session, const Directory& directory) {
  return session.is_ready() || (session.id && directory.find(*session.id));
}

struct NodeContext {
  const Config& config;
  const PeerRecord& self;
  const Clock& clock;
  const Directory& directory;
  SessionTable& sessions;
  wireguard::Device& device;
  Outputs& out;
  const Services& services;
  IdleTracker& idle;
  WorkBudget& work;
};

class Component {
 protected:
  explicit Component(const NodeContext& context)
      : config_(context.config),
        self_(context.self),
        clock_(context.clock),
        directory_(context.directory),
        sessions_(context.sessions),
        device_(context.device),
        out_(context.out),
        idle_(context.idle),
        work_(context.work) {}

  Wall wall(Instant now) const { return clock_.at(now); }
  Wall validation_time(Instant now) const { return clock_.validation_time(now); }
  Session* find(const Id& id) const { return sessions_.find(id); }
  Session* find(wireguard::PeerHandle handle) const { return sessions_.find(handle); }
  void warn_rate_limited(Instant now, Session& session, ProblemCode code, std::string text) {
    out_.warn_rate_limited(now, session.next_notice, std::move(code), std::move(text));
  }
  void wake(const Session& session) { sessions_.wake(session); }
  // The paths of other sessions may depend on that of a relay.
  void path_changed(const Session& session) {
    if (session.relay_slot()) return out_.paths_changed();
    out_.forwarding_changed(session.handle);
  }
  void emit(Event event) { out_.emit(std::move(event)); }

  const Config& config_;
  const PeerRecord& self_;
  const Clock& clock_;
  const Directory& directory_;
  SessionTable& sessions_;
  wireguard::Device& device_;
  Outputs& out_;
  IdleTracker& idle_;
  WorkBudget& work_;
};

}  // namespace ginnel::node
