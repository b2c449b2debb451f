#include "daemon/api/lock_api.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/doc/election.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {

void LockApi::handle(const node::Event& event) {
  if (const auto* listed = std::get_if<node::LocksListed>(&event)) return handle(*listed);
}

void LockApi::list(const Responder& responder) {
  const std::uint64_t call = daemon_.next_call_id();
  pending_lists_.emplace(call, responder);
  daemon_.node().locks().list(io::now(), call);
}

void LockApi::handle(const node::LocksListed& listed) {
  const auto pending = pending_lists_.extract(listed.call);
  if (pending.empty()) return;
  if (!listed.locks) return pending.mapped().fail(listed.locks.error());
  doc::Locks out;
  for (const wire::LockEntry& row : *listed.locks) {
    out.locks.push_back({.name = row.name, .fence = row.fence, .waiting = row.waiters});
    if (!row.holder.is_nil()) out.locks.back().holder = node_ref(daemon_.node(), row.holder);
  }
  pending.mapped().ok(doc::encode(out));
}

}  // namespace ginnel::daemon
