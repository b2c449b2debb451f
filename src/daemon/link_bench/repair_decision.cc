#include "daemon/link_bench/repair_decision.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon::bench {

Decision decide_repair(Daemon& daemon, const Id& peer, const wire::LossReport& losses,
                       Nanoseconds rtt) {
  const std::optional<Nanoseconds> effective_rtt =
      rtt > Nanoseconds{} ? rtt : lookup_peer(daemon.node(), peer).path.rtt;
  if (daemon.node().link_repair().resume(io::now(), peer, losses, effective_rtt))
    return Decision::kRepaired;
  if (losses.lost == 0) return Decision::kNoLoss;
  return daemon.config().link.repair ? Decision::kTolerable : Decision::kDisabled;
}

}  // namespace ginnel::daemon::bench
