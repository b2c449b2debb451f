#include "daemon/api/lock_api.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"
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
  json rows = json::array();
  for (const wire::LockEntry& row : *listed.locks) {
    rows.push_back(
        {{"name", row.name},
         {"holder", row.holder.is_nil() ? json() : sender_json(daemon_.node(), row.holder)},
         {"fence", row.fence},
         {"waiting", row.waiters}});
  }
  pending.mapped().ok(dump({{"v", 1}, {"locks", std::move(rows)}}));
}

}  // namespace ginnel::daemon
